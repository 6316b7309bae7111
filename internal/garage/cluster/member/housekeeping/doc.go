// Package housekeeping controls the background work of each Garage node. It applies spec.workers, lets blocks move at
// full speed, and takes metadata snapshots.
//
// # Guarantees
//
// Every reachable node with a confirmed ID gets the values in spec.workers, without a restart. Manual changes to those
// values are reverted; a variable that is removed from the spec returns to Garage's default. A rejected value, such as
// a scrub setting when scrubbing is disabled, is reported and does not block the others.
//
// While a node moves blocks, the resync variables that the spec does not have get Garage's fastest values. They then
// return to what they were. At all other times they are neither read nor changed.
//
// A snapshot is taken only if it fits on the disk and replaces no better one.
//
// # Crash safety
//
// Garage persists the values, every reconcile reads them, and setting one is idempotent. At worst, a stale cache or a
// stalled leader sets an outdated value, which the next reconcile corrects. Steady state writes nothing. The
// GarageNode records a variable and its reset before it is set, and until it has been reset.
//
// A snapshot whose end the operator did not see is taken again.
package housekeeping
