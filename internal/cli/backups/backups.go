// Package backups builds HoldfastRestores from the command line, and describes backups and restores. The backup
// controller does the work, so the plugin needs access to neither the destination nor the data.
package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
)

// Schedule returns the schedule with the name in the session's namespace.
func Schedule(ctx context.Context, s *kube.Session, name string) (*v1alpha1.HoldfastBackupSchedule, error) {
	schedule := &v1alpha1.HoldfastBackupSchedule{}
	err := s.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: name}, schedule)
	if apierrors.IsNotFound(err) {
		err = fmt.Errorf("schedule %q not found in namespace %s; to list the schedules, run: "+
			"kubectl holdfast backups -n %s", name, s.Namespace, s.Namespace)
	}
	return schedule, err
}

// NewBackup returns a backup of the schedule that has not been created yet.
func NewBackup(schedule *v1alpha1.HoldfastBackupSchedule) *v1alpha1.HoldfastBackup {
	return &v1alpha1.HoldfastBackup{
		ObjectMeta: metav1.ObjectMeta{Namespace: schedule.Namespace, GenerateName: schedule.Name + "-"},
		Spec:       v1alpha1.HoldfastBackupSpec{ScheduleName: schedule.Name},
	}
}

// NewRestore returns a restore from the schedule's destination that has not been created yet. Each of streams and
// buckets has the form SOURCE/NAME[=NEW], in which NAME can be a pattern. Without any, it restores everything.
func NewRestore(
	schedule *v1alpha1.HoldfastBackupSchedule, streams, buckets []string,
) (*v1alpha1.HoldfastRestore, error) {
	restore := &v1alpha1.HoldfastRestore{
		ObjectMeta: metav1.ObjectMeta{Namespace: schedule.Namespace, GenerateName: schedule.Name + "-"},
		Spec:       v1alpha1.HoldfastRestoreSpec{ScheduleName: schedule.Name},
	}

	nats, natsErr := parseTargets(streams)
	garage, garageErr := parseTargets(buckets)
	if err := errors.Join(natsErr, garageErr); err != nil {
		return nil, err
	}

	for _, t := range nats {
		restore.Spec.NATS = append(restore.Spec.NATS, v1alpha1.NATSTarget{
			ConnectionRef: reference(schedule, t.source, natsv1beta1.KindNatsConnection),
			Streams:       t.selection,
			Rename:        t.rename,
		})
	}

	for _, t := range garage {
		restore.Spec.Garage = append(restore.Spec.Garage, v1alpha1.GarageTarget{
			ClusterRef: reference(schedule, t.source, v1beta2.KindGarageCluster),
			Buckets:    t.selection,
			Rename:     t.rename,
		})
	}
	return restore, nil
}

// reference returns the schedule's own reference to a source, which can be in another namespace.
func reference(schedule *v1alpha1.HoldfastBackupSchedule, name, kind string) v1alpha1.ObjectReference {
	for _, source := range schedule.Status.Sources {
		if source.Name == name && source.Kind == kind {
			return source.ObjectReference
		}
	}
	return v1alpha1.ObjectReference{Name: name}
}

type target struct {
	source    string
	selection v1alpha1.Selection
	rename    []v1alpha1.Rename
}

// parseTargets groups values of the form SOURCE/NAME[=NEW] by source.
func parseTargets(values []string) (targets []target, err error) {
	for _, value := range values {
		source, rest, _ := strings.Cut(value, "/")
		name, to, renamed := strings.Cut(rest, "=")
		isInvalidRename := renamed && (to == "" || strings.ContainsAny(name, "*?"))
		if source == "" || name == "" || isInvalidRename {
			return nil, fmt.Errorf("%q is neither SOURCE/PATTERN nor SOURCE/NAME=NEW; SOURCE is the name of the "+
				"NatsConnection or GarageCluster, as in demo/ORDERS", value)
		}

		i := slices.IndexFunc(targets, func(t target) bool { return t.source == source })
		if i < 0 {
			i = len(targets)
			targets = append(targets, target{source: source})
		}
		targets[i].selection.Include = append(targets[i].selection.Include, name)
		if renamed {
			targets[i].rename = append(targets[i].rename, v1alpha1.Rename{From: name, To: to})
		}
	}
	return targets, nil
}

// ParseRestore returns a new restore with the spec of a manifest. Its name is generated, so that the file can be used
// again. It ignores the manifest's annotations, because an acknowledgement is valid for one object only.
func ParseRestore(manifest []byte, namespace string) (*v1alpha1.HoldfastRestore, error) {
	var kind metav1.TypeMeta
	if err := yaml.Unmarshal(manifest, &kind); err != nil || kind.Kind != v1alpha1.KindRestore {
		return nil, errors.New("the file must start with a " + v1alpha1.KindRestore)
	}

	var parsed v1alpha1.HoldfastRestore
	if err := yaml.UnmarshalStrict(manifest, &parsed); err != nil {
		return nil, err
	}
	if parsed.Namespace != "" && parsed.Namespace != namespace {
		return nil, fmt.Errorf("the manifest is for another namespace: add -n %s", parsed.Namespace)
	}

	prefix := cmp.Or(parsed.Name, "restore") + "-"
	return &v1alpha1.HoldfastRestore{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: prefix, Labels: parsed.Labels},
		Spec:       parsed.Spec,
	}, nil
}

// ItemName returns SOURCE/NAME.
func ItemName(item v1alpha1.Item) string { return item.Source + "/" + item.Name }

// Unaccepted returns the names of the conflicts that accepted does not list. If a stream and a bucket have the same
// name, each is listed as KIND/SOURCE/NAME.
func Unaccepted(conflicts []v1alpha1.Item, accepted []string) (names []string) {
	for _, item := range conflicts {
		name := ItemName(item)
		isNamesake := func(other v1alpha1.Item) bool { return other.Kind != item.Kind && ItemName(other) == name }
		if slices.ContainsFunc(conflicts, isNamesake) {
			name = strings.ToLower(item.Kind) + "/" + name
		}
		if !slices.Contains(accepted, name) {
			names = append(names, name)
		}
	}
	return names
}
