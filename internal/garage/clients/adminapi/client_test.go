package adminapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/test/support/ports"
)

// secret is the test token. It must not appear in any message.
const secret = "5e1f0c3b9a7d42e8b6c4d1f2a3908765"

// transport answers requests without a network.
type transport func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t(r) }

// replying returns a transport with a fixed response.
func replying(status int, body string) transport {
	return func(r *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: status, Request: r, Body: io.NopCloser(strings.NewReader(body))}, nil
	}
}

func client(t *testing.T, base string, transport http.RoundTripper) *Client {
	t.Helper()
	c, err := New(base, secret, transport)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// calls invokes each client method and discards its result.
var calls = map[string]func(context.Context, *Client) error{
	"GetClusterStatus": func(ctx context.Context, c *Client) error {
		_, err := c.GetClusterStatus(ctx)
		return err
	},
	"GetClusterHealth": func(ctx context.Context, c *Client) error {
		_, err := c.GetClusterHealth(ctx)
		return err
	},
	"GetClusterLayout": func(ctx context.Context, c *Client) error {
		_, err := c.GetClusterLayout(ctx)
		return err
	},
	"GetClusterLayoutHistory": func(ctx context.Context, c *Client) error {
		_, err := c.GetClusterLayoutHistory(ctx)
		return err
	},
	"PreviewClusterLayoutChanges": func(ctx context.Context, c *Client) error {
		_, err := c.PreviewClusterLayoutChanges(ctx)
		return err
	},
	"GetNodeInfo": func(ctx context.Context, c *Client) error {
		_, err := c.GetNodeInfo(ctx)
		return err
	},
	"GetNodeStatistics": func(ctx context.Context, c *Client) error {
		_, err := c.GetNodeStatistics(ctx)
		return err
	},
	"ListWorkers": func(ctx context.Context, c *Client) error {
		_, err := c.ListWorkers(ctx)
		return err
	},
	"GetWorkerVariable": func(ctx context.Context, c *Client) error {
		_, err := c.GetWorkerVariable(ctx, "v")
		return err
	},
	"ListBlockErrors": func(ctx context.Context, c *Client) error {
		_, err := c.ListBlockErrors(ctx)
		return err
	},
	"UpdateClusterLayout": func(ctx context.Context, c *Client) error {
		_, err := c.UpdateClusterLayout(ctx, LayoutChange{Roles: []RoleChange{Remove(nodeA)}})
		return err
	},
	"ApplyClusterLayout": func(ctx context.Context, c *Client) error {
		_, err := c.ApplyClusterLayout(ctx, 7)
		return err
	},
	"RevertClusterLayout": func(ctx context.Context, c *Client) error {
		_, err := c.RevertClusterLayout(ctx)
		return err
	},
	"ClusterLayoutSkipDeadNodes": func(ctx context.Context, c *Client) error {
		_, err := c.ClusterLayoutSkipDeadNodes(ctx, SkipDeadNodes{Version: 7})
		return err
	},
	"ConnectClusterNodes": func(ctx context.Context, c *Client) error {
		_, err := c.ConnectClusterNodes(ctx, "a@b:1")
		return err
	},
	"CreateMetadataSnapshot": func(ctx context.Context, c *Client) error {
		_, err := c.CreateMetadataSnapshot(ctx)
		return err
	},
	"LaunchRepairOperation": func(ctx context.Context, c *Client) error {
		_, err := c.LaunchRepairOperation(ctx, RepairBlocks)
		return err
	},
	"SetWorkerVariable": func(ctx context.Context, c *Client) error {
		_, err := c.SetWorkerVariable(ctx, "v", "1")
		return err
	},
}

// changing lists the mutating calls.
var changing = map[string]bool{
	"UpdateClusterLayout": true, "ApplyClusterLayout": true, "RevertClusterLayout": true,
	"ClusterLayoutSkipDeadNodes": true,
	"ConnectClusterNodes":        true, "CreateMetadataSnapshot": true, "LaunchRepairOperation": true,
	"SetWorkerVariable": true,
}

const nodeA, nodeB = NodeID("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"), NodeID(
	"bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb")

func TestRequests(t *testing.T) {
	type sent struct{ Method, URL, Body, Token string }
	roles := LayoutChange{Redundancy: &ZoneRedundancy{AtLeast: 2}, Roles: []RoleChange{
		Assign(nodeA, Role{Zone: "z", Tags: []string{"t"}, Capacity: Bytes(4096)}),
		Assign(nodeB, Role{Zone: "z", Capacity: Gateway()}),
		Remove(nodeB),
	}}

	for name, tc := range map[string]struct {
		call func(context.Context, *Client) error
		want sent
	}{
		"read of the cluster": {call: calls["GetClusterStatus"], want: sent{Method: "GET", URL: "/v2/GetClusterStatus"}},
		"read of the node":    {call: calls["GetNodeInfo"], want: sent{Method: "GET", URL: "/v2/GetNodeInfo?node=self"}},
		"empty filter": {
			call: calls["ListWorkers"],
			want: sent{Method: "POST", URL: "/v2/ListWorkers?node=self", Body: `{}`},
		},
		"variable": {
			call: calls["GetWorkerVariable"],
			want: sent{Method: "POST", URL: "/v2/GetWorkerVariable?node=self", Body: `{"variable":"v"}`},
		},
		"another node": {
			call: func(ctx context.Context, c *Client) error { return calls["ListBlockErrors"](ctx, Through(c, nodeB)) },
			want: sent{Method: "GET", URL: "/v2/ListBlockErrors?node=" + string(nodeB)},
		},
		"cluster-wide call ignores Through": {
			call: func(ctx context.Context, c *Client) error { return calls["GetClusterStatus"](ctx, Through(c, nodeB)) },
			want: sent{Method: "GET", URL: "/v2/GetClusterStatus"},
		},
		"no body": {call: calls["RevertClusterLayout"], want: sent{Method: "POST", URL: "/v2/RevertClusterLayout"}},
		"version": {
			call: calls["ApplyClusterLayout"],
			want: sent{Method: "POST", URL: "/v2/ApplyClusterLayout", Body: `{"version":7}`},
		},
		"allowMissingData is always sent": {
			call: calls["ClusterLayoutSkipDeadNodes"],
			want: sent{
				Method: "POST", URL: "/v2/ClusterLayoutSkipDeadNodes", Body: `{"version":7,"allowMissingData":false}`,
			},
		},
		"nodes": {
			call: calls["ConnectClusterNodes"],
			want: sent{Method: "POST", URL: "/v2/ConnectClusterNodes", Body: `["a@b:1"]`},
		},
		"no nodes": {
			call: func(ctx context.Context, c *Client) error {
				_, err := c.ConnectClusterNodes(ctx)
				return err
			},
			want: sent{Method: "POST", URL: "/v2/ConnectClusterNodes", Body: `[]`},
		},
		"repair": {
			call: calls["LaunchRepairOperation"],
			want: sent{Method: "POST", URL: "/v2/LaunchRepairOperation?node=self", Body: `{"repairType":"blocks"}`},
		},
		"scrub": {
			call: func(ctx context.Context, c *Client) error {
				_, err := c.LaunchRepairOperation(ctx, ScrubPause)
				return err
			},
			want: sent{Method: "POST", URL: "/v2/LaunchRepairOperation?node=self", Body: `{"repairType":{"scrub":"pause"}}`},
		},
		"roles have all fields": {
			call: func(ctx context.Context, c *Client) error {
				_, err := c.UpdateClusterLayout(ctx, roles)
				return err
			},
			want: sent{
				Method: "POST", URL: "/v2/UpdateClusterLayout", Body: `{"parameters":{"zoneRedundancy":{"atLeast":2}},"roles":[` +
					`{"id":"` + string(nodeA) + `","zone":"z","tags":["t"],"capacity":4096},` +
					`{"id":"` + string(nodeB) + `","zone":"z","tags":[],"capacity":null},` +
					`{"id":"` + string(nodeB) + `","remove":true}]}`,
			},
		},
		"redundancy alone": {
			call: func(ctx context.Context, c *Client) error {
				_, err := c.UpdateClusterLayout(ctx, LayoutChange{Redundancy: &ZoneRedundancy{}})
				return err
			},
			want: sent{
				Method: "POST", URL: "/v2/UpdateClusterLayout", Body: `{"parameters":{"zoneRedundancy":"maximum"},"roles":[]}`,
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got sent
			c := client(t, "http://member:3903/", transport(func(r *http.Request) (*http.Response, error) {
				body, _ := io.ReadAll(r.Body)
				got = sent{Method: r.Method, URL: r.URL.RequestURI(), Body: string(body), Token: r.Header.Get("Authorization")}
				return replying(500, "")(r)
			}))

			if err := tc.call(t.Context(), c); err == nil {
				t.Error("no error for status 500")
			}

			tc.want.Token = "Bearer " + secret
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestNew(t *testing.T) {
	for name, tc := range map[string]struct{ base, token, want string }{
		"good":                      {base: "http://10.0.0.7:3903", token: secret},
		"https, with a slash":       {base: "https://garage.example/", token: "a-b_c~9+/="},
		"no scheme":                 {base: "10.0.0.7:3903", token: secret, want: "must be like"},
		"another scheme":            {base: "ftp://10.0.0.7", token: secret, want: "must be like"},
		"no host":                   {base: "http://", token: secret, want: "must be like"},
		"not an address":            {base: "http://" + secret + "\x7f", token: secret, want: "must be like"},
		"a user":                    {base: "http://u:" + secret + "@h", token: secret, want: "must not have a user"},
		"a path":                    {base: "http://h/v2", token: secret, want: "must not have a user, a path"},
		"a query":                   {base: "http://h/?t=" + secret, token: secret, want: "must not have a user"},
		"a fragment":                {base: "http://h/#" + secret, token: secret, want: "must not have a user"},
		"empty token":               {base: "http://h", want: "not empty"},
		"a dot, so a dynamic token": {base: "http://h", token: secret + ".x"},
		"a line break":              {base: "http://h", token: secret + "\r\nX: y", want: "must be printable"},
		"a space":                   {base: "http://h", token: secret + " ", want: "must be printable"},
		"not ASCII":                 {base: "http://h", token: secret + "é", want: "must be printable"},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := New(tc.base, tc.token, nil)
			if tc.want == "" {
				if err != nil || c == nil {
					t.Errorf("refused: %v", err)
				}
				return
			}

			if err == nil {
				t.Fatal("err = nil, want an error")
			}
			if !strings.Contains(err.Error(), tc.want) {
				t.Errorf("err = %q, want it to contain %q", err, tc.want)
			}
			if strings.Contains(err.Error(), secret) {
				t.Errorf("err = %q, want it not to contain %q", err, secret)
			}
		})
	}
}

// fault is an error as a caller sees it.
type fault struct {
	Class           Class
	MayHaveHappened bool
}

func faultOf(t *testing.T, err error) fault {
	t.Helper()
	e, ok := errors.AsType[*Error](err)
	if !ok {
		t.Fatalf("%v is not an *Error", err)
	}

	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		if text := fmt.Sprintf("%v %+v %#v", inner, inner, inner); strings.Contains(text, secret) {
			t.Errorf("the token is in %s", text)
		}
	}

	if len(e.Message) > maxMessage {
		t.Errorf("len(e.Message) = %v, want at most %v: %q", len(e.Message), maxMessage, e.Message)
	}
	if strings.ContainsAny(e.Message, "\r\n") {
		t.Errorf("e.Message = %q, want it not to contain any of %q", e.Message, "\r\n")
	}
	if e.Message == "" {
		t.Error("e.Message is empty, want a value")
	}

	return fault{Class: e.Class, MayHaveHappened: e.MayHaveHappened()}
}

// TestFaults checks the class of every failure for every call. MayHaveHappened must be true only for a mutating call
// with an uncertain outcome.
func TestFaults(t *testing.T) {
	garage := func(code, message string) string {
		return fmt.Sprintf(`{"code":%q,"message":%q,"region":"garage","path":"/v2/X"}`, code, message)
	}

	broken := func(body string, err error) transport {
		return func(r *http.Request) (*http.Response, error) {
			return &http.Response{
				StatusCode: http.StatusOK, Request: r, Body: io.NopCloser(io.MultiReader(strings.NewReader(body), failing{err})),
			}, nil
		}
	}

	failed := func(err error) transport {
		return func(*http.Request) (*http.Response, error) { return nil, err }
	}
	for name, tc := range map[string]struct {
		with            transport
		reads, changes  Class
		mayHaveHappened bool // for mutating calls
	}{
		"connection refused": {
			with: failed(&net.OpError{Op: "dial", Err: errors.New("refused")}), reads: Unavailable, changes: Unavailable,
		},
		"the connection breaks": {
			with: failed(&net.OpError{Op: "read", Err: errors.New("reset")}), reads: Unavailable, changes: Ambiguous,
			mayHaveHappened: true,
		},
		"error echoes the header": {
			with: failed(errors.New("bad header Bearer " + secret)), reads: Unavailable, changes: Ambiguous,
			mayHaveHappened: true,
		},
		"the body is cut": {
			with: broken(`{"version":1`, io.ErrUnexpectedEOF), reads: Unavailable, changes: Ambiguous, mayHaveHappened: true,
		},
		"the body ends early": {
			with: replying(200, `{"version":1`), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
		"an empty body":   {with: replying(200, ``), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true},
		"null":            {with: replying(200, `null`), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true},
		"an empty object": {with: replying(200, `{}`), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true},
		"more than one value": {
			with: replying(200, `{}{}`), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
		"a web page": {
			with: replying(200, `<html>`+secret), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
		"a redirect": {with: replying(307, ``), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true},
		"no content": {with: replying(204, ``), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true},
		"another service's 404": {
			with: replying(404, `not found`), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
		"another token's 403": {
			with:  replying(403, garage("AccessDenied", "Forbidden: Invalid bearer token "+secret)),
			reads: AccessDenied, changes: AccessDenied,
		},
		"403 without a body": {with: replying(403, ``), reads: AccessDenied, changes: AccessDenied},
		"a bad request": {
			with: replying(400, garage("InvalidRequest", "Bad request: "+secret)), reads: Refused, changes: Refused,
		},
		"a success with an error": {
			with: replying(201, garage("InternalError", "x")), reads: NotUnderstood, changes: NotUnderstood,
			mayHaveHappened: true,
		},
		"internal error": {
			with:  replying(500, garage("InternalError", "Internal error: IO error: disk "+strings.Repeat("x\n", 900))),
			reads: Unavailable, changes: Ambiguous, mayHaveHappened: true,
		},
		"a 500 that refuses": {
			with:  replying(500, garage("InternalError", "Internal error: Invalid new layout version")),
			reads: Refused, changes: Refused,
		},
		"a 500 that quotes a refusal": {
			with:  replying(500, garage("InternalError", "Internal error: after Invalid new layout version")),
			reads: Unavailable, changes: Ambiguous, mayHaveHappened: true,
		},
		"a 503 that quotes a refusal": {
			with:  replying(503, garage("ServiceUnavailable", "Internal error: Invalid new layout version")),
			reads: Unavailable, changes: Ambiguous, mayHaveHappened: true,
		},
		"500 without a body": {with: replying(500, ``), reads: Unavailable, changes: Ambiguous, mayHaveHappened: true},
		"a gateway's 502": {
			with: replying(502, `<html>`+secret), reads: Unavailable, changes: Ambiguous, mayHaveHappened: true,
		},
	} {
		for call, do := range calls {
			t.Run(name+"/"+call, func(t *testing.T) {
				want := fault{Class: tc.reads}
				if changing[call] {
					want = fault{Class: tc.changes, MayHaveHappened: tc.mayHaveHappened}
				}

				err := do(t.Context(), client(t, "http://member:3903", tc.with))
				if diff := cmp.Diff(want, faultOf(t, err)); diff != "" {
					t.Errorf("%v\n%s", err, diff)
				}
				if !strings.Contains(err.Error(), call) || !strings.Contains(err.Error(), "http://member:3903") {
					t.Errorf("%q does not name the endpoint and URL", err)
				}
			})
		}
	}
}

// failing ends a body with an error.
type failing struct{ err error }

// Read implements io.Reader.
func (f failing) Read([]byte) (int, error) { return 0, f.err }

// TestPerNodeErrors covers per-node errors, which have status 200.
func TestPerNodeErrors(t *testing.T) {
	failed := func(text string) string { return fmt.Sprintf(`{"success":{},"error":{%q:%q}}`, nodeA, text) }
	for name, tc := range map[string]struct {
		body            string
		reads, changes  Class
		mayHaveHappened bool
	}{
		"a bad request":  {body: failed("InvalidRequest (400): Bad request: no"), reads: Refused, changes: Refused},
		"no such worker": {body: failed("NoSuchWorker (404): Worker not found: 7"), reads: Refused, changes: Refused},
		"no access":      {body: failed("AccessDenied (403): Forbidden: no"), reads: AccessDenied, changes: AccessDenied},
		"a refusal": {
			body: failed("InternalError (500): Internal error: variable does not exist"), reads: Refused, changes: Refused,
		},
		"internal error": {
			body: failed("InternalError (500): Internal error: DB error\n" + secret), reads: Unavailable,
			changes: Ambiguous, mayHaveHappened: true,
		},
		"timeout": {
			body: failed("ServiceUnavailable (503): Internal error: Timeout"), reads: Unavailable,
			changes: Ambiguous, mayHaveHappened: true,
		},
		"plain text": {body: failed("Timeout"), reads: Unavailable, changes: Ambiguous, mayHaveHappened: true},
		"no text":    {body: failed(""), reads: Unavailable, changes: Ambiguous, mayHaveHappened: true},
		"no node": {
			body: `{"success":{},"error":{}}`, reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
		"no list of errors": {body: `{"success":{}}`, reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true},
		"success is null": {
			body: `{"success":null,"error":{}}`, reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
		"one of each": {
			body: fmt.Sprintf(`{"success":{%q:null},"error":{%q:"x"}}`, nodeA, nodeB), reads: NotUnderstood,
			changes: NotUnderstood, mayHaveHappened: true,
		},
		"two nodes": {
			body: fmt.Sprintf(`{"success":{%q:null,%q:null},"error":{}}`, nodeA, nodeB), reads: NotUnderstood,
			changes: NotUnderstood, mayHaveHappened: true,
		},
		"a node with no id": {
			body: `{"success":{"self":null},"error":{}}`, reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
		"an id in capitals": {
			body:  fmt.Sprintf(`{"success":{%q:null},"error":{}}`, strings.ToUpper(string(nodeA))),
			reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
		"error with a success status": {
			body: failed("Fine (200): x"), reads: NotUnderstood, changes: NotUnderstood, mayHaveHappened: true,
		},
	} {
		for call, do := range calls {
			if !strings.Contains(call, "Node") && !strings.Contains(call, "Worker") &&
				!strings.Contains(call, "Block") && !strings.Contains(call, "Repair") ||
				strings.HasSuffix(call, "Nodes") {
				continue
			}
			t.Run(name+"/"+call, func(t *testing.T) {
				want := fault{Class: tc.reads}
				if changing[call] {
					want = fault{Class: tc.changes, MayHaveHappened: tc.mayHaveHappened}
				}

				err := do(t.Context(), client(t, "http://member:3903", replying(200, tc.body)))
				if diff := cmp.Diff(want, faultOf(t, err)); diff != "" {
					t.Errorf("%v\n%s", err, diff)
				}
			})
		}
	}
}

// TestRefusals covers the validation failures that Garage reports as internal errors.
func TestRefusals(t *testing.T) {
	for _, text := range []string{
		"Invalid new layout version",
		"The number of nodes with positive capacity (2) is smaller than the replication factor (3).",
		"The number of nodes with positive             capacity (2) is smaller than the replication factor (3).",
		"The number of zones with non-gateway             nodes (1) is smaller than the redundancy parameter (2)",
		"There are more than 256 non-gateway nodes in the new                             layout. This is not allowed.",
		"The storage capacity of the cluster is too small. It is                        impossible to store " +
			"partitions of size 1.",
		"Layout check returned an error: x\nOriginal result of computation: <<<<\n>>>>",
		"Cannot acquire lock, another snapshot might be in progress", "scrub worker is not running",
		"variable does not exist", "Cannot set value of scrub-next-run", "invalid value: x",
		"Invalid number of resync workers, must be between 1 and 8",
	} {
		if !isRefusal("InternalError", "Internal error: "+text) {
			t.Errorf("%q is not classified as a refusal", text)
		}
	}
}

func TestInvalidChangesAreNotSent(t *testing.T) {
	change := func(roles ...RoleChange) func(*Client) error {
		return func(c *Client) error {
			_, err := c.UpdateClusterLayout(t.Context(), LayoutChange{Roles: roles})
			return err
		}
	}
	for name, do := range map[string]func(*Client) error{
		"nothing":           change(),
		"the zero change":   change(RoleChange{}),
		"no capacity":       change(Assign(nodeA, Role{Zone: "z"})),
		"0 bytes":           change(Assign(nodeA, Role{Zone: "z", Capacity: Bytes(0)})),
		"1023 bytes":        change(Assign(nodeA, Role{Zone: "z", Capacity: Bytes(1023)})),
		"no zone":           change(Assign(nodeA, Role{Capacity: Bytes(4096)})),
		"a prefix of an id": change(Remove("aaaa")),
		"a good and a bad":  change(Remove(nodeA), Assign(nodeB, Role{Zone: "z"})),
		"an unknown repair": func(c *Client) error {
			_, err := c.LaunchRepairOperation(t.Context(), "clearResyncQueue")
			return err
		},
		"cancelled context": func(c *Client) error { return calls["ApplyClusterLayout"](ended(t), c) },
	} {
		t.Run(name, func(t *testing.T) {
			c := client(t, "http://member:3903", transport(func(*http.Request) (*http.Response, error) {
				t.Error("unexpected request")
				return nil, errors.New("sent")
			}))
			got := faultOf(t, do(c))
			if got.MayHaveHappened {
				t.Error("got.MayHaveHappened = true, want false")
			}
			if got.Class != Refused && got.Class != Unavailable {
				t.Errorf("got.Class = %q, want %q or %q", got.Class, Refused, Unavailable)
			}
		})
	}
}

func ended(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

// TestOverTheNetwork covers failures that need a real connection.
func TestOverTheNetwork(t *testing.T) {
	hung := make(chan struct{})
	mux := http.NewServeMux()
	mux.HandleFunc("/v2/GetNodeStatistics", func(http.ResponseWriter, *http.Request) { <-hung })
	mux.HandleFunc("/v2/ApplyClusterLayout", func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-hung
	})
	mux.HandleFunc("/v2/GetClusterLayout", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		_, _ = w.Write([]byte(`{"version":1`))
	})
	mux.HandleFunc("/v2/GetClusterStatus", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	})
	mux.HandleFunc("/elsewhere", func(http.ResponseWriter, *http.Request) { t.Error("a redirect is followed") })

	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	t.Cleanup(func() { close(hung) }) // before Close, which waits for the handlers
	closed := "http://" + ports.Address(t)

	for name, tc := range map[string]struct {
		base, call string
		want       fault
		cause      error
	}{
		"a read that hangs": {
			base: server.URL, call: "GetNodeStatistics", want: fault{Class: Unavailable}, cause: context.DeadlineExceeded,
		},
		"a change that hangs": {
			base: server.URL, call: "ApplyClusterLayout", want: fault{Class: Ambiguous, MayHaveHappened: true},
			cause: context.DeadlineExceeded,
		},
		"a body that is cut":      {base: server.URL, call: "GetClusterLayout", want: fault{Class: Unavailable}},
		"a redirect":              {base: server.URL, call: "GetClusterStatus", want: fault{Class: NotUnderstood}},
		"read from a closed port": {base: closed, call: "GetClusterStatus", want: fault{Class: Unavailable}},
		"write to a closed port":  {base: closed, call: "ApplyClusterLayout", want: fault{Class: Unavailable}},
	} {
		t.Run(name, func(t *testing.T) {
			c := client(t, tc.base, nil)
			c.timeout = 2 * time.Second // only a hang may take so long
			err := calls[tc.call](t.Context(), c)
			if diff := cmp.Diff(tc.want, faultOf(t, err)); diff != "" {
				t.Errorf("%v\n%s", err, diff)
			}
			if cause := errors.Unwrap(err); tc.cause != nil && !errors.Is(cause, tc.cause) {
				t.Errorf("the cause is %v, want %v", cause, tc.cause)
			}
		})
	}
}

// An address that drops packets, like that of a deleted Pod, must fail after the dial timeout.
func TestDialTimeout(t *testing.T) {
	t.Parallel()
	listener, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(listener) })

	if err := errors.Join(syscall.Bind(listener, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}),
		syscall.Listen(listener, 0)); err != nil {
		t.Fatal(err)
	}

	at, err := syscall.Getsockname(listener)
	if err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprintf("127.0.0.1:%d", at.(*syscall.SockaddrInet4).Port)
	last, err := net.Dial("tcp", address) // fills the accept backlog
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = last.Close() })

	err = calls["ApplyClusterLayout"](t.Context(), client(t, "http://"+address, nil))
	if diff := cmp.Diff(fault{Class: Unavailable}, faultOf(t, err)); diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
	if !strings.HasSuffix(err.Error(), "dial tcp "+address+": i/o timeout") {
		t.Errorf("error = %v, want the timeout of the dial", err)
	}
}

func TestReplyIsBounded(t *testing.T) {
	const body = `{"version":1,"roles":[],"parameters":{"zoneRedundancy":"maximum"},"partitionSize":0,` +
		`"stagedRoleChanges":[],"stagedParameters":null}`
	c := client(t, "http://member:3903", replying(200, body))
	if c.bound != 10<<20 {
		t.Errorf("the response limit is %d bytes", c.bound)
	}

	c.bound = len(body)
	if _, err := c.GetClusterLayout(t.Context()); err != nil {
		t.Errorf("a reply of exactly the largest size: %v", err)
	}
	c.bound--

	_, err := c.GetClusterLayout(t.Context())
	if diff := cmp.Diff(fault{Class: NotUnderstood}, faultOf(t, err)); diff != "" ||
		!strings.Contains(err.Error(), "is larger than") {
		t.Errorf("%v\n%s", err, diff)
	}

	_, err = c.ApplyClusterLayout(t.Context(), 1)
	if diff := cmp.Diff(fault{Class: NotUnderstood, MayHaveHappened: true}, faultOf(t, err)); diff != "" {
		t.Error(diff)
	}
}

func TestPrintsWithoutItsToken(t *testing.T) {
	c := client(t, "http://member:3903", nil)
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
		for _, value := range []any{c, *c, struct{ c *Client }{c}, struct{ C Client }{*c}, []*Client{c}} {
			text := fmt.Sprintf(verb, value)
			if strings.Contains(text, secret) || strings.Contains(text, fmt.Sprintf("%x", secret)) ||
				bytes.Contains([]byte(text), []byte("Bearer")) {
				t.Errorf("%s of %T has the token: %s", verb, value, text)
			}
		}
	}
}

// Garage 2.5 lists only 10,000 buckets by default, and does not say that there are more.
func TestListBucketsAsksForAll(t *testing.T) {
	var limit string
	_, err := client(t, "http://garage", transport(func(r *http.Request) (*http.Response, error) {
		limit = r.URL.Query().Get("limit")
		return replying(http.StatusOK, "[]")(r)
	})).ListBuckets(t.Context())

	if err != nil || limit != "1000000" {
		t.Errorf("the limit is %q: %v", limit, err)
	}
}
