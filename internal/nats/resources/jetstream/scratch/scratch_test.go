package scratch

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestStreamCanBeCreatedRightAfterTheLastWasDeleted(t *testing.T) {
	var server Server
	t.Cleanup(server.Close)
	streams := jsapi.Client{Transport: server.Request}

	for i := range 100 {
		_, err := streams.Create(t.Context(), "orders", config.Config{"name": "orders", "storage": "file"})
		if err != nil {
			t.Fatalf("creation %d: %v", i, err)
		}
		must.Succeed(t, streams.Delete(t.Context(), "orders"))
	}
}
