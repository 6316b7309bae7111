package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

const (
	requestTimeout = 3 * time.Second
	// maxReply and maxValues limit the memory for a reply, which the owner of the Pod controls.
	maxReply  = 8 << 20
	maxValues = 250_000
)

// ErrOutdated means that the sidecar does not have the slot.
var ErrOutdated = errors.New("its sidecar is outdated until its next rolling restart")

// direct ignores any proxy in the environment.
var direct http.RoundTripper = &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: memlimit.MaxHeaderBytes}

// A Client sends requests to one sidecar.
type Client struct {
	// Transport is optional.
	Transport  http.RoundTripper
	URL, Token string
}

// Ensure starts the scan unless it has been started, and returns its state.
func (c Client) Ensure(ctx context.Context, slot Slot, request scrub.Request) (State, error) {
	body, _ := json.Marshal(request) // it has only strings and numbers
	return c.requestState(ctx, http.MethodPut, slot, body)
}

func (c Client) requestState(ctx context.Context, method string, slot Slot, body []byte) (state State, err error) {
	reply, err := c.send(ctx, method, slot, body)
	if err != nil {
		return State{}, err
	}
	if bytes.Count(reply, []byte(",")) > maxValues {
		return State{Failure: "the report is too large"}, nil
	}

	err = json.Unmarshal(reply, &state)
	return state, err
}

// Stop ends the slot's scan, if there is one.
func (c Client) Stop(ctx context.Context, slot Slot) error {
	_, err := c.send(ctx, http.MethodDelete, slot, nil)
	return err
}

func (c Client) send(ctx context.Context, method string, slot Slot, body []byte) ([]byte, error) {
	ctx, cancel := latency.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, c.URL+string(slot), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.Token)

	response, err := cmp.Or(c.Transport, direct).RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("the controller cannot reach port %d of the Pod: %w", Port, err)
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode == http.StatusNotFound {
		return nil, ErrOutdated
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("port %d of the Pod returned status %d", Port, response.StatusCode)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxReply))
}
