// Package agent runs the operations of package task: it is the program in a backup Job.
package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/buckets"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

const (
	// memoryGoal makes the garbage collector keep the process, with its binary, below 256 MiB.
	memoryGoal = 144 << 20
	// gcPercent saves collections while the heap is far below memoryGoal. Transfers produce little but garbage.
	gcPercent = 300
	// maxThreads bounds the compressors, which buffer 2 MiB for each CPU of the Node unless the Job has a CPU limit.
	maxThreads = 4

	progressInterval = 2 * time.Second
	defaultWorkers   = 4

	// scheduleDepth is the number of levels in the path of a schedule's folder: OWNER/NAMESPACE/NAME.
	scheduleDepth = 3
)

// The exit statuses of the agent.
const (
	exitSuccess = 0
	exitFailure = 1
	exitUsage   = 2
)

// Main runs the task in the file that args names, or the command join, and returns the exit status.
func Main(args []string) int {
	isJoin := len(args) > 0 && args[0] == "join"
	if isJoin && len(args) != 1+joinArguments || !isJoin && len(args) != 1 {
		fmt.Fprintln(os.Stderr, "usage: backup-agent FILE\n       backup-agent join FOLDER RUN SOURCE/STREAM OUTPUT")
		return exitUsage
	}

	tuneRuntime()
	// rclone takes over the default logger when it is loaded.
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, nil)))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if isJoin {
		if err := join(ctx, args[1], args[2], args[3], args[4]); err != nil {
			fmt.Fprintln(os.Stderr, "Cannot join the copy:", err)
			return exitFailure
		}
		return exitSuccess
	}

	t, err := task.Load(args[0])
	if err != nil {
		slog.Error("Cannot read the task", "error", err)
		return exitUsage
	}
	if err := Run(ctx, t, os.Stdout); err != nil {
		return exitFailure
	}
	return exitSuccess
}

// tuneRuntime applies the settings that the environment does not have.
func tuneRuntime() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memoryGoal)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(min(runtime.GOMAXPROCS(0), maxThreads))
	}
}

type agent struct {
	task.Task
	repo                *repository.Repository
	slots               buckets.Slots
	done, total, copied atomic.Int64

	mutex  sync.Mutex
	result task.Result
	// reason is that of the first item in result.Missing.
	reason task.Reason
}

// Run runs a task, and writes its progress and its result to out. It returns the error that the result describes.
func Run(ctx context.Context, t task.Task, out io.Writer) error {
	a := &agent{Task: t, slots: buckets.NewSlots()}
	err := a.run(ctx, out)
	if err != nil {
		a.result.Failure = &task.Failure{Reason: reasonOf(err), Message: err.Error()}
		if ctx.Err() != nil {
			a.result.Failure.Reason = task.Interrupted
		}
		slog.Error("The operation failed", "operation", t.Operation, "error", err)
	}
	writeErr := task.Write(out, task.Report{Result: &a.result})
	return errors.Join(err, writeErr)
}

func (a *agent) run(ctx context.Context, out io.Writer) error {
	if !a.Expires.IsZero() && time.Now().After(a.Expires) {
		return failure.New(task.Interrupted, "the task expired at %s, before its Pod started. If that is in the future, "+
			"correct the Node's clock", a.Expires.UTC().Format(time.RFC3339))
	}
	if err := a.open(ctx); err != nil {
		return err
	}

	stop := a.reportProgress(out)
	defer stop()
	err := a.operate(ctx)
	a.sortItems()
	if err != nil {
		return err
	}
	if a.reason != "" {
		return failure.New(a.reason, "%s", task.Problems(a.result.Missing))
	}
	return nil
}

