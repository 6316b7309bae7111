// Package chart tests the Helm charts. It renders them, submits the result to a real API server, and runs the
// controllers with the rendered flags and RBAC permissions.
package chart
