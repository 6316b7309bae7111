//go:build linux

package main

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

const (
	garageNamespace = "demo-garage"
	// minimumWrites is the number of acknowledged writes needed for a meaningful result.
	minimumWrites = 100
	// drainTimeout allows for a late table sync, and for the delays of Garage's block deletion.
	drainTimeout = garageenv.TableSyncTimeout + 15*time.Minute
)

var garageSystem = framework.GarageQuick()

// garageNodes has GarageNodes by name.
type garageNodes = map[string]v1beta1.GarageNode

// garageChange is one change of the GarageCluster and its observed result.
type garageChange struct {
	name string
	// joins and leaves, if set, name the Kubernetes Node that must get or lose its pool member.
	joins, leaves string
	// restarted is true if every Pod must be replaced.
	restarted bool

	before, after garageNodes
}

// wantedNodes returns the number of GarageNodes that the change must end with.
func (a *garageChange) wantedNodes() int {
	switch {
	case a.joins != "":
		return len(a.before) + 1
	case a.leaves != "":
		return len(a.before) - 1
	}
	return len(a.before)
}

// apply calls start, and watches the GarageCluster until the change is complete.
func (a *garageChange) apply(
	ctx context.Context, e garageenv.Env, namespace string, load *ledger.Client, start func() error,
) (err error) {
	a.before, err = e.Nodes(ctx, namespace)
	if err != nil {
		return err
	}
	if err := load.Mark(ctx, a.name); err != nil {
		return err
	}
	if err := start(); err != nil {
		return err
	}

	within := 8 * time.Minute
	if a.leaves != "" {
		within = drainTimeout
	}
	if _, err := watchGarage(ctx, e, namespace, within, readyWith(a.wantedNodes())); err != nil {
		return err
	}
	if err := load.EndAfterMinimumWrites(ctx); err != nil {
		return err
	}
	a.after, err = e.Nodes(ctx, namespace)
	return err
}

// A garagePredicate reports whether a wait is over, and describes the state.
type garagePredicate func(*v1beta2.GarageCluster, garageNodes) (bool, string)

// readyWith matches a Ready cluster of the given size. Ready alone can be left over from before a Node's label changed,
// because that does not change the cluster's generation.
func readyWith(size int) garagePredicate {
	return func(cluster *v1beta2.GarageCluster, nodes garageNodes) (bool, string) {
		isReady, state := garageenv.Ready(cluster)
		counted := int(ptr.Deref(cluster.Status.StorageReadyReplicas, 0))
		return isReady && counted == size && len(nodes) == size,
			fmt.Sprintf("%d nodes are ready and %d exist, want %d; %s", counted, len(nodes), size, state)
	}
}

// readyAfterRestart matches once the operator has seen a new process of every node, and all are ready. Until then, the
// status can be left over from before a power cut.
func readyAfterRestart(before garageNodes) garagePredicate {
	return func(cluster *v1beta2.GarageCluster, nodes garageNodes) (bool, string) {
		for name, node := range nodes {
			isNew := node.Status.Replication.Process != before[name].Status.Replication.Process
			if !isNew || node.Status.Phase != v1beta2.PhaseReady {
				return false, name + " is not ready with a new process; " + garageenv.Summary(cluster)
			}
		}
		return readyWith(len(before))(cluster, nodes)
	}
}

// watchGarage displays the GarageCluster until it satisfies the predicate.
func watchGarage(
	ctx context.Context, e garageenv.Env, namespace string, within time.Duration, is garagePredicate,
) (*v1beta2.GarageCluster, error) {
	show, finish := newDisplay()
	defer finish()
	return e.UntilGarage(ctx, within, namespace, "ready", func(cluster *v1beta2.GarageCluster) (bool, string) {
		nodes, err := e.Nodes(ctx, namespace)
		if err != nil {
			return false, err.Error()
		}
		show(frameGarage(cluster, nodes, time.Now()))
		return is(cluster, nodes)
	})
}

func frameGarage(cluster *v1beta2.GarageCluster, nodes garageNodes, now time.Time) view {
	p := view{head: row{"NODE", "STATE", "VERSION", "NODE ID", "PARTITIONS"}, message: "waiting for the operator"}
	if c := mainCondition(cluster); c != nil {
		p.message = fmt.Sprintf("%s: %s", c.Reason, c.Message)
	}
	if end := cluster.Status.StorageDrain.EarliestEnd; end != nil && end.After(now) {
		p.note = fmt.Sprintf("Garage's fixed delays for the drain end in %.0f min", math.Ceil(end.Sub(now).Minutes()))
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		status := nodes[name].Status
		state := "starting"
		if c := meta.FindStatusCondition(status.Conditions, v1beta1.ConditionReady); c != nil {
			state = c.Reason
		}
		p.rows = append(p.rows, row{name, state, version(nodes[name]), brief(status.NodeID), partitions(nodes[name])})
	}
	return p
}

// mainCondition returns the condition of an active drain or rollout, or else Ready. It returns nil if the current
// generation has not been observed.
func mainCondition(cluster *v1beta2.GarageCluster) *metav1.Condition {
	for _, active := range []struct{ kind, reason string }{
		{kind: v1beta2.ConditionStorageDrainReady, reason: v1beta2.ReasonDraining},
		{kind: v1beta2.ConditionStorageRolloutReady, reason: v1beta2.ReasonRollingOut},
		{kind: v1beta2.ConditionStorageRolloutReady, reason: v1beta2.ReasonWaiting},
		{kind: v1beta2.ConditionReady},
	} {
		c := meta.FindStatusCondition(cluster.Status.Conditions, active.kind)
		if c != nil && c.ObservedGeneration == cluster.Generation && (active.reason == "" || c.Reason == active.reason) {
			return c
		}
	}
	return nil
}
