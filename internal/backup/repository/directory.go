package repository

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path"
	"syscall"
)

// entriesPerRead bounds the memory for a directory, which can have a file for every object of a bucket.
const entriesPerRead = 1024

// eachEntry visits the entries of a directory in any order, and returns the first error. A missing directory is empty.
func eachEntry(directory string, visit func(os.DirEntry) error) (failed error) {
	file, err := os.Open(directory)
	if err == nil {
		defer file.Close()
	}
	for err == nil {
		var entries []os.DirEntry
		entries, err = file.ReadDir(entriesPerRead)
		for _, entry := range entries {
			visitErr := visit(entry)
			failed = cmp.Or(failed, visitErr)
		}
	}

	if errors.Is(err, io.EOF) || errors.Is(err, os.ErrNotExist) {
		return failed
	}
	return err
}

func walkDirectory(root, folder string, visit func(name string, size int64)) error {
	return eachEntry(path.Join(root, folder), func(entry os.DirEntry) error {
		name := folder + "/" + entry.Name()
		info, err := os.Stat(path.Join(root, name))
		switch {
		case errors.Is(err, os.ErrNotExist): // it was removed after the listing
		case err != nil:
			return err
		case info.IsDir():
			return walkDirectory(root, name, visit)
		default:
			visit(name, info.Size())
		}
		return nil
	})
}

// removeEmptyDirectories removes the directory and those below it, as far as they have no files.
func removeEmptyDirectories(directory string) error {
	err := eachEntry(directory, func(entry os.DirEntry) error {
		if !entry.IsDir() {
			return nil
		}
		return removeEmptyDirectories(path.Join(directory, entry.Name()))
	})
	if err == nil {
		err = syscall.Rmdir(directory)
	}
	if errors.Is(err, os.ErrExist) || errors.Is(err, os.ErrNotExist) { // the first matches "directory not empty"
		return nil
	}
	return err
}
