//go:build integration

package garage

import (
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// shortRPCTimeout is far below the operator's default.
const shortRPCTimeout = 30 * time.Second

// The RPC timeout includes the time for which a block shares the link with other blocks. That rules out a timeout that
// would end every request to a dead node within 45 seconds.
func TestOperatorsRPCTimeoutFailsNoUploadOnASaturatedLink(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, tc := range map[string]struct {
		settings  map[string]any
		wantError bool
	}{
		"operator's default": {
			settings: map[string]any{"block_size": 1 << 20, "rpc_timeout_msec": render.ShortRPCTimeout.Milliseconds()},
		},
		"shorter": {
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

func TestSnapshotThatOutlastsTheRPCTimeoutIsRecognized(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	settings := map[string]any{"replication_factor": 1, "rpc_timeout_msec": 1}
	servers := startReal(t, must.Return(realgarage.Default())(t), realgarage.Options{
		Nodes: 1, Settings: func(int) map[string]any { return settings },
	})
	l := fixture{T: t, cluster: servers, nodes: 1}
	l.callLog = &callLog{by: servers.transport(), endpoints: map[string]bool{}}

	_, err := l.client(0).CreateMetadataSnapshot(t.Context())

	if !errors.Is(err, adminapi.ErrSlowSnapshot) {
		t.Errorf("err = %v, want ErrSlowSnapshot", err)
	}
}
