package agent

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/backup/buckets"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// copyIn copies the destination's bucket, which is the source of a HoldfastCopy, into the task's one Garage bucket.
func (a *agent) copyIn(ctx context.Context) error {
	source, err := buckets.Connect(ctx, *a.Destination.S3, a.Destination.Bucket)
	if err != nil {
		return failure.Wrap(task.SourceFailed, err)
	}
	cluster := a.Garage[0]
	c := &buckets.Copy{
		CopyOptions: a.Copy, Slots: a.slots, Done: &a.done, Total: &a.total, Bytes: &a.copied,
		Source: source, From: a.Destination.Bucket,
		Target: buckets.NewClient(ctx, cluster.S3), To: cluster.Buckets[0].As,
	}

	notKept := make(chan string, 1)
	go func() { notKept <- c.NotKept(ctx) }()

	survey, err := c.Run(ctx)
	a.result.Begun = a.total.Load() > 0
	if survey != nil {
		survey.NotKept = <-notKept
		a.result.Comparison = &survey.Comparison
		a.result.Baseline = c.NextBaseline()
	}
	if failure.Reason(err) == task.WouldOverwrite {
		target := task.Item{Kind: task.Bucket, Source: cluster.Source, Name: c.To}
		a.result.Conflicts = []task.Item{target.Failed("%v", err)}
	}
	return failure.Wrap(task.SourceFailed, err)
}
