package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// k2vTimeout bounds the count of K2V items, for which SQLite reads every row of every table.
const k2vTimeout = 15 * time.Second

// A garageSource is a cluster whose buckets the current Job reads.
type garageSource struct {
	*sources.Cluster
	excludesK2V bool
}

// recordOmissions fits the task into its Secret, and lists in status.missing what the Job is not going to copy. That
// makes the backup Partial, and leaves the copies of the objects complete for retention and restores.
func (b *backup) recordOmissions(ctx context.Context, t *task.Task) {
	omitted := b.checkK2V(ctx)
	withoutRules := sources.FitSettings(t)
	for _, source := range b.garage {
		withoutRules = append(withoutRules, source.WithoutRules...)
	}

	for _, cluster := range t.Garage {
		for _, bucket := range cluster.Buckets {
			if slices.Contains(withoutRules, bucket.Name) {
				item := task.Item{Kind: task.Bucket, Source: cluster.Source, Name: bucket.Name}
				omitted = append(omitted, item.Failed("its settings are too large, and are left out. Remove some of its "+
					"CORS rules, lifecycle rules or aliases"))
			}
		}
	}
	b.Status.Missing = convertItems(omitted, v1alpha1.MaxItems)
}

// checkK2V sets the condition K2VLeftOut, and returns the sources whose K2V items are left out without consent.
func (b *backup) checkK2V(ctx context.Context) (omitted []task.Item) {
	ctx, cancel := context.WithTimeout(ctx, k2vTimeout)
	defer cancel()

	var found, unknown, excluded []string
	for _, source := range b.garage {
		name := source.Name.Name
		if source.excludesK2V {
			excluded = append(excluded, name)
			continue
		}

		all := task.Item{Kind: task.Bucket, Source: name, Name: task.Any}
		hasItems, err := source.HasK2VItems(ctx)
		if hasItems {
			found = append(found, name)
			omitted = append(omitted, all.Failed("K2V items were left out. The cluster has some, or had within about a "+
				"day. To accept that, set excludeK2V in this source of the schedule"))
		}
		if err != nil {
			unknown = append(unknown, name)
		}
		if err != nil && source.EnablesK2V() {
			omitted = append(omitted, all.Failed("any K2V items were left out. To accept that, set excludeK2V in this "+
				"source of the schedule. The cluster serves K2V, and %v", err))
		}
	}

	b.reportK2V(found, unknown, excluded)
	return omitted
}

// reportK2V sets the condition for the most important of the three lists of GarageClusters.
func (b *backup) reportK2V(found, unknown, excluded []string) {
	const condition = v1alpha1.ConditionK2VLeftOut
	switch {
	case len(found) > 0:
		b.SetCondition(condition, true, v1alpha1.ReasonItemsFound,
			fmt.Sprintf("The K2V items of %s were left out.", msgfmt.Names(found)))
	case len(unknown) > 0:
		b.SetConditions(metav1.Condition{
			Type: condition, Status: metav1.ConditionUnknown, Reason: v1alpha1.ReasonItemsNotCounted,
			Message: fmt.Sprintf("Any K2V items of %s were left out, and could not be counted.", msgfmt.Names(unknown)),
		})
	case len(excluded) > 0:
		b.SetCondition(condition, true, v1alpha1.ReasonItemsExcluded,
			fmt.Sprintf("The K2V items of %s were left out, as the schedule accepts.", msgfmt.Names(excluded)))
	default:
		b.RemoveConditions(condition)
	}
}

// failIfOmitted follows the Jobs' own failures, which matter more. Without one, status.missing has only omissions.
func (b *backup) failIfOmitted() {
	if b.hasFailure() || len(b.Status.Missing) == 0 {
		return
	}
	var omitted []task.Item
	for _, item := range b.Status.Missing {
		omitted = append(omitted, task.Item{
			Kind: task.Kind(item.Kind), Source: item.Source, Name: item.Name, Problem: item.Problem,
		})
	}
	b.Status.Failure = describe(&task.Failure{Reason: v1alpha1.ReasonDataLeftOut, Message: task.Problems(omitted)})
}
