package removal

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var now = metav1.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)

type change = func(*Input)

// given returns four healthy servers, of which q-3 is surplus and has no Raft group, with the changes applied.
func given(changes ...change) Input {
	names := []string{"q-0", "q-1", "q-2", "q-3"}
	in := Input{
		Cluster: &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Name: "q"}, Spec: v1beta1.NatsClusterSpec{
			Replicas: 3, JetStream: &v1beta1.JetStream{}, Auth: &v1beta1.Auth{SystemCredentials: &natsv1beta1.Credentials{}},
		}},
		Surplus:   names[3:],
		Settled:   settled.Verdict{Known: true, Settled: true, Servers: map[string]settled.ServerFacts{}},
		Placement: settled.Placement{MetaLeader: "q-0", Meta: settled.PlacedGroup{Servers: names}, Complete: names},
	}

	in.Cluster.Status.Servers = []v1beta1.ServerStatus{
		{Name: "q-0"},
		{Name: "q-3", VolumeUID: "vol", UnreplicatedStreams: []string{"A/ONE"}},
	}

	for _, name := range names {
		pod := &corev1.Pod{}
		pvc := &corev1.PersistentVolumeClaim{}
		pod.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{
			{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
		}
		pvc.UID = "vol"
		pvc.Labels = map[string]string{v1beta1.LabelCluster: "q", v1beta1.LabelServer: name}
		in.Servers = append(in.Servers, observe.Server{
			Name: name, StatefulSet: &appsv1.StatefulSet{}, ConfigMap: &corev1.ConfigMap{}, Pod: pod, PVC: pvc,
		})
		in.Settled.Servers[name] = settled.ServerFacts{Cordoned: name == "q-3"}
	}

	stream(3, "q-0", "q-1", "q-2")(&in)
	for _, apply := range changes {
		apply(&in)
	}
	return in
}

func stream(replicas int, servers ...string) change {
	return func(in *Input) {
		in.Placement.Groups = []settled.PlacedGroup{{Name: "stream A/S", Replicas: replicas, Servers: servers}}
	}
}

func phase(phase v1beta1.RemovalPhase) change {
	return func(in *Input) {
		in.Cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: "q-3", Phase: phase, RejoinAfter: &now}}
	}
}

// annotated applies an annotation as the controller does.
func annotated(key, value string) change {
	return func(in *Input) {
		in.Cluster.Annotations = map[string]string{key: value}
		in.Cluster.Status.Removals = ReadRequests(*in, now).Journal
	}
}

func requested(server string) change { return annotated(v1beta1.AnnotationReplaceServer, server) }

func acknowledged(server string) change {
	return func(in *Input) {
		requested(server)(in)
		annotated(v1beta1.AnnotationAcceptServerLoss, Acknowledgement(in.Cluster, in.Servers.Get(server)).Token)(in)
	}
}

func silent(server string) change {
	return func(in *Input) {
		delete(in.Settled.Servers, server)
		in.Settled.Settled = false
		in.Settled.Silent = append(in.Settled.Silent, server)
		in.Placement.Complete = slices.DeleteFunc(
			slices.Clone(in.Placement.Complete),
			func(s string) bool { return s == server },
		)
	}
}

func stuck(i int) change {
	return func(in *Input) {
		in.Servers[i].Pod.Status = corev1.PodStatus{}
		in.Servers[i].Cause = "not scheduled"
	}
}

func lost(i int) change {
	return func(in *Input) {
		silent(in.Servers[i].Name)(in)
		stuck(i)(in)
		acknowledged(in.Servers[i].Name)(in)
	}
}

func replacing(in *Input) {
	in.Cluster.Spec.Replicas = 4
	in.Surplus = nil
	in.Outdated = []string{"q-2", "q-3"}
}
func leads(in *Input)      { in.Placement.MetaLeader = "q-3" }
func noLeader(in *Input)   { in.Placement = settled.Placement{} }
func moving(in *Input)     { in.Placement.Groups[0].Moving = true }
func paused(in *Input)     { in.Cluster.Spec.Rollout.Paused = new(true) }
func restartDue(in *Input) { in.RestartDue = true }
func outside(in *Input)    { in.Placement.Meta.Servers = in.Placement.Meta.Servers[:3] }
func recovering(in *Input) { in.Placement.Complete = in.Placement.Complete[:3] }
func noSet(in *Input)      { in.Servers[3].StatefulSet = nil }
func noPod(in *Input)      { in.Servers[3].Pod = nil }
func noPVC(in *Input)      { in.Servers[3].PVC = nil }
func noObjects(in *Input)  { in.Servers = in.Servers[:3] }
func uncordoned(in *Input) { in.Settled.Servers["q-3"] = settled.ServerFacts{} }
func noConfig(in *Input)   { in.Servers[3].ConfigMap = nil }
func justNow(in *Input)    { in.Cluster.Status.Removals[0].Since = now }
func unlabelled(in *Input) { delete(in.Servers[3].PVC.Labels, v1beta1.LabelServer) }

