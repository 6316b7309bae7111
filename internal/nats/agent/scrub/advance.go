package scrub

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"
)

// A Raft snapshot has a term, an index, the length of the list of peers, that list, the stream's state and a checksum.
const (
	peersLengthOffset = 16
	peersOffset       = 20
	stateMagic        = 42
	maxStateVersion   = 2
)

var errSnapshot = errors.New("the Raft snapshot cannot be decoded")

// SnapshotEnd returns the last sequence of the stream in a snapshot file of the Raft group.
func SnapshotEnd(raftGroup string, data []byte) (uint64, error) {
	body := data[:max(0, len(data)-checksumSize)]
	checksum := newChecksum(raftGroup)
	checksum.Write(body)
	if len(body) < peersOffset || !bytes.Equal(checksum.Sum(nil), data[len(body):]) {
		return 0, errSnapshot
	}

	d := decoder{rest: body[peersOffset:]}
	d.take(uint64(binary.LittleEndian.Uint32(body[peersLengthOffset:])))
	magic := d.number()
	version := d.number()
	d.skip("messages", "bytes", "first sequence")
	last := d.number()
	if d.failed || magic != stateMagic || version > maxStateVersion {
		return 0, errSnapshot
	}
	return last, nil
}

// Advance calls apply with a new block, which moves the end of a stopped server's stream between two sequences. The
// block has the deletion record with which the server itself marks an end. The server encrypts it if necessary.
// Advance does nothing if the files have a record after from.
func (s Store) Advance(ctx context.Context, id StreamID, from, to uint64, at time.Time, apply func(Cut) error) error {
	if _, err := s.readKey(id, "meta.key", id.Name); err != nil {
		return err
	}
	numbers, _, err := s.blocks(id)
	if err != nil {
		return err
	}
	hasMoved, err := s.hasRecordFrom(ctx, id, numbers, from+1)
	if err != nil || hasMoved || to <= from {
		return err
	}

	number := slices.Max(append(numbers, 0)) + 1
	block := make([]byte, subjectOffset)
	binary.LittleEndian.PutUint32(block, subjectOffset+checksumSize)
	binary.LittleEndian.PutUint64(block[sequenceOffset:], to|flagTombstone)
	binary.LittleEndian.PutUint64(block[timeOffset:], uint64(at.UnixNano()))
	checksum := blockChecksum(id.Name, number)
	checksum.Write(block[sequenceOffset:subjectLengthOffset])
	return apply(Cut{Path: s.streamFile(id, "msgs/"+blockName(number)), New: checksum.Sum(block)})
}
