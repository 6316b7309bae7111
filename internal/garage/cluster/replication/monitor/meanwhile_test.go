package monitor

import (
	"testing"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
)

func TestCheckRunsBesideAnOperationOnceItsRowsHaveMoved(t *testing.T) {
	draining := func(quietSince *metav1.Time) func(*fixture) {
		return func(f *fixture) {
			f.snap.Cluster.Status.StorageDrain = v1beta2.StorageDrain{GarageNodeName: "d", QuietSince: quietSince}
		}
	}
	recovering := func(step v1beta2.RecoveryPhase) func(*fixture) {
		return func(f *fixture) { f.snap.Cluster.Status.LostNodes = []v1beta2.LostNode{{Step: step}} }
	}

	for name, tc := range map[string]struct {
		change func(*fixture)
		want   bool
	}{
		"source is empty":    {change: draining(new(metav1.Now())), want: true},
		"source has rows":    {change: draining(nil)},
		"rebuilding":         {change: recovering(v1beta2.RecoveryResyncing), want: true},
		"lost role remains":  {change: recovering(v1beta2.RecoveryRemovingRole)},
		"node has restarted": {change: func(f *fixture) { f.restart("a", 100) }},
		"unhealthy":          {change: func(f *fixture) { f.unhealthy = "a is down" }},
		"suspended":          {change: func(f *fixture) { f.snap.Cluster.Spec.Maintenance.Suspended = new(true) }},
		"layout is syncing": {change: func(f *fixture) {
			f.edit("abc", func(p *observe.Process) {
				p.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{"a": {}}
			})
		}},
	} {
		f := newFixture(3)
		f.edit("abc", func(p *observe.Process) {
			current := adminapi.LayoutVersion{Version: 1, Status: adminapi.Current}
			p.History = adminapi.LayoutHistory{CurrentVersion: 1, MinAck: 1, Versions: []adminapi.LayoutVersion{current}}
		})

		tc.change(f)
		f.observe()

		gomega.NewWithT(t).Expect(f.canCheckMeanwhile(f.snap)).To(gomega.Equal(tc.want), name)
	}
}

func TestRecordedCheckIsDiscardedIfANodeIsBehind(t *testing.T) {
	for state, isKept := range map[v1beta1.ReplicationState]bool{
		v1beta1.ReplicationResyncing: true, v1beta1.ReplicationCatchingUp: false,
	} {
		f := newFixture(3)
		recorded := v1beta2.ReplicaCheck{Subject: "x", FinishedRounds: 3}
		f.snap.Cluster.Status.Replication.Check = recorded
		f.snap.Nodes[0].GarageNode.Status.Replication.State = state

		f.Memory = Memory{}
		f.observe()

		gomega.NewWithT(t).Expect(f.snap.Cluster.Status.Replication.Check == recorded).To(gomega.Equal(isKept), state)
	}
}

func TestOnlyACompleteDrainSparesTheSameProcessAVerification(t *testing.T) {
	for name, tc := range map[string]struct {
		process     string
		completedAt *metav1.Time
		isNeeded    bool
	}{
		"complete":        {process: "pod/0", completedAt: new(metav1.Now())},
		"running":         {process: "pod/0", isNeeded: true},
		"earlier process": {process: "old/0", completedAt: new(metav1.Now()), isNeeded: true},
	} {
		g := gomega.NewWithT(t)
		f := newFixture(3)
		f.members[0].requireVerification()
		f.members[1].requireVerification()
		checks := []v1beta2.DrainRepair{{NodeID: "a", Life: tc.process}}

		f.CreditRepairs(&verify.Progress{}, v1beta2.StorageDrain{Checks: checks, CompletedAt: tc.completedAt})

		g.Expect(f.members[0].needsVerification()).To(gomega.Equal(tc.isNeeded), name)
		g.Expect(f.members[1].needsVerification()).To(gomega.BeTrue(), name)
	}
}
