// Command rook-osd-controller replaces the disk of a Rook OSD and keeps the OSD's ID.
//
//	rook-osd-controller [flags]     run the controller
//	rook-osd-controller check URL   request URL once and exit 0 if it returns HTTP 200
//	rook-osd-controller install     copy this binary into a Job's Pod, where it runs as the agent
package main

import (
	"context"
	"os"

	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/controller"
)

func main() { manager.Main(controller.Owner, run) }

func run(ctx context.Context, args []string) error {
	if agent.Handles(os.Args) {
		return agent.Main(ctx, os.Args)
	}

	program, err := controller.NewProgram(args)
	if err != nil {
		return err
	}
	return manager.Run(ctx, program)
}
