// Package process runs one server on this machine, for tests that must see what it really does.
package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// patience is how long a process may take to end.
const patience = 30 * time.Second

// Process is a server's: it can be ended and started again. The zero value runs nothing.
type Process struct {
	name string
	cmd  *exec.Cmd
}

// Start starts the process, and does not wait for it to answer. What it says is added to the file log, and errors call it
// by name. It dies with the process that started it.
func (p *Process) Start(name, log string, command ...string) error {
	file, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the log of %s: %w", name, err)
	}
	defer func() { _ = file.Close() }()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = file, file
	cmd.SysProcAttr = DieWithParent()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	p.name, p.cmd = name, cmd
	return nil
}

// Running says whether the process was started and not ended.
func (p *Process) Running() bool { return p.cmd != nil }

// Kill ends the process as a power loss would, and returns when it is gone. It does nothing when none runs.
func (p *Process) Kill() error { return p.end(syscall.SIGKILL) }

// Stop ends the process cleanly, and returns when it is gone. It does nothing when none runs, and fails when the process
// had to be killed after 30 s.
func (p *Process) Stop() error { return p.end(syscall.SIGTERM) }

// Freeze stops the process where it is: it answers nobody, and its connections stay open. Only Kill ends it then.
func (p *Process) Freeze() error {
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return fmt.Errorf("freeze %s: %w", p.name, err)
	}
	return nil
}

func (p *Process) end(signal os.Signal) error {
	if p.cmd == nil {
		return nil
	}
	cmd := p.cmd
	p.cmd = nil
	if err := cmd.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("end %s: %w", p.name, err)
	}
	late := time.AfterFunc(patience, func() { _ = cmd.Process.Kill() })
	_ = cmd.Wait() // an error only says how it ended
	if !late.Stop() {
		return fmt.Errorf("%s did not end within %s and was killed", p.name, patience)
	}
	return nil
}
