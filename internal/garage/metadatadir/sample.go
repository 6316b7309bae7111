package metadatadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// sampleDepth is the number of seconds with writes that a sample is taken from.
	sampleDepth = 1 << 14
	// inFlight is the number of milliseconds by which a block's file may reach the disk before its reference.
	inFlight = 2000
	// A block's file is named after its hash, in directories that are named after one byte of it, in hexadecimal.
	hashLength          = 64
	directoryNameLength = 2
)

type blockFile struct {
	hash    string
	written int64 // Unix time in milliseconds
}

// sampleBlocks returns the hashes of about 40 block files: the last one of each of the latest seconds with writes, and
// then at growing distances. The outage is two Unix times in milliseconds, "FROM-TO". Later files are left out, and so
// are those of interrupted uploads.
func sampleBlocks(outage string, directories []string) (string, error) {
	var from, to int64
	_, err := fmt.Sscanf(outage, "%d-%d", &from, &to)
	var files []blockFile
	for _, directory := range directories {
		walkErr := walkBlocks(directory, func(file blockFile) {
			if file.written <= to {
				files = append(files, file)
			}
			if len(files) == 2*sampleDepth {
				files = newest(files)
			}
		})
		err = errors.Join(err, walkErr)
	}

	if err != nil {
		return "", err
	}
	files = newest(files)
	if len(files) == 0 {
		return "", nil
	}

	stopped := max(from, files[0].written)
	files = slices.DeleteFunc(files, func(file blockFile) bool { return file.written >= stopped-inFlight })
	var hashes []string
	for rank := 1; rank <= len(files); rank += max(rank/4, 1) {
		hashes = append(hashes, files[rank-1].hash)
	}
	return strings.Join(hashes, " "), nil
}

// newest returns the last file of each of the latest sampleDepth seconds with writes, the newest first.
func newest(files []blockFile) []blockFile {
	slices.SortFunc(files, func(a, b blockFile) int { return cmp.Compare(b.written, a.written) })
	files = slices.CompactFunc(files, func(a, b blockFile) bool { return a.written/1000 == b.written/1000 })
	return files[:min(len(files), sampleDepth)]
}

func walkBlocks(directory string, visit func(blockFile)) error {
	return filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path == directory {
			return nil
		}

		hash := strings.TrimSuffix(entry.Name(), ".zst")
		if entry.IsDir() && len(hash) != directoryNameLength {
			return fs.SkipDir
		}
		if len(hash) != hashLength {
			return nil
		}

		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // Garage keeps running, and has deleted the block
		}
		if err != nil {
			return err
		}
		visit(blockFile{hash: hash, written: info.ModTime().UnixMilli()})
		return nil
	})
}
