//go:build linux

package framework

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// BuildPlugin builds kubectl-holdfast in dir, and returns a function that prepares its commands for the cluster.
func (e *Env) BuildPlugin(ctx context.Context, dir string) (func(context.Context, ...string) *exec.Cmd, error) {
	program := filepath.Join(dir, "kubectl-holdfast")
	build := exec.CommandContext(ctx, "go", "build", "-ldflags", "-s -w", "-o", program, "./cmd/kubectl-holdfast")
	build.Dir = e.Box.Root
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building the plugin: %w\n%s", err, out)
	}
	return func(ctx context.Context, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Env = append(os.Environ(), "KUBECONFIG="+e.Cluster.Kubeconfig())
		return cmd
	}, nil
}
