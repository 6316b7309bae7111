package scrub

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"

	"github.com/nats-io/nats-server/v2/server/avl"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

const (
	indexFile = "index.db"
	// indexMarker has the magic number and the version of index.db.
	indexMarker = "\x0b\x04"
	// maxIndex and maxSubjects limit the memory for an index.
	maxIndex    = 16 << 20
	maxSubjects = 400_000
)

var subjectSeed = maphash.MakeSeed()

func subjectKey(subject []byte) uint64 { return maphash.Bytes(subjectSeed, subject) }

// An index is the state of a stream at an earlier time. The server writes it every few minutes, and can rebuild it. The
// zero value stands for one that is missing or unusable.
type index struct {
	last, messages uint64
	// absent has sequences up to last that had no message.
	absent seqset.Set
	// blocks has the numbers of the blocks that had messages.
	blocks []int
	// subjects counts the other sequences by subjectKey. It is empty if that is unknown.
	subjects map[uint64]uint64
	// isTooLarge is true if the file exceeds maxIndex, and so was not read.
	isTooLarge bool
}

// isExact reports whether every sequence up to last that is not absent had a message.
func (x index) isExact() bool { return x.last > 0 && x.absent.Count()+x.messages == x.last }

// reflects reports whether the index was written in the state, or in a later one.
func (x index) reflects(state monitorapi.StreamState) bool {
	return x.last > state.LastSeq || (x.last == state.LastSeq && x.messages <= state.Messages)
}

// countOff deducts a message from its subject, and reports false if the subject had no more messages.
func (x index) countOff(r record) bool {
	if len(x.subjects) == 0 || r.sequence > x.last || x.absent.Has(r.sequence) {
		return true
	}
	if x.subjects[r.subject] == 0 {
		return false
	}
	x.subjects[r.subject]--
	return true
}

// openIndex checks, decrypts and parses index.db. key is nil without encryption.
func openIndex(data []byte, stream string, key *fileKey) index {
	body := data[:max(0, len(data)-checksumSize)]
	checksum := newChecksum(stream)
	checksum.Write(body)
	if !bytes.Equal(checksum.Sum(nil), data[len(body):]) {
		return index{}
	}

	if key != nil {
		body = key.open(body)
	}
	return parseIndex(body)
}

func parseIndex(data []byte) index {
	rest, isKnown := bytes.CutPrefix(data, []byte(indexMarker))
	if !isKnown {
		return index{}
	}

	d := decoder{rest: rest}
	messages := d.number()
	d.skip("bytes", "first sequence", "first time")
	last := d.number()
	d.skip("last time")
	subjects, counted := d.subjects()
	blocks, absent := d.blocks(last)
	if d.failed {
		return index{}
	}

	addsUp := counted == messages && absent.Count()+messages == last
	if !addsUp {
		subjects = nil
	}
	return index{last: last, messages: messages, absent: absent, blocks: blocks, subjects: subjects}
}

// A decoder reads the fields of an index, and remembers a failure.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) take(size uint64) []byte {
	if size > uint64(len(d.rest)) {
		d.failed = true
		return nil
	}
	taken := d.rest[:size]
	d.rest = d.rest[size:]
	return taken
}

func (d *decoder) number() uint64 {
	value, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[size:]
	return value
}

// skip passes over one number for each name.
func (d *decoder) skip(names ...string) {
	for range names {
		d.number()
	}
}

// subjects reads the table of subjects, and returns the message counts that fit in memory, with their sum.
func (d *decoder) subjects() (counts map[uint64]uint64, sum uint64) {
	counts = map[uint64]uint64{}
	for left := d.number(); left > 0 && !d.failed; left-- {
		subject := d.take(d.number())
		messages := d.number()
		d.skip("first block", "last block")
		if len(counts) < maxSubjects {
			counts[subjectKey(subject)] += messages
			sum += messages
		}
	}
	return counts, sum
}

// blocks reads the table of blocks. It returns those with messages, and the sequences up to end that have no message in
// any of them.
func (d *decoder) blocks(end uint64) ([]int, seqset.Set) {
	var used []int
	var absent seqset.Builder
	var covered uint64
	for left := d.number(); left > 0 && !d.failed; left-- {
		block := d.number()
		size := d.number()
		first := d.number()
		d.skip("first time")
		last := d.number()
		d.skip("last time")
		deletions := d.number()
		d.skip("messages with a TTL", "scheduled messages")

		if size > 0 {
			used = append(used, int(block))
		}
		if first > 0 && first <= last {
			absent.Add(covered+1, first-1)
			covered = max(covered, last)
		}
		if deletions > 0 {
			d.deletions(&absent, first, last)
		}
	}

	absent.Add(covered+1, end)
	return used, absent.Set()
}

// deletions reads the deleted sequences of the block that spans first to last.
func (d *decoder) deletions(into *seqset.Builder, first, last uint64) {
	deleted, size, err := avl.Decode(d.rest)
	if err != nil {
		d.failed = true
		return
	}

	d.take(uint64(size))
	deleted.Range(func(sequence uint64) bool {
		into.Add(max(sequence, first), min(sequence, last))
		return true
	})
}
