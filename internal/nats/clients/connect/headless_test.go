package connect

import (
	"bufio"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
)

// onlyAddress is a network with a single server, which completes the NATS handshake.
type onlyAddress string

func (only onlyAddress) Dial(_, address string) (net.Conn, error) {
	if address != string(only) {
		return nil, errors.New("no endpoints")
	}

	client, server := net.Pipe()
	go func() {
		_, _ = io.WriteString(server, "INFO {}\r\n")
		for lines := bufio.NewScanner(server); lines.Scan(); {
			if lines.Text() == "PING" {
				_, _ = io.WriteString(server, "PONG\r\n")
			}
		}
	}()
	return client, nil
}

func TestPoolFallsBackToTheHeadlessService(t *testing.T) {
	for _, test := range []struct {
		url               string
		server            onlyAddress
		enabled, connects bool
	}{
		{url: "nats://demo.apps.svc", server: "demo-headless.apps.svc:4222", enabled: true, connects: true},
		{url: "nats://demo.apps.svc", server: "demo-headless.apps.svc:4222", enabled: false, connects: false},
		{
			url:      "nats://demo.apps.svc.cluster.local:1",
			server:   "demo-headless.apps.svc.cluster.local:1",
			enabled:  true,
			connects: true,
		},
		{url: "nats://demo.example.com", server: "demo-headless.example.com:4222", enabled: true, connects: false},
	} {
		pool := Pool{Preset: "test", TryHeadless: test.enabled, Dialer: func(string) nats.CustomDialer { return test.server }}
		conn, err := pool.dial(t.Context(), types.NamespacedName{}, login.Settings{Servers: []string{test.url}})
		if succeeded := err == nil; succeeded != test.connects {
			t.Errorf("%+v: err = %v, want success: %t", test, err, test.connects)
		}
		conn.Close()
	}
}
