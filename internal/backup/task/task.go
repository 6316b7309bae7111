// Package task is the contract between the backup controller and the agent that runs in its Jobs.
//
// The controller mounts a Task from a Secret and starts "backup-agent FILE". The agent writes its Progress and one
// final Result to standard output, and the controller reads them from the Pod's log. A Job therefore needs no access to
// the Kubernetes API. An operation has succeeded only if the agent exited with status 0 and its Result has no Failure.
//
// The unit of every operation is one stream or bucket. A Result with a Failure can therefore have Items too.
package task

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
)

// An Operation is what one Job does.
type Operation string

// The operations. Only Backup, Restore and Copy get the credentials of sources.
const (
	// Backup writes the run Task.Run, and returns its items.
	Backup Operation = "Backup"
	// Verify reads the run's copies back, and returns those that it has marked as verified.
	Verify Operation = "Verify"
	// Prune applies Task.Retention, and returns the runs that remain and the last verified copy of each item. Task.Run is
	// the schedule's latest run, whose backup has ended.
	Prune Operation = "Prune"
	// Inspect returns all runs, and the copies of Task.Run. If that is empty, it chooses a verified copy of each item. It
	// writes nothing.
	Inspect Operation = "Inspect"
	// Restore checks every target first. If it finds Conflicts that the user has not acknowledged, it changes nothing.
	Restore Operation = "Restore"
	// List returns the schedules' folders below the destination's path.
	List Operation = "List"
	// Copy copies the objects in the destination's bucket, which it only reads, to the one bucket in Task.Garage.
	Copy Operation = "Copy"
)

// A Task describes one operation. It contains credentials.
type Task struct {
	Operation   Operation   `json:"operation"`
	Destination Destination `json:"destination"`
	// Run is the name of a run, such as 20300101T020000Z-1a2b3c4d. Names sort by time, and no Backup reuses one.
	Run string `json:"run,omitempty"`
	// Writer is the UID of the schedule. A Backup records it, because copies of a schedule share one folder.
	Writer string `json:"writer,omitempty"`
	// Clusters has the Job's Kubernetes cluster, and then those that it replaces. If it is set, the operation is refused
	// in a folder whose newest run is from any other.
	Clusters []string `json:"clusters,omitempty"`
	// Workers is the number of streams and buckets to process in parallel.
	Workers int `json:"workers,omitempty"`
	// ScratchDir is an empty, writable directory on disk. The rest of the file system is read-only.
	ScratchDir string `json:"scratchDir,omitempty"`
	// ScratchLimit, if set, is the number of bytes in ScratchDir above which the kubelet evicts the Pod.
	ScratchLimit int64 `json:"scratchLimit,omitempty"`
	// ScratchOnNode is true if ScratchDir shares the Node's disk with other Pods.
	ScratchOnNode bool `json:"scratchOnNode,omitempty"`
	// Expires, if set, is when the task can no longer start. A restore of the namespace can bring back an old Job.
	Expires time.Time `json:"expires,omitzero"`

	// NATS and Garage are the sources of a Backup, or the targets of a Restore.
	NATS   []NATS   `json:"nats,omitempty"`
	Garage []Garage `json:"garage,omitempty"`

	// Identities is the item of kind Secrets for a Backup. Its Settings are the Secrets, as a Kubernetes List.
	Identities *Item `json:"identities,omitempty"`
	// ReportKey, if set, makes Inspect return the identities, encrypted with this key because they pass through a log.
	ReportKey []byte      `json:"reportKey,omitempty"`
	Copy      CopyOptions `json:"copy,omitzero"`

	// Unavailable has the sources or targets that the operation must record as missing.
	Unavailable []Item `json:"unavailable,omitempty"`
	// Unfinished has the buckets that a restore or a copy has not finished writing. If the Backup recorded the copy of
	// such a bucket as complete, the writing began during the Backup, so Verify refuses that copy.
	Unfinished []Item `json:"unfinished,omitempty"`
	// Choice tells Inspect what to do about lost items, and Until, if set, makes it ignore later runs.
	Choice Choice `json:"choice,omitempty"`
	Until  string `json:"until,omitempty"`
	// Moment, if set, makes Inspect choose the copies for a restore as of that time.
	Moment time.Time `json:"moment,omitzero"`
	// Search, if set, makes Inspect list the objects of one bucket instead of choosing copies.
	Search *Search `json:"search,omitempty"`
	// Wanted has the object selections of a restore. Inspect fails unless they match the chosen copies.
	Wanted []Wanted `json:"wanted,omitempty"`
	// SamplePercent, from 1 to 100, is the share of the inherited files that Verify reads back.
	SamplePercent int `json:"samplePercent,omitempty"`
	// Retention has the rules of a Prune. They also tell a Backup whether its copies need to be independent.
	Retention Retention `json:"retention,omitzero"`

	// RestoreID is the same in every attempt of one restore. If an earlier attempt has restored a stream, the
	// restore does not report that stream as a conflict.
	RestoreID string `json:"restoreID,omitempty"`
	// Resume is true if an earlier attempt may have written objects. A bucket that is not empty is then a conflict only
	// if the restore would replace an object with other content. Verify skips the copies that are verified.
	Resume bool `json:"resume,omitempty"`
	// Accepted has the acknowledged conflicts. The agent needs those that have an Effect.
	Accepted []Item `json:"accepted,omitempty"`
}

