package diskscan

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// SidecarCommand is the operator subcommand that runs Serve. Its arguments are the data directories.
	SidecarCommand = "serve-scans"
	// EnvToken has the Pod's UID. Only a client that can read the Pod from the API server knows it.
	EnvToken = "POD_UID"
)

// maxReaders limits the threads that the repeated scans of a hung disk leave behind.
const maxReaders = 8

// A Phase is how far a scan has come.
type Phase string

// The phases of a scan.
const (
	NotStarted Phase = "NotStarted"
	// Pending means that the scan's Pod or sidecar has not started, or that the sidecar does not answer.
	Pending   Phase = "Pending"
	Running   Phase = "Running"
	Succeeded Phase = "Succeeded"
	Failed    Phase = "Failed"
)

// State describes a scan. A sidecar outlasts operator upgrades, so the encoding must stay compatible.
type State struct {
	Phase Phase `json:"phase"`
	// Output is set if the scan has succeeded.
	Output string `json:"output,omitempty"`
	// Problem is why the scan has failed, is pending, or runs without a sign of progress. It may be "".
	Problem string `json:"problem,omitempty"`
	// Age is the time since the scan was requested.
	Age time.Duration `json:"age,omitempty"`
	// Reads is the number of directory entries that the scan has read, or 0 if that is unknown.
	Reads int64 `json:"reads,omitempty"`
}

// A sidecar remembers the latest scan of each kind.
type sidecar struct {
	token       string
	directories []string
	scan        func(args []string, advance progress) (string, error)
	readers     atomic.Int32

	mutex  sync.Mutex
	latest map[string]*job
}

type job struct {
	request Request
	started time.Time
	cancel  context.CancelFunc
	reads   atomic.Int64
	state   State
}

// Serve runs the sidecar until ctx ends. It returns an error if it cannot listen.
func Serve(ctx context.Context, directories []string) error {
	s := &sidecar{token: os.Getenv(EnvToken), directories: directories, scan: scan, latest: map[string]*job{}}
	return listen(ctx, s.handler(ctx))
}

// handler answers the requests of a Client. Its scans end with ctx.
func (s *sidecar) handler(ctx context.Context) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		matches := subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte(bearer+s.token)) == 1
		if s.token == "" || !matches {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}

		query := r.URL.Query()
		request := Request{Kind: query.Get("kind"), ID: query.Get("id"), Outage: query.Get("outage")}
		if !IsScan(request.Kind) {
			w.WriteHeader(http.StatusBadRequest)
			return
		}

		if r.Method == http.MethodPut {
			s.start(ctx, request)
		}
		_ = json.NewEncoder(w).Encode(s.state(request)) // the client asks again
	}
}

func (s *sidecar) state(request Request) State {
	s.mutex.Lock()
	defer s.mutex.Unlock()

	latest := s.latest[request.Kind]
	if latest == nil || latest.request != request {
		return State{Phase: NotStarted}
	}

	state := latest.state
	state.Age = time.Since(latest.started)
	state.Reads = latest.reads.Load()
	return state
}

// start replaces the latest scan of its kind, unless that is the same one and has not failed.
func (s *sidecar) start(ctx context.Context, request Request) {
	s.mutex.Lock()
	defer s.mutex.Unlock()

	if latest := s.latest[request.Kind]; latest != nil {
		if latest.request == request && latest.state.Phase != Failed {
			return
		}
		latest.cancel()
	}

	ctx, cancel := context.WithCancel(ctx)
	next := &job{request: request, started: time.Now(), cancel: cancel, state: State{Phase: Running}}
	s.latest[request.Kind] = next
	go func() {
		ended := s.run(ctx, request, &next.reads)
		s.mutex.Lock()
		defer s.mutex.Unlock()
		next.state = ended
	}()
}

func (s *sidecar) run(ctx context.Context, request Request, reads *atomic.Int64) State {
	output, err := watch(ctx, reads, func(advance progress) (string, error) {
		readers := s.readers.Add(1)
		defer s.readers.Add(-1)
		if readers > maxReaders {
			return "", errors.New("earlier scans are still waiting for a disk")
		}
		return s.scan(request.Args(s.directories), advance)
	})
	if err != nil {
		return State{Phase: Failed, Problem: err.Error()}
	}
	return State{Phase: Succeeded, Output: output}
}