func leaderless(in *Input) {
	in.Settled.Groups = []settled.Unsettled{{Group: "stream A/S", Reason: v1beta1.ReasonGroupsLeaderless}}
}

func knownByID(in *Input) {
	in.Placement.Meta.Servers = []string{"q-0", "q-1", "q-2", "unknown (peerID: " + monitorapi.PeerID("q-3") + ")"}
}

func lagging(server string) change {
	return func(in *Input) {
		in.Settled.Groups = []settled.Unsettled{{Group: "stream A/S", Servers: []string{server}}}
	}
}

func size(replicas int32) change { return func(in *Input) { in.Cluster.Spec.Replicas = replicas } }

// A decideCase expects the server, its phase and the action. waiting is part of the message, or "" if there is none.
type decideCase struct {
	in            Input
	want, waiting string
}

func TestDecide(t *testing.T) {
	evacuating := phase(v1beta1.RemovalEvacuating)
	removed := phase(v1beta1.RemovalRemoved)

	deleting := phase(v1beta1.RemovalDeleting)
	rejoining := phase(v1beta1.RemovalRejoining)
	single := stream(1, "q-3")
	short := stream(3, "q-0", "q-1")

	expectDecisions(t, map[string]decideCase{
		"nothing to do":                {in: given(func(in *Input) { in.Surplus = nil }), want: ""},
		"scale-down precedes restarts": {in: given(restartDue), want: "q-3 Evacuating"},
		"replacement follows restarts": {in: given(replacing, restartDue), want: "q-3", waiting: "rolling restart"},
		"meta leader is replaced last": {in: given(replacing, leads), want: "q-2 Evacuating"},
		"only the leader is left": {
			in:   given(replacing, func(in *Input) { in.Outdated = []string{"q-0"} }),
			want: "q-0 Evacuating",
		},
		"request comes first": {in: given(replacing, requested("q-1")), want: "q-1 Evacuating"},
		"request cancelled":   {in: given(requested("q-1"), requested("cancel")), want: "q-3 Evacuating"},
		"empty value ignored": {in: given(replacing, requested("q-1"), requested("")), want: "q-1 Evacuating"},
		"too late to cancel":  {in: given(removed, requested("cancel")), want: "q-3 Removed RemovePeer"},
		"paused":              {in: given(paused), want: "q-3", waiting: "paused"},
		"no credentials": {
			in:      given(func(in *Input) { in.Cluster.Spec.Auth = &v1beta1.Auth{} }),
			want:    "q-3",
			waiting: "create a user",
		},
		"user not added yet": {
			in:      given(func(in *Input) { in.NotConnected = "no server" }),
			want:    "q-3",
			waiting: "system user",
		},
		"two servers": {
			in:      given(requested("q-1"), func(in *Input) { in.Cluster.Spec.Replicas = 2 }),
			want:    "q-1 Requested",
			waiting: "three",
		},
		"surplus server fails": {
			in:      given(silent("q-3"), stuck(3)),
			want:    "q-3",
			waiting: "reaches it only with spec.replicas",
		},
		"too many replicas":    {in: given(stream(4)), want: "q-3", waiting: "too few for stream A/S"},
		"replica missing":      {in: given(replacing, short), want: "q-3", waiting: "all replicas"},
		"other server silent":  {in: given(silent("q-1")), want: "q-3", waiting: "Settled"},
		"other server unready": {in: given(stuck(1)), want: "q-3", waiting: "Ready"},
		"other server outside": {in: given(requested("q-1"), outside), want: "q-1 Requested", waiting: "q-3 to join"},
		"server unready":       {in: given(stuck(3)), want: "q-3", waiting: "not Ready"},

		"evacuates while paused": {
			in:      given(evacuating, single, paused),
			want:    "q-3 Evacuating Evacuate",
			waiting: "moving",
		},
		"move in progress":          {in: given(evacuating, single, moving), want: "q-3 Evacuating", waiting: "moving"},
		"may be a destination":      {in: given(evacuating, replacing, moving), want: "q-3 Evacuating", waiting: "moving"},
		"recovering is not empty":   {in: given(evacuating, recovering), want: "q-3 Evacuating", waiting: "JetStream up"},
		"scale-down keeps replicas": {in: given(evacuating, short), want: "q-3 Evacuating", waiting: "all replicas"},
		"steps down":                {in: given(evacuating, leads), want: "q-3 Evacuating StepDown"},
		"removes":                   {in: given(removed), want: "q-3 Removed RemovePeer"},
		"new stream before removal": {in: given(removed, single), want: "q-3 Evacuating"},
		"failure before removal":    {in: given(removed, silent("q-1")), want: "q-3 Removed", waiting: "Settled"},
		"removal confirmed":         {in: given(removed, outside, recovering), want: "q-3 Deleting"},

		"not cordoned before the start": {in: given(uncordoned, paused), want: "q-3", waiting: "paused"},
		"cordons while evacuating": {
			in:      given(evacuating, single, uncordoned),
			want:    "q-3 Evacuating Evacuate Cordon",
			waiting: "moving",
		},
		"empty but not cordoned": {
			in:      given(evacuating, uncordoned),
			want:    "q-3 Evacuating Cordon",
			waiting: "reload the tag",
		},
		"cannot be cordoned":      {in: given(evacuating, uncordoned, noConfig), want: "q-3 Removed"},
		"tag lost before removal": {in: given(removed, uncordoned), want: "q-3 Evacuating"},
		"tag may be in transit":   {in: given(removed, justNow), want: "q-3 Removed", waiting: "meta leader"},

		"dead without a request": {in: given(silent("q-3"), stuck(3)), want: "q-3", waiting: "stream A/ONE"},
		"died after the request": {
			in:      given(requested("q-3"), silent("q-3"), stuck(3)),
			want:    "q-3 Requested",
			waiting: "--lost",
		},
		"silent but running": {
			in:      given(silent("q-3"), acknowledged("q-3")),
			want:    "q-3 Requested",
			waiting: "delete the Node",
		},
		"between two Pods": {
			in:      given(silent("q-3"), noPod, acknowledged("q-3")),
			want:    "q-3 Requested",
			waiting: "delete the Node",
		},
		"only its PVC is left": {in: given(silent("q-3"), noPod, noSet, acknowledged("q-3")), want: "q-3 Evacuating"},
		"lost server first":    {in: given(requested("q-1"), lost(3)), want: "q-3 Evacuating"},
		"two lost servers":     {in: given(lost(3), lost(2)), want: "q-3 Evacuating"},
		"lost with a quorum": {
			in:   given(evacuating, stream(2, "q-0", "q-3"), leaderless, lost(3)),
			want: "q-3 Removed",
		},
		"unrelated leaderless group": {
			in:      given(evacuating, leaderless, lost(3)),
			want:    "q-3 Evacuating",
			waiting: "Settled",
		},
		"member known only by ID": {in: given(removed, lost(3), knownByID), want: "q-3 Removed RemovePeer"},

		"settled, but membership unknown": {
			in:   given(deleting, func(in *Input) { in.Placement.MetaLeader = "" }),
			want: "q-3 Deleting", waiting: "to report the members",
		},
		"membership unknown": {in: given(deleting, noLeader), want: "q-3 Deleting", waiting: "meta leader"},
		"rejoined meanwhile": {in: given(deleting), want: "q-3 Evacuating"},
		"still in a group":   {in: given(deleting, outside, single), want: "q-3 Deleting", waiting: "leave stream A/S"},
		"StatefulSet first":  {in: given(deleting, outside), want: "q-3 Deleting DeleteStatefulSet"},
		"Pod shuts down":     {in: given(deleting, outside, noSet), want: "q-3 Deleting", waiting: "shut down"},
		"then the PVC":       {in: given(deleting, outside, noSet, noPod), want: "q-3 Deleting DeletePVC"},
		"foreign PVC": {
			in:   given(deleting, outside, noSet, noPod, unlabelled),
			want: "q-3 Deleting DeleteConfigMap",
		},
		"foreign PVC, replaced": {
			in:      given(deleting, replacing, outside, noSet, noPod, unlabelled),
			want:    "q-3 Deleting",
			waiting: "kubectl delete pvc",
		},
		"then the ConfigMap":  {in: given(deleting, outside, noSet, noPod, noPVC), want: "q-3 Deleting DeleteConfigMap"},
		"scale-down complete": {in: given(deleting, outside, noObjects), want: "q-3"},
		"recreated":           {in: given(deleting, replacing, outside, noObjects), want: "q-3 Rejoining"},

		"new Pod cannot start": {
			in:      given(rejoining, replacing, stuck(3)),
			want:    "q-3 Rejoining",
			waiting: "not scheduled",
		},
		"tombstone": {
			in:      given(rejoining, replacing, outside),
			want:    "q-3 Rejoining",
			waiting: "2026-01-02T03:00:00Z",
		},
		"receives replicas": {in: given(rejoining, replacing, short), want: "q-3 Rejoining", waiting: "all replicas"},
		"not settled yet": {
			in:      given(rejoining, replacing, silent("q-1")),
			want:    "q-3 Rejoining",
			waiting: "Settled",
		},
		"yields to a lost server": {in: given(rejoining, replacing, lost(1)), want: "q-3"},
		"lost again":              {in: given(rejoining, replacing, lost(3)), want: "q-3 Evacuating"},
		"replacement complete":    {in: given(rejoining, replacing), want: "q-3"},
	})
}

