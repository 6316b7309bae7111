package drain

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
)

// Found is what lies in the data directories of a node, as the Pod that has looked says it.
type Found struct {
	// Blocks counts the files that are blocks.
	Blocks int `json:"blocks"`
	// Corrupted names those that Garage has put aside, at most mostCorrupted.
	Corrupted []string `json:"corrupted,omitempty"`
}

// mostCorrupted bounds what is named: a Pod can say 4096 bytes.
const mostCorrupted = 16

var (
	block     = regexp.MustCompile(`^[0-9a-f]{64}(\.zst)?$`)
	corrupted = regexp.MustCompile(`^[0-9a-f]{64}(\.zst)?\.corrupted$`)
)

// Look counts the blocks in directories. What cannot be read is an error, and no count.
func Look(ctx context.Context, directories []string) (Found, error) {
	var found Found
	for _, directory := range directories {
		err := filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() && path == filepath.Join(directory, "lost+found") {
				return fs.SkipDir // a file system's own, which only root can read
			}
			if err == nil && !entry.IsDir() && path == directory {
				err = fmt.Errorf("%s is no directory", directory)
			}
			if err == nil && !entry.IsDir() {
				found.count(entry.Name())
			}
			return cmp.Or(err, ctx.Err())
		})
		if err != nil {
			return Found{}, fmt.Errorf("looking for blocks: %w", err)
		}
	}
	return found, nil
}

func (f *Found) count(name string) {
	switch {
	case block.MatchString(name):
		f.Blocks++
	case corrupted.MatchString(name) && len(f.Corrupted) < mostCorrupted:
		f.Corrupted = append(f.Corrupted, name)
	}
}

// Told is what a Pod that has looked says, read back.
func Told(token, message string) Listing {
	var found Found
	if err := json.Unmarshal([]byte(message), &found); err != nil {
		return Listing{Token: token, Failed: fmt.Sprintf("what it says is not understood: %v", err)}
	}
	return Listing{Token: token, Blocks: found.Blocks, Corrupted: found.Corrupted}
}

// Say is what it says.
func (f Found) Say() string {
	said, err := json.Marshal(f)
	if err != nil { // of a number and strings
		panic(err)
	}
	return string(said)
}
