package sysapi

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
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

// Rescue lowers the meta group's quorum for five minutes, on every server that knows no leader. It returns the result
// of the first server that replies.
func (c *Client) Rescue(ctx context.Context, quorum int) error {
	ctx, cancel := latency.WithTimeout(ctx, metaTimeout)
	defer cancel()
	return c.request(ctx, "$JS.API.META.RESCUE", map[string]any{"quorum_needed": quorum}, "the servers", nil)
}

// StepDown makes the meta leader transfer its leadership.
func (c *Client) StepDown(ctx context.Context) error {
	return c.requestMeta(ctx, "$JS.API.META.LEADER.STEPDOWN", nil)
}

// GlobalAccount is the account of the clients that belong to no other.
const GlobalAccount = "$G"

// MoveLeader makes a server the leader of a stream or, if consumer is set, of that consumer. It needs the account's
// jetstream-stepdown export, or an anonymous connection for GlobalAccount.
func (c *Client) MoveLeader(ctx context.Context, account, stream, consumer, to string) error {
	if account == GlobalAccount {
		account = ""
	}
	subject, body := jswire.StepDown(account, stream, consumer, to)
	return c.request(ctx, subject, body, "the leader", nil)
}

func (c *Client) requestMeta(ctx context.Context, subject string, body map[string]any) error {
	ctx, cancel := latency.WithTimeout(ctx, metaTimeout)
	defer cancel()
	return c.request(ctx, subject, body, "the meta leader", nil)
}
