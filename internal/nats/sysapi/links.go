package sysapi

import (
	"context"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi"
)

// Gatewayz returns the named server's gateway connections.
func (c *Client) Gatewayz(ctx context.Context, server string) (monitorapi.Gatewayz, error) {
	var reply monitorapi.Gatewayz
	err := c.query(ctx, requestTimeout, server, "GATEWAYZ", nil, &reply)
	return reply, err
}

// Leafz returns the named server's leaf node connections.
func (c *Client) Leafz(ctx context.Context, server string) (monitorapi.Leafz, error) {
	var reply monitorapi.Leafz
	err := c.query(ctx, requestTimeout, server, "LEAFZ", nil, &reply)
	return reply, err
}

// RemoteMeta returns the meta group as seen by the named server, which can be in any cluster of the supercluster.
func (c *Client) RemoteMeta(ctx context.Context, server string) (monitorapi.Meta, error) {
	var reply monitorapi.Jsz
	if err := c.query(ctx, requestTimeout, server, "JSZ", map[string]any{"cluster": ""}, &reply); err != nil {
		return monitorapi.Meta{}, err
	}
	return ptr.Deref(reply.Meta, monitorapi.Meta{}), nil
}

// Accountz returns the IDs of the accounts that the named server has in memory.
func (c *Client) Accountz(ctx context.Context, server string) ([]string, error) {
	var reply struct {
		Accounts []string `json:"accounts"`
	}
	err := c.query(ctx, requestTimeout, server, "ACCOUNTZ", nil, &reply)
	return reply.Accounts, err
}

// AccountHealthz runs the named server's health checks for one account.
func (c *Client) AccountHealthz(ctx context.Context, server, account string) (monitorapi.Healthz, error) {
	var reply monitorapi.Healthz
	options := map[string]any{"details": true, "account": account}
	err := c.query(ctx, monitorapi.GroupsTimeout, server, "HEALTHZ", options, &reply)
	return reply, err
}
