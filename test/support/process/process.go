// Package process runs real servers as child processes of a test.
package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

const stopTimeout = 30 * time.Second

// Process is a server process that can be stopped and restarted. The zero value is stopped.
type Process struct {
	name string
	cmd  *exec.Cmd
}

// Start runs command without waiting for readiness and appends its output to the file log. name is used in errors. On
// Linux, the process is killed when its parent exits.
func (p *Process) Start(name, log string, command ...string) error {
	file, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the log of %s: %w", name, err)
	}
	defer func() { _ = file.Close() }()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout = file
	cmd.Stderr = file
	cmd.SysProcAttr = DieWithParent()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	p.name = name
	p.cmd = cmd
	return nil
}

// Running reports whether the process was started and has not been stopped or killed.
func (p *Process) Running() bool { return p.cmd != nil }

// PID returns the ID of the process, which must be running.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Kill sends SIGKILL and waits for the process to exit. It does nothing if the process is stopped.
func (p *Process) Kill() error { return p.end(syscall.SIGKILL) }

// Stop sends SIGTERM and waits for the process to exit. After 30 s it kills the process and returns an error. It does
// nothing if the process is stopped.
func (p *Process) Stop() error { return p.end(syscall.SIGTERM) }

// Terminate stops a running process as a kubelet does: it sends SIGTERM, and SIGKILL after the grace period.
func (p *Process) Terminate(grace time.Duration) error {
	running := p.cmd.Process
	defer time.AfterFunc(grace, func() { _ = running.Kill() }).Stop()
	return p.Stop()
}

// Freeze sends SIGSTOP, so the process hangs with its connections open. Use Thaw or Kill to end that.
func (p *Process) Freeze() error {
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return fmt.Errorf("freeze %s: %w", p.name, err)
	}
	return nil
}

// Thaw resumes a frozen process.
func (p *Process) Thaw() error { return p.cmd.Process.Signal(syscall.SIGCONT) }

func (p *Process) end(signal os.Signal) error {
	if p.cmd == nil {
		return nil
	}
	cmd := p.cmd
	p.cmd = nil
	if err := cmd.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("end %s: %w", p.name, err)
	}
	late := time.AfterFunc(stopTimeout, func() { _ = cmd.Process.Kill() })
	_ = cmd.Wait() // the exit status is irrelevant
	if !late.Stop() {
		return fmt.Errorf("%s did not end within %s and was killed", p.name, stopTimeout)
	}
	return nil
}
