package jsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/holdfast-dev/holdfast/internal/kit/budget"
)

const (
	chunkSize  = 128 << 10
	windowSize = 8 * chunkSize
	// maxGaps is the longest list of deleted sequences that is requested.
	maxGaps = 100_000
)

// pace limits all reads together to 16 MiB per second, because what a connection has received stays charged to the
// memory budget for two seconds.
var pace = flowcontrol.NewTokenBucketRateLimiter(128, 1)

func (s State) gaps() int64 { return int64(s.LastSeq+1-s.FirstSeq) - s.Messages }

var (
	// ErrDamaged means that a server cannot read a message, or has dropped some.
	ErrDamaged = errors.New("its replica is damaged")
	// ErrInconclusive means that only a comparison with the other replicas shows whether a read dropped messages.
	ErrInconclusive = errors.New("messages left the stream meanwhile, through its clients or through damage")
)

// ReadAll makes a stream's leader check every message, by requesting a snapshot and discarding it. It returns an error
// unless that server still leads and has lost nothing. conn is the connection of the transport.
func (c Client) ReadAll(ctx context.Context, conn *nats.Conn, name, leader string) error {
	chunks, err := conn.SubscribeSync(conn.NewInbox())
	if err != nil {
		return err
	}
	defer func() { _ = chunks.Unsubscribe() }()
	if err := cmp.Or(budget.Keep(ctx, 2*windowSize), chunks.SetPendingLimits(16, 2*windowSize)); err != nil {
		return err
	}
	before, err := c.request(ctx, "SNAPSHOT", name, map[string]any{
		"deliver_subject": chunks.Subject, "no_consumers": true, "jsck": true,
		"chunk_size": chunkSize, "window_size": windowSize,
	})
	for more := true; more && err == nil; {
		more, err = discardChunk(ctx, chunks)
	}
	if err != nil {
		return err
	}
	after, err := c.request(ctx, "INFO", name, map[string]bool{"deleted_details": before.State.gaps() < maxGaps})
	if err != nil || after.Cluster.Leader != leader {
		return cmp.Or(err, errors.New("another server leads now"))
	}
	return checkDropped(before.State, after.Info)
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

func discardChunk(ctx context.Context, chunks *nats.Subscription) (more bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 3*requestTimeout)
	defer cancel()
	chunk, err := chunks.NextMsgWithContext(ctx)
	switch {
	case err != nil:
		return false, err
	case chunk.Header.Get("Status") == "500":
		return false, fmt.Errorf("%w: %.300s", ErrDamaged, chunk.Header.Get("Description"))
	case cmp.Or(chunk.Header.Get("Status"), "204") != "204":
		return false, fmt.Errorf("%.300s", chunk.Header.Get("Description"))
	case chunk.Reply == "": // the last chunk, or the end
		return len(chunk.Data) > 0, nil
	case !strings.HasPrefix(chunk.Reply, "$JS.SNAPSHOT.ACK."): // another client must not make this one publish
		return false, errors.New("a message is not part of the snapshot")
	}
	return true, cmp.Or(pace.Wait(ctx), chunk.Respond(nil))
}
