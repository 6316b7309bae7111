// Package backup tests the backup agent against real NATS and Garage servers, without Kubernetes.
package backup
