package diskscan

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/gomega"
)

type inProcess struct{ http.Handler }

func (p inProcess) RoundTrip(request *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	p.ServeHTTP(recorder, request)
	return recorder.Result(), nil
}

// A testSidecar must be used in a synctest bubble.
type testSidecar struct {
	*testing.T
	Client
}

func startSidecar(t *testing.T, work func([]string, progress) (string, error)) testSidecar {
	t.Helper()
	s := &sidecar{token: "uid", directories: []string{t.TempDir()}, scan: work, latest: map[string]*job{}}
	return testSidecar{T: t, Client: Client{Transport: inProcess{s.handler(t.Context())}, Token: "uid"}}
}

func (s testSidecar) start(request Request) {
	s.Helper()
	if err := s.Start(s.Context(), request); err != nil {
		s.Fatal(err)
	}
}

func (s testSidecar) expect(after time.Duration, request Request, phase Phase, text string) {
	s.Helper()
	<-time.After(after)
	synctest.Wait()
	state, err := s.State(s.Context(), request)
	if err != nil {
		s.Fatalf("err = %v, want nil; request = %+v", err, request)
	}
	if state.Phase != phase {
		s.Fatalf("state.Phase = %q, want %q; request = %+v", state.Phase, phase, request)
	}
	if !strings.Contains(state.Output+state.Problem, text) {
		s.Fatalf("state.Output+state.Problem = %q, want it to contain %q; request = %+v",
			state.Output+state.Problem, text, request)
	}
}

func TestSidecarReturnsOnlyTheRequestedScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSidecar(t, scan)
		count := Request{Kind: Count, ID: "1"}
		sample := Request{Kind: Sample, ID: "1", Outage: "0-1"}
		s.expect(0, count, NotStarted, "")

		s.start(count)
		s.start(sample)
		s.expect(0, count, Succeeded, `{"blocks":0}`)
		s.expect(0, sample, Succeeded, "")
		s.expect(0, Request{Kind: Count, ID: "2"}, NotStarted, "")

		g := gomega.NewWithT(t)
		g.Expect(s.Start(t.Context(), Request{Kind: "discard-node-key"})).To(gomega.MatchError(gomega.HaveSuffix("400")))
		s.Token = "another Pod"
		g.Expect(s.State(t.Context(), count)).Error().To(gomega.MatchError(gomega.HaveSuffix("401")))
	})
}

func TestSlowScanHasNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSidecar(t, func(_ []string, advance progress) (string, error) {
			for range 1000 { // 150 hours
				<-time.After(9 * time.Minute)
				if err := advance(); err != nil {
					return "", err
				}
			}
			return "done", nil
		})

		request := Request{Kind: Count}
		s.start(request)
		s.expect(149*time.Hour, request, Running, "")
		gomega.NewWithT(t).Expect(s.State(t.Context(), request)).To(gomega.HaveField("Reads", int64(149*60/9)))
		s.start(request) // does not start over
		s.expect(2*time.Hour, request, Succeeded, "done")
	})
}

func TestHungScanFailsAndIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int32
		disk := make(chan struct{})
		s := startSidecar(t, func([]string, progress) (string, error) {
			reads.Add(1)
			<-disk
			return "done", nil
		})

		request := Request{Kind: Count}
		for range maxReaders {
			s.start(request)
			s.expect(9*time.Minute, request, Running, "")
			s.expect(2*time.Minute, request, Failed, "has not responded")
		}

		s.start(request)
		s.expect(0, request, Failed, "earlier scans")
		if reads.Load() != maxReaders {
			t.Errorf("%d reads hang", reads.Load())
		}

		close(disk)
		s.expect(0, request, Failed, "")
		s.start(request)
		s.expect(0, request, Succeeded, "done")
	})
}

func TestClientRejectsOtherReplies(t *testing.T) {
	tooLong := `{"phase":"Succeeded","output":"` + strings.Repeat("a", maxReply) + `"}`
	for _, reply := range []string{"", "{}", `{"phase":"Done"}`, tooLong} {
		server := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, reply) })
		client := Client{Transport: inProcess{server}}
		if _, err := client.State(t.Context(), Request{Kind: Count}); err == nil {
			t.Errorf("accepted %.40s", reply)
		}
	}
}

func TestScanPodReportsItsReads(t *testing.T) {
	g := gomega.NewWithT(t)
	disk := t.TempDir()
	g.Expect(os.MkdirAll(filepath.Join(disk, "ab", "cd"), 0o700)).To(gomega.Succeed())

	var reads atomic.Int64
	g.Expect(run(t.Context(), []string{Count, disk}, &reads)).To(gomega.Equal(`{"blocks":0}`))
	client := Client{Transport: inProcess{reportReads(&reads)}}
	g.Expect(client.State(t.Context(), Request{Kind: Count})).To(gomega.Equal(State{Phase: Running, Reads: 2}))
}
