package task

import (
	"bufio"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Report is one line of the agent's output. It has one of its fields.
type Report struct {
	Progress *Progress `json:"progress,omitempty"`
	Result   *Result   `json:"result,omitempty"`
}

// Progress counts the streams and buckets of an operation, and the bytes transferred so far.
type Progress struct {
	Done  int   `json:"done"`
	Total int   `json:"total"`
	Bytes int64 `json:"bytes"`
	// Activity rises during any work, also that which Bytes does not count, such as a listing.
	Activity int64 `json:"activity,omitempty"`
}

// A Result is the outcome of an operation. An agent never reports readable credentials.
type Result struct {
	// Failure is nil if the operation succeeded.
	Failure *Failure `json:"failure,omitempty"`
	// Run names the newest run of Items.
	Run   string `json:"run,omitempty"`
	Items []Item `json:"items,omitempty"`
	// Missing lists what has failed, entirely or in part, with its Problem.
	Missing []Item `json:"missing,omitempty"`
	// Held lists the copies that Prune has kept although they have expired, with the reason as their Problem.
	Held []Item `json:"held,omitempty"`
	// Runs lists the runs at the destination, oldest first, after Prune and Inspect.
	Runs []Run `json:"runs,omitempty"`
	// Removed names the runs from which Prune deleted copies.
	Removed []string `json:"removed,omitempty"`
	// KeepsVersions is true if the bucket has kept the files that Prune deleted, as earlier versions.
	KeepsVersions bool `json:"keepsVersions,omitempty"`
	// Conflicts lists the targets of a Restore that have data, by their names on the server, with their current size. It
	// also lists the streams on which the restore would have an Effect.
	Conflicts []Item `json:"conflicts,omitempty"`
	// Begun is true if a Copy has begun to write, or if the Conflicts arose only after the Restore had.
	Begun bool `json:"begun,omitempty"`
	// ObjectResults is what a Restore has done with objects.
	ObjectResults
	// Uploads has the state of each target of a Restore that had Target.Uploads.
	Uploads []Uploads `json:"uploads,omitempty"`
	// Listing is the result of Task.Search.
	Listing
	// OwnerCluster is the Kubernetes cluster that wrote the newest run.
	OwnerCluster string `json:"ownerCluster,omitempty"`
	// Sealed has the Secrets that Inspect has chosen, under Task.ReportKey. The controller opens them as Identities.
	Sealed     []byte          `json:"sealed,omitempty"`
	Identities json.RawMessage `json:"identities,omitempty"`
	// Folders is the result of List, and Comparison that of Copy.
	Folders    []string    `json:"folders,omitempty"`
	Comparison *Comparison `json:"comparison,omitempty"`
	// Baseline is that of the Comparison, or zero.
	Baseline Baseline `json:"baseline,omitzero"`
}

// A Comparison counts the objects of two buckets. It has the fields of a HoldfastCopy's status.comparison.
type Comparison struct {
	Same, Missing, Changed, Extra, Unreadable int64
	LastWrite                                 time.Time
	NotKept                                   string
}

// IsEqual reports whether both sides have the same objects.
func (c Comparison) IsEqual() bool { return c.Missing+c.Changed+c.Extra+c.Unreadable == 0 }

// Cipher returns the cipher of Task.ReportKey. It chooses its own nonces.
func (t Task) Cipher() (cipher.AEAD, error) {
	block, err := aes.NewCipher(t.ReportKey)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// maxListed bounds each list of a Result. An element of three bytes would otherwise occupy a hundred in the controller.
const maxListed = 50_000

// UnmarshalJSON checks the lengths of the lists before it allocates them.
func (r *Result) UnmarshalJSON(data []byte) error {
	var lists struct {
		Items, Missing, Held, Runs, Removed, Conflicts, Folders, FailedObjects, Versions, Uploads boundedList
	}
	if err := json.Unmarshal(data, &lists); err != nil {
		return err
	}
	type plain Result
	return json.Unmarshal(data, (*plain)(r))
}

type (
	boundedList struct{}
	skipped     struct{}
)

// UnmarshalJSON only counts the elements.
func (*boundedList) UnmarshalJSON(data []byte) error {
	var elements []skipped
	err := json.Unmarshal(data, &elements)
	if len(elements) > maxListed {
		return fmt.Errorf("a list has more than %d elements", maxListed)
	}
	return err
}

// UnmarshalJSON accepts any value.
func (*skipped) UnmarshalJSON([]byte) error { return nil }

// A Failure explains why an operation failed.
type Failure struct {
	Reason  Reason `json:"reason"`
	Message string `json:"message"`
}

// A Reason classifies a failure.
type Reason string

// The reasons.
const (
	// SourceFailed is an error of a NATS server or a Garage cluster, also as the target of a restore.
	SourceFailed Reason = "SourceFailed"
	// DestinationFailed means that the destination is unreachable, is full, or refuses the credentials.
	DestinationFailed Reason = "DestinationFailed"
	// WrongKey means that the destination was written with another encryption key, or with none.
	WrongKey Reason = "WrongKey"
	// Corrupt means that a file of the run is missing, or differs from what was written.
	Corrupt Reason = "Corrupt"
	// RunNotFound means that the destination has no such run or copy.
	RunNotFound Reason = "RunNotFound"
	// NothingSelected means that a selection of objects does not match the backup.
	NothingSelected Reason = "NothingSelected"
	// Differs means that a restored target does not have what its copy has.
	Differs Reason = "Differs"
	// WouldOverwrite accompanies Result.Conflicts.
	WouldOverwrite Reason = "WouldOverwrite"
	// OwnedByOtherCluster means that Task.Clusters does not have Result.OwnerCluster.
	OwnedByOtherCluster Reason = "OwnedByOtherCluster"
	// NotRestored means that an item is half restored, or is empty although an earlier schedule object has backed up
	// data of it.
	NotRestored Reason = "NotRestored"
	// NoRoom means that a Copy would exceed a quota or the free space, or that the scratch volume is too small.
	NoRoom Reason = "NoRoom"
	// Interrupted means that the agent was stopped, or ended without a Result. The controller tries again.
	Interrupted Reason = "Interrupted"
)

// A Kind is the kind of an item.
type Kind string

// The kinds. Key-value buckets and object stores are streams.
const (
	Stream Kind = "Stream"
	Bucket Kind = "Bucket"
	// Secrets are the identities of a namespace.
	Secrets Kind = "Secrets"
)

// An Effect is a predicted difference between a backup and the result of its restore.
type Effect string

// The effects.
const (
	// Expiry removes restored messages at once.
	Expiry Effect = "Expiry"
	// Replication can make a mirror or a stream with sources repeat or skip messages.
	Replication Effect = "Replication"
)

// Any is the Name or Source of a missing item that stands for all, because they could not be listed.
const Any = "*"

// An Item is one stream or bucket, or its copy in one run.
type Item struct {
	Kind   Kind   `json:"kind"`
	Source string `json:"source"`
	Name   string `json:"name"`
	// Entries is the number of messages or objects, and Bytes is their size.
	Entries int64 `json:"entries,omitempty"`
	Bytes   int64 `json:"bytes,omitempty"`
	// Run has the copy. Lacks counts the messages or objects that its backup could not read.
	Run   string `json:"run,omitempty"`
	Lacks int64  `json:"lacks,omitempty"`
	// Later is Target.Later. Inspect returns it for Task.Moment.
	Later []string `json:"later,omitempty"`
	// LacksConsumers is true if a stream was copied without some of its consumers.
	LacksConsumers bool `json:"lacksConsumers,omitempty"`
	// Checked is a time since which every file of a verified copy has been read back.
	Checked time.Time `json:"checked,omitzero"`
	// Found is the number of the copy's entries that a Restore has found in the target afterwards.
	Found *int64 `json:"found,omitempty"`
	// Kept is the number of the copy's objects that a Restore has found in the bucket, and has left as they were.
	Kept int64 `json:"kept,omitempty"`
	// Restored is true if a Restore has left the target with everything that the copy has.
	Restored bool `json:"restored,omitempty"`
	// Problem explains a failure, an Effect, or why Inspect doubts its choice. Vanished is true if the only doubt is that
	// the latest run no longer has the item.
	Problem  string `json:"problem,omitempty"`
	Effect   Effect `json:"effect,omitempty"`
	Vanished bool   `json:"vanished,omitempty"`
	// Settings is Target.Settings. Only Inspect needs to return it.
	Settings json.RawMessage `json:"settings,omitempty"`
	// Namespace is that of the source, if the restore's schedule names one. The controller sets it after Inspect.
	Namespace string `json:"namespace,omitempty"`
}

// String names the item.
func (i Item) String() string { return fmt.Sprintf("%s %s/%s", i.Kind, i.Source, i.Name) }

// IsData reports whether the item is a stream or a bucket.
func (i Item) IsData() bool { return i.Kind != Secrets }

// IsOverwrite reports whether a conflict is about a target that has data, as opposed to a predicted Effect.
func (i Item) IsOverwrite() bool { return i.Effect == "" }

// Covers reports whether the item is the other one, or stands for it.
func (i Item) Covers(other Item) bool {
	matches := func(own, name string) bool { return own == name || own == Any }
	return i.Kind == other.Kind && matches(i.Source, other.Source) && matches(i.Name, other.Name)
}

// maxProblemLength bounds an item's problem, in characters, because a Result can have thousands of them.
const maxProblemLength = 480

// Failed returns the item's name with a problem.
func (i Item) Failed(format string, args ...any) Item {
	problem := fmt.Sprintf(format, args...)
	return Item{Kind: i.Kind, Source: i.Source, Name: i.Name, Problem: fmt.Sprintf("%.*s", maxProblemLength, problem)}
}

// Problems describes the first few items with their problems.
func Problems(items []Item) string {
	clauses := lists.Map(items, func(item Item) string { return item.String() + ": " + item.Problem })
	return msgfmt.Reasons(clauses)
}

// A Run summarizes the copies of one run. It is Verified if any copy is verified, and Partial if any copy is
// missing or not verified.
type Run struct {
	Name     string    `json:"name"`
	Started  time.Time `json:"started"`
	Verified bool      `json:"verified,omitempty"`
	Partial  bool      `json:"partial,omitempty"`
	// Writer is the UID of the schedule that wrote the run.
	Writer string `json:"writer,omitempty"`
	// Items is the number of streams and buckets. Entries and Bytes are their sums.
	Items   int   `json:"items,omitempty"`
	Entries int64 `json:"entries,omitempty"`
	Bytes   int64 `json:"bytes,omitempty"`
	// Unchanged is the number of items that have no files of their own.
	Unchanged int `json:"unchanged,omitempty"`
}

// reportPrefix tells reports from other lines, because a Pod's log also has standard error.
const reportPrefix = "holdfast-report "

// Write writes a report as one line. The agent reports progress every few seconds. It writes the Result last, while
// nothing else writes to standard output or standard error.
func Write(out io.Writer, report Report) error {
	encoded, err := json.Marshal(report)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s%s\n", reportPrefix, encoded)
	return err
}

// Read returns the last Progress and the last Result in a log. It ignores other lines, and truncated reports.
func Read(log io.Reader) (last Report, err error) {
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, maxDecoded)
	for lines.Scan() {
		var report Report
		encoded, found := bytes.CutPrefix(lines.Bytes(), []byte(reportPrefix))
		if !found || json.Unmarshal(encoded, &report) != nil {
			continue
		}
		if report.Progress != nil {
			last.Progress = report.Progress
		}
		if report.Result != nil {
			last.Result = report.Result
		}
	}
	return last, lines.Err()
}
