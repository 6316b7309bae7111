package diskscan

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// sampleDepth is the number of seconds with writes that a sample is taken from.
	sampleDepth = 1 << 14
	// sampleBatch is the number of files from before the outage that each pass over the leaves examines. Hashes spread
	// the files evenly over the leaves, so a pass sees a random share of the files of every age.
	sampleBatch = 200_000
	// inFlight is the number of milliseconds by which a block's file may reach the disk before its reference.
	inFlight = 2000
	// A block's file is named after its hash, in directories that are named after one byte of it, in hexadecimal.
	hashLength          = 64
	directoryNameLength = 2
)

type blockFile struct {
	hash    string
	written int64 // Unix time in milliseconds
	// unopened, instead of hash, is the path of a leaf that changed at that time and has not been examined.
	unopened string
}

func (f blockFile) isUnopened() bool { return f.unopened != "" }
func (f blockFile) second() int64    { return f.written / 1000 }

// sampleBlocks returns the hashes of about 40 block files: the last one of each of the latest seconds with writes, and
// then at growing distances. The outage is two Unix times in milliseconds, "FROM-TO". Later files are left out, and so
// are those of interrupted uploads.
func sampleBlocks(outage string, directories []string, advance progress) (string, error) {
	var from, to int64
	if _, err := fmt.Sscanf(outage, "%d-%d", &from, &to); err != nil {
		return "", err
	}

	leaves, err := leafDirectories(directories, advance)
	if err != nil {
		return "", err
	}
	files, err := newestBefore(from, to, leaves, sampleBatch, advance)
	if err != nil {
		return "", err
	}

	hashes, err := choose(files, sampleBatch, advance)
	return strings.Join(hashes, " "), err
}

// choose returns the hashes of candidates at growing distances. It opens the leaves among those, until it has examined
// budget files. A leaf that yields no file gives its place to the next candidate.
func choose(candidates []blockFile, budget int, advance progress) (hashes []string, err error) {
	for rank := 1; rank <= sampleDepth && len(candidates) > 0; {
		file := candidates[0]
		if file.isUnopened() && budget > 0 {
			var examined int
			file, examined, err = openLeaf(file, advance)
			if err != nil {
				return nil, err
			}
			budget -= examined
		}
		if file.isUnopened() {
			candidates = candidates[1:]
			continue
		}

		hashes = append(hashes, file.hash)
		distance := max(rank/4, 1)
		rank += distance
		candidates = candidates[min(distance, len(candidates)):]
	}
	return hashes, nil
}

// openLeaf returns the file whose arrival changed a leaf. If a deletion changed it, it returns the candidate itself.
func openLeaf(candidate blockFile, advance progress) (found blockFile, examined int, err error) {
	found = candidate
	err = walkBlocks(candidate.unopened, advance, func(file blockFile) {
		examined++
		if file.written <= candidate.written && file.written >= candidate.written-inFlight {
			found = file
		}
	})
	return found, examined, err
}

// ParseSample returns the hashes in the output of a Sample. It omits one that is cut off, because the kubelet shortens
// the termination messages of a Pod with many containers.
func ParseSample(output string) []string {
	return slices.DeleteFunc(strings.Fields(output), func(hash string) bool { return !blockName.MatchString(hash) })
}

// A leaf is one of the up to 65,536 directories of a disk that contain block files.
type leaf struct {
	path string
	// changed is in Unix milliseconds. No file is newer, because Garage renames each one after writing it.
	changed int64
}

func (l leaf) second() int64 { return l.changed / 1000 }

// leafDirectories returns the leaves of the disks, the most recently changed first. It does not list their files.
func leafDirectories(disks []string, advance progress) (leaves []leaf, err error) {
	for _, disk := range disks {
		parents, err := hashDirectories(disk, advance)
		if err != nil {
			return nil, err
		}
		for _, parent := range parents {
			children, err := hashDirectories(parent.path, advance)
			if err != nil {
				return nil, err
			}
			leaves = append(leaves, children...)
		}
	}

	slices.SortFunc(leaves, func(a, b leaf) int { return cmp.Compare(b.changed, a.changed) })
	return leaves, nil
}

