//go:build integration

package garage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// overwriteRows covers a defect of Garage that the guarantees describe.
func overwriteRows() []group {
	return []group{{name: "overwrites", setup: setup{nodes: 3, laidOut: true}, rows: []row{
		{name: "an interrupted one can delete the object", pitfalls: []int{30}, realOnly: true, run: interruptedOverwrite},
	}}}
}

// interruptedOverwrite disconnects from each overwrite after a delay. The delay grows while the request fails and
// shrinks when it succeeds, so it stays near the request's last step.
func interruptedOverwrite(l fixture) {
	const attempts = 1000
	servers := l.cluster.(realCluster)
	server := servers.Cluster[0]
	bucket := must.Return(realgarage.NewBucket(l.Context(), server, "overwrites"))(l)
	must.Succeed(l, servers.awaitBucketAccess(l.T, 0, bucket))

	isGone := func(server *realgarage.Server, key string) bool {
		_, err := bucket.Get(l.Context(), server, key)
		return err != nil && strings.Contains(err.Error(), "NoSuchKey")
	}
	var interrupted []string
	delay := 10 * time.Millisecond

	for attempt := range attempts {
		key := fmt.Sprint("o", attempt)
		must.Succeed(l, bucket.Put(l.Context(), server, key, fmt.Append(make([]byte, 4096), key, "old")))
		ctx, cancel := context.WithTimeout(l.Context(), delay)
		err := bucket.Put(ctx, server, key, fmt.Append(make([]byte, 4096), key, "new"))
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
			hasReturned = slices.ContainsFunc(servers.Cluster, func(s *realgarage.Server) bool { return !isGone(s, key) })
		}
		if !hasReturned {
			l.Logf("%s is gone after %d overwrites", key, attempt+1)
			return
		}
	}

	l.Errorf("none of %d overwrites deleted the object; if Garage is fixed, update the guarantees", attempts)
}
