// Package secondcluster tests two Kubernetes clusters that have the same resources and use the same servers.
package secondcluster
