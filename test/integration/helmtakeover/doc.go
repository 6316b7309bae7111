// Package helmtakeover tests the takeover of a Helm release with real Helm, a real Garage process and the operator.
// The release comes from a fixture chart with one node.
package helmtakeover
