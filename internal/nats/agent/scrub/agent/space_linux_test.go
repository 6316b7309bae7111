package agent

import (
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"
)

func TestSpaceIsMeasuredOrUnknown(t *testing.T) {
	g := gomega.NewWithT(t)
	clientOf := func(dir string) Client {
		server := httptest.NewServer(Handler(t.Context(), "uid", dir, nil))
		t.Cleanup(server.Close)
		return Client{URL: server.URL, Token: "uid"}
	}

	space, err := clientOf(t.TempDir()).Space(t.Context())
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(space.Free).To(gomega.BeNumerically(">", 0))
	g.Expect(space.Size).To(gomega.BeNumerically(">=", space.Free))

	g.Expect(clientOf(filepath.Join(t.TempDir(), "missing")).Space(t.Context())).Error().To(gomega.HaveOccurred())
}
