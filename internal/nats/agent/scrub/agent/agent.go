// Package agent runs scans in a sidecar of a NATS server, and has the client with which the controller requests them.
//
// A Pod is ready only while all its containers run. The sidecar therefore has no probes, never exits by itself, and
// leaves each scan to a child process.
package agent

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

// A Slot runs one scan at a time. Its value is its URL path.
type Slot string

const (
	// Verification reads all streams.
	Verification Slot = "/v1/verification"
	// Examination reads the damaged streams, without waiting for a verification.
	Examination Slot = "/v1/examination"
	// Move reads one stream for the JetStream controller, before it moves or removes a replica.
	Move Slot = "/v1/move"
	// Comparison outlines some streams, or searches them for the messages that another server lacks.
	Comparison Slot = "/v1/comparison"
)

const (
	// stallTime ends a scan that makes no progress, for example on a disk that hangs.
	stallTime  = 10 * time.Minute
	maxRequest = maxReply
)

// State is the state of a scan. It has ended if it has a report or a failure.
type State struct {
	scrub.Progress

	Report  *scrub.Report `json:"report,omitempty"`
	Failure string        `json:"failure,omitempty"`
	// Age is how long ago it ended.
	Age time.Duration `json:"age,omitempty"`
}

// HasEnded reports whether the state is final.
func (s State) HasEnded() bool { return s.Report != nil || s.Failure != "" }

// A ScanFunc is like scrub.Store.Scan.
type ScanFunc func(context.Context, scrub.Request, func(scrub.Progress)) (scrub.Report, error)

// Handler serves the slots, and the Space of dir, to clients that have the token. Scans end with ctx.
//
// PUT returns the state of the requested scan, and starts it in place of one with another ID. DELETE stops the scan.
func Handler(ctx context.Context, token, dir string, scan ScanFunc) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+spacePath, serveSpace(dir))
	found := &findings{}
	mux.HandleFunc("POST "+findingsPath, found.take)
	slots := map[Slot]ScanFunc{Verification: scan, Examination: scan, Comparison: scan, Move: found.recording(scan)}
	for path, scan := range slots {
		s := &slot{scan: scan}
		mux.HandleFunc("DELETE "+string(path), func(http.ResponseWriter, *http.Request) { s.stop() })
		mux.HandleFunc("PUT "+string(path), func(w http.ResponseWriter, r *http.Request) {
			var request scrub.Request
			if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&request); err != nil {
				w.WriteHeader(http.StatusBadRequest)
				return
			}
			_ = json.NewEncoder(w).Encode(s.ensure(ctx, request)) // the client asks again
		})
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) != 1 {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

type slot struct {
	scan ScanFunc
	// mu guards current and the state of every job.
	mu      sync.Mutex
	current *job
}

type job struct {
	id     string
	cancel context.CancelFunc
	state  State
	// updated is when state was last set.
	updated time.Time
}

func (j *job) report() State {
	state := j.state
	if state.HasEnded() {
		state.Age = time.Since(j.updated)
	}
	return state
}

func (s *slot) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil {
		s.current.cancel()
	}
	s.current = nil
}

func (s *slot) ensure(ctx context.Context, request scrub.Request) State {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil && s.current.id == request.ID {
		return s.current.report()
	}
	if s.current != nil {
		s.current.cancel()
	}

	ctx, cancel := context.WithCancel(ctx)
	s.current = &job{id: request.ID, cancel: cancel}
	go s.run(ctx, s.current, request)
	return State{}
}

func (s *slot) run(ctx context.Context, j *job, request scrub.Request) {
	watchdog := time.AfterFunc(stallTime, func() { s.update(j, failure(errors.New("the scan has stopped advancing"))) })
	defer watchdog.Stop()

	report, err := s.scan(ctx, request, func(progress scrub.Progress) {
		watchdog.Reset(stallTime)
		s.update(j, State{Progress: progress})
	})
	s.update(j, finalState(report, err))
}

// update sets the state of a job that has not ended.
func (s *slot) update(j *job, state State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !j.state.HasEnded() {
		j.state = state
		j.updated = time.Now()
	}
	if state.HasEnded() {
		j.cancel()
	}
}

func failure(err error) State { return State{Failure: err.Error()} }

func finalState(report scrub.Report, err error) State {
	if err != nil {
		return failure(err)
	}
	return State{Report: &report}
}
