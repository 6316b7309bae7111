// Package render builds the desired objects for a GarageCluster and its GarageNodes. For each node these are
// garage.toml, a ConfigMap, a StatefulSet and a layout role. For the cluster they are the operator-created GarageNodes,
// the S3 Service, the headless Service and the PodDisruptionBudget.
//
// Rendering is deterministic and does no I/O. It repeats the CRD validation that it depends on, and adds checks that
// the schema cannot express. NewPlan and Plan.Node report an invalid field as an *UnsupportedError.
//
// Garage silently ignores unknown configuration keys. All keys therefore come from the types in config.go, and tests
// check each of them against real servers.
package render
