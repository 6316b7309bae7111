//go:build integration

package garage

import (
	"crypto/rand"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// shortRPCTimeout would end most requests to a dead node within 45 seconds.
const shortRPCTimeout = 30 * time.Second

// The RPC timeout includes the time for which a block shares the link with other blocks. That is why the operator keeps
// Garage's default.
func TestOnlyAShortRPCTimeoutFailsUploadsOnASaturatedLink(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, tc := range map[string]struct {
		settings  map[string]any
		wantError bool
	}{
		"default": {settings: map[string]any{"block_size": 1 << 20}},
		"short": {
			settings:  map[string]any{"block_size": 1 << 20, "rpc_timeout_msec": shortRPCTimeout.Milliseconds()},
			wantError: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const uploads, objectBytes, bytesPerSecond = 60, 1 << 20, 1 << 20 // a minute's worth of data
			servers := realgarage.StartCluster(t, must.Return(realgarage.Default())(t), 3, tc.settings)
			bucket := must.Return(realgarage.NewBucket(t.Context(), servers[0], "bucket"))(t)
			servers.Throttle(bytesPerSecond)

			var clients sync.WaitGroup
			var failed atomic.Int32
			for range uploads {
				clients.Go(func() {
					body := make([]byte, objectBytes)
					_, _ = rand.Read(body) // never fails
					if err := bucket.Put(t.Context(), servers[0], rand.Text(), body); err != nil {
						failed.Add(1)
					}
				})
			}
			clients.Wait()

			t.Logf("%d of %d uploads failed", failed.Load(), uploads)
			if hasError := failed.Load() > 0; hasError != tc.wantError {
				t.Errorf("an upload failed = %t, want %t", hasError, tc.wantError)
			}
		})
	}
}
