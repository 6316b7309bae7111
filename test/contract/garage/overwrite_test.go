//go:build integration

package garage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// overwriteAttempts is the number of objects on which a row tries to hit the last step of an overwrite.
const overwriteAttempts = 1000

// Sizes for objectBody. These servers store less than 3,072 bytes inline, and anything else in blocks of 64 KiB.
const (
	oneBlock  = 4096
	twoBlocks = 64 << 10
)

// overwriteRows covers a defect of Garage before 2.6 that the guarantees describe. Later versions must keep the object.
func overwriteRows() []group {
	return []group{{name: "overwrites", setup: setup{nodes: 3, laidOut: true}, rows: []row{
		{name: "an interrupted one can delete the object", pitfalls: []int{30}, realOnly: true, run: interruptedOverwrite},
		{name: "a node that missed it restores no data", pitfalls: []int{30}, realOnly: true, run: missedOverwrite},
		{name: "one that fails with an error can too", pitfalls: []int{30}, realOnly: true, run: failedOverwrite},
	}}}
}

func interruptedOverwrite(l fixture) {
	servers := l.cluster.(realCluster).Cluster
	bucket := l.newBucket("overwrites")

	l.expectOverwriteToDelete(bucket, servers, func(attempt int) string {
		key := fmt.Sprint("o", attempt)
		must.Succeed(l, bucket.Put(l.Context(), servers[0], key, objectBody(oneBlock, key, "old")))
		return key
	})
}

// missedOverwrite uses objects of two blocks. Garage serves a first block until it deletes the file, ten minutes later.
func missedOverwrite(l fixture) {
	const absent = 2
	servers := l.cluster.(realCluster).Cluster
	bucket := l.newBucket("missed")
	keyOf := func(attempt int) string { return fmt.Sprint("m", attempt) }
	for attempt := range overwriteAttempts {
		key := keyOf(attempt)
		must.Succeed(l, bucket.Put(l.Context(), servers[absent], key, objectBody(twoBlocks, key, "old")))
	}

	must.Succeed(l, l.stop(absent))
	key := l.expectOverwriteToDelete(bucket, servers[:absent], keyOf)
	must.Succeed(l, l.start(absent))
	if l.version.KeepsOverwrittenObjects() {
		return
	}

	l.each("the download ends early", l.all(), func(i int) bool {
		_, err := bucket.Get(l.Context(), servers[i], key)
		return errors.Is(err, io.ErrUnexpectedEOF)
	})

	must.Succeed(l, bucket.Put(l.Context(), servers[0], key, objectBody(twoBlocks, key, "new")))
	for i, server := range servers {
		if _, err := bucket.Get(l.Context(), server, key); err != nil {
			l.Errorf("node %d after the repeated overwrite: err = %v, want nil", i, err)
		}
	}
}

// failedOverwrite takes the quorum away once the new object's only block is stored. The client waits for the reply.
func failedOverwrite(l fixture) {
	const key = "o"
	peers := []int{1, 2}
	servers := l.cluster.(realCluster).Cluster
	bucket := l.newBucket("failed")
	must.Succeed(l, bucket.Put(l.Context(), servers[0], key, objectBody(twoBlocks, key, "old")))

	end := make(chan struct{})
	reply := make(chan error, 1)
	block := append([]byte("new"), make([]byte, twoBlocks-len("new"))...)
	go func() { reply <- bucket.PutUntil(l.Context(), servers[0], key, block, end) }()
	l.wait(3 * time.Second)
	for _, i := range peers {
		must.Succeed(l, l.kill(i))
	}
	close(end)
	if err := <-reply; err == nil || !strings.Contains(err.Error(), "503") {
		l.Fatalf("err = %v, want status 503", err)
	}

	for _, i := range peers {
		must.Succeed(l, l.start(i))
	}
	if l.version.KeepsOverwrittenObjects() {
		l.each("the new object is readable", l.all(), func(i int) bool {
			body, _ := bucket.Get(l.Context(), servers[i], key)
			return bytes.Equal(body, block)
		})
		return
	}

	l.each("the object or its data is gone", l.all(), func(i int) bool {
		_, err := bucket.Get(l.Context(), servers[i], key)
		return errors.Is(err, io.ErrUnexpectedEOF) || (err != nil && strings.Contains(err.Error(), "NoSuchKey"))
	})
}

// objectBody returns unique content of a little more than size bytes.
func objectBody(size int, key, version string) []byte {
	return fmt.Append(make([]byte, size), key, version)
}

// newBucket creates a bucket, and waits until every node serves it.
func (l fixture) newBucket(name string) realgarage.Bucket {
	l.Helper()
	servers := l.cluster.(realCluster)
	bucket := must.Return(realgarage.NewBucket(l.Context(), servers.Cluster[0], name))(l)
	for i := range l.nodes {
		must.Succeed(l, servers.awaitBucketAccess(l.T, i, bucket))
	}
	return bucket
}

// expectOverwriteToDelete overwrites one existing object after another until one is gone from the servers, and returns
// its key. It disconnects from each overwrite after a delay. The delay grows while the request fails and shrinks when
// it succeeds, so it stays near the request's last step. On a version with the fix, it expects that none is gone.
func (l fixture) expectOverwriteToDelete(
	bucket realgarage.Bucket, servers realgarage.Cluster, existingKey func(attempt int) string,
) string {
	l.Helper()
	server := servers[0]
	isGone := func(server *realgarage.Server, key string) bool {
		_, err := bucket.Get(l.Context(), server, key)
		return err != nil && strings.Contains(err.Error(), "NoSuchKey")
	}
	var interrupted []string
	delay := 10 * time.Millisecond

	for attempt := range overwriteAttempts {
		key := existingKey(attempt)
		ctx, cancel := context.WithTimeout(l.Context(), delay)
		err := bucket.Put(ctx, server, key, objectBody(oneBlock, key, "new"))
		cancel()
		if err == nil {
			delay = delay * 3 / 4
			continue
		}
		delay += delay / 8

		// Garage aborts the upload in the background, so the last few keys are read again.
		interrupted = append(interrupted[max(0, len(interrupted)-4):], key)
		at := slices.IndexFunc(interrupted, func(key string) bool { return isGone(server, key) })
		if at < 0 {
			continue
		}
		key = interrupted[at]

		// A replica that has not seen the new version as complete can bring the old one back.
		hasReturned := false
		for end := l.now().Add(3 * time.Second); !hasReturned && l.now().Before(end); l.wait(pollInterval) {
			hasReturned = slices.ContainsFunc(servers, func(s *realgarage.Server) bool { return !isGone(s, key) })
		}
		if !hasReturned && l.version.KeepsOverwrittenObjects() {
			l.Fatalf("%s is gone after %d overwrites", key, attempt+1)
		}
		if !hasReturned {
			l.Logf("%s is gone after %d overwrites", key, attempt+1)
			return key
		}
	}

	if !l.version.KeepsOverwrittenObjects() {
		l.Fatalf("none of %d overwrites deleted the object", overwriteAttempts)
	}
	return ""
}