// open connects to the destination, and checks that no other Kubernetes cluster holds the folder.
func (a *agent) open(ctx context.Context) (err error) {
	if a.Operation == task.Copy {
		return nil
	}
	a.repo, err = repository.Open(ctx, a.Destination, cmp.Or(a.ScratchDir, os.TempDir()))
	if err != nil {
		return err
	}
	if err := a.repo.MeasureScratch(a.ScratchLimit, a.ScratchOnNode); err != nil {
		return err
	}
	if len(a.Clusters) > 0 || a.Operation == task.Inspect {
		a.result.OwnerCluster, err = a.repo.Holder(ctx)
	}
	if holder := a.result.OwnerCluster; holder != "" && len(a.Clusters) > 0 && !slices.Contains(a.Clusters, holder) {
		return failure.New(task.OwnedByOtherCluster, "Kubernetes cluster %.8s owns the folder at the destination", holder)
	}
	return err
}

func (a *agent) operate(ctx context.Context) (err error) {
	for _, source := range a.Unavailable {
		a.fail(source, failure.New(task.SourceFailed, "%s", source.Problem))
	}
	switch a.Operation {
	case task.Backup:
		return a.backup(ctx)
	case task.Verify:
		return a.verify(ctx)
	case task.Prune:
		return a.prune(ctx)
	case task.Inspect:
		return a.inspect(ctx)
	case task.Restore:
		return a.restore(ctx)
	case task.List:
		a.result.Folders, err = a.repo.Folders(ctx, "", scheduleDepth)
		return err
	case task.Copy:
		return a.copyIn(ctx)
	}
	return fmt.Errorf("unknown operation %q: use the agent image of the controller's version", a.Operation)
}

// reportProgress reports changes until stop is called, and then once more.
func (a *agent) reportProgress(out io.Writer) (stop func()) {
	stopped := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		var last task.Progress
		var traffic trafficMeter
		for running := true; running; {
			select {
			case <-stopped:
				running = false
			case <-time.After(progressInterval):
			}
			now := task.Progress{Done: int(a.done.Load()), Total: int(a.total.Load()), Bytes: a.copied.Load()}
			now.Activity = traffic.countBusy(readTraffic())
			if a.repo != nil {
				now.Bytes = a.repo.Transferred()
				now.Activity += a.repo.Visited()
			}
			if now != last {
				last = now
				_ = task.Write(out, task.Report{Progress: &now}) // writing the result reports a broken output
			}
		}
	})

	return func() {
		close(stopped)
		reporter.Wait()
	}
}

// each runs work for the items in the worker pool. An item that fails does not affect the others.
func (a *agent) each(ctx context.Context, items []task.Item, work func(i int) error) error {
	a.done.Store(0)
	a.total.Store(int64(len(items)))
	var group errgroup.Group
	group.SetLimit(cmp.Or(max(a.Workers, 0), defaultWorkers))
	for i, item := range items {
		group.Go(func() error {
			if ctx.Err() == nil {
				err := work(i)
				a.fail(item, err)
				a.done.Add(1)
			}
			return ctx.Err()
		})
	}
	return group.Wait()
}

// fail reports an item as missing, unless err is nil.
func (a *agent) fail(item task.Item, err error) {
	if err == nil {
		return
	}
	slog.Error("Failed", "item", item, "error", err)
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.result.Missing = append(a.result.Missing, item.Failed("%v", err))
	a.reason = cmp.Or(a.reason, reasonOf(err))
}

// succeed adds a copy to the result. Only an inspection needs its settings.
func (a *agent) succeed(item task.Item) {
	if a.Operation != task.Inspect {
		item.Settings = nil
		item.Problem = ""
	}
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.result.Items = append(a.result.Items, item)
	a.result.Run = max(a.result.Run, item.Run)
}

// sortItems orders the result, streams first.
func (a *agent) sortItems() {
	slices.SortFunc(a.result.Items, func(a, b task.Item) int {
		return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.Source, b.Source), cmp.Compare(a.Name, b.Name))
	})
}

// reasonOf returns the reason of err. Errors of the scratch directory have none, and count as the destination's.
func reasonOf(err error) task.Reason { return cmp.Or(failure.Reason(err), task.DestinationFailed) }