// CopyOptions configure a Copy. The first three are those of a HoldfastCopy.
type CopyOptions struct {
	DeleteExtra, CompareContent, DryRun bool
	// MaxObjects and MaxSize are the target's quotas, and Free is the number of bytes that its cluster can still store.
	MaxObjects, MaxSize *int64
	Free                int64
	// Until and Extra are Comparison.LastWrite and Comparison.Extra as the user has acknowledged them, or zero.
	Until time.Time
	Extra int64
	// Baseline is that of an earlier Copy between the same buckets, or zero.
	Baseline Baseline
}

// A Baseline has a time on the clock of each side of a Copy. A comparison has found equal headers for every key whose
// two objects are older than these times and have the same ETag.
type Baseline struct{ Source, Target time.Time }

// A Choice selects the copy of an item that has vanished or shrunk. Without one, such a copy has a Problem.
type Choice string

// The choices.
const (
	Newest     Choice = "Newest"
	BeforeLoss Choice = "BeforeLoss"
)

// A Destination is the folder of one schedule. Exactly one of S3 and Directory is set.
type Destination struct {
	S3     *S3    `json:"s3,omitempty"`
	Bucket string `json:"bucket,omitempty"`
	// Directory is the mount point of a PVC.
	Directory string `json:"directory,omitempty"`
	// Path is the folder within the bucket or directory, without a leading or trailing slash.
	Path string `json:"path"`
	// Password, if set, is the password of rclone's crypt backend, not obscured.
	Password string `json:"password,omitempty"`
	// ObjectLock means that the bucket locks each new file for a time.
	ObjectLock bool `json:"objectLock,omitempty"`
	// AsOf, if set, shows a versioned bucket as it was at that time, and read-only.
	AsOf time.Time `json:"asOf,omitzero"`
}

// S3 is an endpoint and its credentials. Requests use path-style addresses unless VirtualHosted is set.
type S3 struct {
	Endpoint string `json:"endpoint"`
	// Region can be empty for a destination. The agent then asks the service.
	Region          string `json:"region"`
	AccessKeyID     string `json:"accessKeyID"`
	SecretAccessKey string `json:"secretAccessKey"`
	VirtualHosted   bool   `json:"virtualHosted,omitempty"`
	// CA has PEM certificates to trust instead of the public roots.
	CA []byte `json:"ca,omitempty"`
	// Proxy is the URL of an HTTP proxy, or "".
	Proxy string `json:"proxy,omitempty"`
	// PodIdentity replaces the keys with the AWS credentials that the platform gives the Pod.
	PodIdentity bool `json:"podIdentity,omitempty"`
}

// NATS is one account.
type NATS struct {
	// Source is the account's name in the backup. It is a DNS subdomain, and unique among the NATS sources of a Backup.
	Source     string     `json:"source"`
	Connection Connection `json:"connection"`
	// Select chooses the streams of a Backup by their names on the server, such as ORDERS, KV_config or OBJ_files.
	Select Selection `json:"select,omitzero"`
	// Damaged has, by StreamID or UnreplicatedID, the servers whose replicas may lack messages. Either can be Any.
	Damaged map[string][]string `json:"damaged,omitempty"`
	// Suspected has the StreamID of each stream whose replicas differ without proof of damage. It can have Any.
	Suspected []string `json:"suspected,omitempty"`
	// Clusters, if set, has the Kubernetes clusters whose streams a Restore may replace.
	Clusters []string `json:"clusters,omitempty"`
	// Streams lists the streams of a Restore.
	Streams []Target `json:"streams,omitempty"`
}

// StreamID identifies a stream without revealing the names in other accounts.
func StreamID(name string, created time.Time) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%s %d", name, created.UnixNano())))
}

// UnreplicatedID is the StreamID of every stream with that name and one replica, whenever it was created. The name can
// be Any.
func UnreplicatedID(name string) string { return StreamID(name+" unreplicated", time.Unix(0, 0)) }

// InboxPrefix is the prefix of every subject to which the agent subscribes. A temporary user is limited to it.
const InboxPrefix = "_INBOX.holdfast-backup"

