package kubelet

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	hostprocess "github.com/holdfast-dev/holdfast/test/support/process"
)

// process is one run of the server container.
type process struct {
	cmd    *exec.Cmd
	begun  time.Time
	done   chan struct{} // closed when it has ended
	code   int           // exit code, once it has ended; -1 after a signal
	frozen atomic.Bool
}

// launch starts the container's command. The process is killed when ctx ends.
func launch(ctx context.Context, box *sandbox, output *logBuffer) (*process, error) {
	words := slices.Concat(box.container.Command, box.container.Args, box.flags)
	p := &process{cmd: box.command(ctx, words, output), begun: time.Now(), done: make(chan struct{})}
	if err := startAs(box.pod.Spec.Hostname, p.cmd); err != nil {
		return nil, err
	}
	go func() {
		_ = p.cmd.Wait()
		p.code = p.cmd.ProcessState.ExitCode()
		close(p.done)
	}()
	return p, nil
}

// launcher runs functions on a dedicated OS thread that never exits. A child process inherits the hostname of the
// thread that starts it, and dies with that thread.
var launcher = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for do := range work {
			do()
		}
	}()
	return work
})

// startAs starts cmd with the given hostname, or with the host's if it lacks the privilege.
func startAs(hostname string, cmd *exec.Cmd) error {
	started := make(chan error)
	launcher() <- func() {
		hostprocess.SetThreadHostname(hostname)
		started <- cmd.Start()
	}
	return <-started
}

func (p *process) pid() int { return p.cmd.Process.Pid }

func (p *process) signal(signal syscall.Signal) { _ = p.cmd.Process.Signal(signal) }

// ended waits for the process to exit. It returns false once the deadline has passed and the process is not frozen.
func (p *process) ended(deadline func() time.Time) bool {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-p.done:
			return true
		case now := <-tick.C:
			if !p.frozen.Load() && now.After(deadline()) {
				return false
			}
		}
	}
}

// afterHook is the delay between the preStop hook and SIGTERM, which a real container runtime also has. A server that
// gets both signals at once may handle them out of order.
const afterHook = 100 * time.Millisecond

// stop terminates the process as a kubelet does: preStop hook, SIGTERM, then SIGKILL at the deadline, which may move
// earlier. It first waits for a frozen process to thaw.
func (p *process) stop(ctx context.Context, box *sandbox, deadline func() time.Time) error {
	for p.frozen.Load() {
		if p.ended(func() time.Time { return time.Time{} }) {
			return nil
		}
	}
	err := preStop(ctx, box, deadline())
	if box.container.Lifecycle != nil {
		soon := time.Now().Add(afterHook)
		p.ended(func() time.Time { return soon })
	}
	p.signal(syscall.SIGTERM)
	if !p.ended(deadline) {
		p.signal(syscall.SIGKILL)
		<-p.done
	}
	return err
}

func preStop(ctx context.Context, box *sandbox, deadline time.Time) error {
	if box.container.Lifecycle == nil || box.container.Lifecycle.PreStop == nil {
		return nil
	}
	hook := box.container.Lifecycle.PreStop
	if hook.Exec == nil {
		return errors.New("only exec hooks are simulated")
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	var output bytes.Buffer
	if err := box.command(ctx, hook.Exec.Command, &output).Run(); err != nil {
		return errors.Join(err, errors.New(output.String()))
	}
	return nil
}

// logBuffer keeps the tail of a server's output.
type logBuffer struct {
	mu   sync.Mutex
	text []byte
}

const logLimit = 16 << 10

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, p...)
	l.text = l.text[max(0, len(l.text)-logLimit):]
	return len(p), nil
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

func grace(pod *corev1.Pod) time.Duration {
	seconds := pod.Spec.TerminationGracePeriodSeconds
	if seconds == nil {
		return 30 * time.Second
	}
	return time.Duration(*seconds) * time.Second
}
