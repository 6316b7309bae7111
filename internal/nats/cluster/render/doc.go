// Package render builds the Kubernetes objects for a NatsCluster: a StatefulSet and a ConfigMap per server, and the
// shared Services, PodDisruptionBudget and NetworkPolicy.
//
// Rendering is deterministic and does no I/O. It validates the spec again, so that the API server does not reject an
// object after others have been written.
package render