func TestOnlyLostServersAreExemptFromTheGates(t *testing.T) {
	removed := phase(v1beta1.RemovalRemoved)
	shared := stream(3, "q-0", "q-1", "q-3")
	consent := func(in *Input) {
		silent("q-3")(in)
		acknowledged("q-3")(in)
	}
	responds := func(in *Input) { in.Settled.Servers["q-3"] = settled.ServerFacts{} }
	scaledToZero := func(in *Input) { in.Servers[3].StatefulSet.Spec.Replicas = new(int32(0)) }

	expectDecisions(t, map[string]decideCase{
		"responds again":       {in: given(removed, lost(3), responds), want: "q-3 Removed", waiting: "JetStream up"},
		"orphaned Pod runs":    {in: given(removed, consent, noSet), want: "q-3 Removed", waiting: "JetStream up"},
		"scaled to zero":       {in: given(removed, consent, noPod, scaledToZero), want: "q-3 Removed RemovePeer"},
		"second server silent": {in: given(removed, lost(3), silent("q-1")), want: "q-3 Removed", waiting: "Settled"},
		"queued server silent": {
			in:      given(removed, requested("q-1"), silent("q-1")),
			want:    "q-3 Removed",
			waiting: "Settled",
		},
		"surviving replica lags": {
			in:      given(removed, lost(3), shared, lagging("q-1")),
			want:    "q-3 Removed",
			waiting: "Settled",
		},
		"lost with a wide stream": {in: given(replacing, stream(5), lost(3)), want: "q-3 Evacuating"},
		"lost precedes restarts":  {in: given(replacing, restartDue, lost(3)), want: "q-3 Evacuating"},
	})
}

