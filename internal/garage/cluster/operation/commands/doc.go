// Package commands runs the one-off operations that users request by annotating a GarageCluster: repairs, snapshots,
// scrubs and peer connections. It also tracks layout requests, which package layout executes.
//
// # Guarantees
//
// A request is evaluated when it is first seen. If it is malformed or cannot run now, it fails immediately with a
// reason, so that it cannot fire unexpectedly later. Repairs, scrubs and snapshots start only if every node is
// reachable. The result is reported in status.lastOperation and in an event.
//
// Requests run once each, one at a time. The annotation is removed afterwards, on success and on failure.
//
// # Crash safety
//
// The start of an operation is written to status with a resourceVersion precondition, so only one leader starts it.
// After a crash, repeatable operations such as connecting or repairing are sent again, except to nodes that are still
// running them. An interrupted snapshot fails instead: Garage keeps only two, and another could evict one that is
// needed. A layout request continues only if the state still matches its hash.
//
// The operator writes the result, removes the annotation with the resourceVersion of that write, and then marks the
// operation as consumed. An annotation that matches a finished but unconsumed operation is therefore not a new request.
package commands
