package status

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	nats "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
)

// What the status says about a wait.
var (
	passes      = []string{"No action is needed", "!Action needed"}
	mayNeedUser = []string{"This has taken more than ten minutes", "!Action needed", "!No action is needed"}
	needsUser   = []string{"Action needed", "This waits for you", "!No action is needed"}
)

func ago(age time.Duration) metav1.Time { return metav1.NewTime(time.Now().Add(-age)) }

func TestGarageWaitsSayWhetherTheUserMustAct(t *testing.T) {
	const (
		drain, rollout = v1beta2.ConditionStorageDrainReady, v1beta2.ConditionStorageRolloutReady
		topology       = v1beta2.ConditionStorageTopologyReady
		preflight      = "WaitingForClusterHealth garage-2 cannot start draining: "
		draining       = "Draining garage-2 is draining, phase RemovingRole. Waiting for "
		change         = "WaitingForLayoutSync A layout change is blocked: "
	)
	tooFew, _ := layout.BelowMinHealthy(2, 3)
	neverEnough, _ := layout.BelowMinHealthy(3, 4)
	for _, tc := range []struct {
		kind, state string
		age         time.Duration
		want        []string
	}{
		{drain, preflight + "MinNodesHealthy (" + tooFew + ")", 0, needsUser},
		{drain, preflight + "LayoutWritable (" + layout.ReadOnlyReason + ")", 0, needsUser},
		{drain, preflight + "NoBlockErrors (any)", 0, passes},
		{drain, preflight + "NoBlockErrors (any)", time.Hour, mayNeedUser},
		{drain, "Draining garage-2 is draining, phase CopyingBlocks", time.Hour, passes},
		{drain, draining + "RemovalAccepted (too few zones)", 0, needsUser},
		{drain, draining + "RoomForData (any)", 0, needsUser},
		{drain, draining + "MembersAnswer (any); RoomForData (any)", 0, passes},
		{drain, draining + "NoBlockErrors (any)", time.Hour, mayNeedUser},
		{topology, change + tooFew, 0, passes},
		{topology, change + neverEnough, 0, needsUser},
		{topology, change + layout.ReadOnlyReason, 0, needsUser},
		{topology, change + "any", time.Hour, mayNeedUser},
		{rollout, v1beta2.ReasonWaiting + " Waiting to replace 1 of 3 nodes: NotSuspended (any)", 0, needsUser},
	} {
		objects := withLast(garageIn(tc.kind, tc.state, up, up, up), func(c *v1beta2.GarageCluster) {
			c.Status.Conditions[0].LastTransitionTime = ago(tc.age)
		})
		expectStatus(t, "garage", objects, tc.want...)
	}
}

func TestFactorMigrationSaysWhetherTheUserMustAct(t *testing.T) {
	for _, tc := range []struct {
		message string
		age     time.Duration
		want    []string
	}{
		{"garage-0 has too little free space, so expand its volumes", 0, needsUser},
		{"garage-0 must be ready with the current spec", 0, passes},
		{"garage-0 must be ready with the current spec", time.Hour, mayNeedUser},
	} {
		objects := garageIn(v1beta2.ConditionReady, v1beta2.ReasonFactorMigration, up, up, up)
		expectStatus(t, "garage", withLast(objects, func(c *v1beta2.GarageCluster) {
			c.Status.FactorMigration = v1beta2.FactorMigration{
				Phase: v1beta2.FactorValidating, Message: tc.message, PhaseStartedAt: new(ago(tc.age)),
			}
		}), tc.want...)
	}
}

func TestNATSRemovalSaysWhetherTheUserMustAct(t *testing.T) {
	const (
		before  = "ScalingDown before removing demo-2: "
		copying = "waiting for Settled: 1 Raft group has a member on demo-1 that is not current"
	)
	for _, tc := range []struct {
		state string
		age   time.Duration
		want  []string
	}{
		{before + "waiting for all replicas of stream A/S", 0, passes},
		{before + "waiting for all replicas of stream A/S", time.Hour, mayNeedUser},
		{before + "waiting for the system user: any", time.Hour, mayNeedUser},
		{before + "only 2 of 5 meta group servers would be online. Restore the offline servers", 0, needsUser},
		{"ScalingDown removing demo-2 (Evacuating): " + copying, time.Hour, passes},
		{"GateBlocked removing demo-2 (Evacuating): " + copying, time.Hour, mayNeedUser},
		{"GateBlocked replacing demo-1 (Rejoining): " + copying, time.Hour, mayNeedUser},
		{"GateBlocked removing demo-2 (Evacuating): moving stream A/S", time.Hour, needsUser},
		{"GateBlocked removing demo-2 (Evacuating): waiting for all replicas of stream A/S", time.Hour, needsUser},
		{"GateBlocked removing demo-2 (Deleting): waiting for Pod demo-2-0 to shut down", time.Hour, needsUser},
	} {
		objects := withLast(natsIn(t, "all are current", tc.state, "", up, up, up), func(c *nats.NatsCluster) {
			c.Status.Conditions[0].Status, c.Status.Conditions[1].LastTransitionTime = metav1.ConditionTrue, ago(tc.age)
		})
		expectStatus(t, "nats", objects, tc.want...)
	}
}
