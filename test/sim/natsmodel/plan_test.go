package natsmodel

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/sim/apimodel"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/specfuzz"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// plannedEdits are merge patches of a NatsCluster with three or five servers.
var plannedEdits = []string{
	"spec: {version: " + Other + "}",
	"spec: {version: 2.17.0}",
	"spec: {resources: {limits: {memory: 8Gi}}}",
	"spec: {serverTags: {rack: a}}",
	"spec: {maxPayload: 2Mi}",
	"spec: {lameDuck: {duration: 60s}}",
	"spec: {websocket: {}}",
	"spec: {leafnodes: {}}",
	"spec: {exporter: {enabled: true, image: {repository: exporter, tag: '1'}}}",
	"spec: {monitor: {networkPolicy: false}}",
	"spec: {service: {type: NodePort}}",
	"spec: {service: {type: NodePort}, exposeWithoutLogins: true}",
	"spec: {podTemplate: {metadata: {labels: {team: a}}}}",
	"spec: {podTemplate: {spec: {priorityClassName: high}}}",
	"spec: {podTemplate: {spec: {restartPolicy: Never}}}",
	"spec: {extraConfig: {inline: {max_connections: 100}}}",
	"spec: {extraConfig: {inline: {server_name: other}}}",
	"spec: {tls: {secretRef: {name: missing}}}",
	"spec: {jetstream: {limits: {maxFileStore: 5Gi}}}",
	"spec: {jetstream: {limits: {maxFileStore: 50Gi}}}",
	"spec: {jetstream: {limits: {maxMemoryStore: 1Gi}}}",
	"spec: {jetstream: {syncInterval: 10s}}",
	"spec: {jetstream: {domain: other}}",
	"spec: {jetstream: null}",
	"spec: {replicas: 1}",
	"spec: {replicas: 3}",
	"spec: {replicas: 4}",
	"spec: {replicas: 5}",
	"spec: {auth: null}",
	"spec: {rollout: {paused: true}}",
	"spec: {maintenance: {suspended: true}}",
	"metadata: {annotations: {cluster.nats.mikluko.io/force-step: demo-1}}",
	"metadata: {annotations: {cluster.nats.mikluko.io/replace-server: demo-1}}",
	"metadata: {annotations: {cluster.nats.mikluko.io/replace-server: demo-9}}",
}

// Each history applies a batch of edits to a healthy cluster, and then reverts it. The model cannot move streams, so a
// server counts as removed once the operator has journalled its removal.
func TestPlanPredictsReconcile(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(tier.Seed(), 0))

	for range tier.Scale(1, 10) {
		for _, edits := range specfuzz.Batches(random, plannedEdits) {
			cluster := natsCluster(3+2*random.Int32N(2), random.IntN(4) > 0)
			if random.IntN(4) > 0 {
				cluster = Trusting(cluster)
			}

			spec := cluster.Spec
			name := fmt.Sprintf("%d servers, JetStream %t, auth %t", spec.Replicas, spec.JetStream != nil, spec.Auth != nil)
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := startPlanning(t, cluster)
					original := h.Model.Cluster()

					done := h.expectPredicted(must.Get(specfuzz.Edited(original, edits...)), strings.Join(edits, "\n"))

					if len(done.Removed) == 0 {
						reverted := h.Model.Cluster().DeepCopy()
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
func startPlanning(t *testing.T, cluster *v1beta1.NatsCluster) *planning {
	t.Helper()
	h := &planning{History: must.Get(NewHistory(cluster, true, nil)), t: t, done: specfuzz.NoEffects()}
	t.Cleanup(h.Stop)

	h.Model.API.OnWrite(h.record)
	h.operator = h.Start(t.Context())
	h.runUntilQuiet()
	return h
}

func (h *planning) record(write apimodel.Write) {
	switch before := write.Before.(type) {
	case *corev1.Pod:
		if write.Verb == "delete" && strings.HasPrefix(write.By, InstancePrefix) {
			h.done.Restarted.Insert(before.Labels[v1beta1.LabelServer])
		}
	case *appsv1.StatefulSet:
		if write.Verb == "delete" {
			h.done.Removed.Insert(before.Name)
		}
	case *v1beta1.NatsCluster:
		status := write.After.(*v1beta1.NatsCluster).Status
		for _, removal := range status.Removals {
			h.done.Removed.Insert(removal.Name)
		}
	}
}

// expectPredicted previews the cluster, applies it, and compares the effects. It returns those of the operator.
func (h *planning) expectPredicted(cluster *v1beta1.NatsCluster, edit string) specfuzz.Effects {
	h.t.Helper()
	revision := h.Model.API.Revision()
	var steps preview.Steps
	h.Complete(h.t.Context(), "plan-", func(ctx context.Context, instance *fault.Instance) {
		// The clients can write, so that a step without a check of DryRun is found below.
		steps = h.newReconciler(instance).Preview(ctx, cluster)
	})

	if h.Model.API.Revision() != revision {
		h.t.Fatalf("plan wrote to the API server for %s", edit)
	}

	h.done = specfuzz.NoEffects()
	must.Get(h.Model.API.Update(user, cluster))
	h.runUntilQuiet()
	if ptr.Deref(cluster.Spec.Rollout.Paused, false) { // plan also lists what waits for the end of a pause
		must.Get(h.Model.API.Update(user, must.Get(specfuzz.Edited(h.Model.Cluster(), "spec: {rollout: {paused: false}}"))))
		h.runUntilQuiet()
	}

	status := h.Model.Cluster().Status
	_, asksToReplace := cluster.Annotations[v1beta1.AnnotationReplaceServer]
	_, stillAsks := h.Model.Cluster().Annotations[v1beta1.AnnotationReplaceServer]
	wasIgnored := asksToReplace && !stillAsks && !h.done.Removed.Has(cluster.Annotations[v1beta1.AnnotationReplaceServer])
	h.done.Refused = wasIgnored || slices.ContainsFunc(status.Waits, isRefusal)

	h.t.Logf("%s\n%s", edit, h.done)
	if predicted := specfuzz.Predicted(steps); !h.done.Match(predicted) {
		h.t.Errorf("plan predicted: %s\nsteps: %v\nwaits: %s", predicted, steps, specfuzz.Describe(status.Waits))
	}
	return h.done
}

func isRefusal(w common.Wait) bool { return w.NeedsUser && w.Operation != wait.Maintenance }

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
		revision := h.Model.API.Revision()
		h.FinishReconcile(h.operator)
		for i := range 200 {
			h.Step(i * 7)
		}
		if err := h.Scheduler.Err(); err != nil {
			h.t.Fatal(err)
		}

		quiet := time.Since(lastWrite)
		switch {
		case len(h.done.Removed) > 0:
			return
		case h.Model.API.Revision() != revision:
			lastWrite = time.Now()
		case quiet > quietPeriod:
			return
		default:
			h.Pass(quiet) // doubling keeps the idle reconciles few
		}
	}

	h.t.Fatalf("the operator keeps writing; waits: %s", specfuzz.Describe(h.Model.Cluster().Status.Waits))
}
