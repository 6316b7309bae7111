// Package monitorapi reads /varz, /jsz and /healthz from the unauthenticated HTTP monitoring port of a nats-server.
//
// The types contain only the nats-server 2.15 fields that Holdfast uses, and unknown fields are ignored. Each call
// sends one request, without retries or caching. A late, oversized, malformed or non-200 reply is an error.
//
// Replies are decoded incrementally under a process-wide memory budget, which package sysapi shares; see Decode.
package monitorapi

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// requestTimeout bounds a /varz request, so that an unresponsive server delays an observation only briefly.
	requestTimeout = 2 * time.Second
	// GroupsTimeout bounds the request for one /jsz page. A server with thousands of streams needs several seconds.
	GroupsTimeout = 10 * time.Second
	// idleTimeout keeps a connection open between two observations.
	idleTimeout = time.Minute
	maxIdle     = 512
	// maxErrorBytes limits the text that is quoted from an error reply.
	maxErrorBytes = 200
)

// direct ignores any proxy in the environment, and follows no redirects.
var direct = &http.Client{
	Transport: &http.Transport{
		IdleConnTimeout:        idleTimeout,
		MaxIdleConns:           maxIdle,
		MaxResponseHeaderBytes: memlimit.MaxHeaderBytes,
	},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Client queries nats-server monitoring ports over HTTP. The zero value is ready to use.
type Client struct {
	// HTTP sends the requests. If it is nil, a client without a proxy is used.
	HTTP *http.Client

	timeout  time.Duration // 0: requestTimeout or GroupsTimeout
	maxReply int64         // 0: maxReply
}

// Varz reads /varz of the server at base, for instance "http://demo-0-0.demo-headless.apps.svc:8222".
func (c Client) Varz(ctx context.Context, base string) (Varz, error) {
	var reply Varz
	if err := c.get(ctx, requestTimeout, base, "/varz", nil, &reply); err != nil {
		return Varz{}, err
	}
	if reply.ID == "" || reply.Name == "" {
		return Varz{}, fmt.Errorf(
			"%s/varz: the reply names no server; check that this is the monitoring port of a nats-server", base)
	}
	return reply, nil
}

// Jsz reads one page of /jsz from the server at base: the meta group, and the streams and consumers of up to limit
// accounts starting at offset, sorted by ID. A limit of 0 means 1024.
func (c Client) Jsz(ctx context.Context, base string, offset, limit int) (Jsz, error) {
	query := url.Values{
		"accounts":  {"true"},
		"streams":   {"true"},
		"consumers": {"true"},
		"config":    {"true"},
		"offset":    {strconv.Itoa(offset)},
		"limit":     {strconv.Itoa(limit)},
	}

	var reply Jsz
	if err := c.get(ctx, GroupsTimeout, base, "/jsz", query, &reply); err != nil {
		return Jsz{}, err
	}
	if reply.ServerID == "" {
		return Jsz{}, fmt.Errorf("%s/jsz: the reply names no server; check that this is the monitoring port of a "+
			"nats-server", base)
	}
	return reply, nil
}

// Streams is like Jsz for all accounts, without consumers.
func (c Client) Streams(ctx context.Context, base string) (Jsz, error) {
	query := url.Values{
		"accounts": {"true"}, "streams": {"true"}, "config": {"true"}, "limit": {strconv.Itoa(math.MaxInt32)},
	}

	var reply Jsz
	err := c.get(ctx, GroupsTimeout, base, "/jsz", query, &reply)
	return reply, err
}

const pathHealthz = "/healthz"

// Healthz runs all health checks of the server at base. A failed check is part of the reply, not an error.
func (c Client) Healthz(ctx context.Context, base string) (Healthz, error) {
	var reply Healthz
	err := c.get(ctx, GroupsTimeout, base, pathHealthz, url.Values{"details": {"true"}}, &reply)
	return reply, err
}

// AccountHealthz is like Healthz, for one account.
func (c Client) AccountHealthz(ctx context.Context, base, account string) (Healthz, error) {
	var reply Healthz
	err := c.get(ctx, GroupsTimeout, base, pathHealthz, url.Values{"details": {"true"}, "account": {account}}, &reply)
	return reply, err
}

// Accountz returns the IDs of the accounts that the server at base has in memory.
func (c Client) Accountz(ctx context.Context, base string) (ids []string, err error) {
	err = c.get(ctx, requestTimeout, base, "/accountz", nil, Fields{"accounts": &ids})
	return ids, err
}

// get sends one request and decodes the JSON reply into reply.
func (c Client) get(ctx context.Context, timeout time.Duration, base, path string, query url.Values, reply any) error {
	ctx, cancel := latency.WithTimeout(ctx, cmp.Or(c.timeout, timeout))
	defer cancel()

	address := strings.TrimSuffix(base, "/") + path
	if len(query) > 0 {
		address += "?" + query.Encode()
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return fmt.Errorf("query nats-server at %q: %w", base, err)
	}

	client := cmp.Or(c.HTTP, direct)
	response, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("query nats-server at %s: %w", base, err)
	}
	defer func() { _ = response.Body.Close() }()

	accountNotFound := response.StatusCode == http.StatusNotFound && query.Has("account")
	unhealthy := path == pathHealthz && (response.StatusCode >= http.StatusInternalServerError || accountNotFound)
	if response.StatusCode != http.StatusOK && !unhealthy {
		// The start of the body has the server's error message.
		message, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes))
		return fmt.Errorf("query nats-server at %s: %s returned %s: %q", base, path, response.Status, message)
	}

	if err := decode(ctx, response.Body, 0, cmp.Or(c.maxReply, maxReply), reply); err != nil {
		return fmt.Errorf("query nats-server at %s: read the reply of %s: %w", base, path, err)
	}
	return nil
}
