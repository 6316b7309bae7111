package garagemodel

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/sim/apimodel"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/specfuzz"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// plannedEdits are merge patches of a GarageCluster with three or four nodes. None makes Garage reject a layout,
// which plan cannot predict.
var plannedEdits = []string{
	"spec: {logging: {level: debug}}",
	"spec: {blocks: {compressionLevel: '5'}}",
	"spec: {s3Api: {rootDomain: .s3.example.com}}",
	"spec: {serviceAccountName: garage}",
	"spec: {storage: {podLabels: {team: a}}}",
	"spec: {storage: {resources: {limits: {memory: 2Gi}}}}",
	"spec: {storage: {env: [{name: GARAGE_RPC_SECRET, value: a}]}}",
	"spec: {storage: {metadataFsync: false}}",
	"spec: {database: {engine: sqlite}}",
	"spec: {admin: {metricsTokenSecretRef: {name: missing}}}",
	"spec: {network: {service: {type: NodePort}}}",
	"spec: {workers: {resyncWorkerCount: 4}}",
	"spec: {zone: other}",
	"spec: {zoneFrom: {nodeLabel: rack}}",
	"spec: {defaultNodeTags: [ssd]}",
	"spec: {storage: {capacityReservePercent: 10}}",
	"spec: {storage: {data: {size: 20Gi}}}",
	"spec: {storage: {data: {size: 5Gi}}}",
	"spec: {storage: {replicas: 2}}",
	"spec: {storage: {replicas: 3}}",
	"spec: {storage: {replicas: 5}}",
	"spec: {layoutPolicy: Manual}",
	"spec: {layoutManagement: {readOnly: true}}",
	"spec: {layoutManagement: {minNodesHealthy: 9}}",
	"spec: {replication: {consistencyMode: degraded}}",
	"spec: {replication: {zoneRedundancyMode: AtLeast, zoneRedundancyMinZones: 1}}",
	"spec: {replication: {factor: 2}}",
	"spec: {replication: {factor: 7}}",
	"spec: {maintenance: {suspended: true}}",
	"metadata: {annotations: {garage.rajsingh.info/drain: 'true'}}",
	"metadata: {annotations: {garage.rajsingh.info/drain: 'True'}}",
	"metadata: {annotations: {garage.rajsingh.info/trigger-repair: Tables}}",
	"metadata: {annotations: {garage.rajsingh.info/trigger-repair: Everything}}",
	"metadata: {annotations: {garage.rajsingh.info/skip-dead-nodes: 'no'}}",
	"metadata: {annotations: {garage.rajsingh.info/node-local-out-of-service: a/b}}",
}

// Each history applies a batch of edits to a healthy cluster, and then reverts it. The model cannot finish a drain, so
// a node counts as removed once its drain has passed the checks and starts the trial scan.
func TestPlanPredictsReconcile(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(tier.Seed(), 0))

	for range tier.Scale(1, 10) {
		for _, edits := range specfuzz.Batches(random, plannedEdits) {
			replicas := 3 + random.Int32N(2)
			t.Run(fmt.Sprintf("%d nodes", replicas), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := startPlanning(t, replicas)
					original := h.Cluster()

					done := h.expectPredicted(must.Get(specfuzz.Edited(original, edits...)), strings.Join(edits, "\n"))

					if len(done.Removed) == 0 {
						reverted := h.Cluster().DeepCopy()
						reverted.Spec = original.Spec
						reverted.Annotations = original.Annotations
						h.expectPredicted(reverted, "the revert of\n"+strings.Join(edits, "\n"))
					}
				})
			})
		}
	}
}

// A planning is a history without faults that records what the operator does.
type planning struct {
	*History
	t        *testing.T
	operator *fault.Instance
	done     specfuzz.Effects
}

