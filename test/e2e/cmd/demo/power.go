//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// The clients have a node of their own, because they keep their records in memory. It is cordoned unless they start.
const clientNode = "node-4"

var serverNodes = []string{"node-0", "node-1", "node-2", "node-3"}

// startClients runs start while new Pods can only be scheduled on clientNode.
func startClients(
	ctx context.Context, e *framework.Env, start func() (*ledger.Client, error),
) (*ledger.Client, error) {
	set := func(verb string, nodes ...string) error {
		_, err := e.Kubectl(ctx, append([]string{verb}, nodes...)...)
		return err
	}
	if err := errors.Join(set("cordon", serverNodes...), set("uncordon", clientNode)); err != nil {
		return nil, err
	}
	load, err := start()
	return load, errors.Join(err, set("cordon", clientNode), set("uncordon", serverNodes...))
}

// cutPower cuts the power of all servers and operators under load, and waits until writes are acknowledged again.
func cutPower(ctx context.Context, e *framework.Env, system framework.System, in string, load *ledger.Client) error {
	logf("cutting the power of all four server nodes, which discards what was not flushed to disk")
	if err := e.CutAndRestore(ctx, system, in, serverNodes...); err != nil {
		return err
	}
	logf("the servers have restarted")
	before, err := load.Report(ctx)
	if err != nil {
		return err
	}
	return framework.Until(ctx, 2*time.Minute, "writes to resume", func(ctx context.Context) (bool, string) {
		now, err := load.Report(ctx)
		return now.Acknowledged >= before.Acknowledged+minimumWrites, fmt.Sprint(err)
	})
}
