// Package diskscan lists the block files in a Garage node's data directories, because the Garage image has no tools.
// The same scans run in a Pod of their own, or in a sidecar of the node's Pod. They change nothing on the disks.
//
// A scan has no deadline, and fails when it stops advancing. Its memory does not grow with the number of files.
package diskscan

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

// The operator subcommands that run one scan. Their last arguments are the data directories.
const (
	// Count returns the Contents of the directories.
	Count = "blocks"
	// Trial reads the first entries of each directory as Count does, and has no output.
	Trial = "try-blocks"
	// Sample returns the hashes of recent block files. Its first argument is Request.Outage.
	Sample = "sample-blocks"
)

// Port is where a sidecar takes requests, and where a scan's own Pod answers its readiness probe.
const Port = 3909

// stallLimit is how long a scan may wait for a single read.
const stallLimit = 10 * time.Minute

var errStalled = errors.New("a disk has not responded for ten minutes")

// A Request describes one scan.
type Request struct {
	// Kind is Count, Trial or Sample.
	Kind string
	// ID distinguishes the scans of one kind in a sidecar.
	ID string
	// Outage is two Unix times in milliseconds, "FROM-TO". Only a Sample has it.
	Outage string
}

// Args returns the command line that runs the scan.
func (r Request) Args(directories []string) []string {
	if r.Kind == Sample {
		return slices.Concat([]string{r.Kind, r.Outage}, directories)
	}
	return slices.Concat([]string{r.Kind}, directories)
}

// IsScan reports whether a subcommand is Count, Trial or Sample.
func IsScan(command string) bool { return command == Count || command == Trial || command == Sample }

// Run runs the scan of a command line, and returns its output.
func Run(ctx context.Context, args []string) (string, error) {
	return run(ctx, args, new(atomic.Int64))
}

func run(ctx context.Context, args []string, reads *atomic.Int64) (string, error) {
	return watch(ctx, reads, func(advance progress) (string, error) { return scan(args, advance) })
}

// RunInPod is Run with an answer to the kubelet's probe. A process whose read hangs in the kernel cannot exit, and its
// container keeps running, so only the probe shows that it has given up.
func RunInPod(ctx context.Context, args []string) (string, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	var reads atomic.Int64
	go func() {
		if err := listen(ctx, reportReads(&reads)); err != nil {
			slog.ErrorContext(ctx, "Cannot answer the readiness probe", "error", err)
		}
	}()
	return run(ctx, args, &reads)
}

// reportReads answers every request with the State of a running scan, which reveals only a count.
func reportReads(reads *atomic.Int64) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(State{Phase: Running, Reads: reads.Load()}) // the client asks again
	}
}

// A scan calls its progress function after each read, and ends if that returns an error.
type progress func() error

func scan(args []string, advance progress) (string, error) {
	switch {
	case len(args) > 1 && args[0] == Count:
		return countBlocks(args[1:], advance)
	case len(args) > 1 && args[0] == Trial:
		return "", tryDirectories(args[1:], advance)
	case len(args) > 2 && args[0] == Sample:
		return sampleBlocks(args[1], args[2:], advance)
	}
	return "", fmt.Errorf("%q is not a scan of a directory", args)
}

// watch waits for the work for as long as it advances, and counts its reads. A read cannot be interrupted, so the work
// has its own goroutine, which may outlast the call.
func watch(ctx context.Context, reads *atomic.Int64, work func(progress) (string, error)) (string, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	watchdog := time.AfterFunc(stallLimit, func() { cancel(errStalled) })
	defer watchdog.Stop()
	advance := func() error {
		reads.Add(1)
		watchdog.Reset(stallLimit)
		return context.Cause(ctx)
	}

	type result struct {
		output string
		err    error
	}
	done := make(chan result, 1)
	go func() {
		output, err := work(advance)
		done <- result{output: output, err: err}
	}()

	select {
	case ended := <-done:
		return ended.output, ended.err
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// listen serves Port until ctx ends.
func listen(ctx context.Context, handler http.Handler) error {
	server := &http.Server{
		Addr:           ":" + strconv.Itoa(Port),
		Handler:        handler,
		ReadTimeout:    requestTimeout,
		WriteTimeout:   requestTimeout,
		MaxHeaderBytes: maxHeader,
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })

	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
