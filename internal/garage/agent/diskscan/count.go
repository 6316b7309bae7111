package diskscan

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// Contents is the summary of a node's data directories.
type Contents struct {
	// Blocks is the number of block files.
	Blocks int `json:"blocks"`
	// Corrupted lists up to 16 files that Garage has marked as corrupted.
	Corrupted []string `json:"corrupted,omitempty"`
}

const (
	// maxCorrupted keeps the summary within the 4096-byte limit of a termination message.
	maxCorrupted = 16
	// readBatch is the number of a directory's entries that are in memory at a time.
	readBatch = 256
	// trialEntries is the number of files and subdirectories that a Trial reads in each data directory.
	trialEntries = 100
)

var (
	blockName     = regexp.MustCompile(`^[0-9a-f]{64}(\.zst)?$`)
	corruptedName = regexp.MustCompile(`^[0-9a-f]{64}(\.zst)?\.corrupted$`)
)

// countBlocks returns the encoded Contents. If anything is unreadable it returns an error instead of a partial count.
func countBlocks(directories []string, advance progress) (string, error) {
	var found Contents
	for _, directory := range directories {
		if err := found.add(directory, directory, advance); err != nil {
			return "", fmt.Errorf("scanning for block files: %w", err)
		}
	}
	return found.Encode(), nil
}

// tryDirectories begins to count the blocks of each directory.
func tryDirectories(directories []string, advance progress) error {
	for _, directory := range directories {
		read := 0
		_, err := countBlocks([]string{directory}, func() error {
			read++
			if read > trialEntries {
				return fs.SkipAll
			}
			return advance()
		})
		if err != nil && !errors.Is(err, fs.SkipAll) {
			return err
		}
	}
	return nil
}

// add counts the files at any depth under a directory of the disk.
func (c *Contents) add(disk, directory string, advance progress) error {
	return forEachEntry(directory, advance, func(entry fs.DirEntry) error {
		name := entry.Name()
		switch {
		case directory == disk && name == "lost+found": // belongs to the file system and is readable only by root
		case entry.IsDir():
			return c.add(disk, filepath.Join(directory, name), advance)
		case blockName.MatchString(name):
			c.Blocks++
		case corruptedName.MatchString(name) && len(c.Corrupted) < maxCorrupted:
			c.Corrupted = append(c.Corrupted, name)
		}
		return nil
	})
}

// forEachEntry visits the entries of a directory in any order, until the first error.
func forEachEntry(directory string, advance progress, visit func(fs.DirEntry) error) error {
	file, err := os.Open(filepath.Clean(directory))
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()

	for {
		entries, err := file.ReadDir(readBatch)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		for _, entry := range entries {
			if err := advance(); err != nil {
				return err
			}
			if err := visit(entry); err != nil {
				return err
			}
		}
	}
}

// Encode returns the output of a Count.
func (c Contents) Encode() string {
	encoded, _ := json.Marshal(c) // cannot fail for a number and strings
	return string(encoded)
}

// ParseContents decodes the output of a Count. An output without a count is an error, and not an empty disk.
func ParseContents(output string) (Contents, error) {
	const missing = -1
	found := Contents{Blocks: missing}
	if err := json.Unmarshal([]byte(output), &found); err != nil {
		return Contents{}, fmt.Errorf("cannot parse its output: %w", err)
	}

	isOtherName := func(name string) bool { return !corruptedName.MatchString(name) }
	if found.Blocks < 0 || len(found.Corrupted) > maxCorrupted || slices.ContainsFunc(found.Corrupted, isOtherName) {
		return Contents{}, errors.New("its output is not a count of block files")
	}
	return found, nil
}
