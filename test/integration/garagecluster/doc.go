// Package garagecluster tests the Garage controller against a real API server and real Garage processes. The controller
// runs in the test process with the chart's RBAC permissions. Only the kubelets are simulated.
package garagecluster
