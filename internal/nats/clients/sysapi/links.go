package sysapi

import (
	"context"
	"errors"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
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

// DisconnectLeaves closes the connections that leaf nodes have made to the accounts. id identifies the process of the
// named server.
func (c *Client) DisconnectLeaves(ctx context.Context, server, id string, accounts []string) error {
	var reply struct {
		Leafs []struct {
			ID      uint64 `json:"id"`
			IsSpoke bool   `json:"is_spoke"`
			Account string `json:"account"`
		} `json:"leafs"`
	}

	if err := c.query(ctx, requestTimeout, server, "LEAFZ", nil, &reply); err != nil {
		return err
	}

	for _, leaf := range reply.Leafs {
		if leaf.IsSpoke || !slices.Contains(accounts, leaf.Account) {
			continue
		}
		// A refusal means that the connection has ended.
		err := c.request(ctx, Kick(id), map[string]any{"cid": leaf.ID}, server, nil)
		if err != nil && !errors.Is(err, ErrRefused) {
			return err
		}
	}
	return nil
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
