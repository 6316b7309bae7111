// Package natscluster tests the cluster controller in-process, under the chart's RBAC role, against a real API server
// and real nats-server processes. Only the kubelet is simulated.
package natscluster
