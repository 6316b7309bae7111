package adminapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// quickTimeout applies to calls served from memory. Garage hashes the token on every request, which takes about 100
	// ms of CPU time and much longer on a busy node.
	quickTimeout = 30 * time.Second
	// slowTimeout applies to calls that compute a layout or repair synchronously.
	slowTimeout = 60 * time.Second
	// countTimeout applies to GetNodeStatistics, for which SQLite reads every row. It only frees a request that
	// hangs: no operation needs the result of a slow count.
	countTimeout = time.Hour
	// connectNodesTimeout applies to ConnectClusterNodes. Garage abandons an unreachable address after 10 s, but waits
	// much longer for a peer that accepts the connection and then hangs. Healthy peers connect well before that.
	connectNodesTimeout = 15 * time.Second
	// snapshotTimeout applies to CreateMetadataSnapshot, which copies the entire database. A slower copy would be
	// older than the deletions that Garage remembers.
	snapshotTimeout = 24 * time.Hour
	// deleteKeyTimeout applies to DeleteKey, whose time grows with the square of the number of the key's buckets.
	deleteKeyTimeout = 15 * time.Minute
	// dialTimeout can be short because the kernel accepts connections even when Garage is busy. It is needed because
	// packets to a deleted Pod are dropped, not refused.
	dialTimeout = 3 * time.Second
	// maxReply limits the size of a response in bytes. It is enough for maxListedErrors.
	maxReply = 10 << 20
	// itemBytes allows for the largest struct in a list, and for the growth of that list.
	itemBytes = 320
	// requestBytes estimates the buffers and stacks of one request.
	requestBytes = 48 << 10
)

// call is one endpoint of the Admin API.
type call struct {
	endpoint, method string
	// query is the encoded query of a call that does not target a node.
	query string
	// node is true if the endpoint targets one node: the member itself, or the node passed to Through.
	node bool
	// mutates is true if the call changes the cluster.
	mutates bool
	// uniform is true if all members usually send the same reply.
	uniform bool
	timeout time.Duration
	// secret is a value in the request that an error must not repeat.
	secret string
}

func readCall(endpoint string, query url.Values) call {
	return call{endpoint: endpoint, query: query.Encode(), method: http.MethodGet, timeout: quickTimeout}
}

func writeCall(endpoint string, query url.Values) call {
	return call{endpoint: endpoint, query: query.Encode(), method: http.MethodPost, mutates: true, timeout: quickTimeout}
}

// postedReadCall changes nothing, although Garage requires a POST.
func postedReadCall(endpoint string) call {
	return call{endpoint: endpoint, method: http.MethodPost, timeout: quickTimeout}
}

func (op call) within(timeout time.Duration) call {
	op.timeout = timeout
	return op
}

// uncertainClass returns the class of a failure that happened after the request arrived.
func (op call) uncertainClass() Class {
	if op.mutates {
		return Ambiguous
	}
	return Unavailable
}

// direct ignores proxy environment variables. Keep-alives are disabled because open connections delay Garage's shutdown
// by 10 s, and because the address may belong to another process by the next call.
var direct = &http.Transport{
	DisableKeepAlives:      true,
	DisableCompression:     true,
	MaxResponseHeaderBytes: memlimit.MaxHeaderBytes,
	DialContext:            (&net.Dialer{Timeout: dialTimeout}).DialContext,
}

// Client calls the Admin API of one Garage cluster member. It is safe for concurrent use, and formatting it never
// reveals the token.
type Client struct {
	base string
	// token is a function so that fmt prints an address instead of the secret.
	token   func() string
	http    *http.Client
	target  NodeID        // target of per-node calls; empty for the member itself
	timeout time.Duration // overrides all timeouts in tests, if not zero
	bound   int           // size limit of a reply, in bytes
}

// bearer matches the tokens that fit in an Authorization header.
var bearer = regexp.MustCompile(`^[[:graph:]]+$`)

// New returns a client for the Admin API at base, such as "http://10.0.0.7:3903". base must be an HTTP or HTTPS URL
// without a path. token is an admin token of printable ASCII characters without spaces. A nil transport
// connects directly. Errors never include the token.
func New(base, token string, transport http.RoundTripper) (*Client, error) {
	address, err := url.Parse(base)
	if err != nil || address.Host == "" || (address.Scheme != "http" && address.Scheme != "https") {
		return nil, errors.New("the address of a Garage Admin API must be like http://10.0.0.7:3903")
	}
	if address.User != nil || strings.Trim(address.Path, "/") != "" || address.RawQuery != "" || address.Fragment != "" {
		return nil, fmt.Errorf("the address of the Garage Admin API at %s must not have a user, a path or a query",
			address.Host)
	}

	if !bearer.MatchString(token) {
		return nil, fmt.Errorf("the token for the Garage Admin API at %s must be printable ASCII without spaces, "+
			"and not empty", address.Host)
	}
	if transport == nil {
		transport = direct
	}

	return &Client{
		base:  address.Scheme + "://" + address.Host,
		token: func() string { return token },
		http: &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse // Garage never redirects, and following one could leak the token
		}},
		bound: maxReply,
	}, nil
}

// Through returns a client whose per-node calls are forwarded by member to node over Garage's RPC. Cluster-wide calls
// still return member's own view. An empty node targets member itself.
func Through(member *Client, node NodeID) *Client {
	other := *member
	other.target = node
	return &other
}

