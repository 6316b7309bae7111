// Package ledger reports whether a service lost or corrupted writes that it acknowledged.
//
// A workload records every acknowledged write, then reads all data back and compares. Packages natsload and s3load
// implement the workloads, package run has their shared runtime, and cmd/ledger is the command. This package defines
// the report and a client for the command's HTTP API.
//
// # Gaps and percentiles
//
// A gap is the time between consecutive acknowledgements of one writer, so it shows how long writes were unavailable.
// It is normally about the write interval. A gap counts in full for every change that it overlaps, and an open gap
// counts up to the present. Percentiles use the nearest-rank method.
package ledger
