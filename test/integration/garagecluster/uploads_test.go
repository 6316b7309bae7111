//go:build integration

package garagecluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"golang.org/x/crypto/blake2b"
	utilwait "k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A node that stops during an upload can leave the reference to a block without the block. The test creates one such
// reference, and its writers usually cause more when the migration stops the nodes.
func TestInterruptedUploadsBlockNoDrainOrMigration(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, _ := startDrains(t, func(cluster *v1beta2.GarageCluster) { cluster.Spec.Replication.Factor = 1 })
	hash := l.interruptUpload("object-1")
	l.scale(l.cluster, 3)
	l.Eventually(l.nodes).Should(gomega.HaveLen(3))
	l.awaitReady(l.cluster)

	acknowledged := l.startWriters()
	l.kubelet.MarkUnschedulable("garage-storage-2-0") // until the writers end, because they bypass the Service
	l.Expect(l.requestFactor(3)).To(gomega.Succeed())
	l.Eventually(l.inPhase(v1beta2.FactorVerifying)).Should(gomega.Succeed())

	maps.Copy(l.objects, acknowledged())
	l.kubelet.MarkSchedulable("garage-storage-2-0")
	l.Eventually(l.inPhase(v1beta2.FactorCompleted)).Should(gomega.Succeed())
	l.awaitReady(l.cluster)
	l.expectReadable(0)

	failed, err := l.api(0).ListBlockErrors(t.Context())
	l.Expect(failed.Value, err).To(gomega.ContainElement(gomega.HaveField("Hash", hash)))
	t.Logf("%d objects, %d blocks of interrupted uploads", len(l.objects), len(failed.Value))
}

// No node has the block of an open multipart upload's part, so the replacement of a lost node can never fetch it.
func TestBrokenMultipartPartBlocksNoRecovery(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	const node = "garage-storage-2"
	l, _, _ := startAutomatic(t)
	l.pin(node, bothVolumes...)
	hash := l.breakPart("open-upload")

	l.destroyHost(node)
	l.Eventually(l.hasNewPVCs(node)).Should(gomega.Succeed())
	l.restoreHost(node)
	l.Eventually(l.recovered, 2*wait).Should(gomega.Succeed())
	l.Eventually(l.allowsEvictions).Should(gomega.Succeed())
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	failed, err := l.api(2).ListBlockErrors(t.Context())
	l.Expect(failed.Value, err).To(gomega.ContainElement(gomega.HaveField("Hash", hash)))
	l.expectRebuilt()
}

// breakPart uploads a part with one block, deletes that block's file on all three nodes, and returns its hash.
func (l *drainFixture) breakPart(key string) (hash string) {
	l.Helper()
	content := make([]byte, 20_000)
	_, _ = rand.Read(content)
	hash = fmt.Sprintf("%.32x", blake2b.Sum512(content))
	l.Must(l.bucket.PutPart(l.Context(), l.server(0), key, content))

	var files []string
	l.Eventually(func(g gomega.Gomega) {
		files = nil
		for ordinal := range 3 {
			files = append(files, l.dataFiles(ordinal, "??/??/"+hash+"*")...)
			queued, err := l.api(ordinal).ListWorkers(l.Context())
			g.Expect(adminapi.ResyncQueue(queued.Value), err).To(gomega.BeZero(), "a resync could restore a file")
		}
		g.Expect(files).To(gomega.HaveLen(3))
	}).Should(gomega.Succeed())

	for _, file := range files {
		l.Must(os.Remove(file))
	}
	return hash
}

func (l *drainFixture) api(ordinal int) *adminapi.Client {
	api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	return api
}

// interruptUpload kills a node while it receives an object, deletes the only block that was written, and returns its
// hash.
func (l *drainFixture) interruptUpload(key string) (hash string) {
	before := l.replicaCounts()
	server := l.server(0)
	file := ""
	body := bytes.Repeat([]byte("x"), 1<<20) // all of its blocks are equal
	go func() { _ = l.bucket.PutPartly(l.Context(), server, key, body, len(body)/2) }()

	l.Eventually(func(g gomega.Gomega) {
		for ordinal := range 4 {
			for _, path := range l.dataFiles(ordinal, "??/??/*") {
				if name := filepath.Base(path); before[name] == 0 && !strings.Contains(name, ".tmp") {
					file = path
					hash = name[:64]
					info, err := l.api(ordinal).GetBlockInfo(l.Context(), hash)
					g.Expect(info.Value, err).To(gomega.ConsistOf(gomega.HaveField("Key", key)))
				}
			}
		}
		g.Expect(file).NotTo(gomega.BeEmpty())
	}).Should(gomega.Succeed())

	l.kubelet.Kill("garage-storage-0-0")
	l.Expect(os.Remove(file)).To(gomega.Succeed())
	return hash
}

// startWriters writes new objects through three nodes. Its result stops that, and returns the acknowledged objects.
func (l *drainFixture) startWriters() func() map[string][]byte {
	ctx, cancel := context.WithCancel(l.Context())
	var (
		writers sync.WaitGroup
		mu      sync.Mutex
	)
	written := map[string][]byte{}

	for i := range 6 {
		server := l.server(i % 3)
		writers.Go(func() {
			utilwait.UntilWithContext(ctx, func(ctx context.Context) {
				key := rand.Text()
				if body := bytes.Repeat([]byte(key), 5000); l.bucket.Put(ctx, server, key, body) == nil {
					mu.Lock()
					defer mu.Unlock()
					written[key] = body
				}
			}, 300*time.Millisecond)
		})
	}
	return func() map[string][]byte {
		cancel()
		writers.Wait()
		return written
	}
}
