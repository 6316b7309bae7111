package repository

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func TestWriteReportsTheSideThatFailed(t *testing.T) {
	truncated := failure.Wrap(task.SourceFailed, fmt.Errorf("truncated: %w", io.EOF))
	produce := func(result error) func(io.Writer) error {
		return func(to io.Writer) error {
			if _, err := to.Write(make([]byte, 1<<20)); err != nil {
				return failure.Wrap(task.SourceFailed, errors.New("a decoder hides the cause"))
			}
			return result
		}
	}

	for _, password := range []string{"", "secret"} {
		g := gomega.NewWithT(t)
		ctx := t.Context()
		volume := t.TempDir()
		r, err := Open(ctx, task.Destination{Directory: volume, Password: password}, t.TempDir())
		g.Expect(err).NotTo(gomega.HaveOccurred())

		g.Expect(r.Write(ctx, "truncated", 0, produce(truncated))).Error().To(gomega.MatchError(truncated))
		g.Expect(os.ReadDir(volume)).To(gomega.BeEmpty())

		g.Expect(os.Symlink("/dev/full", filepath.Join(volume, r.stored("full")))).To(gomega.Succeed())
		_, err = r.Write(ctx, "full", 0, produce(nil))
		g.Expect(failure.Reason(err)).To(gomega.Equal(task.DestinationFailed))

		g.Expect(r.Write(ctx, "whole", 0, produce(nil))).
			To(gomega.Equal(task.Digest{Size: 1 << 20, SHA256: hashOf(make([]byte, 1<<20))}))
	}
}
