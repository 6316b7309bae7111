package drainmodel

import (
	"errors"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
)

// Record holds the Kubernetes state that the controller reads and writes during a drain.
type Record struct {
	// Version is the resourceVersion.
	Version int
	// Requested stands for the drain annotation. Deleted reports whether a DELETE was accepted.
	Requested, Deleted bool
	// Serves stands for the label that puts the source's Pod in the S3 Service.
	Serves bool
	// Journal stands for status.storageDrain. Callers must not modify it.
	Journal *drain.Journal
	// ListToken identifies the requested disk scan.
	ListToken string
}

// Store keeps every version of the Record.
type Store struct{ versions []Record }

func newStore() *Store { return &Store{versions: []Record{{Version: 1, Serves: true}}} }

func (s *Store) newest() Record { return s.versions[len(s.versions)-1] }

// behind returns the Record from the given number of versions ago, but none older than least.
func (s *Store) behind(by, least int) Record {
	return s.versions[max(len(s.versions)-1-by, least-1, 0)]
}

var errConflict = errors.New("the object has been modified")

// write updates the Record with optimistic concurrency.
func (s *Store) write(on int, change func(*Record)) (Record, error) {
	next := s.newest()
	if next.Version != on {
		return Record{}, errConflict
	}
	change(&next)
	next.Version++
	s.versions = append(s.versions, next)
	return next, nil
}

// edit updates the Record unconditionally, as a user would.
func (s *Store) edit(change func(*Record)) { _, _ = s.write(s.newest().Version, change) }
