package commands

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// Act executes the request on all members concurrently and returns their joined errors. The caller must first record
// the start of the operation in status.
func Act(ctx context.Context, clientFor func(node string) (API, error), request Request, members []string) error {
	errs := make([]error, len(members))
	var wait sync.WaitGroup
	for i, member := range members {
		wait.Go(func() {
			api, err := clientFor(member)
			if err == nil {
				err = runOnNode(ctx, api, request)
			}
			if err != nil {
				errs[i] = fmt.Errorf("%s: %w", member, err)
			}
		})
	}

	wait.Wait()
	return errors.Join(errs...)
}

func runOnNode(ctx context.Context, api API, request Request) error {
	switch {
	case request.Snapshot:
		return writeSnapshot(ctx, api)
	case request.Repair != "":
		return launch(ctx, api, request.Repair)
	}

	connections, err := api.ConnectClusterNodes(ctx, request.Peers...)
	errs := []error{err}
	for i, connection := range connections {
		if !connection.Connected {
			errs = append(errs, fmt.Errorf("%.80s: %s", request.Peers[i], connection.Problem))
		}
	}
	return errors.Join(errs...)
}

// snapshotTimeout bounds how long a reconcile waits for a snapshot. Garage finishes it even if the client disconnects.
const snapshotTimeout = 30 * time.Second

func writeSnapshot(ctx context.Context, api API) error {
	within, stop := context.WithTimeout(ctx, snapshotTimeout)
	defer stop()

	_, err := api.CreateMetadataSnapshot(within)
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("the snapshot is still running after %s and continues in the background; "+
			"check metadataSnapshotsDir, by default on the data volume, before requesting another, "+
			"because Garage keeps only two",
			snapshotTimeout)
	}
	return err
}

// launch starts a repair unless one of the same kind is running.
func launch(ctx context.Context, api API, repair adminapi.Repair) error {
	if name, starts := repair.Worker(); starts {
		workers, err := api.ListWorkers(ctx)
		if err != nil {
			return err
		}
		for _, worker := range workers.Value {
			if worker.Name == name && worker.State != adminapi.WorkerDone {
				return nil
			}
		}
	}

	_, err := api.LaunchRepairOperation(ctx, repair)
	return err
}