// A Connection has the settings of a NATS client. All but Servers are optional.
type Connection struct {
	login.Settings
	JetStreamDomain string `json:"jetStreamDomain,omitempty"`
}

// Garage is a set of buckets in one cluster, and a key for exactly those.
type Garage struct {
	// Source is the cluster's name in the backup. It is a DNS subdomain. A cluster with many buckets has several sets.
	Source  string   `json:"source"`
	S3      S3       `json:"s3"`
	Buckets []Target `json:"buckets,omitempty"`
}

// A Target is one stream or bucket.
type Target struct {
	// Name is the name in the backup. In a Backup it is also the name on the server.
	Name string `json:"name"`
	// Settings are a bucket's settings. Backup stores them unchanged, and Inspect returns them.
	Settings json.RawMessage `json:"settings,omitempty"`
	// PartlyDeleted is true in a Backup if the deletion of the bucket's objects has begun. Retention then holds the
	// last copy from before.
	PartlyDeleted bool `json:"partlyDeleted,omitempty"`
	// Unfinished, if set in a Backup, explains that a restore or a copy into the bucket has not finished.
	Unfinished string `json:"unfinished,omitempty"`
	// Run has the copy for a Restore.
	Run string `json:"run,omitempty"`
	// Until, if set, makes a Restore leave out a stream's later messages, and add the earlier ones from the runs in Later.
	Until time.Time `json:"until,omitzero"`
	Later []string  `json:"later,omitempty"`
	// As is the name on the server in a Restore, where it is always set. The controller has created a bucket already.
	As string `json:"as,omitempty"`
	// Overwrite allows a Restore to replace a stream that was used, or to write into a bucket that has other objects than
	// those of the copy.
	Overwrite bool `json:"overwrite,omitempty"`
	// Objects limits the Restore of a bucket to some of its objects, and that of a key-value bucket to some entries.
	Objects ObjectSelection `json:"objects,omitzero"`
	// OnlyMissing limits it to the keys that the bucket does not have.
	OnlyMissing bool `json:"onlyMissing,omitempty"`
	// Uploads is set with OnlyMissing while clients upload to the bucket in a way that the Job cannot see.
	Uploads *Uploads `json:"uploads,omitempty"`
}

// IsNarrowed reports whether a Restore writes single objects or entries, and leaves the rest of the target as it is.
func (t Target) IsNarrowed() bool { return t.OnlyMissing || !t.Objects.IsAll() }

// A Selection chooses names by the patterns of path.Match. The zero value chooses all.
type Selection struct {
	Include []string `json:"include,omitempty"`
	Exclude []string `json:"exclude,omitempty"`
}

// Matches reports whether the selection chooses the name.
func (s Selection) Matches(name string) bool {
	matches := func(pattern string) bool {
		matched, _ := path.Match(pattern, name) // the API admits only valid patterns
		return matched
	}
	isIncluded := len(s.Include) == 0 || slices.ContainsFunc(s.Include, matches)
	return isIncluded && !slices.ContainsFunc(s.Exclude, matches)
}

var runName = regexp.MustCompile(`^\d{8}T\d{6}Z-`)

// IsRunName reports whether the name starts with a time, by which runs are ordered.
func IsRunName(name string) bool { return runName.MatchString(name) }

// RunDay returns the start of the day in a run's name, or the zero time if it has none.
func RunDay(name string) time.Time {
	date, _, _ := strings.Cut(name, "T")
	day, _ := time.Parse("20060102", date)
	return day
}

// maxDecoded bounds the memory that a Secret or a log can occupy. Their namespace's users can write both.
const maxDecoded = 16 << 20

// Encode returns a Task or a Result as compressed JSON, so that thousands of items fit in a Secret.
func Encode[T Task | Result](value T) ([]byte, error) {
	var encoded bytes.Buffer
	compressor := gzip.NewWriter(&encoded)
	encodeErr := json.NewEncoder(compressor).Encode(value)
	closeErr := compressor.Close()
	return encoded.Bytes(), errors.Join(encodeErr, closeErr)
}

// Decode is the inverse of Encode. It charges the context's lease.
func Decode[T Task | Result](ctx context.Context, encoded []byte) (value T, err error) {
	decompressor, err := gzip.NewReader(bytes.NewReader(encoded))
	if err != nil {
		return value, err
	}
	bounded := memlimit.Reader(ctx, io.LimitReader(decompressor, maxDecoded))
	err = json.NewDecoder(bounded).Decode(&value)
	return value, err
}

// Load reads the Task in a file.
func Load(file string) (Task, error) {
	encoded, err := os.ReadFile(file)
	if err != nil {
		return Task{}, err
	}
	return Decode[Task](context.Background(), encoded)
}
