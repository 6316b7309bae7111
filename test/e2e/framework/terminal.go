//go:build linux

package framework

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// commandTimeout ends a command that has no timeout of its own. It covers the retirement of a site, which drains one
// node after the other.
const commandTimeout = 90 * time.Minute

// keepVariables precedes each command. It loads the variables of the earlier commands, and saves them afterwards.
const keepVariables = `set -a; . "$HOME/.variables"; trap 'export -p >"$HOME/.variables"' EXIT` + "\n"

// A Terminal runs commands as the reader of a guide does: in bash, with kubectl and the plugin, and with a current
// namespace of its own. Variables and background jobs last until the test ends.
type Terminal struct {
	// Dir is the working directory and the home directory. Programs in it are on PATH.
	Dir string
	// Input is what the reader types when a command asks a question.
	Input string

	t       *testing.T
	ctx     context.Context
	kubectl string
}

// OpenTerminal returns a terminal in the test's namespace.
func (f *Test) OpenTerminal() *Terminal {
	f.Helper()
	return f.NewTerminal(f.Context(), f.T, f.Namespace)
}

// NewTerminal builds the plugin, and returns a terminal whose commands end with ctx.
func (e *Env) NewTerminal(ctx context.Context, t *testing.T, namespace string) *Terminal {
	t.Helper()
	term := &Terminal{Dir: t.TempDir(), t: t, ctx: ctx, kubectl: e.kubectl}
	must.Return(e.BuildPlugin(ctx, term.Dir))(t)
	term.WriteFile(".variables", "")
	term.WriteFile(".kubeconfig", string(must.Return(os.ReadFile(e.kubeconfig))(t)))
	term.Run("kubectl config set-context --current --namespace " + namespace)
	return term
}

// WriteFile creates or replaces a file in the working directory.
func (term *Terminal) WriteFile(name, content string) {
	term.t.Helper()
	must.Succeed(term.t, os.WriteFile(filepath.Join(term.Dir, name), []byte(content), 0o600))
}

// Follow runs the commands of a section, and returns their output. replace holds pairs of old and new text. Each
// command must succeed, except for "kubectl holdfast status", whose exit code describes the cluster.
func (term *Terminal) Follow(section Page, replace ...string) string {
	term.t.Helper()
	var outputs strings.Builder
	for _, command := range section.Commands() {
		output, err := term.Try(strings.NewReplacer(replace...).Replace(command))
		if !strings.HasPrefix(command, "kubectl holdfast status") || strings.Contains(command, "\n") {
			must.Succeed(term.t, err)
		}
		outputs.WriteString(output)
	}
	return outputs.String()
}

// Run is like Try, but fails the test unless the command succeeds.
func (term *Terminal) Run(command string) string {
	term.t.Helper()
	output, err := term.Try(command)
	must.Succeed(term.t, err)
	return output
}

// Try runs a command or a script, which stops at the first failure. It logs and returns stdout and stderr together.
func (term *Terminal) Try(command string) (string, error) {
	t := term.t
	t.Helper()
	ctx, cancel := context.WithTimeout(term.ctx, commandTimeout)
	defer cancel()

	// Unlike a pipe, a file does not make the test wait for a background job.
	log := must.Return(os.CreateTemp(term.Dir, ".output"))(t)
	defer log.Close()

	shell := exec.CommandContext(ctx, "bash", "-ec", keepVariables+command)
	shell.Dir = term.Dir
	shell.Env = []string{
		"HOME=" + term.Dir, "KUBECONFIG=" + filepath.Join(term.Dir, ".kubeconfig"),
		"XDG_CONFIG_HOME=" + filepath.Join(term.Dir, ".config"), // the nats CLI ignores HOME
		"PATH=" + term.Dir + ":" + filepath.Dir(term.kubectl) + ":" + os.Getenv("PATH"),
	}
	shell.Stdin = strings.NewReader(term.Input + "\n")
	shell.Stdout = log
	shell.Stderr = log
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	started := time.Now()
	t.Logf("%s $ %s", started.Format(time.TimeOnly), command)
	must.Succeed(t, shell.Start())
	err := shell.Wait()
	if group := -shell.Process.Pid; syscall.Kill(group, 0) == nil { // a background job is still running
		t.Cleanup(func() { _ = syscall.Kill(group, syscall.SIGKILL) })
	}

	output := string(must.Return(os.ReadFile(log.Name()))(t))
	t.Logf("after %s:\n%s", time.Since(started).Round(time.Second), output)
	return output, err
}
