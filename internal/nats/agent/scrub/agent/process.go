package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

const (
	// Command is the first argument of the controller's program that runs Serve, and the name of the sidecar.
	Command = "scrub-store"
	// ScanCommand is the first argument that runs ScanOnce.
	ScanCommand = "scan-store"
	// Port is where the sidecar listens.
	Port = 7778
)

// The environment of the sidecar.
const (
	// EnvToken has the Pod's UID. Only a client that can read the Pod from the API server knows it.
	EnvToken = "POD_UID"
	// EnvDir has scrub.Store.Dir, and EnvMonitor the URL of the server's monitoring port.
	EnvDir     = "STORE_DIR"
	EnvMonitor = "MONITOR_URL"
	// EnvKeyFile names the file with the encryption keys, if there are any.
	EnvKeyFile = "KEY_FILE"
)

// Serve runs the sidecar until ctx ends.
func Serve(ctx context.Context) error {
	const maxHeader = 4 << 10
	server := &http.Server{
		Addr:           ":" + strconv.Itoa(Port),
		Handler:        Handler(ctx, os.Getenv(EnvToken), os.Getenv(EnvDir), inChild("/proc/self/exe", ScanCommand)),
		ReadTimeout:    requestTimeout,
		MaxHeaderBytes: maxHeader,
	}
	go func() {
		err := server.ListenAndServe()
		if ctx.Err() == nil {
			slog.ErrorContext(ctx, "This server cannot be verified", "error", err)
		}
	}()

	<-ctx.Done()
	return server.Close()
}

// inChild returns a ScanFunc that runs a program like ScanOnce.
func inChild(program string, args ...string) ScanFunc {
	return func(ctx context.Context, request scrub.Request, onProgress func(scrub.Progress)) (scrub.Report, error) {
		input, _ := json.Marshal(request) // it has only strings and numbers
		child := exec.CommandContext(ctx, program, args...)
		child.Stdin = bytes.NewReader(input)
		child.Stderr = os.Stderr
		output, err := child.StdoutPipe()
		if err != nil {
			return scrub.Report{}, err
		}
		if err := child.Start(); err != nil {
			return scrub.Report{}, err
		}

		var state State
		states := json.NewDecoder(output)
		for states.Decode(&state) == nil && !state.HasEnded() {
			onProgress(state.Progress)
		}

		if err := child.Wait(); err != nil {
			return scrub.Report{}, fmt.Errorf("the scan ended early: %w", err)
		}
		if state.Report == nil {
			return scrub.Report{}, errors.New("the scan failed: " + state.Failure)
		}
		return *state.Report, nil
	}
}

// ScanOnce reads a request from the standard input, and writes each State of the scan to the standard output.
func ScanOnce(ctx context.Context) error {
	var request scrub.Request
	if err := json.NewDecoder(os.Stdin).Decode(&request); err != nil {
		return fmt.Errorf("reading the request: %w", err)
	}

	budget := memoryBudget(os.DirFS("/sys/fs/cgroup"))
	debug.SetMemoryLimit(int64(min(usualMemory, budget/2))) // garbage must not use up the budget
	ctx, stop := withMemoryBudget(ctx, budget)
	defer stop()

	store := OpenStore(os.Getenv(EnvDir), os.Getenv(EnvKeyFile), os.Getenv(EnvMonitor))
	states := json.NewEncoder(os.Stdout)
	report, err := store.Scan(ctx, request, func(progress scrub.Progress) {
		_ = states.Encode(State{Progress: progress}) // the last write reports a broken pipe
	})
	return states.Encode(finalState(report, cmp.Or(context.Cause(ctx), err)))
}

// OpenStore returns the store of the server with the given monitoring URL.
func OpenStore(dir, keyFile, monitor string) scrub.Store {
	settings, _ := os.ReadFile(keyFile) // the scan reports each stream that lacks its key
	return scrub.Store{
		Dir:   dir,
		Keys:  scrub.ParseKeys(settings),
		Query: func(ctx context.Context) (scrub.Server, error) { return scrub.Query(ctx, monitor) },
		Consumers: func(ctx context.Context) (map[scrub.StreamID][]monitorapi.Consumer, error) {
			return scrub.QueryConsumers(ctx, monitor)
		},
		Settle:        time.Second,
		IndexInterval: 3 * time.Minute,
	}
}
