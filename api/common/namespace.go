package common

// AnnotationDeleteData permits the deletion of a namespace that has the data volumes of a NatsCluster or GarageCluster.
//   - On: Namespace
//   - Value: The namespace's name
const AnnotationDeleteData = "holdfast.dev/delete-data"
