package agent

import (
	"context"
	"log/slog"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/backup/buckets"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/streams"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A copier writes the files of one item. It returns nil if the item was deleted.
type copier func(context.Context, *repository.Draft, repository.Item) (*repository.Item, error)

func (a *agent) backup(ctx context.Context) error {
	var items []task.Item
	var copiers []copier
	if a.Identities != nil {
		items = append(items, *a.Identities)
		copiers = append(copiers, storeIdentities)
	}

	for _, source := range a.NATS {
		var names []string
		client, err := streams.Dial(ctx, source.Connection)
		if err == nil {
			defer client.Close()
			client.SetDamagedReplicas(source.Damaged, source.Suspected)
			names, err = client.Names(ctx)
		}
		a.fail(task.Item{Kind: task.Stream, Source: source.Source, Name: task.Any}, err)
		for _, name := range names {
			if !source.Select.Matches(name) {
				continue
			}
			items = append(items, task.Item{Kind: task.Stream, Source: source.Source, Name: name})
			copiers = append(copiers, client.Backup)
		}
	}

	for _, source := range a.Garage {
		client := buckets.NewClient(ctx, source.S3)
		for _, b := range source.Buckets {
			items = append(items, task.Item{Kind: task.Bucket, Source: source.Source, Name: b.Name, Settings: b.Settings})
			copiers = append(copiers, func(ctx context.Context, d *repository.Draft, item repository.Item) (
				*repository.Item, error,
			) {
				item.HasGap = b.PartlyDeleted
				item.Unfinished = b.Unfinished != ""
				copied, err := client.Backup(ctx, d, a.slots, item)
				if b.Unfinished != "" {
					copied.MarkUnfinished(b.Unfinished)
				}
				return &copied, err
			})
		}
	}

	draft, err := a.repo.Begin(ctx, a.Task, slices.Concat(items, a.result.Missing))
	if err != nil {
		return err
	}

	err = a.each(ctx, items, func(i int) error { return a.commit(ctx, draft, items[i], copiers[i]) })
	if err != nil {
		return err
	}
	return draft.End(ctx, a.result.Missing)
}

// commit adds a copy of the item to the run. It returns an error unless that copy is complete.
func (a *agent) commit(ctx context.Context, draft *repository.Draft, name task.Item, write copier) error {
	name.Run = a.Run
	blank := repository.Item{Summary: repository.Summary{Item: name}}
	item, err := write(ctx, draft, blank)
	if failure.IsFull(err) { // the other items and the next run need room
		discardErr := draft.Discard(ctx, blank)
		slog.Info("Discarding the unfinished copy", "item", name, "error", discardErr)
	}
	if err != nil {
		return err
	}
	if item == nil { // it was deleted at the source
		return nil
	}

	if err := draft.Commit(ctx, *item); err != nil {
		return err
	}
	slog.Info("Copied", "item", name, "entries", item.Entries, "bytes", item.Bytes)
	a.succeed(item.Item)
	if item.Unfinished {
		err = failure.New(task.NotRestored, "%s", item.Problem)
	} else if item.IsIncomplete() {
		err = failure.New(task.SourceFailed, "%s", item.Problem)
	}
	return err
}
