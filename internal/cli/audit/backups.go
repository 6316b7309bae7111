package audit

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// correctSchedule is the fix for a problem that names a schedule which does not work.
const correctSchedule = "Correct that schedule, and then take a backup."

type schedule = v1alpha1.HoldfastBackupSchedule

// workingSchedules returns the matching schedules that have no problem, and the problems of the others.
func (c cluster) workingSchedules(
	ctx context.Context, matches func(*schedule) bool,
) (working []schedule, problems string, err error) {
	var list v1alpha1.HoldfastBackupScheduleList
	err = c.list(ctx, &list)
	for _, one := range list.Items {
		if !matches(&one) {
			continue
		}

		unwatched, operatorsErr := c.checkWatched(ctx, "backup-controller", one.Namespace)
		err = cmp.Or(err, operatorsErr)
		broken, referenceErr := brokenReference(ctx, c.session, one)
		problem := cmp.Or(unwatched, broken, scheduleProblem(one))
		if problem != "" {
			problems += " " + problem
			continue
		}

		// This failed read matters only if the schedule seems to work.
		err = cmp.Or(err, referenceErr)
		working = append(working, one)
	}
	return working, strings.TrimSpace(problems), err
}

// brokenReference returns what would fail the next backup. The schedule's status shows a deleted Secret only after a
// resync, and a refused login only after that backup.
func brokenReference(ctx context.Context, reader client.Reader, one schedule) (string, error) {
	to := one.Spec.Destination
	for _, name := range []string{to.Encryption.SecretRef.Name, to.S3.CredentialsSecretRef.Name, to.S3.CASecretRef.Name} {
		if name == "" {
			continue
		}

		err := reader.Get(ctx, client.ObjectKey{Namespace: one.Namespace, Name: name}, &corev1.Secret{})
		if apierrors.IsNotFound(err) {
			return "Schedule " + one.Name + " needs Secret " + name + ", which does not exist.", nil
		}
		if err != nil {
			return "", err
		}
	}

	for _, source := range one.Status.Sources {
		if source.Kind != natsv1beta1.KindNatsConnection {
			continue
		}
		var connection natsv1beta1.NatsConnection
		key := client.ObjectKey{Namespace: cmp.Or(source.Namespace, one.Namespace), Name: source.Name}
		err := reader.Get(ctx, key, &connection)
		if client.IgnoreNotFound(err) != nil {
			return "", err
		}
		if apierrors.IsNotFound(err) || meta.IsStatusConditionFalse(connection.Status.Conditions, resource.ConditionReady) {
			return "Schedule " + one.Name + " needs NatsConnection " + key.String() + ", which is not Ready.", nil
		}
	}
	return "", nil
}

// scheduleProblem returns why the schedule's own spec and status show no usable backup, or "".
func scheduleProblem(one schedule) string {
	name := "Schedule " + one.Name
	state := one.Status
	// The status does not say which sources and destination the last backup had.
	isLaterEdit := func(entry metav1.ManagedFieldsEntry) bool {
		return state.LastVerified.StartedAt.Before(entry.Time) &&
			bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:spec"`))
	}

	switch {
	case one.Spec.Schedule == "" || one.Spec.Suspend:
		return name + " starts no backups."
	case state.LastVerified.StartedAt == nil || slices.ContainsFunc(one.ManagedFields, isLaterEdit):
		return fmt.Sprintf(`%s has no verified backup since it was last edited: run "kubectl holdfast backup %s -n %s".`,
			name, one.Name, one.Namespace)
	case meta.IsStatusConditionFalse(state.Conditions, v1alpha1.ConditionDestinationExternal):
		return name + " has a destination that can be lost with this Kubernetes cluster."
	case !meta.IsStatusConditionTrue(state.Conditions, v1alpha1.ConditionDestinationExternal):
		return name + " has a destination that the backup controller could not check. See its log."
	case meta.IsStatusConditionFalse(state.Conditions, v1alpha1.ConditionSourcesMatched):
		return name + " has a source or a pattern that selects nothing."
	case len(state.Waits) > 0: // such as for a backup that is overdue or has failed
		return msgfmt.Because(name+" is waiting", state.Waits[0].Cause)
	}
	return ""
}

func (c cluster) ownSchedules(ctx context.Context) (working []schedule, problems string, err error) {
	return c.workingSchedules(ctx, func(one *schedule) bool { return c.SourcesIn(ctx, c.session, one) != nil })
}

func (c cluster) fixOwnSchedules(ctx context.Context) string {
	_, problems, _ := c.ownSchedules(ctx)
	return when(problems != "", correctSchedule)
}

func (c cluster) identitySchedules(ctx context.Context) (working []schedule, problems string, err error) {
	return c.workingSchedules(ctx, func(one *schedule) bool {
		return one.Namespace == c.Namespace && one.Spec.Sources.Identities
	})
}

func (c cluster) fixIdentitySchedules(ctx context.Context) string {
	_, problems, _ := c.identitySchedules(ctx)
	return when(problems != "", correctSchedule)
}

func (c cluster) backups(ctx context.Context) (string, error) {
	if nats, isNATS := c.Object.(*natscluster.NatsCluster); isNATS && nats.Spec.JetStream == nil {
		return "", nil
	}
	working, problems, err := c.ownSchedules(ctx)
	return when(len(working) == 0, cmp.Or(problems, "No schedule backs it up.")), err
}

func (c cluster) identities(ctx context.Context) (string, error) {
	if nats, isNATS := c.Object.(*natscluster.NatsCluster); isNATS && nats.Spec.Auth == nil {
		return "", nil
	}
	working, problems, err := c.identitySchedules(ctx)
	const none = "No schedule backs up the generated keys and credentials of its namespace."
	return when(len(working) == 0, cmp.Or(problems, none)), err
}

// checkCopied names the streams or buckets without a verified copy. A stream that is in several accounts needs as many
// sources, because a backup knows its connection and not its account.
func (c cluster) checkCopied(ctx context.Context, kind task.Kind, names []string) (string, error) {
	working, problems, err := c.ownSchedules(ctx)
	copiedFrom := map[string]sets.Set[string]{}
	for _, one := range working {
		sources := c.SourcesIn(ctx, c.session, &one)
		for _, item := range one.Status.Copies {
			if item.Kind == string(kind) && item.StartedAt != nil && slices.Contains(sources, item.Source) {
				copiedFrom[item.Name] = copiedFrom[item.Name].Union(sets.New(one.Namespace + "/" + item.Source))
			}
		}
	}

	var uncovered []string
	for _, name := range names {
		_, hasSource := copiedFrom[name].PopAny() // each source covers one occurrence of the name
		if !hasSource {
			uncovered = append(uncovered, name)
		}
	}

	missing := affecting("No working schedule has a verified copy of", uncovered)
	return when(missing != "", strings.TrimSpace(missing+" "+problems)), err
}
