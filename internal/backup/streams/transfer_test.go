package streams

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestArchiveThatFailsItsCheckIsNotCompleted(t *testing.T) {
	g := gomega.NewWithT(t)
	c, stop, err := startThrowaway(t.TempDir())
	must.Do(err)
	defer stop()
	local := newArchive(t, 0, maxChunkBytes, 1, 2)
	mismatch := errors.New("the hash differs")
	a := &archive{description: local.description, download: func(_ context.Context, use func(io.Reader) error) error {
		must.Do(use(local.open()))
		return mismatch
	}}

	g.Expect(c.send(t.Context(), a, a.Config, edits{}, &expectation{stream: "LONG"})).
		Error().
		To(gomega.MatchError(mismatch))

	g.Expect(must.Get(c.describe(t.Context(), "LONG")).State.LastSeq).To(gomega.BeNumerically("<", a.State.LastSeq))
}
