package sysapi

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// listTimeout exceeds the four seconds for which the meta leader waits for groups without a leader.
const listTimeout = 6 * time.Second

// StoredAccounts returns the IDs of all accounts in the full resolver, including those that no server has loaded.
func (c *Client) StoredAccounts(ctx context.Context) (ids []string, err error) {
	ctx, cancel := latency.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err = c.request(ctx, "$SYS.REQ.CLAIMS.LIST", nil, "the account resolver", &ids)
	return ids, err
}

// AssignedNames returns the names that the meta leader has of an account's streams or, if stream is set, of that
// stream's consumers.
func (c *Client) AssignedNames(ctx context.Context, account, stream string) ([]string, error) {
	return readPages[string](ctx, c, account, stream, "NAMES")
}

// Assignments is like AssignedNames, but returns their settings and servers. It omits a group that has no leader
// although one of its servers counts as online.
func (c *Client) Assignments(ctx context.Context, account, stream string) ([]monitorapi.Assignment, error) {
	return readPages[monitorapi.Assignment](ctx, c, account, stream, "LIST")
}

func readPages[T any](ctx context.Context, c *Client, account, stream, verb string) ([]T, error) {
	subject := "$JS.API.STREAM." + verb
	if stream != "" {
		subject = "$JS.API.CONSUMER." + verb + "." + stream
	}

	var all []T
	for offset := 0; ; {
		var page []T
		var total, limit int
		fields := monitorapi.Fields{"streams": &page, "consumers": &page, "total": &total, "limit": &limit}

		pageCtx, cancel := latency.WithTimeout(ctx, listTimeout)
		err := c.onBehalfOf(account).request(pageCtx, subject, map[string]any{"offset": offset}, "the meta leader", fields)
		cancel()
		if err != nil {
			return nil, err
		}

		all = append(all, page...)
		offset += limit
		if limit == 0 || offset >= total {
			return all, nil
		}
	}
}

// onBehalfOf returns a client whose JetStream API requests apply to the account. That API is a service of the system
// account, and reads the caller from the header that a server adds to the requests of other accounts.
func (c *Client) onBehalfOf(account string) *Client {
	caller, _ := json.Marshal(map[string]string{"acc": account}) // strings always encode
	return &Client{send: func(ctx context.Context, subject string, body []byte) (*nats.Msg, error) {
		header := nats.Header{"Nats-Request-Info": {string(caller)}}
		return c.exchange(ctx, &nats.Msg{Subject: subject, Header: header, Data: body})
	}}
}
