package sysapi

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi"
)

// metaTimeout bounds a request to the meta leader.
const metaTimeout = 5 * time.Second

// Evacuate starts moving every stream and consumer off the named server. A group that has no other eligible server
// continues with one replica fewer, unless that was its last one.
func (c *Client) Evacuate(ctx context.Context, server string) error {
	return c.requestMeta(ctx, "$JS.API.SERVER.EVACUATE", map[string]any{"peer_id": monitorapi.PeerID(server)})
}

// Remove removes the named server from the meta group. A stream that exists only there is recreated empty elsewhere.
func (c *Client) Remove(ctx context.Context, server string) error {
	return c.requestMeta(ctx, "$JS.API.SERVER.REMOVE", map[string]any{"peer_id": monitorapi.PeerID(server)})
}

// StepDown makes the meta leader transfer its leadership.
func (c *Client) StepDown(ctx context.Context) error {
	return c.requestMeta(ctx, "$JS.API.META.LEADER.STEPDOWN", nil)
}

func (c *Client) requestMeta(ctx context.Context, subject string, body map[string]any) error {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	return c.request(ctx, subject, body, "the meta leader", nil)
}
