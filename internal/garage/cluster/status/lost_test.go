package status

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A lost node without a role blocks the layout sync, and the condition explains how to skip it.
func TestLayoutThatWaitsForALostNode(t *testing.T) {
	const on = "kubectl annotate garagecluster g -n ns --overwrite garage.rajsingh.info/skip-dead-nodes=true"
	for name, c := range map[string]struct {
		factor int32
		ago    uint64
		want   string
	}{
		"possibly just restarting": {factor: 3, ago: 599, want: ""},
		"replication factor 3":     {factor: 3, ago: 600, want: on},
		"replication factor 2":     {factor: 2, ago: 600, want: on + " garage.rajsingh.info/allow-missing-data=2"},
	} {
		r := healthyReport()
		r.Cluster.Spec.Replication.Factor = c.factor

		for i := range 3 {
			editProcess(r, i, func(p *observe.Process) {
				p.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{id(i): {Sync: 2}, id(7): {Sync: 1}}
				p.Status.Nodes = append(p.Status.Nodes, adminapi.NodeStatus{ID: id(7), LastSeenSecondsAgo: fact.Known(c.ago)})
			})
		}

		status, _ := r.all()
		message := meta.FindStatusCondition(status.Conditions, v1beta2.ConditionStorageTopologyReady).Message
		_, command, _ := strings.Cut(message, "the skipped nodes have): ")
		if command != c.want {
			t.Errorf("%s: command = %q, want %q", name, command, c.want)
		}
		if !strings.HasPrefix(message, "Layout version 2 is still syncing.") {
			t.Errorf("%s: message = %q, want it to start with %q", name, message, "Layout version 2 is still syncing.")
		}
	}
}

// Members that started after a node was lost have never seen it. After ten minutes it counts as unreachable.
func TestNeverSeenPeerBecomesUnreachable(t *testing.T) {
	for runs, want := range map[time.Duration]metav1.ConditionStatus{
		599 * time.Second: metav1.ConditionFalse, 600 * time.Second: metav1.ConditionTrue,
	} {
		r := healthyReport()
		r.ObservedAt = now
		makeUnreachable(r, 2)

		for i := range 2 {
			editProcess(r, i, func(p *observe.Process) {
				p.Started = now.Add(-runs)
				p.Status.Nodes[2].Up = false
			})
		}

		status, _ := r.all()
		if got := meta.FindStatusCondition(status.Conditions, v1beta2.ConditionPeerUnreachable); got.Status != want {
			t.Errorf("after %s: %s: %s", runs, got.Status, got.Message)
		}
	}
}

// A reconcile failure shows in the phase even if all nodes are healthy.
func TestPhaseOfAFailure(t *testing.T) {
	r := healthyReport()
	before, _ := r.all()
	r.Failures = wait.Closed(step.GateSpec.Closed("Secret a does not exist"))
	after, _ := r.all()
	if diff := cmp.Diff([]v1beta2.Phase{v1beta2.PhaseRunning, v1beta2.PhaseFailed},
		[]v1beta2.Phase{before.Phase, after.Phase}); diff != "" {
		t.Error(diff)
	}
}

func TestIgnoredDrainAnnotationIsReported(t *testing.T) {
	for annotation, want := range map[string]string{
		"":      "",
		"false": "",
		"yes": `The node is not being drained; the value "yes" of garage.rajsingh.info/drain has no effect here. ` +
			"Remove the annotation: " +
			"kubectl annotate garagenode g-storage-1 -n ns garage.rajsingh.info/drain-. Set it to true to drain the node: " +
			"kubectl annotate garagenode g-storage-1 -n ns --overwrite garage.rajsingh.info/drain=true",
	} {
		r := healthyReport()
		(*r.Nodes)[1].GarageNode.Annotations = map[string]string{v1beta2.AnnotationDrain: annotation}
		_, nodes := r.all()
		got := ""
		if reported := meta.FindStatusCondition(nodes[name(1)].Conditions, v1beta1.ConditionDrainPrepared); reported != nil {
			got = reported.Message
		}

		if got != want {
			t.Errorf("%q: got %q, want %q", annotation, got, want)
		}
	}

	r := healthyReport()
	node := (*r.Nodes)[1].GarageNode
	node.Annotations = map[string]string{
		v1beta2.AnnotationDrain: "true",
	}
	node.Status = v1beta1.GarageNodeStatus{RoleVersion: 1}
	makeUnreachable(r, 1)

	_, nodes := r.all()
	if reported := meta.FindStatusCondition(nodes[name(1)].Conditions,
		v1beta1.ConditionDrainPrepared); reported == nil ||
		!strings.Contains(reported.Message, "until its Pod runs and reports a node ID") {
		t.Errorf("node without an ID: %+v", reported)
	}
}
