package repository

import (
	"context"
	"os"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestScratchSpaceStaysClearOfEviction(t *testing.T) {
	const gib, total = 1 << 30, 100 << 30
	for name, c := range map[string]struct {
		free, limit, want int64
		isOnNode          bool
	}{
		"PVC":                 {free: 40 * gib, want: 40 * gib},
		"Node":                {free: 40 * gib, isOnNode: true, want: 25 * gib},
		"Node that is filled": {free: 8 * gib, isOnNode: true, want: modestBytes},
		"Node that is full":   {free: 100, isOnNode: true, want: 100},
		"limit":               {free: 40 * gib, limit: gib, isOnNode: true, want: gib - logBytes},
	} {
		if got := usableBytes(c.free, total, c.limit, c.isOnNode); got != c.want {
			t.Errorf("%s: usableBytes() = %d, want %d", name, got, c.want)
		}
	}
}

func TestWorkersShareTheScratchSpace(t *testing.T) {
	g := gomega.NewWithT(t)
	r := &Repository{room: room{capacity: 10}}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	first := must.Get(r.Reserve(impatient, 6))

	_, tooLarge := r.Reserve(impatient, 11)
	_, whileUsed := r.Reserve(impatient, 6)
	first.Release()
	_, afterwards := r.Reserve(impatient, 10)

	g.Expect(failure.Reason(tooLarge)).To(gomega.Equal(task.NoRoom))
	g.Expect(whileUsed).To(gomega.MatchError(context.Canceled))
	g.Expect(afterwards).To(gomega.Succeed())
}

func TestScratchFileIsVisibleUntilItIsClosed(t *testing.T) {
	g := gomega.NewWithT(t)
	r := &Repository{scratch: t.TempDir()}

	file := must.Get(r.TempFile())
	g.Expect(os.ReadDir(r.scratch)).To(gomega.HaveLen(1))

	must.Do(file.Close())
	g.Expect(os.ReadDir(r.scratch)).To(gomega.BeEmpty())
}
