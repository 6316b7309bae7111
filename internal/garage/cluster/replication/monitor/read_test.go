package monitor

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// failedFetches is the Admin API of a node whose block errors all have the same reference.
type failedFetches struct {
	count     int
	reference string
}

func (f failedFetches) RoundTrip(request *http.Request) (*http.Response, error) {
	onNode := func(value string) string {
		return fmt.Sprintf(`{"success": {"%064d": %s}, "error": {}}`, 1, value)
	}

	var failed []string
	for i := range f.count {
		failed = append(failed, fmt.Sprintf(
			`{"blockHash": "%064d", "refcount": 1, "errorCount": 30, "lastTrySecsAgo": 1, "nextTryInSecs": 1}`, i))
	}
	replies := map[string]string{
		"ListBlockErrors": onNode("[" + strings.Join(failed, ",") + "]"),
		"GetBlockInfo":    onNode(`{"versions": [` + f.reference + `]}`),
		"InspectObject":   `{"versions": [{"uuid": "v", "uploading": false, "aborted": false}]}`,
	}

	body := io.NopCloser(strings.NewReader(replies[path.Base(request.URL.Path)]))
	return &http.Response{StatusCode: http.StatusOK, Request: request, Body: body}, nil
}

func TestNewLeaderReportsOnlyTheErrorsOfCompleteObjects(t *testing.T) {
	const (
		count     = 50
		forgotten = `{"versionId": "v", "refDeleted": false, "versionDeleted": true, "garbageCollected": true,
			"backlink": null}`
		complete = `{"versionId": "v", "refDeleted": false, "versionDeleted": false, "garbageCollected": false,
			"backlink": {"object": {"bucketId": "b", "key": "k"}}}`
	)
	workers := []adminapi.Worker{
		{
			Name:             adminapi.ResyncWorker + "1",
			QueueLength:      fact.Known[uint64](count),
			PersistentErrors: fact.Known[uint64](count),
		},
	}

	for reference, want := range map[string]int64{forgotten: 0, complete: 100} {
		g := gomega.NewWithT(t)
		f := newFixture(3)
		n := f.members[0]
		api, err := adminapi.New("http://a:3903", "token", failedFetches{count: count, reference: reference})
		g.Expect(err).NotTo(gomega.HaveOccurred())

		for range count {
			g.Expect(n.readBlockErrors(t.Context(), api, workers, &f.dangling)).To(gomega.Succeed())
			g.Expect(n.BlockErrors).To(gomega.Equal(want), reference)
		}
	}
}
