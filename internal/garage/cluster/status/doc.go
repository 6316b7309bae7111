// Package status builds the status of a GarageCluster and its GarageNodes from the results of one reconcile. It
// performs no I/O.
//
// A value that could not be observed keeps its last reported value and is never shown as zero. Values that change
// constantly, such as free disk space, are coarsened so that a cluster in steady state causes no writes.
package status
