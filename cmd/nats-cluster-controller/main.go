// Command nats-cluster-controller reconciles NatsCluster resources.
//
//	nats-cluster-controller [flags]            run the controller
//	nats-cluster-controller check URL          request URL once and exit 0 if it returns HTTP 200
//	nats-cluster-controller check-store FILE   exit 0 if a server with this configuration can start on its volume
//	nats-cluster-controller scrub-store        serve the controller's requests to scan a server's files
//	nats-cluster-controller scan-store         run one such scan
package main

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
)

func main() { manager.Main("nats-cluster-controller", run) }

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 2 && args[0] == storecheck.Command:
		return storecheck.Check(ctx, "/", args[1])
	case len(args) == 1 && args[0] == agent.Command:
		return agent.Serve(ctx)
	case len(args) == 1 && args[0] == agent.ScanCommand:
		return agent.ScanOnce(ctx)
	}

	program, err := controller.NewProgram(args)
	if err != nil {
		return err
	}
	defer program.Close()
	return manager.Run(ctx, program)
}
