//go:build integration

package natsjetstream

import (
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/test/support/hostile"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The healthy connection uses WebSocket, which the controller handles apart from the client library.
func TestHostileServerAffectsOnlyItsConnection(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	address := ports.Address(t)
	f.serve(1, map[string]any{"websocket": map[string]any{"listen": address, "no_tls": true}})
	f.run(f.user, f.intercept)
	server := hostile.Listen(t, hostile.NATS{Greeting: hostile.Huge}.Serve)
	bad := f.create("Connection", "bad", fmt.Sprintf(`servers: ["nats://%s"]`, server))

	f.await(bad, "Ready=False/Disconnected", "rejected the server's data")
	f.create("Connection", "demo", fmt.Sprintf(`servers: ["ws://%s"]`, address))
	f.createSynced("Stream", "healthy", "")
}
