package realnats

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi"
)

// RoutesToEach is how many routes two servers keep: a pool of three, and one for the system account alone.
const RoutesToEach = 4

// Meshed says whether the servers with these monitoring URLs have every route to each other. Raft settles as soon as
// its own account's are there; an account whose route comes later loses the replies that should have gone over it, and
// its client waits in vain. And the leader of JetStream may take a server for offline a little longer, and places nothing on it. So a test makes
// its streams after this, by CreateStream.
func Meshed(ctx context.Context, monitors ...string) bool {
	for _, url := range monitors {
		if routes(ctx, url) != RoutesToEach*(len(monitors)-1) {
			return false
		}
	}
	return len(monitors) == 1 || !slices.ContainsFunc(monitors, func(url string) bool { return misses(ctx, url) })
}

// misses says that the server takes another one for offline, or does not say.
func misses(ctx context.Context, url string) bool {
	page, err := monitorapi.Client{}.Jsz(ctx, url, 0, 1)
	if err != nil || page.Meta == nil {
		return !page.Disabled // without JetStream it places nothing
	}
	return slices.ContainsFunc(page.Meta.Replicas, func(peer monitorapi.Peer) bool { return peer.Offline })
}

// routes is how many routes a server has, -1 while it does not say.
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

// CreateStream makes a stream as soon as its copies can be placed: the leader of JetStream takes a server for offline until that has sent
// its figures for the first time, which no page shows, and which may be a little after it has joined.
func CreateStream(ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig) (jetstream.Stream, error) {
	within, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	for {
		stream, err := js.CreateStream(within, config)
		if refused, is := errors.AsType[*jetstream.APIError](err); !is || refused.ErrorCode != noPeers {
			return stream, err
		}
		select {
		case <-within.Done():
			return nil, err
		case <-time.After(100 * time.Millisecond):
		}
	}
}
