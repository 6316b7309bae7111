package kubelet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// startDelay is the time between assigning a Pod's IP and starting its server. It lets Pods created together resolve
// each other at once; servers retry a failed lookup only after seconds.
const startDelay = 300 * time.Millisecond

// refreshEvery is how often ConfigMap and Secret volumes are refreshed. A real kubelet takes up to two minutes.
const refreshEvery = time.Second

// retryAfter is the delay before retrying a failed container start.
const retryAfter = 200 * time.Millisecond

// worker runs one Pod until it is deleted.
type worker struct {
	k    *Kubelet
	box  *sandbox
	pod  *corev1.Pod // as first observed; only immutable fields are read
	stop chan struct{}
	lost context.CancelFunc // stops the worker immediately once the Pod object is gone
	done chan struct{}
	wake chan struct{} // the process was frozen or thawed
	log  logBuffer

	mu        sync.Mutex
	deadline  time.Time // end of the grace period, set when stop is closed
	restartBy time.Time // kill deadline after a failed probe
	proc      *process
	finished  bool // the sandbox has been cleaned up

	// Only the worker's own goroutine touches what follows.
	ready, started bool
	restarts       int32
	waiting        *corev1.ContainerStateWaiting
	last           *corev1.ContainerStateTerminated
	inits          []corev1.ContainerStatus
	begun          metav1.Time
	since          metav1.Time // last readiness transition
}

// terminate begins graceful termination. Later calls can only shorten the deadline.
func (w *worker) terminate(deadline time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.deadline.IsZero() {
		close(w.stop)
		w.deadline = deadline
	}
	if deadline.Before(w.deadline) {
		w.deadline = deadline
	}
}

// until returns the time at which a terminating process is killed.
func (w *worker) until() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.restartBy.IsZero() || (!w.deadline.IsZero() && w.deadline.Before(w.restartBy)) {
		return w.deadline
	}
	return w.restartBy
}

func (w *worker) setProcess(p *process, restartBy time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.proc = p
	w.restartBy = restartBy
}

func (w *worker) process() *process {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.proc
}

func (w *worker) run(ctx context.Context) {
	defer close(w.done)
	w.since = metav1.Now()
	w.begun = metav1.Now()
	w.waiting = &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}
	pause := w.publishAddress(ctx)
	for w.sleep(ctx, pause) {
		p := w.start(ctx)
		if p == nil {
			break
		}
		w.supervise(ctx, p)
		pause = w.crashed(ctx)
	}
	w.finish()
}

// publishAddress reports the Pod's IP, waits for /etc/hosts, and returns the remaining start delay.
func (w *worker) publishAddress(ctx context.Context) time.Duration {
	settled := time.Now().Add(startDelay)
	w.report(ctx)
	for !w.box.hasHosts() && w.sleep(ctx, retryAfter) {
		w.report(ctx) // retry in case the status write failed
	}
	return time.Until(settled)
}

// crashed counts a restart and returns the backoff before it.
func (w *worker) crashed(ctx context.Context) time.Duration {
	w.restarts++
	if w.restarts == 1 || w.stopped(ctx) {
		return 0
	}
	w.waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
	w.report(ctx)
	return time.Second << min(w.restarts-2, 2)
}

// sleep waits for pause. It returns false if the Pod is terminating.
func (w *worker) sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-w.stop:
	case <-time.After(pause):
	}
	return !w.stopped(ctx)
}

func (w *worker) stopped(ctx context.Context) bool {
	select {
	case <-w.stop:
		return true
	default:
		return ctx.Err() != nil
	}
}

// start mounts the volumes and starts the process, retrying on failure. It returns nil if the Pod is terminating.
func (w *worker) start(ctx context.Context) *process {
	for {
		err := w.box.prepare(ctx)
		var p *process
		if err == nil {
			err = w.initialize()
		}
		if err == nil {
			p, err = launch(ctx, w.box, &w.log)
		}

		if err == nil {
			w.setProcess(p, time.Time{})
			w.waiting = nil
			w.record(Started, p, "")
			w.report(ctx)
			return p
		}

		w.waiting = &corev1.ContainerStateWaiting{Reason: waitingReason(err), Message: err.Error()}
		w.k.trouble(w.pod.Name, serverOf(w.pod), err.Error())
		w.report(ctx)
		if !w.sleep(ctx, retryAfter) {
			return nil
		}
	}
}

var errInit = errors.New("an init container failed")

// initialize runs the init containers until one fails. They do not run again when the main container restarts.
func (w *worker) initialize() error {
	if w.k.init == nil || w.restarts > 0 {
		return nil
	}

	w.inits = nil
	for _, container := range w.pod.Spec.InitContainers {
		status := corev1.ContainerStatus{Name: container.Name, Image: container.Image, ImageID: container.Image}
		if err := w.k.init(container, w.box.root); err != nil {
			status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
			status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Message: err.Error()}
			w.inits = append(w.inits, status)
			return errInit
		}
		message, _ := os.ReadFile(filepath.Join(w.box.root, container.TerminationMessagePath))
		status.Ready = true
		status.State.Terminated = &corev1.ContainerStateTerminated{Reason: "Completed", FinishedAt: metav1.Now()}
		status.State.Terminated.Message = string(message)
		w.inits = append(w.inits, status)
	}
	return nil
}