func TestStalledCatchUpBlocksNoRemovalThatItsRemediesWaitFor(t *testing.T) {
	removed := phase(v1beta1.RemovalRemoved)
	rejoining := phase(v1beta1.RemovalRejoining)

	stalled := func(server string) change {
		return func(in *Input) {
			lagging(server)(in)
			in.Settled.Settled = false
			in.Settled.Groups[0].Disputed = []string{server}
		}
	}

	expectDecisions(t, map[string]decideCase{
		"shared stream": {
			in:      given(removed, stream(3, "q-0", "q-1", "q-3"), stalled("q-1")),
			want:    "q-3 Removed",
			waiting: "Settled",
		},
		"unrelated stream":    {in: given(stream(3, "q-0", "q-1", "q-2"), stalled("q-1")), want: "q-3 Evacuating"},
		"lost server":         {in: given(removed, lost(3), stalled("q-1")), want: "q-3 Removed RemovePeer"},
		"another has stalled": {in: given(rejoining, replacing, stalled("q-1")), want: "q-3"},
		"the new one has stalled": {
			in:      given(rejoining, replacing, stalled("q-3")),
			want:    "q-3 Rejoining",
			waiting: "Settled",
		},
	})
}

func TestOnlyALostServerIsRemovedWithoutTheHealthChecks(t *testing.T) {
	removed := phase(v1beta1.RemovalRemoved)
	unchecked := func(in *Input) {
		in.Settled.Settled = false
		in.Settled.Unchecked = []string{"q-1"}
	}

	expectDecisions(t, map[string]decideCase{
		"no answer": {
			in:      given(removed, unchecked),
			want:    "q-3 Removed",
			waiting: "q-1 did not answer the health check",
		},
		"no answer, lost server": {in: given(removed, lost(3), unchecked), want: "q-3 Removed RemovePeer"},
	})
}

func TestSilentServerIsReportedBeforeAnUnconfirmedDifference(t *testing.T) {
	removed := phase(v1beta1.RemovalRemoved)
	differing := func(in *Input) {
		finding := replicas.Finding{
			Reason: v1beta1.ReasonReplicasDiverged, Damaged: []string{"q-0"}, Intact: []string{"q-3"},
		}
		in.Settled.Replicas = map[settled.Group]replicas.Group{
			{Account: "A", Stream: "S"}: {Title: "stream A/S", Finding: finding},
		}
	}

	expectDecisions(t, map[string]decideCase{
		"all answer":    {in: given(removed, differing), want: "q-3 Removed", waiting: "stream A/S differ"},
		"one is silent": {in: given(removed, differing, silent("q-1")), want: "q-3 Removed", waiting: "q-1"},
	})
}

func TestEachPhaseChecksItsPreconditions(t *testing.T) {
	evacuating := phase(v1beta1.RemovalEvacuating)
	removed := phase(v1beta1.RemovalRemoved)

	deleting := phase(v1beta1.RemovalDeleting)
	rejoining := phase(v1beta1.RemovalRejoining)
	otherCluster := func(in *Input) { in.Servers[3].PVC.Labels[v1beta1.LabelCluster] = "other" }
	terminating := func(in *Input) { in.Servers[3].PVC.DeletionTimestamp = &now }

	expectDecisions(t, map[string]decideCase{
		"no JetStream": {
			in:      given(func(in *Input) { in.Cluster.Spec.JetStream = nil }),
			want:    "q-3",
			waiting: "no volume",
		},
		"no generated user": {
			in:      given(func(in *Input) { in.NoSystemUser = "no token" }),
			want:    "q-3",
			waiting: "no token",
		},
		"standalone":              {in: given(requested("q-0"), size(1)), want: "q-0 Requested", waiting: "standalone"},
		"scale-down to two":       {in: given(size(2), stream(1, "q-0")), want: "q-3 Evacuating"},
		"own replica lags":        {in: given(lagging("q-3")), want: "q-3 Evacuating"},
		"other server recovering": {in: given(requested("q-1"), recovering), want: "q-1 Requested", waiting: "q-3 to join"},
		"another move is running": {in: given(moving), want: "q-3", waiting: "all replicas"},
		"stream was scaled up": {
			in:      given(evacuating, stream(4, "q-0", "q-1", "q-2", "q-3")),
			want:    "q-3 Evacuating",
			waiting: "too few",
		},
		"elected before removal": {in: given(removed, leads), want: "q-3 Evacuating"},
		"PVC of another cluster": {
			in:   given(deleting, outside, noSet, noPod, otherCluster),
			want: "q-3 Deleting DeleteConfigMap",
		},
		"PVC is terminating": {
			in:      given(deleting, outside, noSet, noPod, terminating),
			want:    "q-3 Deleting",
			waiting: "to be deleted",
		},
		"no longer in the spec": {in: given(rejoining, outside, noObjects), want: "q-3"},
	})
}