// startPlanning returns once the cluster is in steady state.
func startPlanning(t *testing.T, replicas int32) *planning {
	t.Helper()
	h := &planning{History: must.Get(NewHistory(nil)), t: t, done: specfuzz.NoEffects()}
	t.Cleanup(h.Stop)
	h.Edit(Edit{do: func(cluster *v1beta2.GarageCluster) { cluster.Spec.Storage.Replicas = &replicas }})

	h.API.OnWrite(h.record)
	h.operator = h.Start(t.Context())
	h.runUntilQuiet()
	return h
}

func (h *planning) record(write apimodel.Write) {
	switch before := write.Before.(type) {
	case *corev1.Pod:
		if write.Verb == "delete" && !steadystate.IsRoutineTask(before) {
			h.done.Restarted.Insert(before.Labels[v1beta2.LabelNode])
		}
	case *v1beta2.GarageCluster:
		status := write.After.(*v1beta2.GarageCluster).Status
		for _, w := range status.Waits {
			if w.Gate == drain.GateTrial.Name {
				h.done.Removed.Insert(w.Members...)
			}
		}

		last := status.LastOperation
		wasRecorded := before.Status.LastOperation != nil && before.Status.LastOperation.Succeeded != nil
		if last != nil && !wasRecorded && !ptr.Deref(last.Succeeded, true) {
			h.done.Refused = true
		}
	}
}

// expectPredicted previews the cluster, applies it, and compares the effects. It returns those of the operator.
func (h *planning) expectPredicted(cluster *v1beta2.GarageCluster, edit string) specfuzz.Effects {
	h.t.Helper()
	revision := h.API.Revision()
	var steps preview.Steps
	h.Complete(h.t.Context(), "plan-", func(ctx context.Context, instance *fault.Instance) {
		planner := h.newReconciler(instance)
		planner.Client = client.NewDryRunClient(planner.Client)
		steps = planner.Preview(ctx, cluster.DeepCopy(), nil)
	})

	if h.API.Revision() != revision {
		h.t.Fatalf("plan wrote to the API server for %s", edit)
	}

	h.done = specfuzz.NoEffects()
	must.Get(h.API.Update(user, cluster))
	h.runUntilQuiet()

	status := h.Cluster().Status
	if !cluster.Spec.Maintenance.IsSuspended() { // plan then reports only that every change waits
		h.done.Refused = h.done.Refused || slices.ContainsFunc(status.Waits, isRefusal)
	}

	h.t.Logf("%s\n%s", edit, h.done)
	if predicted := specfuzz.Predicted(steps); !h.done.Match(predicted) {
		h.t.Errorf("plan predicted: %s\nsteps: %v\nwaits: %s", predicted, steps, specfuzz.Describe(status.Waits))
	}
	return h.done
}

// isRefusal excludes a change of a read-only layout, which another site may still apply.
func isRefusal(w common.Wait) bool {
	isReadOnly := w.Operation == layout.Operation && w.Gate == layout.GateWritable.Name
	return w.NeedsUser && !isReadOnly
}

// runUntilQuiet reconciles until nothing has been written for longer than any brief wait lasts, or a removal
// has begun.
func (h *planning) runUntilQuiet() {
	h.t.Helper()
	const (
		maxReconciles = 300
		quietPeriod   = 6 * time.Minute
	)

	lastWrite := time.Now()
	for range maxReconciles {
		revision := h.API.Revision()
		h.FinishReconcile(h.operator)
		for next := h.Transitions(); len(next) > 0; next = h.Transitions() {
			next[0].Do()
		}
		if err := h.Scheduler.Err(); err != nil {
			h.t.Fatal(err)
		}

		quiet := time.Since(lastWrite)
		switch {
		case len(h.done.Removed) > 0:
			return
		case h.API.Revision() != revision:
			lastWrite = time.Now()
		case quiet > quietPeriod:
			return
		default:
			h.Pass(quiet) // doubling keeps the idle reconciles few
		}
	}

	h.t.Fatalf("the operator keeps writing; waits: %s", specfuzz.Describe(h.Cluster().Status.Waits))
}
