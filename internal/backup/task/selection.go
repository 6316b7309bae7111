package task

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// An ObjectSelection chooses the objects that match any prefix or key. The zero value chooses all.
type ObjectSelection struct {
	Prefixes []string `json:"prefixes,omitempty"`
	Keys     []string `json:"keys,omitempty"`
}

// IsAll reports whether the selection has no prefix and no key.
func (s ObjectSelection) IsAll() bool { return len(s.Prefixes)+len(s.Keys) == 0 }

// A KeyRange is one key, or all keys with a prefix.
type KeyRange struct {
	Start    string
	IsPrefix bool
}

// Contains reports whether the key is in the range.
func (r KeyRange) Contains(key string) bool {
	return key == r.Start || (r.IsPrefix && strings.HasPrefix(key, r.Start))
}

// Terms returns a range for each prefix and key. They can overlap.
func (s ObjectSelection) Terms() (terms []KeyRange) {
	for _, prefix := range s.Prefixes {
		terms = append(terms, KeyRange{Start: prefix, IsPrefix: true})
	}
	for _, key := range s.Keys {
		terms = append(terms, KeyRange{Start: key})
	}
	return terms
}

// Ranges returns the selected keys as ascending ranges that do not overlap.
func (s ObjectSelection) Ranges() (ranges []KeyRange) {
	if s.IsAll() {
		return []KeyRange{{IsPrefix: true}}
	}

	terms := s.Terms()
	// The sort is stable, so a prefix precedes the key with the same text.
	slices.SortStableFunc(terms, func(a, b KeyRange) int { return cmp.Compare(a.Start, b.Start) })
	for _, term := range terms {
		if len(ranges) == 0 || !ranges[len(ranges)-1].Contains(term.Start) {
			ranges = append(ranges, term)
		}
	}
	return ranges
}

// Wanted is a selection of objects in some buckets of one source.
type Wanted struct {
	Source  string          `json:"source"`
	Buckets Selection       `json:"buckets,omitzero"`
	Objects ObjectSelection `json:"objects"`
	// IsStream is true if the buckets are key-value buckets, by the names of their streams.
	IsStream bool `json:"isStream,omitempty"`
}

// Matches reports whether the selection is about the item.
func (w Wanted) Matches(item Item) bool {
	return item.Kind == bucketKind(w.IsStream) && item.Source == w.Source && w.Buckets.Matches(item.Name)
}

func bucketKind(isStream bool) Kind {
	if isStream {
		return Stream
	}
	return Bucket
}

// A Search asks for the objects of one bucket in every run, or in Task.Run if that is set.
type Search struct {
	Source  string          `json:"source"`
	Bucket  string          `json:"bucket"`
	Objects ObjectSelection `json:"objects,omitzero"`
	// After, if set, is the last key of the previous page. Limit is the number of versions on a page.
	After string `json:"after,omitempty"`
	Limit int    `json:"limit"`
	// IsStream is true if Bucket names the stream of a key-value bucket.
	IsStream bool `json:"isStream,omitempty"`
}

// Item returns the name of the bucket.
func (s Search) Item() Item {
	return Item{Kind: bucketKind(s.IsStream), Source: s.Source, Name: s.Bucket}
}

// A Listing is one page of a Search.
type Listing struct {
	// Versions is ordered by key, and then newest first.
	Versions []Version `json:"versions,omitempty"`
	// ContinueAfter is Search.After for the next page, or "" on the last.
	ContinueAfter string `json:"continueAfter,omitempty"`
	// OmittedVersions counts the oldest versions of a key that has more than fit on a page.
	OmittedVersions int64 `json:"omittedVersions,omitempty"`
}

// A Version is an object that is the same in consecutive copies of its bucket.
type Version struct {
	Key      string    `json:"key"`
	Size     int64     `json:"size,omitempty"`
	Modified time.Time `json:"modified,omitzero"`
	// Runs counts the copies from FirstRun to LastRun.
	Runs     int64  `json:"runs"`
	FirstRun string `json:"firstRun"`
	LastRun  string `json:"lastRun"`
	// InNextRun is empty if LastRun has the newest copy.
	InNextRun Fate `json:"inNextRun,omitempty"`
}

// A Fate is what the next copy has in place of a Version.
type Fate string

// The fates.
const (
	Changed Fate = "Changed"
	Absent  Fate = "Absent"
)

// MaxFailedObjects bounds ObjectResults.FailedObjects.
const MaxFailedObjects = 100

// ObjectResults counts the objects that a Restore has written, has left as they were, and has failed to restore.
type ObjectResults struct {
	Restored int64 `json:"restored,omitempty"`
	Kept     int64 `json:"kept,omitempty"`
	Failed   int64 `json:"failed,omitempty"`
	// FailedObjects names the first of the failures.
	FailedObjects []FailedObject `json:"failedObjects,omitempty"`
}

// Add adds the results of another bucket.
func (r *ObjectResults) Add(other ObjectResults) {
	r.Restored += other.Restored
	r.Kept += other.Kept
	r.Failed += other.Failed
	r.FailedObjects = append(r.FailedObjects, other.FailedObjects...)
	r.FailedObjects = r.FailedObjects[:min(len(r.FailedObjects), MaxFailedObjects)]
}

// A FailedObject is an object that is not restored.
type FailedObject struct {
	// Bucket is SOURCE/NAME in the backup.
	Bucket  string `json:"bucket"`
	Key     string `json:"key"`
	Problem string `json:"problem"`
}
