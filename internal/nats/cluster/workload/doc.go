// Package workload applies a NatsCluster's shared objects and creates missing servers. Packages reload and rollout
// change existing servers. The exception is a server that has never served and that a restart cannot correct: it is
// deleted and created again. Its PVC is deleted only if it was never bound.
//
// Before anything is written, it blocks changes that could lose data: switching between standalone and clustered mode,
// skipping a minor version, and scaling down or changing volumes if streams cannot be moved. It keeps a
// supercluster to one meta group: a member starts with one server, and a gateway change cannot connect two groups.
//
// # Safety
//
// Crash: every write is idempotent, and the next reconcile completes a partial creation.
//
// Stale cache or two leaders: a create fails if the object exists, and completing a creation has a resourceVersion
// precondition. An object that lost its labels only gets them back. An orphaned Pod that a new StatefulSet would
// restart is left to the rollout.
//
// The checks depend on PVCs and ConfigMaps that appear when the controller creates a server. A cache that lacks them
// also lacks the server, so the create fails on the existing StatefulSet. Nothing is created while state is unknown.
package workload