// hashDirectories returns the subdirectories that are named after a byte of a hash.
func hashDirectories(parent string, advance progress) (found []leaf, err error) {
	err = forEachEntry(parent, advance, func(entry fs.DirEntry) error {
		if !entry.IsDir() || len(entry.Name()) != directoryNameLength {
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		found = append(found, leaf{path: filepath.Join(parent, entry.Name()), changed: info.ModTime().UnixMilli()})
		return nil
	})
	return found, err
}

// newestBefore returns the files from before an outage to choose from, the newest first. The leaves must be sorted in
// the same way. Its work is bounded by four batches, and the files that were written after the outage.
func newestBefore(from, to int64, leaves []leaf, batch int, advance progress) ([]blockFile, error) {
	s := search{to: to, batch: batch, advance: advance}

	// The times of the leaves that changed after the outage say nothing about their earlier files.
	later, earlier := splitAt(leaves, to)
	if _, err := s.examine(later); err != nil {
		return nil, err
	}

	// The leaves that changed last before it have the newest files, unless deletions changed them.
	unexamined, err := s.examine(earlier)
	if err != nil {
		return nil, err
	}

	// In that case, newer files can be in any leaf that changed after the newest file so far. Evenly spaced ones
	// show roughly when the writes ended, and those that changed next have the last files.
	for _, order := range []func([]leaf){spread, slices.Reverse[[]leaf]} {
		found := withoutInterrupted(s.files, from)
		if len(found) == 0 {
			break
		}

		newer, _ := splitAt(unexamined, found[0].written)
		newer = slices.CompactFunc(slices.Clone(newer), func(a, b leaf) bool { return a.second() == b.second() })
		order(newer)
		if _, err := s.examine(newer); err != nil {
			return nil, err
		}
	}

	_, completed := splitAt(unexamined, interruptedSince(s.files, from)-1)
	return withUnopened(withoutInterrupted(s.files, from), completed), nil
}

// spread reorders the leaves so that those at the start are evenly spaced in the former order, whatever their number.
func spread(leaves []leaf) {
	place := make(map[string]uint, len(leaves))
	for i, next := range leaves {
		place[next.path] = bits.Reverse(uint(i))
	}
	slices.SortFunc(leaves, func(a, b leaf) int { return cmp.Compare(place[a.path], place[b.path]) })
}

// splitAt returns the leaves that changed after a time, and the others.
func splitAt(leaves []leaf, time int64) (later, earlier []leaf) {
	at := slices.IndexFunc(leaves, func(l leaf) bool { return l.changed <= time })
	if at < 0 {
		return leaves, nil
	}
	return leaves[:at], leaves[at:]
}

// A search collects the newest files that were written until a time.
type search struct {
	to      int64
	batch   int
	advance progress
	// files has the newest first.
	files []blockFile
}

// examine reads leaves until it has seen a batch of files, and returns the remaining leaves. Later files do not count,
// so that they cannot crowd out the evidence.
func (s *search) examine(leaves []leaf) (remaining []leaf, err error) {
	examined := 0
	collect := func(file blockFile) {
		if file.written <= s.to {
			examined++
			s.files = append(s.files, file)
		}
	}

	for len(leaves) > 0 && examined < s.batch {
		if err := walkBlocks(leaves[0].path, s.advance, collect); err != nil {
			return nil, err
		}
		leaves = leaves[1:]
		if len(s.files) > 2*sampleDepth { // saves memory
			s.files = newest(s.files)
		}
	}

	s.files = newest(s.files)
	return leaves, nil
}

// withUnopened adds a leaf for each second in which one changed, but none of the files was written. The sample of a
// large disk thus covers the same seconds as a walk of all files, unless later writes have changed those leaves again.
func withUnopened(files []blockFile, leaves []leaf) []blockFile {
	covered := map[int64]bool{}
	for _, file := range files {
		covered[file.second()] = true
	}

	for _, next := range leaves {
		candidate := blockFile{written: next.changed, unopened: next.path}
		if !covered[candidate.second()] {
			covered[candidate.second()] = true
			files = append(files, candidate)
		}
	}

	slices.SortFunc(files, newestFirst)
	return files
}

// interruptedSince returns the time from which a file may belong to an interrupted upload. The newest file must be
// first.
func interruptedSince(files []blockFile, from int64) int64 {
	if len(files) == 0 {
		return from - inFlight
	}
	return max(from, files[0].written) - inFlight
}

// withoutInterrupted drops the files from just before the node stopped. The newest file must be first.
func withoutInterrupted(files []blockFile, from int64) []blockFile {
	since := interruptedSince(files, from)
	return slices.DeleteFunc(slices.Clone(files), func(file blockFile) bool { return file.written >= since })
}

// newest returns the last file of each of the latest sampleDepth seconds with writes, the newest first.
func newest(files []blockFile) []blockFile {
	slices.SortFunc(files, newestFirst)
	files = slices.CompactFunc(files, func(a, b blockFile) bool { return a.second() == b.second() })
	return files[:min(len(files), sampleDepth)]
}

func newestFirst(a, b blockFile) int { return cmp.Compare(b.written, a.written) }

func walkBlocks(directory string, advance progress, visit func(blockFile)) error {
	return forEachEntry(directory, advance, func(entry fs.DirEntry) error {
		hash := strings.TrimSuffix(entry.Name(), ".zst")
		if entry.IsDir() || len(hash) != hashLength {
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