func expectDecisions(t *testing.T, cases map[string]decideCase) {
	t.Helper()
	for name, tc := range cases {
		plan := Decide(tc.in, now)
		var phase v1beta1.RemovalPhase
		if entry := observe.FindRemoval(plan.Journal, plan.Server); entry != nil {
			phase = entry.Phase
		}
		got := strings.TrimSpace(fmt.Sprintln(plan.Server, phase, plan.Action))
		if plan.Cordon {
			got += " Cordon"
		}

		waiting := plan.Wait.Gate.Name + wait.Describe(plan.Wait)
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if (waiting == "") != (tc.waiting == "") {
			t.Errorf("%s: waiting = %q, want it empty: %t", name, waiting, tc.waiting == "")
		}
		if !strings.Contains(waiting, tc.waiting) {
			t.Errorf("%s: waiting = %q, want it to contain %q", name, waiting, tc.waiting)
		}
	}
}

func TestJournalRecordsLossAndTombstone(t *testing.T) {
	entry := Decide(given(phase(v1beta1.RemovalEvacuating), lost(3)), now).Journal[0]
	if !slices.Equal(entry.LostStreams, []string{"A/ONE"}) {
		t.Errorf("lost server: %+v", entry)
	}
	if entry = Decide(given(phase(v1beta1.RemovalEvacuating)), now).Journal[0]; entry.LostStreams != nil {
		t.Errorf("evacuated server: %+v", entry)
	}

	entry = Decide(given(phase(v1beta1.RemovalRemoved), outside), now).Journal[0]
	if entry.RejoinAfter.Sub(now.Time) != 5*time.Minute {
		t.Errorf("removed server: %+v", entry)
	}
}

func TestConsentEndsWhenTheServerReturns(t *testing.T) {
	in := given()
	in.Cluster = given(lost(3)).Cluster
	plan := Decide(in, now)
	if plan.Journal[0].AcceptServerLoss != nil {
		t.Errorf("plan.Journal[0].AcceptServerLoss = %v, want nil", plan.Journal[0].AcceptServerLoss)
	}
	if plan.Action != "" {
		t.Errorf("plan.Action = %q, want it empty", plan.Action)
	}

	unobserved := func(in *Input) { in.Settled = settled.NotObserved("no connection") }
	if given(unobserved, acknowledged("q-3")).Cluster.Status.Removals[0].AcceptServerLoss != nil {
		t.Error("a failed observation counts as a dead server")
	}
}

func TestLossStaysOnRecordAfterTheRemoval(t *testing.T) {
	for name, in := range map[string]Input{
		"old server responds": given(phase(v1beta1.RemovalDeleting), outside),
		"new server joined":   given(phase(v1beta1.RemovalRejoining), replacing, moving),
	} {
		in.Cluster.Status.Removals[0].AcceptServerLoss = new(true)
		if plan := Decide(in, now); plan.Journal[0].AcceptServerLoss == nil {
			t.Errorf("%s: plan.Journal[0].AcceptServerLoss = nil, want a value; plan = %+v", name, plan)
		}
	}
}

func TestSpareServer(t *testing.T) {
	three := func(in *Input) {
		in.Surplus = nil
		in.Outdated = []string{"q-2"}
	}
	spare := func(in *Input) { in.Cluster.Status.SpareServer = "q-3" }
	evacuating := phase(v1beta1.RemovalEvacuating)
	short := stream(3, "q-0", "q-1")

	for name, tc := range map[string]struct {
		in     Input
		spare  string
		active bool
	}{
		"added before the evacuation": {in: given(three), spare: "q-3", active: false},
		"must have joined":            {in: given(three, spare, outside), spare: "q-3", active: false},
		"has joined":                  {in: given(three, spare), spare: "q-3", active: true},
		"enough servers":              {in: given(replacing), active: true},
		"not for a lost server":       {in: given(three, lost(2)), active: true},
		"a replica was dropped":       {in: given(replacing, evacuating, short), spare: "q-4", active: true},
		"a replica is moving":         {in: given(replacing, evacuating, short, moving), active: true},
		"released, not replaced": {
			in:     given(three, spare, func(in *Input) { in.Outdated = []string{"q-3"} }),
			active: false,
		},
	} {
		plan := Decide(tc.in, now)
		if plan.Spare != tc.spare {
			t.Errorf("%s: plan.Spare = %q, want %q", name, plan.Spare, tc.spare)
		}
		if got := observe.ActiveRemoval(plan.Journal); (got != nil) != tc.active {
			t.Errorf("%s: active removal = %+v, want a value: %t", name, got, tc.active)
		}
	}
}

