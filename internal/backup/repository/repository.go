// Package repository stores backup runs in an S3 bucket or a directory, in a form that rclone can read and decrypt.
// docs/reference/backup-format.md describes the layout.
//
// A copy of a stream or bucket exists once its record in the catalog does. A backup writes the record last, and a prune
// removes it first. Unchanged copies share records. No file is ever rewritten, and only a prune needs to delete.
//
// S3 services have no common locks. Concurrent operations instead each write first and then look for the other, so
// that at least one of them notices:
//
//   - A backup writes its start marker, then reads the catalog to find what it can inherit. A prune removes records,
//     then reads the catalog again, and leaves all data in place if a backup may be running.
//   - A restore writes a pin, then reads the records. A prune removes records, then reads the pins again.
package repository

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"github.com/rclone/rclone/backend/crypt"
	"github.com/rclone/rclone/fs"
	"github.com/rclone/rclone/fs/config/configmap"
	"github.com/rclone/rclone/fs/config/obscure"
	"github.com/rclone/rclone/lib/encoder"
	"github.com/rclone/rclone/lib/version"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	// Transfers is the number of objects that one agent transfers at a time. Each can buffer 10 MiB.
	Transfers = 8
	// SmallTransfers is that number for the small objects of a restore, whose time is mostly spent waiting for replies.
	SmallTransfers = 32
)

// A Repository is the folder of one schedule. Its methods take paths as they are before encryption.
type Repository struct {
	files store
	// cipher is nil without encryption.
	cipher *crypt.Cipher
	// bucket is the same as files, or nil for a PVC.
	bucket *bucketStore
	// hasLocks is true with Object Lock.
	hasLocks bool
	// volume is the mount point of a PVC, or "" for S3.
	volume      string
	scratch     string
	room        room
	transferred atomic.Int64
	visited     atomic.Int64
	// manifests has each Manifest that was read, by the name of its run. repeats has the content of each unchangedFile.
	manifests, repeats sync.Map
}

// Open connects to a destination and checks the encryption key against what it contains. It writes nothing there.
func Open(ctx context.Context, destination task.Destination, scratch string) (*Repository, error) {
	r := &Repository{volume: destination.Directory, scratch: scratch}
	if err := r.connect(ctx, destination); err != nil {
		return nil, failure.Wrap(task.DestinationFailed, fmt.Errorf("opening the destination: %w", err))
	}
	return r, nil
}

func (r *Repository) connect(ctx context.Context, destination task.Destination) error {
	var err error
	if destination.S3 != nil {
		r.bucket, err = openBucket(ctx, destination)
		r.files = r.bucket
		r.hasLocks = destination.ObjectLock
	} else {
		r.files, err = openVolume(ctx, destination)
	}
	if err != nil {
		return err
	}

	if destination.Password != "" {
		r.cipher, err = newCipher(destination.Password)
		if err != nil {
			return err
		}
	}
	return r.checkKey(ctx)
}

// newCipher uses the defaults of the crypt backend, so that stock rclone needs only the password.
func newCipher(password string) (*crypt.Cipher, error) {
	obscured, err := obscure.Obscure(password)
	if err != nil {
		return nil, err
	}
	backend := fs.MustFind("crypt")
	return crypt.NewCipher(fs.ConfigMap(backend.Prefix, backend.Options, "", configmap.Simple{"password": obscured}))
}

// encryptedCatalog matches the name that catalogFolder has under any key.
var encryptedCatalog = regexp.MustCompile(`^[0-9a-v]{26}$`)

// checkKey fails if the folder has runs, but none under this key. They would otherwise look like an empty repository.
func (r *Repository) checkKey(ctx context.Context) error {
	var names []string
	err := failure.Retry(ctx, func() (err error) {
		names, err = r.files.list(ctx, "")
		return err
	})
	switch {
	case err != nil:
		return err
	case slices.Contains(names, r.stored(catalogFolder)):
		return nil
	case slices.Contains(names, catalogFolder):
		return failure.New(task.WrongKey, "its backups are not encrypted. Remove the key, or use another path")
	case !slices.ContainsFunc(names, encryptedCatalog.MatchString):
		return nil
	case r.cipher == nil:
		return failure.New(task.WrongKey, "its backups are encrypted. Set their key, or use another path")
	}
	return failure.New(task.WrongKey, "its backups are encrypted with another key. Set that key, or use another path")
}

// stored returns the path of a file or folder at the destination.
func (r *Repository) stored(name string) string {
	if r.cipher == nil {
		return name
	}
	return r.cipher.EncryptFileName(name)
}

// plain is the inverse of stored. It returns false for a name that was not written with this key.
func (r *Repository) plain(stored string) (string, bool) {
	if r.cipher == nil {
		return stored, true
	}
	name, err := r.cipher.DecryptFileName(stored)
	return name, err == nil
}

const (
	// maxSegment is the longest file name whose encrypted form fits in 255 bytes.
	maxSegment = 143
	// maxPath is the longest S3 key.
	maxPath = 1024
	// Encryption makes a path at most cipherGrowth times as long, plus cipherPadding for each of its segments.
	cipherGrowth  = 2
	cipherPadding = 28
)

// CanStore reports whether S3, a file system and rclone all accept the path unchanged.
func (r *Repository) CanStore(name string) bool {
	for segment := range strings.SplitSeq(name, "/") {
		if !isPortable(segment) {
			return false
		}
	}
	if strings.ContainsAny(name, "\ufffe\uffff") { // the XML of a listing cannot express these
		return false
	}
	if version.Match(name) { // the cipher moves such a suffix, and does not always put it back
		if plain, _ := r.plain(r.stored(name)); plain != name {
			return false
		}
	}

	// An upper bound on the encrypted length saves encrypting most paths twice.
	room := maxPath - len(r.files.Root()) - 1
	segments := 1 + strings.Count(name, "/")
	upperBound := cipherGrowth*len(name) + cipherPadding*segments
	return upperBound <= room || len(r.stored(name)) <= room
}

func isPortable(segment string) bool {
	hasValidLength := segment != "" && len(segment) <= maxSegment
	isText := utf8.ValidString(segment) && !strings.ContainsFunc(segment, unicode.IsControl)
	return hasValidLength && isText && encoder.Standard.Encode(segment) == segment
}

// IsVolume reports whether the destination is a PVC.
func (r *Repository) IsVolume() bool { return r.volume != "" }

// KeepsVersions reports whether the bucket has kept a removed file as an earlier version.
func (r *Repository) KeepsVersions() bool { return r.bucket != nil && r.bucket.keepsVersions.Load() }

// Visited returns the number of files that were listed or removed.
func (r *Repository) Visited() int64 { return r.visited.Load() }

// Transferred returns the number of bytes written to the destination or read from it, and those of Counted.
func (r *Repository) Transferred() int64 { return r.transferred.Load() }
