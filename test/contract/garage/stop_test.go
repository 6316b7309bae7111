//go:build integration

package garage

import (
	"bytes"
	"context"
	"fmt"
	"slices"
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

			program := must.Return(realgarage.Default())(t)
			grace := time.Duration(render.GracePeriodSeconds) * time.Second
			lost := lostIn(t, program, map[string]any{"db_engine": engine}, stopWithin(grace))

			if len(lost) > 0 {
				t.Errorf("unreadable objects = %v, want none", lost)
			}
		})
	}
}

// The loss on older versions is the reason for the short grace period. It also shows that lostIn can cause a loss.
func TestCancelledOverwritesLoseObjectsOnlyBeforeTheFix(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	cases := map[string]struct {
		settings  map[string]any
		interrupt interruption
	}{
		"long grace period":  {interrupt: stopWithin(time.Minute)},
		"client disconnects": {interrupt: disconnect},
		"RPC timeout": {
			settings:  map[string]any{"rpc_timeout_msec": shortRPCTimeout.Milliseconds()},
			interrupt: func(fixture, *realgarage.Server, func()) bool { return false }, // the requests fail by themselves
		},
	}
	for _, program := range must.Return(realgarage.Programs())(t) {
		for name, tc := range cases {
			t.Run(program.Version+"/"+name, func(t *testing.T) {
				t.Parallel()

				lost := lostIn(t, program, tc.settings, tc.interrupt)

				wantLoss := !parseVersion(t, program.Version).KeepsOverwrittenObjects()
				if hasLoss := len(lost) > 0; hasLoss != wantLoss {
					t.Errorf("%d objects were lost, want a loss = %v", len(lost), wantLoss)
				}
			})
		}
	}
}

// An interruption ends the overwrites on the first node, which wait for its frozen peers. cancel disconnects the
// clients.
type interruption func(l fixture, node *realgarage.Server, cancel func()) (hasStopped bool)

// stopWithin stops the node with a grace period.
func stopWithin(grace time.Duration) interruption {
	return func(l fixture, node *realgarage.Server, _ func()) bool {
		must.Succeed(l, node.Terminate(grace))
		return true
	}
}

func disconnect(l fixture, _ *realgarage.Server, cancel func()) bool {
	l.wait(5 * time.Second) // Garage reaches the last step of each request
	cancel()
	l.wait(2 * time.Second) // and notices that its client has left
	return false
}

// lostIn interrupts overwrites that wait for slow peers, and then repairs the tables. It returns the keys of which some
// node serves neither the old nor the new content, and those of a sample that have no complete version.
func lostIn(t *testing.T, program realgarage.Program, settings map[string]any, interrupt interruption) (lost []string) {
	t.Helper()
	servers := startReal(t, program, realgarage.Options{
		Nodes: 3, Settings: func(int) map[string]any { return settings },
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
	clients, cancel := context.WithCancel(l.Context())
	defer cancel()
	var uploads sync.WaitGroup
	var failed atomic.Int32
	for _, key := range keys {
		uploads.Go(func() {
			if err := bucket.PutUntil(clients, stopping, key, newContent(key), end); err != nil {
				failed.Add(1)
			}
		})
	}
	const blocksPerKey = 3
	l.each("the blocks are stored", l.all(), func(i int) bool { return l.onDisk(i) == blocksPerKey*stoppedOverwrites })
	l.wait(time.Second) // Garage stores their references concurrently

	for _, peer := range peers {
		must.Succeed(l, peer.Freeze())
	}
	close(end)
	hasStopped := interrupt(l, stopping, cancel)
	uploads.Wait()
	for _, peer := range peers {
		must.Succeed(l, peer.Thaw())
	}

	if hasStopped {
		must.Succeed(l, l.start(0))
	}
	must.Succeed(l, stopping.Await(l.Context()))
	l.connected()
	l.repairTables()

	const inspectEvery = 15 // each call hashes the admin token, which takes seconds in an unoptimized build
	for i, key := range keys {
		if !l.isReadable(bucket, key) || (i%inspectEvery == 0 && !l.isComplete(bucket, key)) {
			lost = append(lost, key)
		}
	}
	t.Logf("%d of %d overwrites were cancelled, and %d objects were lost", failed.Load(), stoppedOverwrites, len(lost))
	return lost
}

// isReadable reports whether every node serves the old or the new content of the key.
func (l fixture) isReadable(bucket realgarage.Bucket, key string) bool {
	return !slices.ContainsFunc(l.cluster.(realCluster).Cluster, func(server *realgarage.Server) bool {
		body, err := bucket.Get(l.Context(), server, key)
		return err != nil || (!bytes.Equal(body, oldContent(key)) && !bytes.Equal(body, newContent(key)))
	})
}

// isComplete reports whether InspectObject shows a complete version of the key.
func (l fixture) isComplete(bucket realgarage.Bucket, key string) bool {
	l.Helper()
	versions := must.Return(l.client(0).InspectObject(l.Context(), bucket.ID, key))(l)
	return slices.ContainsFunc(versions, func(v adminapi.ObjectVersion) bool { return !v.Incomplete })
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