func TestRemovalKeepsSuperclusterQuorum(t *testing.T) {
	for offline, want := range map[string]Action{"a b": RemovePeer, "a b c": ""} {
		in := given(phase(v1beta1.RemovalRemoved))
		in.Settled.MetaMembers = strings.Fields("a b c q-0 q-1 q-2 q-3")
		in.Settled.MetaOffline = strings.Fields(offline)
		if plan := Decide(in, now); plan.Action != want || strings.Contains(plan.Wait.Cause, "3 of 6") != (want == "") {
			t.Errorf("with %s offline: %+v", offline, plan)
		}
	}
}

func TestStoppedServerBlocksWithoutAnAcknowledgement(t *testing.T) {
	down := func(in *Input) {
		silent("q-3")(in)
		stuck(3)(in)
	}

	for name, in := range map[string]Input{
		"scale-down":            given(down),
		"new volume template":   given(replacing, down),
		"requested while down":  given(size(4), down, requested("q-3")),
		"only its PVC is left":  given(silent("q-3"), noPod, noSet, requested("q-3")),
		"during the evacuation": given(phase(v1beta1.RemovalEvacuating), down, requested("q-3")),
		"before the removal":    given(phase(v1beta1.RemovalRemoved), down, requested("q-3")),
	} {
		plan := Decide(in, now)
		if !plan.Blocked() {
			t.Errorf("%s: plan.Blocked() = false, want true; plan = %+v", name, plan)
		}
		if plan.Action != "" {
			t.Errorf("%s: plan.Action = %q, want it empty", name, plan.Action)
		}
		if !slices.EqualFunc(plan.Journal, in.Cluster.Status.Removals,
			func(a, b v1beta1.RemovalStatus) bool { return a.Phase == b.Phase }) {
			t.Errorf("%s: slices.EqualFunc(...) = false, want true; plan = %+v", name, plan)
		}

		const want = "stream A/ONE): kubectl holdfast replace q/q-3"
		if got := wait.Describe(plan.Wait); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want it to contain %q", name, got, want)
		}
	}

	if plan := Decide(given(silent("q-3")), now); plan.Blocked() {
		t.Errorf("a server that may be restarting blocks: %+v", plan)
	}
}

func TestPromptWithoutRecordsWarnsOfEveryStream(t *testing.T) {
	in := given(requested("q-3"), silent("q-3"), stuck(3))
	in.Cluster.Status.Servers = nil
	v := view{Input: in, server: in.Servers[3]}
	if got := wait.Describe(v.unreachableWait()); !strings.Contains(got, "every stream that has its only replica there") {
		t.Errorf("got %q, want it to contain %q", got, "every stream that has its only replica there")
	}
}

func TestAcknowledgementNamesAPendingLoss(t *testing.T) {
	kept := func(in *Input) {
		in.Cluster.Spec.Replicas = 4
		in.Surplus = nil
	}
	for name, tc := range map[string]struct {
		in             Input
		value, ignored string
	}{
		"requested":       {in: given(kept, silent("q-3"), requested("q-3")), value: "q-3:vol"},
		"surplus":         {in: given(silent("q-3")), value: "q-3:vol"},
		"outdated":        {in: given(replacing, silent("q-3")), value: "q-3:vol"},
		"name only":       {in: given(silent("q-3")), value: "q-3", ignored: "current volume"},
		"earlier volume":  {in: given(silent("q-3")), value: "q-3:old", ignored: "current volume"},
		"server responds": {in: given(requested("q-3")), value: "q-3:vol", ignored: "responds"},
		"no request":      {in: given(kept, silent("q-3")), value: "q-3:vol", ignored: "is pending"},
		"already replaced": {
			in:      given(kept, phase(v1beta1.RemovalRejoining), silent("q-3")),
			value:   "q-3:vol",
			ignored: "is pending",
		},
	} {
		tc.in.Cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptServerLoss: tc.value}
		got := ReadRequests(tc.in, now)
		entry := observe.FindRemoval(got.Journal, "q-3")
		accepted := entry != nil && entry.AcceptServerLoss != nil
		if accepted != (tc.ignored == "") {
			t.Errorf("%s: accepted = %t, want %t", name, accepted, tc.ignored == "")
		}
		if !strings.Contains(got.Ignored["AcceptServerLossIgnored"], tc.ignored) {
			t.Errorf(`%s: got.Ignored["AcceptServerLossIgnored"] = %q, want it to contain %q`,
				name, got.Ignored["AcceptServerLossIgnored"], tc.ignored)
		}
		if len(got.Consumed) != 1 {
			t.Errorf("%s: len(got.Consumed) = %v, want 1: %q", name, len(got.Consumed), got.Consumed)
		}
	}
}

