package run

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
)

const (
	handshakeTimeout = 15 * time.Second
	// maxLine is enough for the INFO of several hundred servers, and for a CONNECT with a large JWT.
	maxLine = 1 << 20
)

var errStranger = errors.New("refused a local connection that did not have the token in NATS_TOKEN")

// startTLS verifies the server. It closes conn if that fails.
func startTLS(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	ctx, cancel := latency.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS with %s: %w", config.ServerName, err)
	}
	return secured, nil
}

// A natsTunnel presents NATS servers to a local client as one server without TLS.
type natsTunnel struct {
	dialer  *kube.Dialer
	servers []*url.URL
	// options has the login and the settings of TLS.
	options nats.Options
	// token admits a local client. Every user of the computer can connect to the port.
	token string
}

func newNATSTunnel(dialer *kube.Dialer, settings login.Settings) (*natsTunnel, error) {
	t := &natsTunnel{dialer: dialer, token: rand.Text()}
	options, err := settings.Options()
	if err != nil {
		return nil, err
	}
	for _, option := range options {
		if err := option(&t.options); err != nil {
			return nil, err
		}
	}

	for _, server := range settings.Servers {
		if !strings.Contains(server, "://") {
			server = "nats://" + server
		}
		address, err := url.Parse(server)
		if err != nil {
			return nil, errors.New("the URL of a server is invalid")
		}
		t.options.Secure = t.options.Secure || address.Scheme == "tls" || address.Scheme == "wss"
		if !login.IsWebSocket(server) {
			t.servers = append(t.servers, address)
		}
	}
	if len(t.servers) == 0 {
		return nil, errors.New("the tunnel does not support WebSocket; use a NatsConnection to the client port")
	}
	return t, nil
}

// open connects to the first server that answers.
func (t *natsTunnel) open(ctx context.Context) (opened link, err error) {
	for _, server := range t.servers {
		address := net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), fmt.Sprint(nats.DefaultPort)))
		var socket net.Conn
		socket, err = t.dialer.DialContext(ctx, "tcp", address)
		if err == nil {
			opened, err = t.greet(ctx, socket, server.Hostname())
		}
		if err == nil {
			break
		}
	}
	return opened, err
}

// greet reads the server's INFO, and starts TLS if either side requires it. It closes socket if that fails.
func (t *natsTunnel) greet(ctx context.Context, socket net.Conn, host string) (_ link, err error) {
	config := cmp.Or(t.options.TLSConfig, &tls.Config{MinVersion: tls.VersionTLS12}).Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	conn := socket
	if t.options.TLSHandshakeFirst {
		conn, err = startTLS(ctx, socket, config)
		if err != nil {
			return link{}, err
		}
	}

	_ = conn.SetReadDeadline(time.Now().Add(latency.Extend(ctx, handshakeTimeout)))
	info, rest, err := readOperation(conn, "INFO")
	_ = conn.SetReadDeadline(time.Time{})
	if err != nil {
		_ = socket.Close()
		return link{}, fmt.Errorf("%s did not answer as a NATS server: %w", host, err)
	}

	if !t.options.TLSHandshakeFirst && (t.options.Secure || info["tls_required"] == true) {
		conn, err = startTLS(ctx, socket, config)
		if err != nil {
			return link{}, err
		}
		rest = conn // discards any plain text that followed the INFO
	}

	for _, field := range []string{"tls_required", "tls_verify", "tls_available", "connect_urls", "ws_connect_urls"} {
		delete(info, field)
	}
	info["auth_required"] = true // some clients send their token only then
	nonce, _ := info["nonce"].(string)
	return link{
		Conn: replayConn{Conn: conn, from: io.MultiReader(encodeOperation("INFO", info), rest)},
		send: func(from io.Reader) error { return t.send(conn, from, nonce) },
	}, nil
}

// A replayConn reads from another reader.
type replayConn struct {
	net.Conn
	from io.Reader
}

// Read implements io.Reader.
func (c replayConn) Read(p []byte) (int, error) { return c.from.Read(p) }

// send copies what a NATS client sends, with the login in place of the token. It also asks the server not to announce
// its peers, whose addresses the client cannot reach.
func (t *natsTunnel) send(to io.Writer, from io.Reader, nonce string) error {
	connect, rest, err := readOperation(from, "CONNECT")
	if err != nil {
		return err
	}
	token, _ := connect["auth_token"].(string)
	if subtle.ConstantTimeCompare([]byte(token), []byte(t.token)) != 1 {
		return errStranger
	}

	connect["protocol"] = 0
	if err := t.logIn(connect, nonce); err != nil {
		return err
	}
	_, err = io.Copy(to, io.MultiReader(encodeOperation("CONNECT", connect), rest))
	return err
}

// logIn sets the fields of a CONNECT that identify a client.
func (t *natsTunnel) logIn(connect map[string]any, nonce string) (err error) {
	connect["user"] = t.options.User
	connect["pass"] = t.options.Password
	connect["auth_token"] = t.options.Token
	connect["nkey"] = t.options.Nkey
	if t.options.UserJWT != nil {
		connect["jwt"], err = t.options.UserJWT()
	}
	if err != nil || t.options.SignatureCB == nil {
		return err
	}

	signature, err := t.options.SignatureCB([]byte(nonce))
	connect["sig"] = base64.RawURLEncoding.EncodeToString(signature)
	return err
}

// readOperation reads the first line of one side of a NATS connection, and returns its fields and what follows.
func readOperation(from io.Reader, verb string) (fields map[string]any, rest io.Reader, err error) {
	buffered := bufio.NewReaderSize(from, maxLine)
	line, err := buffered.ReadSlice('\n')
	if err != nil {
		return nil, nil, err
	}

	found, body, _ := bytes.Cut(line, []byte(" "))
	if !strings.EqualFold(string(found), verb) || json.Unmarshal(body, &fields) != nil || fields == nil {
		return nil, nil, fmt.Errorf("the first line is no %s", verb)
	}
	return fields, buffered, nil
}

func encodeOperation(verb string, fields map[string]any) io.Reader {
	body, _ := json.Marshal(fields) // they were decoded from JSON
	return strings.NewReader(verb + " " + string(body) + "\r\n")
}
