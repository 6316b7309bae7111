// Package imageref splits the references of container images. It does not validate them: a reference that no runtime
// accepts must still keep its parts when it is compared or reported.
package imageref

import "strings"

// A Ref is REPOSITORY[:TAG][@DIGEST]. The repository includes the registry and its port.
type Ref struct{ Repository, Tag, Digest string }

// Parse splits a reference. Absent parts are empty.
func Parse(image string) Ref {
	var ref Ref
	ref.Repository, ref.Digest, _ = strings.Cut(image, "@")
	if colon := strings.LastIndex(ref.Repository, ":"); colon > strings.LastIndex(ref.Repository, "/") {
		ref.Tag = ref.Repository[colon+1:]
		ref.Repository = ref.Repository[:colon]
	}
	return ref
}

// String returns the reference.
func (r Ref) String() string {
	image := r.Repository
	if r.Tag != "" {
		image += ":" + r.Tag
	}
	if r.Digest != "" {
		image += "@" + r.Digest
	}
	return image
}
