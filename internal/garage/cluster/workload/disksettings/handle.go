package disksettings

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// The data keys of a management handle's record.
const (
	keyClusterUID = "clusterUID"
	keyLostNodes  = "lostNodes"
)

// SyncHandle keeps the lost nodes of a management handle, which has no disks, in a ConfigMap that outlives it. It ends
// the reconcile if it has restored the status from the record of an earlier GarageCluster.
func SyncHandle(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) outcome.Outcome {
	restored, err := syncHandle(ctx, env, cluster)
	if err != nil {
		return step.Fail(cluster, fmt.Errorf("keeping the record of lost nodes: %w", err))
	}
	if !restored {
		return outcome.Continue()
	}
	env.Events.Action(cluster, nil, "HistoryRestored", "Restore", "Restored the lost nodes of an earlier GarageCluster")
	return outcome.Retry(step.WhenActed, "the status was restored")
}

func syncHandle(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (restored bool, err error) {
	record := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
		Namespace: cluster.Namespace,
		Name:      cluster.Name + "-lost-nodes",
	}}
	if err := env.Live.Get(ctx, client.ObjectKeyFromObject(record), record); client.IgnoreNotFound(err) != nil {
		return false, err
	}

	isOwn := env.Applier.Identity(cluster).Relation(cluster, record) != owner.Unrelated
	if isOwn && record.Data[keyClusterUID] != string(cluster.UID) {
		restored, err := restoreHandle(ctx, env, cluster, record)
		if err != nil {
			return false, err
		}
		if restored {
			return true, nil
		}
	}

	switch {
	case len(cluster.Status.LostNodes) == 0:
		return false, nil
	case record.UID != "" && !isOwn:
		return false, &apply.ForeignError{Kind: "ConfigMap", Namespace: record.Namespace, Name: record.Name}
	}
	return false, recordHandle(ctx, env, cluster, record)
}

// restoreHandle adds the lost nodes in the record to the cluster's status, and reports whether any were missing.
func restoreHandle(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, record *corev1.ConfigMap,
) (restored bool, err error) {
	var lost []v1beta2.LostNode
	if err := json.Unmarshal([]byte(record.Data[keyLostNodes]), &lost); err != nil {
		return false, fmt.Errorf("correct key %s of ConfigMap %s: %w", keyLostNodes, record.Name, err)
	}

	next := cluster.DeepCopy()
	addLost(next, lost)
	if len(next.Status.LostNodes) == len(cluster.Status.LostNodes) {
		return false, nil
	}
	if err := env.Client.Status().Update(ctx, next); err != nil {
		return false, err
	}

	next.DeepCopyInto(cluster)
	return true, nil
}

// recordHandle creates or updates the record, unless it is current.
func recordHandle(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, record *corev1.ConfigMap) error {
	lost, err := json.Marshal(historyOf(cluster).Lost)
	if err != nil {
		return err
	}

	data := map[string]string{keyClusterUID: string(cluster.UID), keyLostNodes: string(lost)}
	if maps.Equal(data, record.Data) {
		return nil
	}

	fill := func(next *corev1.ConfigMap) {
		next.Data = data
		env.Applier.Identity(cluster).Mark(next)
	}
	if record.UID != "" {
		return apply.Edit(ctx, env.Client, record, fill)
	}

	fill(record)
	return env.Client.Create(ctx, record)
}
