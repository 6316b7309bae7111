//go:build linux

package framework

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// commandTimeout ends a command that has no timeout of its own.
const commandTimeout = 45 * time.Minute

// keepVariables precedes each command. It loads the variables of the earlier commands, and saves them afterwards.
const keepVariables = `set -a; . "$HOME/.variables"; trap 'export -p >"$HOME/.variables"' EXIT` + "\n"

// A Terminal runs commands as the reader of a guide does: in bash, with kubectl and the plugin, and with the test's
// namespace as the current one. Variables and background jobs last until the test ends.
type Terminal struct {
	// Dir is the working directory and the home directory. Programs in it are on PATH.
	Dir string
	// Input is what the reader types when a command asks a question.
	Input string

	test *Test
}

// OpenTerminal builds the plugin, and returns a terminal with a kubeconfig of its own.
func (f *Test) OpenTerminal() *Terminal {
	f.Helper()
	term := &Terminal{Dir: f.TempDir(), test: f}
	must.Return(f.BuildPlugin(f.Context(), term.Dir))(f.T)
	term.WriteFile(".variables", "")
	term.WriteFile(".kubeconfig", string(must.Return(os.ReadFile(f.kubeconfig))(f.T)))
	term.Run("kubectl config set-context --current --namespace " + f.Namespace)
	return term
}

// WriteFile creates or replaces a file in the working directory.
func (term *Terminal) WriteFile(name, content string) {
	term.test.Helper()
	term.test.Must(os.WriteFile(filepath.Join(term.Dir, name), []byte(content), 0o600))
}

// Run is like Try, but fails the test unless the command succeeds.
func (term *Terminal) Run(command string) string {
	term.test.Helper()
	output, err := term.Try(command)
	term.test.Must(err)
	return output
}

// Try runs a command or a script, which stops at the first failure. It logs and returns stdout and stderr together.
func (term *Terminal) Try(command string) (string, error) {
	f := term.test
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), commandTimeout)
	defer cancel()

	// Unlike a pipe, a file does not make the test wait for a background job.
	log := must.Return(os.CreateTemp(term.Dir, ".output"))(f.T)
	defer log.Close()

	shell := exec.CommandContext(ctx, "bash", "-ec", keepVariables+command)
	shell.Dir = term.Dir
	shell.Env = []string{
		"HOME=" + term.Dir, "KUBECONFIG=" + filepath.Join(term.Dir, ".kubeconfig"),
		"PATH=" + term.Dir + ":" + filepath.Dir(f.kubectl) + ":" + os.Getenv("PATH"),
	}
	shell.Stdin = strings.NewReader(term.Input + "\n")
	shell.Stdout = log
	shell.Stderr = log
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	started := time.Now()
	f.Logf("%s $ %s", started.Format(time.TimeOnly), command)
	f.Must(shell.Start())
	err := shell.Wait()
	if group := -shell.Process.Pid; syscall.Kill(group, 0) == nil { // a background job is still running
		f.Cleanup(func() { _ = syscall.Kill(group, syscall.SIGKILL) })
	}

	output := string(must.Return(os.ReadFile(log.Name()))(f.T))
	f.Logf("after %s:\n%s", time.Since(started).Round(time.Second), output)
	return output, err
}
