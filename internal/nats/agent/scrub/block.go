package scrub

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"math/bits"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/minio/highwayhash"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
)

// A record has a length, a sequence, a time, a subject length, the subject, a header length if there are headers, the
// headers, the payload and a checksum. The checksum omits the three lengths.
const (
	sequenceOffset      = 4
	timeOffset          = 12
	subjectLengthOffset = 20
	subjectOffset       = 22
	headerLengthSize    = 4
	checksumSize        = 8

	flagHeaders   = 1 << 31 // in the length
	flagErased    = 1 << 63 // in the sequence
	flagTombstone = 1 << 62

	// maxBlock allows for the largest record that the server reads, after a full block.
	maxBlock = (32 + 8) << 20
	// searchBudget limits the bytes that are hashed in vain in one block, because payloads can look like records.
	searchBudget = 1 << 30
)

var (
	errCorrupt  = errors.New("the block cannot be decoded")
	errTooLarge = errors.New("a file is larger than its format allows")
)

// A record is a message, a deletion or a run of corrupt bytes.
type record struct {
	sequence uint64
	// subject is the subjectKey of a message.
	subject uint64
	offset  int32
	kind    kind
}

type kind uint8

const (
	corrupt kind = iota
	message
	// oddMessage has headers that would end in an empty line if one bit of their length were different. A client can
	// publish that.
	oddMessage
	// tombstone records a deletion. erased stands in for a message that was overwritten or never stored.
	tombstone
	erased
	// unsearched is the rest of a corrupt block, which may have more messages.
	unsearched
)

// newChecksum returns the hash function that nats-server derives from a name.
func newChecksum(name string) hash.Hash64 {
	key := sha256.Sum256([]byte(name))
	checksum, _ := highwayhash.New64(key[:]) // the key has the right size
	return checksum
}

func blockChecksum(stream string, number int) hash.Hash64 {
	return newChecksum(fmt.Sprintf("%s-%d", stream, number))
}

// A parser splits blocks into records, and reuses its memory.
type parser struct {
	// plain has the bytes that the offsets of the records refer to.
	plain    []byte
	records  []record
	expanded bytes.Buffer
	s2       *s2.Reader
	sum      [checksumSize]byte
}

// parse returns the records of a decrypted block. They are valid until the next call.
func (p *parser) parse(data []byte, checksum hash.Hash64) []record {
	// After a failure the block is corrupt, or the length of its first record only looks like the compression marker.
	if expanded, err := p.decompress(data); err == nil {
		data = expanded
	}
	p.plain = data

	p.records = p.records[:0]
	wasted := 0
	searching := false
	corruptEnd := 0 // where the latest corrupt record claims to end
	for offset := 0; offset < len(data); {
		r, size := p.readRecord(data[offset:], checksum)
		r.offset = int32(offset)
		if r.kind != corrupt || !searching {
			p.records = append(p.records, r)
		}

		if r.kind == corrupt && !searching {
			if offset < corruptEnd { // the records in between may be part of a payload
				return append(p.records, record{kind: unsearched})
			}
			corruptEnd = offset + size
		}

		searching = r.kind == corrupt
		if !searching {
			offset += size
			continue
		}

		wasted += size
		if wasted > searchBudget {
			return append(p.records, record{kind: unsearched})
		}
		offset++
	}
	return p.records
}

// bytesOf returns the bytes of a valid record of the latest block.
func (p *parser) bytesOf(i int) []byte {
	data := p.plain[p.records[i].offset:]
	return data[:binary.LittleEndian.Uint32(data)&^flagHeaders]
}

// messageOf returns a message of the latest block.
func (p *parser) messageOf(r record) excuse.Message {
	data := p.plain[r.offset:]
	return excuse.Message{
		Sequence: r.sequence,
		Time:     time.Unix(0, int64(binary.LittleEndian.Uint64(data[timeOffset:]))),
		Subject:  data[subjectOffset:][:binary.LittleEndian.Uint16(data[subjectLengthOffset:])],
		Key:      r.subject,
	}
}

// decompress expands a block that has a marker, its size, an S2 stream and the checksum of its last record.
func (p *parser) decompress(data []byte) ([]byte, error) {
	rest, isCompressed := bytes.CutPrefix(data, []byte("cmp\x01"))
	if !isCompressed {
		return data, nil
	}
	size, start := binary.Uvarint(rest)
	end := len(rest) - checksumSize
	if start <= 0 || start > end {
		return nil, errCorrupt
	}

	if p.s2 == nil {
		p.s2 = s2.NewReader(nil)
	}
	p.s2.Reset(bytes.NewReader(rest[start:end]))
	p.expanded.Reset()
	p.expanded.Grow(int(min(size, maxBlock)) + bytes.MinRead)
	if _, err := p.expanded.ReadFrom(io.LimitReader(p.s2, maxBlock)); err != nil {
		return nil, errCorrupt
	}
	p.expanded.Write(rest[end:])
	return p.expanded.Bytes(), nil
}

// readRecord returns the record at the start of data. The size of a corrupt one is the number of bytes hashed.
func (p *parser) readRecord(data []byte, checksum hash.Hash64) (r record, size int) {
	if len(data) < subjectOffset+checksumSize {
		return record{}, 0
	}

	length := binary.LittleEndian.Uint32(data)
	hasHeaders := length&flagHeaders != 0
	size = int(length &^ flagHeaders)
	subjectEnd := subjectOffset + int(binary.LittleEndian.Uint16(data[subjectLengthOffset:]))
	bodyStart := subjectEnd
	if hasHeaders {
		bodyStart += headerLengthSize
	}
	bodyEnd := size - checksumSize
	if size > len(data) || bodyStart > bodyEnd {
		return record{}, 0
	}

	subject := data[subjectOffset:subjectEnd]
	body := data[bodyStart:bodyEnd]
	checksum.Reset()
	checksum.Write(data[sequenceOffset:subjectLengthOffset])
	checksum.Write(subject)
	checksum.Write(body)
	if !bytes.Equal(checksum.Sum(p.sum[:0]), data[bodyEnd:size]) {
		return record{}, size
	}

	flagged := binary.LittleEndian.Uint64(data[sequenceOffset:])
	r = record{kind: message, sequence: flagged &^ (flagErased | flagTombstone), subject: subjectKey(subject)}
	switch {
	case flagged&flagTombstone != 0:
		r.kind = tombstone
	case flagged&flagErased != 0:
		r.kind = erased
	case hasHeaders:
		r.kind = judgeHeaders(body, binary.LittleEndian.Uint32(data[subjectEnd:]))
	}
	return r, size
}

// judgeHeaders checks that the stated length of the headers is the end of an empty line. That need not be the first
// one, because the server writes two into the records of MQTT sessions.
func judgeHeaders(body []byte, stated uint32) kind {
	if stated == 0 || stated > uint32(len(body)) {
		return corrupt
	}
	if endsHeaders(body, stated) {
		return message
	}

	for bit := range bits.Len(uint(len(body))) {
		if endsHeaders(body, stated^(1<<bit)) {
			return oddMessage
		}
	}
	return message
}

func endsHeaders(body []byte, length uint32) bool {
	return length <= uint32(len(body)) && bytes.HasSuffix(body[:length], []byte("\r\n\r\n"))
}
