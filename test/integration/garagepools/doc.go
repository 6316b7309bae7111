// Package garagepools tests node-local pools on a real API server with the fake Garage. The tests alternate between
// one reconcile and one pass of a stand-in DaemonSet controller, so they do not depend on timing. Real kubelets and
// real Garage servers run in test/e2e/garage.
package garagepools
