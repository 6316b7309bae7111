// Command nats-jetstream-controller reconciles NatsConnections, JetStream resources, balancers and evacuations.
//
//	nats-jetstream-controller [flags]     run the controller
//	nats-jetstream-controller check URL   request URL once and exit 0 if it returns HTTP 200
package main

import (
	"context"
	"os"
	"runtime/debug"

	_ "golang.org/x/crypto/x509roots/fallback" // the image has no roots, and a server may have a public certificate

	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
)

// gcPercent is a quarter of Go's default. Most of the heap is long-lived cache, so collecting earlier saves much memory
// for little CPU time.
const gcPercent = 25

func main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	manager.Main("nats-jetstream-controller", run)
}

func run(ctx context.Context, args []string) error {
	program, err := controller.NewProgram(args)
	if err != nil {
		return err
	}
	return manager.Run(ctx, program)
}
