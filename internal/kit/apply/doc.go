// Package apply writes the objects that a controller renders. Controllers write them in no other way.
//
// It guarantees the following:
//
//   - An existing object is written only if the given owner controls it, or can reclaim it because it carries the
//     owner's identity and has no living controller (see Reclaim). A name alone is never enough.
//   - Fields that are no longer rendered are removed, fields added by other clients are kept, and changes to rendered
//     fields are reverted.
//   - An up-to-date object is read once and not written, whatever mutating admission has changed in it.
//   - Every update carries the UID and resourceVersion of the object that was compared.
//
// A stale cache is safe: a miss is confirmed with the API server, and a stale resourceVersion causes a conflict.
// Concurrent writers are safe: new objects use Create, so the second writer fails, and two updates cannot both have the
// current resourceVersion. After a crash between Create and the conversion of its managed fields, the next reconcile
// completes the conversion (see conversionPatch).
//
// One kind of drift cannot be reverted. If a user replaces one of several mutually exclusive fields, such as a volume
// source, the API server rejects the apply until the user removes that field.
//
// The package needs managedFields. The cache must not strip them, and a fake client must be built to return them.
package apply
