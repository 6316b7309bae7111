package repository

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A Summary is what retention and the choice of a copy need of its record.
type Summary struct {
	task.Item
	// Weight is retention.Copy.Weight.
	Weight int64 `json:"weight,omitempty"`
	// HasGap is true while a stream lacks messages that a server has lost, even if that no longer fails a backup.
	// For a bucket, it is task.Target.PartlyDeleted.
	HasGap bool `json:"hasGap,omitempty"`
	// Unfinished is retention.Copy.Unfinished.
	Unfinished bool `json:"unfinished,omitempty"`
	// Suspected is retention.Copy.Suspected.
	Suspected bool `json:"suspected,omitempty"`
	// Gaps is retention.Copy.Gaps.
	Gaps int `json:"gaps,omitempty"`
	// DeniesGaps is true if no client can delete one of a stream's messages.
	DeniesGaps bool `json:"deniesGaps,omitempty"`
	// Replaced names the Secrets whose seed is not the first that was backed up.
	Replaced []string `json:"replaced,omitempty"`
	// Follows names the origins of a stream that are in other accounts or domains.
	Follows []string `json:"follows,omitempty"`
	// StoredIn is the run that has a stream's files, or the index of a shared record. If the files are an increment,
	// FullCopyIn is the run that began its chain.
	StoredIn   string `json:"storedIn,omitempty"`
	FullCopyIn string `json:"fullCopyIn,omitempty"`
	// Created is when a stream was created, and Taken is when the backup had read it. Format 2 has neither.
	Created time.Time `json:"created,omitzero"`
	Taken   time.Time `json:"taken,omitzero"`
	// Line is the same for copies of which each has inherited only from the one before it. It can be empty.
	Line string `json:"line,omitempty"`
	// Content is a hash of the record without its run and its times. Format 2 does not have it.
	Content string `json:"content,omitempty"`
}

// IsIncomplete reports whether the backup could not read a part of the item. Problem says which.
func (i Summary) IsIncomplete() bool { return i.Lacks > 0 || i.LacksConsumers }

// MarkUnfinished makes the copy that of a half-restored item, and puts the cause before any other problem.
func (i *Summary) MarkUnfinished(cause string) {
	i.Unfinished = true
	i.Problem = i.Failed("%s", strings.TrimSuffix(cause+"; "+i.Problem, "; ")).Problem
}

// An Item is the record of a copy.
type Item struct {
	Summary
	Finished time.Time `json:"finished"`
	// Files has the files in the item's folder. A bucket's objects are in its index instead.
	Files map[string]task.Digest `json:"files"`

	// Seeds has the hashes of the NATS identity seeds that each Secret has had, in the order of their appearance.
	Seeds map[string][]string `json:"seeds,omitempty"`

	// Unread has the keys of the objects that a bucket's copy lacks. It is empty if they are too many to name.
	Unread []string `json:"unread,omitempty"`

	// The other fields are those of a stream. Fingerprint changes with its configuration, messages and consumers.
	task.Upkeep
	Fingerprint  string `json:"fingerprint,omitempty"`
	LastSequence uint64 `json:"lastSequence,omitempty"`
	// Pieces has the earlier archives that an increment needs, oldest first.
	Pieces []Piece `json:"pieces,omitempty"`
	// Through and Archived are Piece.Through and Piece.Messages of the copy's own archive. No message up to Through is
	// later than Newest.
	Through  uint64    `json:"through,omitempty"`
	Archived uint64    `json:"archived,omitempty"`
	Newest   time.Time `json:"newest,omitzero"`
	// Lost has some sequences that a server has lost. LostBy is its name if other replicas may have them.
	Lost   []uint64 `json:"lost,omitempty"`
	LostBy string   `json:"lostBy,omitempty"`
	// SourceDamaged is true if a NatsCluster reported damage in the only replica.
	SourceDamaged bool `json:"sourceDamaged,omitempty"`
}

// HasAllOf reports whether the copy of a bucket is known to lack none of the selected objects.
func (i Item) HasAllOf(selection task.ObjectSelection) bool {
	if i.Unfinished || int64(len(i.Unread)) < i.Lacks {
		return false
	}
	return !slices.ContainsFunc(selection.Ranges(), func(selected task.KeyRange) bool {
		return slices.ContainsFunc(i.Unread, selected.Contains)
	})
}

// Folder returns the item's folder within any run. It identifies the item.
func (i Summary) Folder() string {
	segment := func(name string) string {
		if isPortable(name) {
			return name
		}
		return hashOf([]byte(name))
	}
	return path.Join(kindFolders[i.Kind], segment(i.Source), segment(i.Name))
}

var kindFolders = map[task.Kind]string{task.Stream: "streams", task.Bucket: "buckets", task.Secrets: "secrets"}

// itemIn is the inverse of Folder, except for a name that is stored as its hash.
func itemIn(folder string) (item task.Item) {
	kindFolder, rest, _ := strings.Cut(folder, "/")
	item.Source, item.Name, _ = strings.Cut(rest, "/")
	for kind, name := range kindFolders {
		if name == kindFolder {
			item.Kind = kind
		}
	}
	return item
}

// Path returns the path of one of the item's files in a run.
func (i Summary) Path(run, file string) string {
	return path.Join(runsFolder, run, i.Folder()) + "/" + file
}

func hashOf(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }
