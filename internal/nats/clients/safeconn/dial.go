package safeconn

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/gorilla/websocket"
	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// connectionBytes estimates the buffers and stacks of one connection.
	connectionBytes = 96 << 10
	// writeTimeout ends a write to a server that does not read.
	writeTimeout = 5 * time.Second
)

var webSocketPorts = map[string]string{"ws": "80", "wss": "443"}

// Connect is like nats.Connect, but the connection never reconnects, ends with ctx and is charged to its namespace.
// A custom dialer opens the TCP connection, and resolves host names. It can also be a Guard.
func Connect(ctx context.Context, servers []string, options ...nats.Option) (connection *nats.Conn, err error) {
	settings := nats.GetDefaultOptions()
	for _, option := range options {
		if err := option(&settings); err != nil {
			return nil, err
		}
	}

	settings.Timeout = latency.Extend(ctx, settings.Timeout)

	urls := make([]*url.URL, len(servers))
	for i, server := range servers {
		if !strings.Contains(server, "://") {
			server = "nats://" + server
		}

		urls[i], err = url.Parse(server)
		if err != nil {
			return nil, errors.New("the URL of a server is invalid")
		}
		// As in the library, one such URL requires TLS from all servers.
		settings.Secure = settings.Secure || urls[i].Scheme == "tls" || urls[i].Scheme == "wss"
	}

	if !settings.NoRandomize {
		//nolint:gosec // the order only spreads the load
		rand.Shuffle(len(urls), func(i, j int) { urls[i], urls[j] = urls[j], urls[i] })
	}

	err = nats.ErrNoServers
	for _, server := range urls {
		connection, err = dialer{server: server, settings: settings}.connect(ctx)
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return connection, err
}

// A dialer connects to one server.
type dialer struct {
	server   *url.URL
	settings nats.Options
}

// connect presents every server to the library as one that speaks plain TCP.
func (d dialer) connect(ctx context.Context) (*nats.Conn, error) {
	plain := d.settings
	plain.Url = d.server.String()
	if port, found := webSocketPorts[d.server.Scheme]; found {
		plain.Url = "nats://" + net.JoinHostPort(d.server.Hostname(), cmp.Or(d.server.Port(), port))
	}

	plain.Secure = false
	plain.TLSHandshakeFirst = false
	plain.TLSConfig = nil
	plain.CustomDialer = dialFunc(func(address string) (net.Conn, error) { return d.dial(ctx, address) })
	plain.SkipHostLookup = true
	plain.FlusherTimeout = writeTimeout
	plain.AllowReconnect = false
	plain.IgnoreDiscoveredServers = true
	return plain.Connect()
}

type dialFunc func(address string) (net.Conn, error)

// SkipTLSHandshake tells the library that Dial has set up TLS.
func (dialFunc) SkipTLSHandshake() bool { return true }

// Dial implements nats.CustomDialer.
func (dial dialFunc) Dial(_, address string) (net.Conn, error) { return dial(address) }

func (d dialer) dial(ctx context.Context, address string) (net.Conn, error) {
	var err error
	var socket net.Conn
	if d.settings.CustomDialer != nil {
		socket, err = d.settings.CustomDialer.Dial("tcp", address)
	} else {
		socket, err = (&net.Dialer{Timeout: d.settings.Timeout}).DialContext(ctx, "tcp", address)
	}
	if err != nil {
		return nil, err
	}

	leased, lease := memlimit.Open(ctx)
	context.AfterFunc(leased, func() { _ = socket.Close() })
	_ = socket.SetDeadline(time.Now().Add(d.settings.Timeout)) // the library resets it
	c := &conn{Conn: socket, from: bufio.NewReaderSize(socket, maxLine), lease: lease, credit: idleCredit}
	c.guard, _ = d.settings.CustomDialer.(Guard)
	err = lease.Add(connectionBytes)
	if err == nil {
		err = d.handshake(c)
	}
	if err != nil {
		lease.Release()
		return nil, err
	}
	return c, nil
}

// handshake sets up WebSocket and TLS, as the URL, the settings and the server's INFO require.
func (d dialer) handshake(c *conn) error {
	if webSocketPorts[d.server.Scheme] != "" {
		return d.startWebSocket(c)
	}
	if d.settings.TLSHandshakeFirst {
		return d.startTLS(c)
	}

	if err := c.readOperation(); err != nil {
		return err
	}

	text, found := strings.CutPrefix(string(c.checked[0]), "INFO ")
	if !found {
		return nats.ErrNoInfoReceived
	}

	var info nats.ServerInfo
	if err := json.Unmarshal([]byte(text), &info); err != nil {
		return nats.ErrNoInfoReceived
	}

	switch {
	case info.TLSRequired:
		return d.startTLS(c)
	case d.settings.Secure && info.TLSAvailable:
		return d.startTLS(c)
	case d.settings.Secure:
		return nats.ErrSecureConnWanted
	}
	return nil
}

func (d dialer) startTLS(c *conn) error {
	config := cmp.Or(d.settings.TLSConfig, &tls.Config{MinVersion: tls.VersionTLS12}).Clone()
	config.ServerName = cmp.Or(config.ServerName, d.server.Hostname())
	secured := tls.Client(c.Conn, config)
	if err := secured.Handshake(); err != nil {
		return fmt.Errorf("%w: %w", nats.ErrTLS, err)
	}
	c.Conn = secured
	c.from.Reset(secured) // discards any plain text that followed the INFO
	return nil
}

func (d dialer) startWebSocket(c *conn) error {
	if d.settings.Secure {
		if err := d.startTLS(c); err != nil {
			return err
		}
	}

	wire := &limitedConn{Conn: c.Conn, limit: io.LimitedReader{R: c.Conn, N: memlimit.MaxHeaderBytes}}
	upgrader := websocket.Dialer{NetDial: func(_, _ string) (net.Conn, error) { return wire, nil }}
	address := *d.server
	address.Scheme = "ws"
	frames, response, err := upgrader.Dial(address.String(), nil)
	if err != nil {
		return err
	}

	c.Conn = &webSocket{Conn: c.Conn, wire: wire, frames: frames, message: strings.NewReader("")}
	c.from.Reset(c.Conn)
	return response.Body.Close()
}

// A limitedConn ends after a number of bytes.
type limitedConn struct {
	net.Conn
	limit io.LimitedReader
}

// Read implements io.Reader.
func (c *limitedConn) Read(p []byte) (int, error) { return c.limit.Read(p) }

// A webSocket joins the messages of a WebSocket into a stream, without buffering or decompressing them.
type webSocket struct {
	net.Conn
	wire    *limitedConn
	frames  *websocket.Conn
	message io.Reader
}

// Read fails if the server sends many frames without data.
func (w *webSocket) Read(p []byte) (n int, err error) {
	w.wire.limit.N = int64(len(p)) + maxLine
	for n == 0 && err == nil {
		n, err = w.message.Read(p)
		if errors.Is(err, io.EOF) {
			err = nil
			if n == 0 {
				err = w.nextMessage()
			}
		}
	}
	return n, err
}

func (w *webSocket) nextMessage() error {
	_, message, err := w.frames.NextReader()
	if err == nil {
		w.message = message
	}
	return err
}

// Write sends one message.
func (w *webSocket) Write(p []byte) (int, error) {
	_ = w.frames.SetWriteDeadline(time.Now().Add(writeTimeout)) // it never fails
	return len(p), w.frames.WriteMessage(websocket.BinaryMessage, p)
}