// waitingReason maps a start error to the container's waiting reason.
func waitingReason(err error) string {
	if _, ok := errors.AsType[noProgramError](err); ok {
		return "ImagePullBackOff"
	}
	if errors.Is(err, errEnvironment) {
		return "CreateContainerConfigError"
	}
	if errors.Is(err, errInit) {
		return "PodInitializing"
	}
	return "ContainerCreating"
}

// supervise runs probes, volume refreshes and termination until the process exits.
func (w *worker) supervise(ctx context.Context, p *process) {
	health, cancel := context.WithCancel(ctx)
	defer cancel()
	verdicts := make(chan verdict)
	go watchHealth(health, w.box, p, verdicts)

	stop := w.stop
	stopping := false
	end := func() {
		if stopping {
			return
		}
		stopping = true
		w.record(Stopping, p, "")
		go func() {
			if err := p.stop(ctx, w.box, w.until); err != nil && ctx.Err() == nil {
				w.k.trouble(w.pod.Name, serverOf(w.pod), fmt.Sprintf("preStop: %v", err))
			}
		}()
	}

	volumes := time.NewTicker(refreshEvery)
	defer volumes.Stop()
	for {
		select {
		case <-volumes.C:
			w.box.refresh(ctx)
		case <-p.done:
			w.exited(ctx, p)
			return
		case <-stop:
			stop = nil
			end()
		case <-w.wake:
			w.thawed(ctx, p)
		case v := <-verdicts:
			if w.handleProbe(ctx, p, v) && !stopping {
				w.k.trouble(w.pod.Name, serverOf(w.pod), probeFailed)
				w.setProcess(p, time.Now().Add(grace(w.pod)))
				end()
			}
		}
	}
}

const probeFailed = "a probe reached its failure threshold: restarting the container"

// handleProbe applies a probe result and reports whether the container must restart. It ignores readiness and liveness
// results for a frozen process, whose kubelet would be frozen too.
func (w *worker) handleProbe(ctx context.Context, p *process, v verdict) (dead bool) {
	switch {
	case v == startedUp:
		w.started = true
		w.report(ctx)
	case p.frozen.Load():
		return false
	case v == isServing:
		w.setReady(ctx, p, true)
	case v == isUnready:
		w.setReady(ctx, p, false)
	}
	return v == isDead
}

// thawed updates readiness after a freeze or thaw. A thawed container without a readiness probe is ready at once.
func (w *worker) thawed(ctx context.Context, p *process) {
	switch {
	case p.frozen.Load():
		w.setReady(ctx, p, false)
	case w.box.container.ReadinessProbe == nil && w.started:
		w.setReady(ctx, p, true)
	}
}

func (w *worker) setReady(ctx context.Context, p *process, ready bool) {
	if w.ready == ready {
		return
	}
	w.ready = ready
	w.since = metav1.Now()
	kind := NotReady
	if ready {
		kind = Ready
	}
	w.record(kind, p, "")
	w.report(ctx)
}

func (w *worker) exited(ctx context.Context, p *process) {
	if w.ready {
		w.since = metav1.Now()
	}
	w.ready = false
	w.started = false
	w.last = &corev1.ContainerStateTerminated{
		ExitCode: int32(p.code), Reason: "Error", StartedAt: metav1.NewTime(p.begun), FinishedAt: metav1.Now(),
	}

	if p.code == 0 {
		w.last.Reason = "Completed"
	} else if w.box.container.TerminationMessagePolicy == corev1.TerminationMessageFallbackToLogsOnError {
		output := w.log.String()
		w.last.Message = output[max(0, len(output)-2048):]
	}

	w.record(Exited, p, p.cmd.ProcessState.String())
	w.report(ctx)
}

// finish cleans up the sandbox, after which the Pod object can be deleted.
func (w *worker) finish() {
	if err := w.box.dismantle(); err != nil {
		w.k.trouble(w.pod.Name, serverOf(w.pod), err.Error())
	}
	w.mu.Lock()
	w.finished = true
	w.mu.Unlock()
	w.k.poke()
}

func (w *worker) hasFinished() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.finished
}

func (w *worker) record(kind EventKind, p *process, detail string) {
	w.k.record(Event{
		Kind: kind, Pod: w.pod.Name, Server: serverOf(w.pod), PID: p.pid(),
		Version: imageVersion(w.box.container.Image), Revision: w.box.revision, Detail: detail,
	})
}

func newWorker(k *Kubelet, pod *corev1.Pod, ip string) *worker {
	return &worker{
		k: k, pod: pod, box: newSandbox(k, pod, ip),
		stop: make(chan struct{}), done: make(chan struct{}), wake: make(chan struct{}, 1),
	}
}
