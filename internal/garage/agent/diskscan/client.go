package diskscan

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
)

const (
	requestTimeout = 3 * time.Second
	bearer         = "Bearer "
	// maxHeader and maxReply are in bytes. The owner of the Pod controls the reply. The largest real one has under 3 kB.
	maxHeader = 4 << 10
	maxReply  = 8 << 10
)

// direct ignores any proxy in the environment.
var direct http.RoundTripper = &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader}

// A Client sends requests to one sidecar.
type Client struct {
	// Transport is optional.
	Transport  http.RoundTripper
	URL, Token string
}

// State returns the state of a scan. A new sidecar reports NotStarted.
func (c Client) State(ctx context.Context, request Request) (State, error) {
	return c.send(ctx, http.MethodGet, request)
}

// Start starts a scan, unless it is running or has succeeded. It ends any other scan of the same kind.
func (c Client) Start(ctx context.Context, request Request) error {
	_, err := c.send(ctx, http.MethodPut, request)
	return err
}

// send omits the details of network errors, which differ between attempts and would each cause a status write.
func (c Client) send(ctx context.Context, method string, request Request) (State, error) {
	ctx, cancel := latency.WithTimeout(ctx, requestTimeout)
	defer cancel()

	query := url.Values{"kind": {request.Kind}, "id": {request.ID}, "outage": {request.Outage}}
	message, err := http.NewRequestWithContext(ctx, method, c.URL+"/scan?"+query.Encode(), nil)
	if err != nil {
		return State{}, err
	}
	message.Header.Set("Authorization", bearer+c.Token)

	response, err := cmp.Or(c.Transport, direct).RoundTrip(message)
	if err != nil {
		return State{}, fmt.Errorf("the operator cannot reach the sidecar on port %d", Port)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return State{}, fmt.Errorf("port %d returned status %d", Port, response.StatusCode)
	}

	var state State
	err = json.NewDecoder(io.LimitReader(response.Body, maxReply)).Decode(&state)
	if err != nil || !slices.Contains([]Phase{NotStarted, Running, Succeeded, Failed}, state.Phase) {
		return State{}, fmt.Errorf("port %d did not return the state of a scan", Port)
	}
	return state, nil
}
