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
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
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

// makesGaps reports whether messages leave the middle of such a stream in ordinary use.
func makesGaps(c config.Config) bool {
	return c.Text("retention") != "limits" || c.Int("max_msgs_per_subject") > 0 || c["mirror"] != nil ||
		c["allow_msg_ttl"] == true || c["allow_rollup_hdrs"] == true
}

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
	// The server drops some kinds of damaged block without an error, and reports that only with the details.
	switch after, err := c.request(ctx, "INFO", name, map[string]bool{"deleted_details": before.State.gaps() < maxGaps}); {
	case err != nil:
		return err
	case after.Cluster.Leader != leader:
		return errors.New("another server leads now")
	case after.State.Lost != nil || after.State.gaps() > before.State.gaps() && !makesGaps(after.Config):
		return errors.New("it has lost messages")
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
	case cmp.Or(chunk.Header.Get("Status"), "204") != "204":
		return false, fmt.Errorf("%.300s", chunk.Header.Get("Description"))
	case chunk.Reply == "": // the last chunk, or the end
		return len(chunk.Data) > 0, nil
	case !strings.HasPrefix(chunk.Reply, "$JS.SNAPSHOT.ACK."): // another client must not make this one publish
		return false, errors.New("a message is not part of the snapshot")
	}
	return true, cmp.Or(pace.Wait(ctx), chunk.Respond(nil))
}
