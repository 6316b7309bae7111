// Package operatortakeover tests the takeover from garage-operator on a real API server and real Garage processes. It
// has its own API server, because it replaces the CRDs.
package operatortakeover
