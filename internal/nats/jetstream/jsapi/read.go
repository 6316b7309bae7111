package jsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server/archive"
	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	chunkSize  = 128 << 10
	windowSize = 8 * chunkSize
	// maxGaps is the longest list of deleted sequences that is requested.
	maxGaps = 100_000
)

// pace limits all reads together to 16 MiB per second, because what a connection has received stays charged to the
// memory budget for two seconds. unpacking limits the CPU time for decompression, in reads of a few KiB.
var pace, unpacking = flowcontrol.NewTokenBucketRateLimiter(128, 1), flowcontrol.NewTokenBucketRateLimiter(1<<15, 1<<10)

func (s State) gaps() int64 { return int64(s.LastSeq+1-s.FirstSeq) - s.Messages }

var (
	// ErrDamaged means that a server cannot read a message, or has dropped some.
	ErrDamaged = errors.New("its replica is damaged")
	// ErrInconclusive means that only a comparison with the other replicas shows whether a read dropped messages.
	ErrInconclusive = errors.New("messages left the stream meanwhile, through its clients or through damage")
)

// ReadAll makes a stream's leader check every message, by requesting a snapshot and discarding it. It returns an error
// unless that server still leads and has lost nothing. conn is the connection of the transport.
//
// A server before 2.15 is not checked. Its snapshot copies the files unread, and its own check stops the stream.
func (c Client) ReadAll(ctx context.Context, conn *nats.Conn, name, leader string) error {
	if v, err := version.ParseGeneric(conn.ConnectedServerVersion()); err == nil && v.LessThan(version.MajorMinor(2, 15)) {
		return nil
	}
	chunks, err := conn.SubscribeSync(conn.NewInbox())
	if err != nil {
		return err
	}
	defer func() { _ = chunks.Unsubscribe() }()
	if err := cmp.Or(memlimit.Keep(ctx, 5*windowSize), chunks.SetPendingLimits(16, 2*windowSize)); err != nil {
		return err
	}
	before, err := c.request(ctx, "SNAPSHOT", name, map[string]any{
		"deliver_subject": chunks.Subject, "no_consumers": true, "chunk_size": chunkSize, "window_size": windowSize,
	})
	if err != nil {
		return err
	}
	seen, err := scan(ctx, chunks, before.State)
	if err != nil {
		return err
	}
	after, err := c.request(ctx, "INFO", name, map[string]bool{"deleted_details": before.State.gaps() < maxGaps})
	if err != nil || after.Cluster.Leader != leader {
		return cmp.Or(err, errors.New("another server leads now"))
	}
	return cmp.Or(seen.check(before.State, after.State), checkDropped(before.State, after.Info))
}

// checkDropped looks for the damaged blocks that a server drops without an error. It lists only some of them as lost.
func checkDropped(before State, after Info) error {
	now, added := after.State, int64(after.State.LastSeq-before.LastSeq)
	idle := added == 0 && after.Config.Text("retention") == "limits" && after.Config["allow_msg_ttl"] != true
	switch {
	case now.Lost != nil && len(now.Lost.Sequences) > 0, idle && now.gaps() > before.gaps():
		return ErrDamaged
	case now.Messages < before.Messages+added && max(before.gaps(), now.gaps()) > 0:
		return ErrInconclusive
	}
	return nil
}

// contents has the number of messages in a snapshot, and the highest sequence that it lacks.
type contents struct {
	messages int64
	absent   uint64
}

// check looks for messages with a wrong checksum, which a server leaves out of a snapshot but still counts.
func (c contents) check(before, now State) error {
	if c.messages < now.Messages-int64(now.LastSeq-before.LastSeq) || now.gaps() == 0 && c.absent >= now.FirstSeq {
		return ErrDamaged
	}
	return nil
}

type readerFunc func([]byte) (int, error)

// Read implements io.Reader.
func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// scan receives the snapshot of a stream with the given state.
func scan(ctx context.Context, chunks *nats.Subscription, state State) (seen contents, ended error) {
	var rest []byte
	packed := readerFunc(func(p []byte) (int, error) {
		if len(rest) == 0 && ended == nil {
			rest, ended = nextChunk(ctx, chunks)
		}
		n := copy(p, rest)
		rest = rest[n:]
		return n, ended
	})
	unpacked := s2.NewReader(packed, s2.ReaderMaxBlockSize(windowSize))
	entries, last := archive.NewReader(readerFunc(func(p []byte) (int, error) {
		n, err := unpacked.Read(p)
		return n, cmp.Or(err, unpacking.Wait(ctx))
	})), uint64(0)
	entry, err := entries.Next()
	if errors.Is(err, archive.ErrInvalidArchive) { // the leader is older than the connected server
		seen.messages, err = state.Messages, io.EOF
	}
	for ; err == nil; entry, err = entries.Next() {
		if entry.Sequence > last+1 {
			seen.absent = entry.Sequence - 1
		}
		if entry.Sequence > 0 {
			seen.messages, last = seen.messages+1, entry.Sequence
		}
	}
	if _, failure := io.Copy(io.Discard, packed); failure != nil || errors.Is(err, io.EOF) {
		err = failure
	}
	return seen, err
}

// nextChunk acknowledges and returns a part of a snapshot, or returns io.EOF.
func nextChunk(ctx context.Context, chunks *nats.Subscription) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*requestTimeout)
	defer cancel()
	chunk, err := chunks.NextMsgWithContext(ctx)
	switch {
	case err != nil:
		return nil, err
	case chunk.Header.Get("Status") == "500":
		return nil, fmt.Errorf("%w: %.300s", ErrDamaged, chunk.Header.Get("Description"))
	case cmp.Or(chunk.Header.Get("Status"), "204") != "204":
		return nil, fmt.Errorf("%.300s", chunk.Header.Get("Description"))
	case len(chunk.Data) == 0:
		return nil, io.EOF
	case !strings.HasPrefix(chunk.Reply, "$JS.SNAPSHOT.ACK."): // the last one; no sender may choose another subject
		return chunk.Data, nil
	}
	return chunk.Data, cmp.Or(pace.Wait(ctx), chunk.Respond(nil))
}
