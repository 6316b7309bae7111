package agent

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

const (
	findingsPath = "/v1/findings"
	maxFindings  = 64
)

// findings passes the damage that the Move slot has found on to the cluster controller, which reports and repairs it.
type findings struct {
	mu      sync.Mutex
	streams []scrub.Stream
}

// recording returns a ScanFunc that also keeps the latest result of each damaged stream.
func (f *findings) recording(scan ScanFunc) ScanFunc {
	return func(ctx context.Context, request scrub.Request, onProgress func(scrub.Progress)) (scrub.Report, error) {
		report, err := scan(ctx, request, onProgress)

		f.mu.Lock()
		defer f.mu.Unlock()
		for _, found := range report.Streams {
			f.streams = lists.Filter(f.streams, func(s scrub.Stream) bool { return s.StreamID != found.StreamID })
			if found.Damage != "" && len(f.streams) < maxFindings {
				found.Sequences = nil
				f.streams = append(f.streams, found)
			}
		}
		return report, err
	}
}

// take replies with the findings, and forgets them. If the reply is lost, the blocked change finds them again.
func (f *findings) take(w http.ResponseWriter, _ *http.Request) {
	f.mu.Lock()
	state := State{Report: &scrub.Report{Streams: f.streams}}
	f.streams = nil
	f.mu.Unlock()

	_ = json.NewEncoder(w).Encode(state)
}

// TakeFindings returns the damage that the Move slot has found since the last call.
func (c Client) TakeFindings(ctx context.Context) (scrub.Report, error) {
	state, err := c.requestState(ctx, http.MethodPost, findingsPath, nil)
	if err != nil || state.Report == nil {
		return scrub.Report{}, err
	}
	return *state.Report, nil
}
