// Package natsmodel simulates the environment of the NATS cluster controller: the StatefulSet controller, kubelets,
// garbage collector, nats-server processes and their Raft groups. With apimodel as the API server and fault for call
// failures, it runs the real reconciler through random histories and checks each write against the actual state.
//
// The model advances by small transitions, such as "demo-1 is current in the meta group". The test chooses among the
// possible transitions, so a shutdown or a catch-up can take arbitrarily long.
//
// The model reproduces these behaviours:
//
//   - A container starts with the current ConfigMap. Later changes reach it after a delay.
//   - Pod status lags behind the actual state.
//   - A starting server first reports no JetStream, then claims to lead all its replicas, and then joins the meta
//     group.
//   - A Raft group has a leader only while a majority runs, and a returning member must catch up.
//   - A server becomes Ready only when all its replicas are current.
//   - A reload reads the mounted file and applies all of it or none.
//   - A deleted NatsCluster remains while it has finalizers, and its objects are collected afterwards.
//
// It omits certificates, duplicate Pods, lost PVCs, clients and messages, network partitions between servers, and the
// system account connection.
package natsmodel
