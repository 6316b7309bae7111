package realnats

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// RoutesToEach is the number of routes between two servers: a pool of three, plus one for the system account.
const RoutesToEach = 4

// Meshed reports whether the servers with these monitoring URLs have all routes and see no JetStream peer offline. Wait
// for it before calling CreateStream: Raft needs only the system account's route, and other accounts lose replies until
// their routes exist.
func Meshed(ctx context.Context, monitors ...string) bool {
	for _, url := range monitors {
		if routes(ctx, url) != RoutesToEach*(len(monitors)-1) {
			return false
		}
	}
	return len(monitors) == 1 || !slices.ContainsFunc(monitors, func(url string) bool { return seesOfflinePeer(ctx, url) })
}

// seesOfflinePeer reports whether the server has an offline JetStream peer or cannot be queried.
func seesOfflinePeer(ctx context.Context, url string) bool {
	page, err := monitorapi.Client{}.Jsz(ctx, url, 0, 1)
	if err != nil || page.Meta == nil {
		return !page.Disabled // without JetStream it places nothing
	}
	return slices.ContainsFunc(page.Meta.Replicas, func(peer monitorapi.Peer) bool { return peer.Offline })
}

// routes returns the server's route count, or -1 if the request fails.
func routes(ctx context.Context, url string) int {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/varz", nil)
	if err != nil {
		return -1
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return -1
	}
	defer response.Body.Close()
	var varz struct {
		Routes int `json:"routes"`
	}
	if err := json.NewDecoder(response.Body).Decode(&varz); err != nil {
		return -1
	}
	return varz.Routes
}

// noPeers is nats-server's code for a stream that it cannot place.
const noPeers jetstream.ErrorCode = 10005

// CreateStream creates a stream, and waits for up to a minute until new servers and accounts are ready for that.
func CreateStream(
	ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig,
) (stream jetstream.Stream, err error) {
	err = untilAnswered(ctx, func(ctx context.Context) error {
		stream, err = js.CreateStream(ctx, config)
		return err
	})
	return stream, err
}

// UpdateConsumer edits a consumer as an application must: a cluster drops the reply if its meta leader changes, or if
// the consumer's server has to catch up.
func UpdateConsumer(ctx context.Context, js jetstream.JetStream, stream string, config jetstream.ConsumerConfig) error {
	return untilAnswered(ctx, func(ctx context.Context) error {
		_, err := js.UpdateConsumer(ctx, stream, config)
		return err
	})
}

// untilAnswered repeats an idempotent request for up to a minute, while the servers are not ready for it.
func untilAnswered(ctx context.Context, request func(context.Context) error) error {
	within, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	for {
		attempt, cancel := context.WithTimeout(within, 5*time.Second)
		err := request(attempt)
		cancel()
		if !isStarting(err) {
			return err
		}
		select {
		case <-within.Done():
			return err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// isStarting reports whether the error is one that a new server or account causes for a moment:
//   - Servers drop requests until they have elected a meta leader.
//   - That leader treats a server as offline until its first statistics message, which no monitoring endpoint shows.
//   - A server that loads an account's JWT lets concurrent requests use the account before it has enabled JetStream.
func isStarting(err error) bool {
	if refused, is := errors.AsType[*jetstream.APIError](err); is {
		return refused.ErrorCode == noPeers || refused.ErrorCode == jetstream.JSErrCodeJetStreamNotEnabledForAccount
	}
	return errors.Is(err, context.DeadlineExceeded)
}
