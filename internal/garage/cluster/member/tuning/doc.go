// Package tuning keeps the settings of Garage's background workers as the spec has them (garage-operator API, spec.workers; Garage server
// facts, 3.8 Workers).
//
// # What it promises
//
// Every node whose process answers, and is who is recorded, has the values of spec.workers: one that has another is told, whoever has set
// that. What the spec does not set is neither asked for nor changed. Nothing restarts. A value that a node does not take, such as of a
// scrub that is turned off, is told of and stops nothing else.
//
// While a node is being taken away nobody is told: a drain counts the workers that have had their rest.
//
// # Why that holds
//
// Garage keeps a value and is asked for it in every pass: after a crash, or an answer that was lost, the next look finds what is
// missing. To set a value twice changes nothing. A stale cache, or a leader that stalled, sets at worst what the spec asked for a moment
// ago, and the next look sets it right. At rest values are read and none is written.
package tuning
