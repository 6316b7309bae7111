// Command garage-operator runs Garage clusters on Kubernetes by reconciling GarageClusters and GarageNodes.
//
//	garage-operator [flags]        run the operator
//	garage-operator check URL      exit with code 0 if the URL returns HTTP 200
//	garage-operator blocks DIR...  count the blocks in data directories (used by a drain's disk-scan Pod)
//
// Recovery Pods use two more subcommands:
//
//	garage-operator reset-data-layout METADATA DIR...  let Garage start on an empty data directory
//	garage-operator check-identity METADATA ID...      fail if the metadata belongs to one of the lost nodes
package main

import (
	"context"

	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

func main() {
	manager.Main("garage-operator", func(ctx context.Context, args []string) error {
		return operator.Run(ctx, args, clock.RealClock{})
	})
}
