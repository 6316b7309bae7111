// Command garage-operator runs Garage clusters on Kubernetes by reconciling GarageClusters and GarageNodes.
//
//	garage-operator [flags]        run the operator
//	garage-operator check URL      exit with code 0 if the URL returns HTTP 200
//
// Recoveries and replication factor migrations run these subcommands in short-lived Pods:
//
//	garage-operator reset-data-layout METADATA DIR...  let Garage start on an empty data directory
//	garage-operator check-identity METADATA ID...      fail if the metadata belongs to one of the lost nodes
//	garage-operator probe-metadata METADATA ID         fail unless the directory has a layout and is writable
//	garage-operator purge-cluster-layout METADATA ID   rename the layout file, once for each ID
//
// The subcommands that flush a node key and repair a metadata database are documented in package metadatadir,
// those that list block files in package diskscan, and the check of existing volumes in package volumecheck.
// Package launcher has the two that start Garage with a higher limit of open files.
package main

import (
	"context"
	"os"
	"runtime/debug"

	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

// gcPercent is half of Go's default. Most of the heap is long-lived cache, so collecting earlier saves much memory
// for little CPU time.
const gcPercent = 50

func main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	manager.Main("garage-operator", func(ctx context.Context, args []string) error {
		return operator.Run(ctx, args, clock.RealClock{})
	})
}
