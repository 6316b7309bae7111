package audit

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

type schedule = v1alpha1.HoldfastBackupSchedule

// workingSchedules returns the matching schedules that have no problem. If there is none, it explains why.
func (c cluster) workingSchedules(
	ctx context.Context, matches func(*schedule) bool,
) (working []schedule, problem string, err error) {
	var list v1alpha1.HoldfastBackupScheduleList
	var problems []string
	err = c.list(ctx, &list)
	for _, one := range list.Items {
		if !matches(&one) {
			continue
		}
		unwatched, unknown := c.unwatched(ctx, "backup-controller", one.Namespace)
		err = cmp.Or(err, unknown)
		if problem := cmp.Or(unwatched, scheduleProblem(one)); problem != "" {
			problems = append(problems, problem)
		} else {
			working = append(working, one)
		}
	}
	return working, when(len(working) == 0, cmp.Or(strings.Join(problems, " "), "No schedule backs it up.")), err
}

func scheduleProblem(one schedule) string {
	name, state := "Schedule "+one.Name, one.Status
	// The status does not say which sources and destination the last backup had.
	isLaterEdit := func(entry metav1.ManagedFieldsEntry) bool {
		return state.LastVerified.StartedAt.Before(entry.Time) &&
			bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:spec"`))
	}
	switch {
	case one.Spec.Schedule == "" || one.Spec.Suspend:
		return name + " starts no backups."
	case state.LastVerified.StartedAt == nil || slices.ContainsFunc(one.ManagedFields, isLaterEdit):
		return name + " has no verified backup since it was last edited."
	case !meta.IsStatusConditionTrue(state.Conditions, v1alpha1.ConditionDestinationExternal):
		return name + " has a destination that can be lost with this Kubernetes cluster."
	case meta.IsStatusConditionFalse(state.Conditions, v1alpha1.ConditionSourcesMatched):
		return name + " has a source or a pattern that selects nothing."
	case len(state.Waits) > 0: // such as for a backup that is overdue or has failed
		return msgfmt.Because(name+" is waiting", state.Waits[0].Cause)
	}
	return ""
}

func (c cluster) ownSchedules(ctx context.Context) (working []schedule, problem string, err error) {
	return c.workingSchedules(ctx, func(one *schedule) bool { return c.SourcesIn(ctx, c.session, one) != nil })
}

func (c cluster) backups(ctx context.Context) (string, error) {
	if nats, isNATS := c.Object.(*natscluster.NatsCluster); isNATS && nats.Spec.JetStream == nil {
		return "", nil
	}
	_, problem, err := c.ownSchedules(ctx)
	return problem, err
}

func (c cluster) identities(ctx context.Context) (string, error) {
	if nats, isNATS := c.Object.(*natscluster.NatsCluster); isNATS && nats.Spec.Auth == nil {
		return "", nil
	}
	working, _, err := c.workingSchedules(ctx, func(one *schedule) bool {
		return one.Namespace == c.Namespace && one.Spec.Sources.Identities
	})
	return when(len(working) == 0, "No backup has the generated keys and credentials of its namespace."), err
}

// uncopied names the streams or buckets without a verified copy. A stream that is in several accounts needs as many
// sources, because a backup knows its connection and not its account.
func (c cluster) uncopied(ctx context.Context, kind task.Kind, names []string) (string, error) {
	working, _, err := c.ownSchedules(ctx)
	copiedFrom := map[string]sets.Set[string]{}
	for _, one := range working {
		sources := c.SourcesIn(ctx, c.session, &one)
		for _, item := range one.Status.Copies {
			if item.Kind == string(kind) && item.StartedAt != nil && slices.Contains(sources, item.Source) {
				copiedFrom[item.Name] = copiedFrom[item.Name].Union(sets.New(one.Namespace + "/" + item.Source))
			}
		}
	}
	return affecting("No schedule reports a verified copy of", slices.DeleteFunc(names, func(name string) bool {
		_, found := copiedFrom[name].PopAny()
		return found
	})), err
}