// invoke sends a request and decodes the response with read. The result stays charged to the context's lease.
func invoke[T any](ctx context.Context, c *Client, op call, body any, read func(*object) T) (T, error) {
	var value, none T
	leased, lease := memlimit.Open(ctx)
	defer lease.Release()

	reply, err := c.exchange(leased, lease, op, body)
	if err != nil {
		return none, err
	}

	shared, _ := ctx.Value(sharedKey{}).(*sharedEntries)
	if op.uniform {
		if known, found := shared.load(op.endpoint, reply).(T); found {
			return known, nil
		}
	}

	decodeErr := decode(reply, func(o *object) {
		o.shared = shared
		value = read(o)
	})

	size := memlimit.SizeOf(&value) - shared.takeSavings()
	if err := memlimit.Keep(ctx, size); err != nil {
		return none, c.transportError(op, err)
	}
	if decodeErr != nil {
		return none, c.fail(op, NotUnderstood, decodeErr.Error())
	}
	if op.uniform {
		shared.store(op.endpoint, reply, value)
	}
	return value, nil
}

// send sends a request whose reply has no content.
func (c *Client) send(ctx context.Context, op call) error {
	ctx, lease := memlimit.Open(ctx)
	defer lease.Release()
	_, err := c.exchange(ctx, lease, op, nil)
	return err
}

// exchange sends one request and returns the body of a reply with status 200. It charges the lease for decoding it.
func (c *Client) exchange(ctx context.Context, lease *memlimit.Lease, op call, body any) ([]byte, error) {
	if err := ctx.Err(); err != nil { // before anything is sent
		e := c.fail(op, Unavailable, err.Error())
		e.cause = err
		return nil, e
	}

	ctx, cancel := latency.WithTimeout(ctx, cmp.Or(c.timeout, op.timeout))
	defer cancel()
	request, requestErr := c.request(ctx, op, body)
	budgetErr := lease.Add(requestBytes)
	if err := cmp.Or(requestErr, budgetErr); err != nil {
		return nil, c.fail(op, Unavailable, err.Error())
	}

	response, err := c.http.Do(request)
	if err != nil {
		return nil, c.transportError(op, err)
	}
	defer func() { _ = response.Body.Close() }()

	reply, err := lease.ReadAll(lease.InTurn(ctx, response.Body), c.bound+1)
	if err == nil && len(reply) <= c.bound {
		err = lease.Add(memlimit.DecodingCost(reply, itemBytes) - len(reply)) // ReadAll has dropped one copy
	}

	switch {
	case len(reply) > c.bound:
		e := c.fail(op, NotUnderstood, fmt.Sprintf("the reply is larger than %d bytes", c.bound))
		e.tooLarge = response.StatusCode == http.StatusOK
		return nil, e
	case response.StatusCode != http.StatusOK && (err == nil || response.StatusCode == http.StatusForbidden):
		return nil, c.status(op, response.StatusCode, reply)
	case err != nil:
		return nil, c.transportError(op, err)
	}
	return reply, nil
}

// isReadKey is the context key with which a request tells its transport that it changes nothing.
type isReadKey struct{}

// IsRead reports whether the request is a call of a Client that changes nothing, whatever its method.
func IsRead(request *http.Request) bool {
	isRead, _ := request.Context().Value(isReadKey{}).(bool)
	return isRead
}

func (c *Client) request(ctx context.Context, op call, body any) (*http.Request, error) {
	ctx = context.WithValue(ctx, isReadKey{}, !op.mutates)
	address := c.base + "/v2/" + op.endpoint
	if op.node {
		address += "?node=" + cmp.Or(string(c.target), "self")
	} else if op.query != "" {
		address += "?" + op.query
	}

	var text []byte
	if body != nil {
		var err error
		text, err = json.Marshal(body)
		if err != nil {
			return nil, err
		}
	}

	request, err := http.NewRequestWithContext(ctx, op.method, address, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}

	request.Header.Set("Authorization", "Bearer "+c.token())
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	return request, nil
}

// An Answer is the result of a per-node call.
type Answer[T any] struct {
	// Node is the node that answered.
	Node NodeID
	// Value is the decoded response.
	Value T
}

// invokeNode sends a per-node call. The response must have exactly one success or error entry, keyed by node ID. A call
// without a result succeeds with null, so only the presence of the entry matters.
func invokeNode[T any](ctx context.Context, c *Client, op call, body any, read func(*object) T) (Answer[T], error) {
	op.node = true
	var refusal error
	answer, err := invoke(ctx, c, op, body, func(o *object) (answer Answer[T]) {
		success := required[map[string]json.RawMessage](o, "success")
		failed := required[map[string]string](o, "error")
		if n := len(success) + len(failed); n != 1 {
			o.errorf("got results for %d nodes, want 1", n)
			return answer
		}

		for _, text := range failed {
			refusal = c.nodeError(op, text)
		}

		for id, value := range success {
			var err error
			answer.Node, err = ParseNodeID(id)
			if err == nil {
				err = decodeValue(value, answer.Node, func(o *object) { answer.Value = read(o) })
			}
			if err != nil {
				o.errorf("%w", err)
			}
		}
		return answer
	})
	return answer, cmp.Or(err, refusal)
}
