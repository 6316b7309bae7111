package safeconn

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/test/support/hostile"
)

// serveEverywhere returns a function to connect to the server for each transport.
func serveEverywhere(t *testing.T, server hostile.NATS) map[string]func() (*nats.Conn, error) {
	t.Helper()
	upgrade := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if frames, err := (&websocket.Upgrader{}).Upgrade(w, r, nil); err == nil {
			server.Serve(&webSocket{frames: frames, wire: &limitedConn{}, message: strings.NewReader("")})
			_ = frames.Close()
		}
	})

	ws := httptest.NewServer(upgrade)
	wss := httptest.NewTLSServer(upgrade)
	t.Cleanup(ws.Close)
	t.Cleanup(wss.Close)

	trust := nats.Secure(wss.Client().Transport.(*http.Transport).TLSClientConfig)
	to := func(address string, options ...nats.Option) func() (*nats.Conn, error) {
		return func() (*nats.Conn, error) {
			return Connect(t.Context(), []string{address}, append(options, nats.Timeout(time.Minute))...)
		}
	}

	return map[string]func() (*nats.Conn, error){
		"TCP": to(hostile.Listen(t, server.Serve)),
		"TLS": to(hostile.Listen(t, func(c net.Conn) {
			_, _ = io.WriteString(c, strings.Replace(hostile.Info, "{", `{"tls_required":true,`, 1))
			server.Converse(tls.Server(c, wss.TLS))
		}), trust),
		"TLS first": to(hostile.Listen(t, func(c net.Conn) { server.Serve(tls.Server(c, wss.TLS)) }),
			trust, nats.TLSHandshakeFirst()),
		"WebSocket":        to("ws" + ws.URL[4:]),
		"secure WebSocket": to("ws"+wss.URL[4:], trust),
	}
}

func TestHostileRepliesOnlyCloseTheConnection(t *testing.T) {
	for name, reply := range map[string]string{
		"huge message":     hostile.Huge,
		"overflow":         "MSG a 1 23058430092136939520\r\n",
		"lower case":       strings.ToLower(hostile.Huge),
		"huge headers":     "HMSG a 1 1000000 1000000\r\n",
		"hidden operation": "MSG a 1 1\r\nx\n" + hostile.Huge,
		"endless line":     "INFO " + strings.Repeat("x", 2*maxLine),
		"flood":            strings.Repeat("MSG a 9 0\r\n\r\n", 2*requestCredit),
	} {
		server := hostile.NATS{Reply: func(w io.Writer, _ string) { _, _ = io.WriteString(w, reply) }}
		for transport, connect := range serveEverywhere(t, server) {
			c, err := connect()
			if err != nil {
				t.Fatalf("%s: err = %v, want nil", transport, err)
			}
			if _, err = c.Request("a", nil, time.Minute); err == nil || !errors.Is(c.LastError(), ErrRejected) {
				t.Errorf("%s over %s: got %v and %v", name, transport, err, c.LastError())
			}

			c.Close()
		}
	}
}

func TestLargeRepliesPass(t *testing.T) {
	want := strings.Repeat(hostile.Huge, 100_000)
	for transport, connect := range serveEverywhere(t, hostile.NATS{Reply: func(w io.Writer, inbox string) {
		_, _ = fmt.Fprintf(w, "MSG %s 1 %d\r\n%s\r\n", inbox, len(want), want)
	}}) {
		c, err := connect()
		if err != nil {
			t.Fatalf("%s: err = %v, want nil", transport, err)
		}
		if reply, err := c.Request("a", nil, time.Minute); err != nil || string(reply.Data) != want {
			t.Errorf("%s: wrong reply: %v", transport, err)
		}

		c.Close()
	}
}

func TestAReplyBeyondTheBudgetKeepsTheConnection(t *testing.T) {
	ctx, lease := memlimit.Open(t.Context())
	defer lease.Release()
	for size := 1 << 30; size > 0; size /= 2 {
		_ = lease.Add(size)
	}
	_ = lease.Add(-1 << 20)
	c, err := Connect(ctx, []string{hostile.Listen(t, hostile.NATS{Reply: func(w io.Writer, inbox string) {
		for _, size := range []int{2 << 20, 400 << 10} {
			_, _ = fmt.Fprintf(w, "MSG %s 1 %d\r\n%s\r\n", inbox, size, make([]byte, size))
		}
	}}.Serve)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	if reply, err := c.Request("a", nil, time.Minute); err != nil || len(reply.Data) != 400<<10 {
		t.Errorf("the second reply did not arrive: %v", err)
	}
}

func TestTLSIsRequiredAndVerified(t *testing.T) {
	plain := hostile.Listen(t, hostile.NATS{}.Serve)
	untrusted := httptest.NewTLSServer(nil)
	defer untrusted.Close()
	for _, test := range []struct {
		servers []string
		secure  bool
		want    error
	}{
		{servers: []string{plain}, secure: true, want: nats.ErrSecureConnWanted},
		{servers: []string{plain, "tls://" + plain}, secure: false, want: nats.ErrSecureConnWanted},
		{servers: []string{"ws://" + plain}, secure: true, want: nats.ErrTLS},
		{servers: []string{"ws" + untrusted.URL[4:]}, secure: false, want: nats.ErrTLS},
	} {
		secure := func(o *nats.Options) error {
			o.Secure = test.secure
			return nil
		}
		if _, err := Connect(t.Context(), test.servers, secure); !errors.Is(err, test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

// A recording is a connection that plays the given data.
type recording struct {
	net.Conn
	data io.Reader
}

func (r recording) Dial(_, _ string) (net.Conn, error) { return r, nil }
func (r recording) Read(p []byte) (int, error)         { return r.data.Read(p) }
func (recording) Write(p []byte) (int, error)          { return len(p), nil }

// FuzzServerData passes data through the guard to the library, whose parser must not panic.
func FuzzServerData(f *testing.F) {
	f.Add(hostile.Huge)
	f.Add("MSG a 1 b 2\r\nab\r\nPING\r\n+OK\r\nINFO {}\r\n-ERR 'Permissions Violation for Subscription to \"a\"'\r\n")
	f.Add("HMSG a 1  22 23\r\nNATS/1.0 503\r\nA: b\r\n\r\nx\r\n")

	f.Fuzz(func(t *testing.T, data string) {
		unused, _ := net.Pipe()
		pause, resume := io.Pipe()
		closed := make(chan struct{})
		server := recording{
			unused,
			io.MultiReader(strings.NewReader(hostile.Info+"PONG\r\n"), pause, strings.NewReader(data)),
		}

		// The name counts as a request, so that messages are accepted.
		c, err := Connect(t.Context(), []string{"server"}, nats.SetCustomDialer(server), nats.Name("PUB "),
			nats.ClosedHandler(func(*nats.Conn) { close(closed) }),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.ChanSubscribe("a", make(chan *nats.Msg, 1)); err != nil {
			t.Fatal(err)
		}
		_ = resume.Close()
		<-closed
	})
}
