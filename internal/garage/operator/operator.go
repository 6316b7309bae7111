// Package operator parses the flags of garage-operator and starts its controllers.
package operator

import (
	"context"
	"errors"
	"os"

	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/launcher"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/metadatadir"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

// Run runs garage-operator with the given command-line arguments until ctx ends.
func Run(ctx context.Context, args []string, clock clock.PassiveClock) error {
	switch {
	case launcher.Handles(args):
		return launcher.Run(args)
	case len(args) > 1 && diskscan.IsScan(args[0]):
		return report(diskscan.RunInPod(ctx, args))
	case len(args) > 1 && args[0] == diskscan.SidecarCommand:
		return diskscan.Serve(ctx, args[1:])
	case len(args) == 2 && args[0] == volumecheck.Task:
		return report(volumecheck.Run(args[1]))
	case len(args) > 2 && lostnode.Tasks[args[0]] != nil:
		return lostnode.Tasks[args[0]](ctx, args[1], args[2:])
	case len(args) == 3 && replicationfactor.Tasks[args[0]] != nil:
		return replicationfactor.Tasks[args[0]](ctx, args[1], args[2])
	}

	output, err := metadatadir.Run(args)
	if errors.Is(err, metadatadir.ErrNoTask) {
		return runControllers(ctx, args, clock)
	}
	writeErr := os.WriteFile(terminationLog, []byte(output), 0o600)
	return errors.Join(err, writeErr)
}

func runControllers(ctx context.Context, args []string, clock clock.PassiveClock) error {
	program, err := NewProgram(args)
	if err != nil {
		return err
	}
	program.Clusters.Clock = clock
	return manager.Run(ctx, program)
}

const terminationLog = "/dev/termination-log"

// report writes the output of a successful task as the container's termination message.
func report(output string, err error) error {
	if err != nil {
		return err
	}
	return os.WriteFile(terminationLog, []byte(output), 0o600)
}
