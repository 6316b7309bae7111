// Package run is the runtime shared by the workloads: timing, change markers, statistics, the journal and the HTTP API.
//
// Records are kept in memory, at about 30 bytes per write, so a restarted ledger cannot verify earlier writes. A
// workload therefore refuses to start on existing data ([TakenError]). A restarted Pod fails visibly instead of
// reporting zero losses.
package run
