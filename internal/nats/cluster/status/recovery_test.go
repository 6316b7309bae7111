package status

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/recovery"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestInventoryDescribesOnlyAVolumeWhoseContentsAreKnown(t *testing.T) {
	type edit = func(*Report, *observe.Server)
	silent := func(r *Report, _ *observe.Server) { delete(r.Settled.Servers, "demo-2") }
	unready := func(_ *Report, s *observe.Server) { s.Pod.Status.Conditions = nil }
	unlisted := func(r *Report, _ *observe.Server) {
		r.Settled.Servers["demo-2"] = settled.ServerFacts{Health: settled.Health{Unlisted: "an account is missing"}}
	}
	provisioned := func(_ *Report, s *observe.Server) {
		s.PVC.Annotations = map[string]string{"volume.kubernetes.io/storage-provisioner": "local"}
	}
	restored := func(_ *Report, s *observe.Server) { s.PVC.Spec.DataSource = &corev1.TypedLocalObjectReference{} }
	used := func(r *Report, _ *observe.Server) { r.Cluster.Status.Servers[0].VolumeUID = "new" }
	outside := func(r *Report, s *observe.Server) { r.Settled.OutsideMeta = []string{s.Name} }
	rejoining := func(r *Report, s *observe.Server) {
		r.Cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: s.Name, Phase: v1beta1.RemovalRejoining}}
	}
	listed := func(r *Report, _ *observe.Server) {
		r.Stranded = fact.Known(settled.Stranded{
			{Name: "A/NEW", Servers: []string{"demo-2"}}, {Name: "A/OTHER", Servers: []string{"demo-1"}},
		})
	}
	copying := func(r *Report, _ *observe.Server) { r.Settled.Settled = false }

	for name, tc := range map[string]struct {
		edits []edit
		want  string
	}{
		"complete report":    {edits: nil, want: ":"},
		"copies are current": {edits: []edit{used}, want: ":"},
		"copies are behind":  {edits: []edit{used, copying}, want: ":A/S"},
		"behind, new volume": {edits: []edit{copying}, want: ":"},
		"still starting":     {edits: []edit{unready}, want: ":A/S"},
		"streams not loaded": {edits: []edit{unlisted}, want: ":A/S"},
		"an existing volume": {edits: []edit{silent, unready}, want: "old:A/S"},
		"a new volume":       {edits: []edit{silent, unready, provisioned}, want: "new:"},
		"a restored volume":  {edits: []edit{silent, unready, provisioned, restored}, want: "old:A/S"},
		"a used volume":      {edits: []edit{silent, unready, provisioned, used}, want: "old:A/S"},
		"not readmitted yet": {edits: []edit{unready, rejoining, outside}, want: "new:"},
		"being refilled":     {edits: []edit{unready, rejoining}, want: ":A/S"},
		"removed by hand":    {edits: []edit{unready, outside}, want: ":A/S"},
		"down and listed":    {edits: []edit{silent, unready, listed}, want: "new:A/NEW,A/S"},
		"another is listed":  {edits: []edit{listed}, want: ":"},
	} {
		r := healthy()
		s := server("demo-2", podReady)
		s.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		s.PVC = &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{UID: "new"}}
		r.Cluster.Status.Servers = []v1beta1.ServerStatus{
			{Name: s.Name, InventoryVolumeUID: "old", UnreplicatedStreams: []string{"A/S"}},
		}
		for _, apply := range tc.edits {
			apply(&r, &s)
		}

		entry := withInventory(r, s, r.Cluster.Status.Servers[0])
		if got := entry.InventoryVolumeUID + ":" + strings.Join(entry.UnreplicatedStreams, ","); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestSymptomsDoNotAskForTheUserDuringAutomaticRecovery(t *testing.T) {
	one := []string{"demo-1"}
	gone := recovery.Plan{Gone: one}
	covered := recovery.Plan{Gone: one, Plan: autorecovery.Plan{Covered: one}}
	repaired := recovery.Plan{Plan: autorecovery.Plan{Covered: one}}

	for name, tc := range map[string]struct {
		plan      recovery.Plan
		operation string
		gate      wait.Gate
		members   []string
		want      string
	}{
		"the Node explains it": {plan: gone, operation: opHealth, gate: observe.GateSettled, members: one, want: ""},
		"another server too": {
			plan:      covered,
			operation: opHealth,
			gate:      observe.GateSettled,
			members:   []string{"demo-1", "demo-2"},
			want:      "Settled",
		},
		"no server": {plan: covered, operation: opHealth, gate: observe.GateSettled, want: "Settled"},
		"a rollout, by hand": {
			plan:      gone,
			operation: opRollingRestart,
			gate:      observe.GateSettled,
			members:   one,
			want:      "Settled",
		},
		"a rollout, automatic": {
			plan:      covered,
			operation: opRollingRestart,
			gate:      observe.GateSettled,
			members:   one,
			want:      "NoOtherOperation",
		},
		"damage": {
			plan:      repaired,
			operation: damage.Operation,
			gate:      damage.GateRepaired,
			members:   one,
			want:      "NoOtherOperation",
		},
		"another's repair": {
			plan:      covered,
			operation: repair.Operation,
			gate:      observe.GateReady,
			members:   one,
			want:      "Ready",
		},
		"not cured by a repair": {
			plan:      repaired,
			operation: opHealth,
			gate:      gateWritable,
			members:   one,
			want:      "StorageWritable",
		},
	} {
		waits := wait.Operation{Name: tc.operation}.Waits(tc.gate.Closed("cause").On(tc.members...))
		r := healthy(func(r *Report) { r.Recovery = &tc.plan })
		r.Cluster.Status.Repair = &v1beta1.RepairStatus{Server: "demo-0"}
		if got := strings.Join(wait.Names(withRecovery(r, waits)), " "); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestDeadNodeIsReportedInsteadOfALostDisk(t *testing.T) {
	g := gomega.NewWithT(t)
	before := Build(healthy(onDisk("pvc", oldDisk)), now)
	r := healthy(following(before), onDisk("pvc", oldDisk))
	firstServer(&r).Pod.DeletionTimestamp = new(metav1.NewTime(now))
	r.DeadNodes = []wait.Wait{scheduling.GatePodFreed.Closed("Node a is down").On("demo-0").With(wait.Do("Free it"))}

	after := Build(r, now)

	g.Expect(wait.Message(after.Waits)).To(gomega.Equal("Node a is down. Free it."))
	g.Expect(after.Servers[0].Message).To(gomega.Equal("Node a is down"))
	g.Expect(serverRemedies(r, []string{"demo-0"})).To(gomega.Equal(r.DeadNodes[0].Remedies))
}
