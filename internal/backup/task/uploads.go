package task

import "slices"

const (
	// MaxInspected bounds the keys that the controller inspects between two Jobs. Each costs Garage an Admin API call.
	MaxInspected = 500
	// maxInspectedBytes keeps those keys well below the size of a Secret.
	maxInspectedBytes = 128 << 10
)

// Uploads says which missing keys of a bucket a restore with OnlyMissing may write.
//
// Writing a key discards the uploads of it that have begun earlier. Only Garage's Admin API shows an upload in a single
// request, and a Job has no access to that API. While a bucket has such uploads, a Job therefore reports the keys that
// are missing, the controller inspects them, and the next Job restores them.
type Uploads struct {
	// Bucket is SOURCE/NAME, with the bucket's name on the server.
	Bucket string `json:"bucket"`
	// Until is the last key that was inspected, and Running has those of the inspected keys that had an upload.
	Until   string   `json:"until,omitempty"`
	Running []string `json:"running,omitempty"`
	// HasDeferred is true in a Result if keys after Until are missing, and Next has the first of them in order.
	HasDeferred bool     `json:"hasDeferred,omitempty"`
	Next        []string `json:"next,omitempty"`
}

// AddUploads adds the state of a bucket, with as many of its next keys as the result has room for.
func (r *Result) AddUploads(added Uploads) {
	count := 0
	size := 0
	for _, other := range r.Uploads {
		count += len(other.Next)
		for _, key := range other.Next {
			size += len(key)
		}
	}

	for i, key := range added.Next {
		count++
		size += len(key)
		if count > MaxInspected || size > maxInspectedBytes {
			added.Next = added.Next[:i]
			break
		}
	}
	r.Uploads = append(r.Uploads, added)
}

// HasDeferred reports whether a restore needs another Job, after the controller has inspected some keys.
func (r *Result) HasDeferred() bool {
	return slices.ContainsFunc(r.Uploads, func(uploads Uploads) bool { return uploads.HasDeferred })
}
