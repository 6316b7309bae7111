//go:build integration

package chart

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

const (
	smallBlock = 4 << 10

	// Garage's metrics.
	blocksKnown   = "block_rc_size"
	blocksQueued  = "block_resync_queue_length"
	blocksChecked = "block_resync_counter"
	blocksDeleted = "block_delete_counter"
)

// storedBlocks returns a directory with the volumes "metadata" and "data" of an idle node. It is built once, and kept
// in the user's cache. If every node has a replica, all have the same rows and files, so one node's serve for all.
func storedBlocks(b *testing.B, blocks int) string {
	b.Helper()
	t := env.Test{TB: b, WithT: gomega.NewWithT(b)}
	programs, err := realgarage.Programs()
	t.Must(err)
	program := programs[len(programs)-1]
	cache, err := os.UserCacheDir()
	t.Must(err)
	cache = cmp.Or(os.Getenv("HOLDFAST_CACHE"), filepath.Join(cache, "holdfast"))

	dir := filepath.Join(cache, "fixtures", fmt.Sprintf("garage-%s-%d", program.Version, blocks))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}

	server := realgarage.StartSingle(b, program, map[string]any{
		"block_size": smallBlock, "compression_level": "none",
		"rpc_timeout_msec": 10_000, // each block stays queued for twice this time
	})
	api, err := adminapi.New(server.Admin, realgarage.Token, nil)
	t.Must(err)
	_, err = api.SetWorkerVariable(b.Context(), adminapi.ResyncTranquility, "0")
	t.Must(err)

	upload(t, server, blocks)
	t.Eventually(func(g gomega.Gomega) {
		workers, err := api.ListWorkers(b.Context())
		g.Expect(adminapi.ResyncQueue(workers.Value)+adminapi.UnindexedRows(workers.Value), err).To(gomega.BeZero())
	}, 10*time.Minute, 2*time.Second).Should(gomega.Succeed())
	t.Expect(garageMetric(t, server.Admin, blocksKnown)).To(gomega.BeEquivalentTo(blocks))
	t.Must(server.Kill())

	partial := dir + ".partial"
	t.Must(os.RemoveAll(partial))
	t.Must(copyDatabase(server.MetadataDir, filepath.Join(partial, "metadata")))
	t.Must(linkBlocks(server.DataDir, filepath.Join(partial, "data")))
	t.Must(os.Rename(partial, dir))
	return dir
}

func upload(t env.Test, server *realgarage.Server, blocks int) {
	t.Helper()
	const clients, blocksPerObject = 4, 10
	bucket, err := realgarage.NewBucket(t.Context(), server, "bucket")
	t.Must(err)

	var uploads sync.WaitGroup
	for range clients {
		uploads.Go(func() {
			content := make([]byte, blocksPerObject*smallBlock)
			for range blocks / blocksPerObject / clients {
				_, _ = rand.Read(content)
				if err := bucket.Put(t.Context(), server, rand.Text(), content); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}

	uploads.Wait()
}

// copyDatabase leaves out the node's key and layout.
func copyDatabase(from, to string) error {
	return os.CopyFS(filepath.Join(to, "db.lmdb"), os.DirFS(filepath.Join(from, "db.lmdb")))
}

// linkBlocks shares the block files, which Garage never modifies. Across file systems, it copies them.
func linkBlocks(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "garage-marker" {
			return err
		}

		source := filepath.Join(from, path)
		target := filepath.Join(to, path)
		if entry.IsDir() {
			return os.MkdirAll(target, 0o777)
		}
		if err := os.Link(source, target); err == nil {
			return nil
		}

		content, err := os.ReadFile(source)
		if err != nil {
			return err
		}
		return os.WriteFile(target, content, 0o600)
	})
}

// garageMetric returns the value of a node's metric. A counter is absent until it is above zero.
func garageMetric(t env.Test, admin, name string) float64 {
	t.Helper()
	response, err := http.Get(admin + "/metrics")
	t.Must(err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	t.Expect(string(body), err).To(gomega.ContainSubstring(blocksQueued))

	for line := range strings.Lines(string(body)) {
		if strings.HasPrefix(line, name) {
			words := strings.Fields(line)
			value, err := strconv.ParseFloat(words[len(words)-1], 64)
			t.Must(err)
			return value
		}
	}
	return 0
}
