package replicationfactor

import (
	"slices"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func TestPreview(t *testing.T) {
	blocked := []preview.Action{preview.Migrate, preview.Blocked}

	for name, c := range map[string]struct {
		change change
		want   []preview.Action
	}{
		"same factor":   {change: specFactor(1)},
		"confirmed":     {change: all(), want: []preview.Action{preview.Migrate}},
		"not confirmed": {change: request("factor=2"), want: blocked},
		"too few nodes": {change: all(specFactor(4), request("factor=4")), want: blocked},
		"foreign node": {
			change: reports(func(p *observe.Process) { p.Layout.Roles = append(p.Layout.Roles, adminapi.NodeRole{ID: "x"}) }),
			want:   blocked,
		},
		"node is about to join": {
			change: all(specFactor(4), request("factor=4"), replicas(1)),
			want:   []preview.Action{preview.Migrate},
		},
		"too few nodes are added": {change: all(specFactor(5), request("factor=5"), replicas(1)), want: blocked},
	} {
		in := inputIn(v1beta2.FactorValidating, c.change)

		steps := Preview(t.Context(), step.Env{Live: fake.NewFakeClient()}, in.Snapshot, in.Layout)

		got := lists.Map(steps, func(s preview.Step) preview.Action { return s.Action })
		got = slices.DeleteFunc(got, func(action preview.Action) bool { return action == preview.Wait })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, steps, c.want)
		}
	}
}

func TestPreviewHasNoLossThatTheOperatorWouldBlock(t *testing.T) {
	for annotation, want := range map[string]bool{"factor=2": true, "": false} {
		in := inputIn(v1beta2.FactorValidating, specFactor(2), request(annotation))
		in.Cluster.Status.ReplicationFactor = 3

		steps := Preview(t.Context(), step.Env{Live: fake.NewFakeClient()}, in.Snapshot, in.Layout)

		if steps.Has(preview.Discard) != want {
			t.Errorf("with %q: got %v, want a loss: %t", annotation, steps, want)
		}
	}
}
