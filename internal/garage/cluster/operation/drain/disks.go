package drain

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
)

// DiskContents is the disk-scan Pod's summary of a node's data directories.
type DiskContents struct {
	// Blocks is the number of block files.
	Blocks int `json:"blocks"`
	// Corrupted lists up to 16 files that Garage has marked as corrupted.
	Corrupted []string `json:"corrupted,omitempty"`
}

// maxCorrupted keeps the summary within the 4096-byte limit of a termination message.
const maxCorrupted = 16

var (
	blockFile     = regexp.MustCompile(`^[0-9a-f]{64}(\.zst)?$`)
	corruptedFile = regexp.MustCompile(`^[0-9a-f]{64}(\.zst)?\.corrupted$`)
)

// ScanDirectories counts the block files under the directories. If anything is unreadable it returns an error instead
// of a partial count.
func ScanDirectories(ctx context.Context, directories []string) (DiskContents, error) {
	var found DiskContents
	for _, directory := range directories {
		err := filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir():
				if path == filepath.Join(directory, "lost+found") {
					return fs.SkipDir // belongs to the file system and is readable only by root
				}
			case path == directory:
				return fmt.Errorf("%s is not a directory", directory)
			default:
				found.count(entry.Name())
			}

			return ctx.Err()
		})
		if err != nil {
			return DiskContents{}, fmt.Errorf("scanning for block files: %w", err)
		}
	}

	return found, nil
}

func (f *DiskContents) count(name string) {
	switch {
	case blockFile.MatchString(name):
		f.Blocks++
	case corruptedFile.MatchString(name) && len(f.Corrupted) < maxCorrupted:
		f.Corrupted = append(f.Corrupted, name)
	}
}

// ParseScanResult decodes the termination message of a disk-scan Pod. An invalid message yields a failed result.
func ParseScanResult(token, message string) ScanResult {
	var found DiskContents
	if err := json.Unmarshal([]byte(message), &found); err != nil {
		return ScanResult{Token: token, Failed: fmt.Sprintf("cannot parse the disk-scan Pod's output: %v", err)}
	}
	return ScanResult{Token: token, Blocks: found.Blocks, Corrupted: found.Corrupted}
}

// Encode returns the summary as JSON, for use as a termination message.
func (f DiskContents) Encode() string {
	encoded, err := json.Marshal(f)
	if err != nil { // cannot happen for a number and strings
		panic(err)
	}
	return string(encoded)
}
