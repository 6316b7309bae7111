//go:build integration

package garage

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// stoppedOverwrites is the number of overwrites that are in their last step when the node is stopped. With only a few,
// Garage often exits before their cleanup has run.
const stoppedOverwrites = 150

func TestGracePeriodKeepsOverwrittenObjects(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	for _, engine := range []string{"lmdb", "sqlite"} {
		t.Run(engine, func(t *testing.T) {
			if engine != "lmdb" {
				tier.FullOnly(t)
			}
			t.Parallel()

			lost := lostInStop(t, engine, time.Duration(render.GracePeriodSeconds)*time.Second)

			if len(lost) > 0 {
				t.Errorf("unreadable objects = %v, want none", lost)
			}
		})
	}
}

// This is the reason for the short grace period. It also shows that lostInStop can cause the loss.
func TestLongGracePeriodLosesOverwrittenObjects(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	lost := lostInStop(t, "lmdb", time.Minute)

	t.Logf("%d of %d objects were lost", len(lost), stoppedOverwrites)
	if len(lost) == 0 {
		t.Error("no object was lost; if Garage is fixed, update render.GracePeriodSeconds and the guarantees")
	}
}

// lostInStop stops a node while its overwrites wait for slow peers, starts it again and repairs the tables. It returns
// the keys of which some node serves neither the old nor the new content.
func lostInStop(t *testing.T, engine string, grace time.Duration) (lost []string) {
	t.Helper()
	program := must.Return(realgarage.Default())(t)
	servers := startReal(t, program, realgarage.Options{
		Nodes: 3, Settings: func(int) map[string]any { return map[string]any{"db_engine": engine} },
	})
	l := fixture{T: t, cluster: servers, version: parseVersion(t, program.Version), nodes: len(servers.Cluster)}
	l.callLog = &callLog{by: servers.transport(), endpoints: map[string]bool{}}
	l.connected()
	l.layOut()

	stopping := servers.Cluster[0]
	peers := servers.Cluster[1:]
	bucket := l.newBucket("stopped")
	var keys []string
	for i := range stoppedOverwrites {
		key := fmt.Sprint("o", i)
		must.Succeed(l, bucket.Put(l.Context(), stopping, key, oldContent(key)))
		keys = append(keys, key)
	}

	end := make(chan struct{})
	var uploads sync.WaitGroup
	for _, key := range keys {
		uploads.Go(func() { _ = bucket.PutUntil(l.Context(), stopping, key, newContent(key), end) })
	}
	const blocksPerKey = 3
	l.each("the blocks are stored", l.all(), func(i int) bool { return l.onDisk(i) == blocksPerKey*stoppedOverwrites })
	l.wait(time.Second) // Garage stores their references concurrently

	for _, peer := range peers {
		must.Succeed(l, peer.Freeze())
	}
	close(end)
	must.Succeed(l, stopping.Terminate(grace))
	uploads.Wait()
	for _, peer := range peers {
		must.Succeed(l, peer.Thaw())
	}

	must.Succeed(l, l.start(0))
	must.Succeed(l, stopping.Await(l.Context()))
	l.connected()
	l.repairTables()

	return slices.DeleteFunc(keys, func(key string) bool {
		return !slices.ContainsFunc(servers.Cluster, func(server *realgarage.Server) bool {
			body, err := bucket.Get(l.Context(), server, key)
			return err != nil || (!bytes.Equal(body, oldContent(key)) && !bytes.Equal(body, newContent(key)))
		})
	})
}

// oldContent returns two unique blocks. The loss of a single block would show only when its file is deleted.
func oldContent(key string) []byte { return append(fullBlock(key+" old"), key...) }

// newContent returns one unique block, which Garage stores before the request's body ends.
func newContent(key string) []byte { return fullBlock(key + " new") }

func fullBlock(start string) []byte {
	block := make([]byte, twoBlocks)
	copy(block, start)
	return block
}

// repairTables sends every node's rows to the others.
func (l fixture) repairTables() {
	l.Helper()
	l.awaitMerkleTrees()
	for i := range l.nodes {
		must.Return(l.client(i).LaunchRepairOperation(l.Context(), adminapi.RepairTables))(l)
	}

	l.wait(2 * time.Second) // a table repair has no worker of its own, and wakes those of the periodic sync
	l.each("the tables are synced", l.all(), func(i int) bool {
		return !adminapi.TableSyncPending(must.Return(l.client(i).ListWorkers(l.Context()))(l).Value)
	})
}
