// Package apimodel is an in-memory API server for property tests that run thousands of scenarios. It has no process,
// network or clock, and keeps every version of every object so that tests can simulate stale reads.
//
// The controller-runtime fake client lacks behaviour that the operators rely on: UIDs, generations, UID preconditions
// on delete, and no-op applies that keep the resourceVersion. It also cannot serve old versions.
//
// The model matches a real API server in these ways:
//
//   - resourceVersions come from one counter, and a no-op write does not advance it.
//   - Applies, patches, updates and deletes check UID and resourceVersion preconditions. Creating an existing name
//     fails.
//   - Server-side apply and managedFields use apimachinery's field manager, for the kinds passed to New.
//   - Status is a subresource, and only spec changes increase the generation.
//   - Deleting a Pod or an object with finalizers only sets its deletionTimestamp.
//
// It has no defaulting, validation or immutable fields, so a dry run checks only preconditions. It has no watches
// (package fault simulates caches), no garbage collection and no field management for status.
package apimodel
