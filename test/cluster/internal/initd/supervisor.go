//go:build linux

package initd

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/test/cluster/internal/components"
)

// restartPause is the delay before an exited process is restarted.
const restartPause = time.Second

// supervisor starts and restarts processes. As PID 1 it also reaps orphans, such as containerd shims.
type supervisor struct {
	mu        sync.Mutex
	processes map[string]*process
	stopping  bool
}

type process struct {
	what components.Process
	pid  int
	// gone is closed when this pid has been reaped.
	gone chan struct{}
	// once disables restarts.
	once bool
	exit syscall.WaitStatus
}

func newSupervisor() *supervisor {
	s := &supervisor{processes: map[string]*process{}}
	ended := make(chan os.Signal, 16)
	signal.Notify(ended, syscall.SIGCHLD)
	go func() {
		for range ended {
			s.reap()
		}
	}()
	return s
}

// run starts a process once the files in p.After exist, and keeps it running.
func (s *supervisor) run(p components.Process) {
	go func() {
		await(func() bool { return allExist(p.After) }, forever)
		if _, err := s.start(p, false, &syscall.SysProcAttr{Setsid: true}); err != nil {
			log.Printf("starting %s: %v", p.Name, err)
		}
	}()
}

// start starts a process immediately. files become its descriptors 3 and up.
func (s *supervisor) start(
	p components.Process, once bool, how *syscall.SysProcAttr, files ...uintptr,
) (*process, error) {
	output, err := os.OpenFile(p.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer output.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer null.Close()

	// Lock across the fork, so that reap cannot see the exit of an unregistered process.
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return nil, errors.New("shutting down")
	}
	if old := s.processes[p.Name]; old != nil && old.alive() {
		return nil, fmt.Errorf("%s is running already", p.Name)
	}

	pid, err := syscall.ForkExec(p.Path, append([]string{cmp.Or(p.As, p.Name)}, p.Args...), &syscall.ProcAttr{
		Dir: "/", Sys: how,
		// Drop the user's environment: proxy settings would break connections between components.
		Env:   []string{"PATH=" + filepath.Dir(p.Path) + ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
		Files: append([]uintptr{null.Fd(), output.Fd(), output.Fd()}, files...),
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Path, err)
	}

	started := &process{what: p, pid: pid, gone: make(chan struct{}), once: once}
	s.processes[p.Name] = started
	return started, nil
}

func (s *supervisor) reap() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if pid <= 0 || err != nil {
			return
		}
		for _, p := range s.processes {
			if p.pid == pid && p.alive() {
				s.ended(p, status)
			}
		}
	}
}

func (s *supervisor) ended(p *process, status syscall.WaitStatus) {
	p.exit = status
	close(p.gone)
	if s.stopping || p.once {
		return
	}
	log.Printf("%s exited with status %d, signal %d; restarting it", p.what.Name, status.ExitStatus(), status.Signal())
	time.AfterFunc(restartPause, func() { s.run(p.what) })
}

func (p *process) alive() bool {
	select {
	case <-p.gone:
		return false
	default:
		return true
	}
}

// stop sends SIGTERM, disables restarts and waits up to the timeout.
func (s *supervisor) stop(name string, timeout time.Duration) {
	s.mu.Lock()
	p := s.processes[name]
	if p == nil || !p.alive() {
		s.mu.Unlock()
		return
	}
	p.once = true
	_ = syscall.Kill(p.pid, syscall.SIGTERM)
	s.mu.Unlock()
	select {
	case <-p.gone:
	case <-time.After(timeout):
	}
}

// kill sends SIGKILL unless the process was reaped, in which case its PID may have been reused.
func (s *supervisor) kill(p *process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.alive() {
		_ = syscall.Kill(p.pid, syscall.SIGKILL)
	}
}

func (s *supervisor) signal(name string, which syscall.Signal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.processes[name]
	if p == nil || !p.alive() {
		return fmt.Errorf("%s is not running", name)
	}
	return syscall.Kill(p.pid, which)
}

func (s *supervisor) forget(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.processes, name)
}

func (s *supervisor) shutdown() {
	s.mu.Lock()
	s.stopping = true
	s.mu.Unlock()
}

func (s *supervisor) get(name string) (*process, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.processes[name]
	return p, p != nil && p.alive()
}

// forever is an unlimited timeout.
const forever = 1<<63 - 1

// await polls until done returns true or the timeout expires.
func await(done func() bool, timeout time.Duration) {
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	end := time.After(timeout)
	for !done() {
		select {
		case <-again.C:
		case <-end:
			return
		}
	}
}

func allExist(paths []string) bool {
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			return false
		}
	}
	return true
}

func makeDirs(paths ...string) error {
	for _, path := range paths {
		if err := os.MkdirAll(path, 0o755); err != nil {
			return err
		}
	}
	return nil
}

func writeFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o600)
}