func TestServerWithUnloadedStreamsIsNotEmpty(t *testing.T) {
	unlisted := func(in *Input) { in.Placement.Unlisted = map[string]string{"q-3": "it lacks an account"} }
	expectDecisions(t, map[string]decideCase{
		"before the start": {in: given(unlisted), want: "q-3", waiting: "lacks an account"},
		"looks evacuated": {
			in:      given(phase(v1beta1.RemovalEvacuating), unlisted),
			want:    "q-3 Evacuating",
			waiting: "lacks an account",
		},
		"before the removal": {
			in:      given(phase(v1beta1.RemovalRemoved), unlisted),
			want:    "q-3 Removed",
			waiting: "lacks an account",
		},
	})
}

func TestConsentCoversOneOutageOfOneVolume(t *testing.T) {
	for name, later := range map[string]change{
		"responds without its account": func(in *Input) { in.Settled.Servers["q-3"] = settled.ServerFacts{} },
		"PVC is restored":              func(in *Input) { in.Servers[3].PVC.UID = "restored" },
		"journal names no volume":      func(in *Input) { in.Cluster.Status.Removals[0].VolumeUID = "" },
	} {
		for _, at := range []v1beta1.RemovalPhase{v1beta1.RemovalRequested, v1beta1.RemovalRemoved} {
			plan := Decide(given(phase(at), lost(3), later), now)
			entry := plan.Journal[0]
			if entry.AcceptServerLoss != nil {
				t.Errorf("%s in phase %s: entry.AcceptServerLoss = %v, want nil", name, at, entry.AcceptServerLoss)
			}
			if entry.Phase != at {
				t.Errorf("%s in phase %s: entry.Phase = %q, want %q", name, at, entry.Phase, at)
			}
			if plan.Action != "" {
				t.Errorf("%s in phase %s: plan.Action = %q, want it empty", name, at, plan.Action)
			}
		}
	}
}

func TestDowngradedServerIsNotEmpty(t *testing.T) {
	for tag, want := range map[string]Action{"2.15.3": "", "2.16.0": RemovePeer} {
		in := given(phase(v1beta1.RemovalRemoved))
		in.Servers[3].PVC.Annotations = map[string]string{v1beta1.AnnotationDowngradedFrom: "2.16"}
		in.Servers[3].StatefulSet.Spec.Template.Spec.Containers = []corev1.Container{
			{Name: observe.Container, Image: "nats:" + tag},
		}

		plan := Decide(in, now)
		if plan.Action != want {
			t.Errorf("%s: plan.Action = %q, want %q", tag, plan.Action, want)
		}
		if got := plan.Blocked(); got != (want == "") {
			t.Errorf("%s: plan.Blocked() = %t, want %t; plan = %+v", tag, got, want == "", plan)
		}
	}
}

func marked(i int) change {
	return func(in *Input) {
		set := in.Servers[i].StatefulSet
		set.Name = in.Servers[i].Name
		in.Servers[i].Pod.UID = "pod"
		set.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
		set.Annotations = map[string]string{v1beta1.AnnotationRestartPod: "pod"}
	}
}

func TestRestartMarkOfASurplusServerDoesNotBlock(t *testing.T) {
	twoSurplus := func(in *Input) {
		in.Cluster.Spec.Replicas = 2
		in.Surplus = []string{"q-2", "q-3"}
	}
	expectDecisions(t, map[string]decideCase{
		"the server itself":      {in: given(marked(3)), want: "q-3 Evacuating"},
		"another surplus server": {in: given(twoSurplus, stream(1, "q-0"), marked(2)), want: "q-3 Evacuating"},
		"marked and unready":     {in: given(marked(3), stuck(3)), want: "q-3", waiting: "not Ready"},
		"a planned server":       {in: given(marked(1)), want: "q-3", waiting: "about to restart"},
		"an outdated server":     {in: given(replacing, marked(3)), want: "q-3", waiting: "about to restart"},
	})
}

