//go:build integration

package backup

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A peak is the highest number of concurrent requests.
type peak struct {
	mutex         sync.Mutex
	current, most int
}

func (p *peak) add(change int) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.current += change
	p.most = max(p.most, p.current)
}

func TestBackupLimitsItsRequestsOnlyAtTheSource(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const objects, sourceLimit, distance = 300, 8, 200 * time.Millisecond
	g := startGarage(t)
	source := g.bucket("source")
	seed(g, source, objects, 100)
	s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}

	var reads, uploads, checks peak
	g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
		// A request stops counting before its reply, after which the agent can send the next.
		counted, delay := &checks, distance
		switch {
		case !strings.Contains(r.URL.Path, "/object-"):
			forward()
			return
		case strings.HasPrefix(r.URL.Path, "/source/"):
			counted, delay = &reads, distance/10
		case r.Method == http.MethodPut:
			counted = &uploads
		}
		counted.add(1)
		<-time.After(delay)
		counted.add(-1)
		forward()
	}, func() { s.expectVerifiedBackup(t, 1) })

	expect := gomega.NewWithT(t).Expect
	expect(reads.most).To(gomega.BeNumerically("<=", sourceLimit), "concurrent downloads from the source")
	expect(uploads.most).To(gomega.BeNumerically(">", sourceLimit), "concurrent uploads")
	expect(checks.most).To(gomega.BeNumerically(">", sourceLimit), "concurrent downloads of the verification")
}

// repeated returns a copy with a baseline that covers everything written so far. A baseline has whole seconds.
func repeated(tb testing.TB, work task.Task) task.Task {
	tb.Helper()
	written := time.Now()
	work.Copy.DryRun = true
	gomega.NewWithT(tb).Eventually(func() bool {
		work.Copy.Baseline = expectSuccess(tb, work).Baseline
		return work.Copy.Baseline.Source.After(written) && work.Copy.Baseline.Target.After(written)
	}, 5*time.Minute, 200*time.Millisecond).Should(gomega.BeTrue())
	work.Copy.DryRun = false
	return work
}

func TestRepeatedCopyComparesOnlyWhatHasChanged(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	for _, key := range []string{"same", "retyped at the source", "retyped in the target"} {
		source.put(key, "content")
	}
	expectSuccess(t, copyTask(source, target))
	work := repeated(t, copyTask(source, target))

	expectEqual(t, "requests for unchanged objects", g.count(http.MethodHead, "/source/", func() {
		expectEqual(t, "equal objects", expectSuccess(t, work).Comparison.Same, 3)
	}), 0)

	source.putAsHTML("retyped at the source", "content")
	target.putAsHTML("retyped in the target", "content")
	expectEqual(t, "requests after two changes", g.count(http.MethodHead, "/source/", func() {
		expectEqual(t, "changed objects", expectFailure(t, work, task.WouldOverwrite, "").Comparison.Changed, 2)
	}), 2)

	t.Log("The baseline of a comparison that has found differences does not hide them.")
	changed := time.Now()
	work.Copy.DryRun = true
	gomega.NewWithT(t).Eventually(func() time.Time {
		work.Copy.Baseline = expectSuccess(t, work).Baseline
		return work.Copy.Baseline.Source
	}, time.Minute, 200*time.Millisecond).Should(gomega.BeTemporally(">", changed))
	expectEqual(t, "changed objects", expectSuccess(t, work).Comparison.Changed, 2)
}
