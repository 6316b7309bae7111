package jsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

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
	// readBytes is charged to the memory budget for the buffers of one read.
	readBytes = 5 * windowSize
	// The subscription queues at most two windows.
	maxPendingBytes  = 2 * windowSize
	maxPendingChunks = maxPendingBytes / chunkSize
	// chunkTimeout bounds the wait for the next part of a snapshot.
	chunkTimeout = 30 * time.Second
)

// The values of the Status header with which a server ends a snapshot.
const (
	statusComplete = "204"
	statusFailed   = "500"
)

var (
	// pace limits all reads together to 16 MiB per second, because what a connection has received stays charged to the
	// memory budget for two seconds.
	pace = flowcontrol.NewTokenBucketRateLimiter((16<<20)/chunkSize, 1)
	// unpacking limits the CPU time for decompression, in reads of a few KiB.
	unpacking = flowcontrol.NewTokenBucketRateLimiter(1<<15, 1<<10)
)

// gaps returns the number of absent sequences between the first and the last message.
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
	connected, err := version.ParseGeneric(conn.ConnectedServerVersion())
	if err == nil && connected.LessThan(version.MajorMinor(2, 15)) {
		return nil
	}

	chunks, err := conn.SubscribeSync(conn.NewInbox())
	if err != nil {
		return err
	}
	defer func() { _ = chunks.Unsubscribe() }()

	budgetErr := memlimit.Keep(ctx, readBytes)
	limitsErr := chunks.SetPendingLimits(maxPendingChunks, maxPendingBytes)
	if err := cmp.Or(budgetErr, limitsErr); err != nil {
		return err
	}

	before, err := c.request(ctx, "SNAPSHOT", name, map[string]any{
		"deliver_subject": chunks.Subject, "no_consumers": true, "chunk_size": chunkSize, "window_size": windowSize,
	})
	if err != nil {
		return err
	}

	seen, err := c.scan(ctx, chunks, before.State)
	if err != nil {
		return err
	}

	after, err := c.request(ctx, "INFO", name, map[string]bool{"deleted_details": before.State.gaps() < maxGaps})
	if err != nil {
		return err
	}
	if after.Cluster.Leader != leader {
		return errors.New("another server leads now")
	}

	if err := seen.check(before.State, after.State); err != nil {
		return err
	}
	return checkDropped(before.State, *after)
}

// checkDropped looks for the damaged blocks that a server drops without an error. It lists only some of them as lost.
func checkDropped(before State, after Info) error {
	now := after.State
	added := int64(after.State.LastSeq - before.LastSeq)
	idle := added == 0 && after.Config.Text("retention") == "limits" && after.Config["allow_msg_ttl"] != true
	reportsLoss := now.Lost != nil && len(now.Lost.Sequences) > 0
	hasUnexplainedGaps := idle && now.gaps() > before.gaps()
	switch {
	case reportsLoss || hasUnexplainedGaps:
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
	added := int64(now.LastSeq - before.LastSeq)
	tooFew := c.messages < now.Messages-added
	lacksStored := now.gaps() == 0 && c.absent >= now.FirstSeq
	if tooFew || lacksStored {
		return ErrDamaged
	}
	return nil
}

type readerFunc func([]byte) (int, error)

// Read implements io.Reader.
func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// scan receives the snapshot of a stream with the given state.
func (c Client) scan(ctx context.Context, chunks *nats.Subscription, state State) (contents, error) {
	var ended error
	var rest []byte
	packed := readerFunc(func(p []byte) (int, error) {
		if len(rest) == 0 && ended == nil {
			rest, ended = nextChunk(ctx, chunks)
		}
		n := copy(p, rest)
		rest = rest[n:]
		if c.Received != nil {
			c.Received.Add(int64(n))
		}
		return n, ended
	})

	unpacked := s2.NewReader(packed, s2.ReaderMaxBlockSize(windowSize))
	entries := archive.NewReader(readerFunc(func(p []byte) (int, error) {
		n, err := unpacked.Read(p)
		waitErr := unpacking.Wait(ctx)
		return n, cmp.Or(err, waitErr)
	}))

	var seen contents
	var last uint64
	entry, err := entries.Next()
	if errors.Is(err, archive.ErrInvalidArchive) { // the leader is older than the connected server
		seen.messages = state.Messages
		err = io.EOF
	}

	for ; err == nil; entry, err = entries.Next() {
		if entry.Sequence > last+1 {
			seen.absent = entry.Sequence - 1
		}
		if entry.Sequence > 0 {
			seen.messages = seen.messages + 1
			last = entry.Sequence
		}
	}

	// Receive the rest. The server's own error takes precedence over one of the archive.
	if _, failure := io.Copy(io.Discard, packed); failure != nil {
		return seen, failure
	}
	if errors.Is(err, io.EOF) {
		return seen, nil
	}
	return seen, err
}

// nextChunk acknowledges and returns a part of a snapshot, or returns io.EOF.
func nextChunk(ctx context.Context, chunks *nats.Subscription) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, chunkTimeout)
	defer cancel()

	chunk, err := chunks.NextMsgWithContext(ctx)
	if err != nil {
		return nil, err
	}

	status := chunk.Header.Get("Status")
	switch {
	case status == statusFailed:
		return nil, fmt.Errorf("%w: %.300s", ErrDamaged, chunk.Header.Get("Description"))
	case status != "" && status != statusComplete:
		return nil, fmt.Errorf("%.300s", chunk.Header.Get("Description"))
	case len(chunk.Data) == 0:
		return nil, io.EOF
	case !strings.HasPrefix(chunk.Reply, "$JS.SNAPSHOT.ACK."): // the last one; no sender may choose another subject
		return chunk.Data, nil
	}

	waitErr := pace.Wait(ctx)
	ackErr := chunk.Respond(nil)
	return chunk.Data, cmp.Or(waitErr, ackErr)
}