func TestUnreadyServerThatLacksALeaderDoesNotBlockALostOne(t *testing.T) {
	evacuating := phase(v1beta1.RemovalEvacuating)
	shared := stream(3, "q-0", "q-1", "q-3")
	id := settled.Group{Account: "A", Stream: "S"}
	unready := func(in *Input) {
		in.Servers[1].Pod.Status.Conditions = nil
		in.Settled.Replicas = map[settled.Group]replicas.Group{id: {}}
	}
	fails := func(groups ...settled.Group) change {
		failed := map[settled.Group]string{}
		for _, group := range groups {
			failed[group] = "group node unhealthy"
		}
		return func(in *Input) {
			in.Settled.Servers["q-1"] = settled.ServerFacts{Health: settled.Health{Groups: failed}}
		}
	}
	elected := func(in *Input) { in.Settled.Replicas[id] = replicas.Group{Leader: "q-0"} }
	automatic := func(in *Input) {
		in.Cluster.Status.Servers[1] = v1beta1.ServerStatus{Name: "q-3", VolumeUID: "vol", InventoryVolumeUID: "vol"}
		in.Cluster.Status.Removals[0].Scope = ScopeAutomatic
	}
	const blocked = "is not Ready"

	expectDecisions(t, map[string]decideCase{
		"no leader": {in: given(evacuating, shared, leaderless, lost(3), unready, fails(id)), want: "q-3 Removed"},
		"automatic recovery": {
			in:   given(evacuating, shared, leaderless, lost(3), unready, fails(id), automatic),
			want: "q-3 Evacuating", waiting: "To let the remaining replicas elect a leader",
		},
		"the user confirms it": {
			in:   given(evacuating, shared, leaderless, lost(3), unready, fails(id), automatic, acknowledged("q-3")),
			want: "q-3 Removed",
		},
		"the stream has a leader": {
			in: given(evacuating, shared, lost(3), unready, fails(id), elected), want: "q-3 Evacuating", waiting: blocked,
		},
		"no failed check": {
			in: given(evacuating, shared, leaderless, lost(3), unready), want: "q-3 Evacuating", waiting: blocked,
		},
		"a check of the server fails too": {
			in:   given(evacuating, shared, leaderless, lost(3), unready, fails(id, settled.Group{})),
			want: "q-3 Evacuating", waiting: blocked,
		},
		"it has stopped": {
			in:   given(evacuating, shared, leaderless, lost(3), unready, fails(id), stuck(1)),
			want: "q-3 Evacuating", waiting: blocked,
		},
		"the leaving server is not lost": {
			in: given(evacuating, shared, unready, fails(id)), want: "q-3 Evacuating", waiting: blocked,
		},
	})
}

func TestLostServerNamesTheWayPastARestartMark(t *testing.T) {
	const command = "kubectl annotate statefulset q-1 " + v1beta1.AnnotationRestartPod + "-"
	evacuating := phase(v1beta1.RemovalEvacuating)
	if plan := Decide(given(evacuating, marked(1)), now); strings.Contains(wait.Describe(plan.Wait), "kubectl") {
		t.Errorf("the rollout can finish this restart: %+v", plan)
	}

	in := given(evacuating, lost(3), marked(1))
	if plan := Decide(in, now); !strings.HasSuffix(wait.Describe(plan.Wait), command) {
		t.Errorf("marked: %+v", plan)
	}

	delete(in.Servers[1].StatefulSet.Annotations, v1beta1.AnnotationRestartPod)
	if plan := Decide(in, now); plan.Journal[0].Phase != v1beta1.RemovalRemoved {
		t.Errorf("after the command: %+v", plan)
	}
}

func TestPlanNamesTheServersThatAQuorumNeeds(t *testing.T) {
	for name, tc := range map[string]struct {
		group change
		want  []string
	}{
		"all replicas":    {group: stream(3, "q-0", "q-1", "q-2"), want: nil},
		"has destination": {group: stream(3, "q-0", "q-1", "q-2", "q-3"), want: nil},
		"single replica":  {group: stream(1, "q-3"), want: nil},
		"replica missing": {group: stream(3, "q-0", "q-1"), want: []string{"q-0", "q-1"}},
		"no destination":  {group: stream(3, "q-0", "q-1", "q-3"), want: []string{"q-0", "q-1"}},
	} {
		plan := Decide(given(phase(v1beta1.RemovalEvacuating), tc.group), now)
		if !slices.Equal(plan.NeededForQuorum, tc.want) {
			t.Errorf("%s: plan.NeededForQuorum = %q, want %q; plan = %+v", name, plan.NeededForQuorum, tc.want, plan)
		}
	}
}

func TestPlanReportsAWaitForPlacement(t *testing.T) {
	evacuating := phase(v1beta1.RemovalEvacuating)
	single := stream(1, "q-3")
	for name, tc := range map[string]struct {
		in   Input
		want bool
	}{
		"no destination":      {in: given(evacuating, single), want: true},
		"replica missing":     {in: given(phase(v1beta1.RemovalRejoining), replacing, stream(3, "q-0", "q-1")), want: true},
		"other server silent": {in: given(evacuating, single, silent("q-1")), want: false},
	} {
		if plan := Decide(tc.in, now); (plan.Wait.Gate == GatePlaced) != tc.want {
			t.Errorf("%s: plan.Wait.Gate = %+v, want %+v: %t; plan = %+v", name, plan.Wait.Gate, GatePlaced, tc.want, plan)
		}
	}
}

func TestGroupThatIsBeingCreatedDoesNotRestartAnEvacuation(t *testing.T) {
	for membersUnknown, want := range map[bool]Action{true: RemovePeer, false: ""} {
		in := given(phase(v1beta1.RemovalRemoved))
		in.Placement.Groups = append(in.Placement.Groups, settled.PlacedGroup{
			Name: "stream A/NEW", Replicas: 3, Servers: []string{"q-0"}, MembersUnknown: membersUnknown,
		})
		if got := Decide(in, now).Action; got != want {
			t.Errorf("with MembersUnknown %t: got %q, want %q", membersUnknown, got, want)
		}
	}
}
