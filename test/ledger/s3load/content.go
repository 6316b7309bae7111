package s3load

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
)

const (
	inlineLimit = 3072    // Garage stores smaller objects inline in the metadata
	blockSize   = 1 << 20 // Garage's default: longer objects have more than one block
	smallest    = 128     // leaves room for the first line
	onePiece    = 32 << 10
	partSize    = 384 << 10
)

// shape describes a write as a single PUT or a multipart upload.
type shape struct {
	size  int
	parts []int // sizes; empty for a PUT
}

// seed determines the shape and content of a write.
func seed(key string, sequence uint64) [32]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%s %d", key, sequence))
}

// shapeOf returns the shape of a write: 32% inline, 64% one block, 2% several blocks and 2% three-part uploads.
func shapeOf(key string, sequence uint64) shape {
	s := seed(key, sequence)
	choice := binary.BigEndian.Uint32(s[0:]) % 100
	number := func(at, from, to int) int {
		return from + int(binary.BigEndian.Uint32(s[at:])%uint32(to-from))
	}
	switch {
	case choice < 32:
		return shape{size: number(4, smallest, inlineLimit)}
	case choice < 96:
		return shape{size: number(4, inlineLimit, onePiece)}
	case choice < 98:
		return shape{size: number(4, blockSize+1, blockSize+blockSize/4)}
	}
	parts := []int{number(4, smallest, partSize), number(8, smallest, partSize), number(12, 1, inlineLimit)}
	return shape{size: parts[0] + parts[1] + parts[2], parts: parts}
}

// content returns the body of a write: a line with the key, sequence and size, followed by deterministic random bytes.
func content(key string, sequence uint64) []byte {
	size := shapeOf(key, sequence).size
	whole := make([]byte, size)
	n := copy(whole, firstLine(key, sequence, size))
	_, _ = fill(key, sequence).Read(whole[n:]) // never fails
	return whole
}

// LastingBlocks returns the contents of the Garage blocks that exist from the creation of each writer's first keys
// until the end of the run. The arguments are the Name, Writers and First of the Config.
func LastingBlocks(name string, writers, first int) (blocks [][]byte) {
	for writer := range writers {
		for number := range first {
			key := keyOf(prefixOf(name, writer), number)
			if s := shapeOf(key, 1); isLasting(number) && s.parts == nil && s.size > inlineLimit {
				blocks = slices.AppendSeq(blocks, slices.Chunk(content(key, 1), blockSize))
			}
		}
	}
	return blocks
}

func firstLine(key string, sequence uint64, size int) string {
	return fmt.Sprintf("%s %d %d\n", key, sequence, size)
}

func fill(key string, sequence uint64) *rand.ChaCha8 { return rand.NewChaCha8(seed(key, sequence)) }

// corruption is the error for a body that matches no write.
type corruption struct{ what string }

func (c *corruption) Error() string { return c.what }

// examine verifies a body and returns the sequence of the write that produced it. The error is a *corruption or a read
// error.
func examine(from io.Reader, key string) (sequence uint64, err error) {
	r := bufio.NewReaderSize(from, 4096)
	line, err := r.ReadSlice('\n')
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull) {
		return 0, err
	}
	var size int
	if _, scan := fmt.Sscanf(string(line), key+" %d %d\n", &sequence, &size); scan != nil ||
		string(line) != firstLine(key, sequence, size) {
		return 0, &corruption{what: fmt.Sprintf("the content begins with %.60q", line)}
	}
	if want := shapeOf(key, sequence).size; size != want {
		return 0, &corruption{what: fmt.Sprintf("the header of write %d declares %d bytes, want %d", sequence, size, want)}
	}
	return sequence, compare(r, fill(key, sequence), len(line), size)
}

// compare checks got against want from offset at, and requires it to end at size.
func compare(got io.Reader, want *rand.ChaCha8, at, size int) error {
	have := make([]byte, 32<<10)
	wanted := make([]byte, 32<<10)
	for at < size {
		n, err := got.Read(have[:min(size-at, len(have))])
		_, _ = want.Read(wanted[:n]) // never fails
		if !bytes.Equal(have[:n], wanted[:n]) {
			return &corruption{what: fmt.Sprintf("the content differs after byte %d of %d", at, size)}
		}
		at += n
		// A broken connection returns a different error than io.EOF.
		if errors.Is(err, io.EOF) && at < size {
			return &corruption{what: fmt.Sprintf("the content ends after byte %d of %d", at, size)}
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}

	if n, err := got.Read(have[:1]); n > 0 {
		return &corruption{what: fmt.Sprintf("the content is longer than %d bytes", size)}
	} else if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}
