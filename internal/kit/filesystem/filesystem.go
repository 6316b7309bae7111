// Package filesystem has the file operations that the agents share.
package filesystem

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// IgnoreNotExist returns nil if a file does not exist, and err otherwise.
func IgnoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Flush writes a file or a directory to the disk.
func Flush(path string) error {
	file, err := os.Open(filepath.Clean(path))
	if err != nil {
		return err
	}
	syncErr := file.Sync()
	closeErr := file.Close()
	return errors.Join(syncErr, closeErr)
}
