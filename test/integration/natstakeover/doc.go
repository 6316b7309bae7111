// Package natstakeover tests the takeover of a NATS Helm release with real Helm, real nats-servers and the operator.
// The release comes from a fixture chart.
package natstakeover
