package buckets

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A History merges the copies of a bucket into the versions of its first keys. It keeps one key more than a page can
// show, so its memory does not depend on the size of the bucket.
type History struct {
	// Limit is the number of versions on a page. It must be positive.
	Limit int

	keys map[string]*keyHistory
}

type keyHistory struct {
	// versions is oldest first, and fingerprint is that of the last.
	versions    []task.Version
	fingerprint [sha256.Size]byte
}

// Add reads the sorted objects of the next newer copy. After an error, the history is unchanged.
func (h *History) Add(run string, objects iter.Seq2[task.Object, error]) error {
	first := map[string]task.Object{}
	for object, err := range objects {
		if err != nil {
			return err
		}
		first[object.Key] = object
		if len(first) > h.Limit {
			break
		}
	}

	if h.keys == nil {
		h.keys = map[string]*keyHistory{}
	}
	for key := range first {
		if h.keys[key] == nil {
			h.keys[key] = &keyHistory{}
		}
	}

	// A key among the first of all copies is among the first of each copy that has it.
	for i, key := range slices.Sorted(maps.Keys(h.keys)) {
		object, exists := first[key]
		switch {
		case i > h.Limit:
			delete(h.keys, key)
		case exists:
			h.keys[key].add(run, object)
		default:
			h.keys[key].end(task.Absent)
		}
	}
	return nil
}

func (k *keyHistory) add(run string, object task.Object) {
	fingerprint := sha256.Sum256(fmt.Appendf(nil, "%s %q %q", object.SHA256, object.Headers, object.Metadata))
	if current := k.current(); current == nil || fingerprint != k.fingerprint {
		k.end(task.Changed)
		k.fingerprint = fingerprint
		k.versions = append(k.versions,
			task.Version{Key: object.Key, Size: object.Size, Modified: object.Modified, FirstRun: run})
	}

	current := k.current()
	current.Runs++
	current.LastRun = run
}

// current returns the version in the last copy, or nil.
func (k *keyHistory) current() *task.Version {
	if len(k.versions) == 0 || k.versions[len(k.versions)-1].InNextRun != "" {
		return nil
	}
	return &k.versions[len(k.versions)-1]
}

func (k *keyHistory) end(fate task.Fate) {
	if current := k.current(); current != nil {
		current.InNextRun = fate
	}
}

// Page returns as many keys with all of their versions as fit, and at least one.
func (h *History) Page() (page task.Listing) {
	for _, key := range slices.Sorted(maps.Keys(h.keys)) {
		versions := slices.Clone(h.keys[key].versions)
		if shown := len(page.Versions); shown > 0 && shown+len(versions) > h.Limit {
			page.ContinueAfter = page.Versions[shown-1].Key
			break
		}

		slices.Reverse(versions)
		fitting := min(len(versions), h.Limit)
		page.Versions = append(page.Versions, versions[:fitting]...)
		page.OmittedVersions += int64(len(versions) - fitting)
	}
	return page
}
