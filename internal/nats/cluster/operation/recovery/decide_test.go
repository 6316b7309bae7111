package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var start = time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)

type change = func(*Input)

var orders = v1beta1.GroupReference{Account: "A", Stream: "S"}

// given returns five healthy servers with automatic recovery, and a stream on the first three.
func given(changes ...change) Input {
	names := []string{"q-0", "q-1", "q-2", "q-3", "q-4"}
	in := Input{Permitted: true, Volumes: map[string]fact.Fact[localvolume.Location]{}}
	in.Cluster = &v1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Name: "q", Namespace: "apps"},
		Spec: v1beta1.NatsClusterSpec{
			Replicas: 5, JetStream: &v1beta1.JetStream{},
		},
	}

	in.Cluster.Spec.AutomaticRecovery.Enabled = true

	in.Settled = settled.Verdict{Known: true, Servers: map[string]settled.ServerFacts{}}
	in.Placement = settled.Placement{MetaLeader: "q-0", Meta: settled.PlacedGroup{Servers: names}, Complete: names}

	for _, name := range names {
		in.Servers = append(in.Servers, runningServer(name))
		in.Settled.Servers[name] = settled.ServerFacts{}
		in.Cluster.Status.Servers = append(in.Cluster.Status.Servers, v1beta1.ServerStatus{
			Name: name, Version: "2.15.3", Ready: new(true), InventoryVolumeUID: "pvc-" + name,
		})
	}

	stream(3, "q-0", "q-1", "q-2")(&in)
	for _, apply := range changes {
		apply(&in)
	}
	return in
}

func runningServer(name string) observe.Server {
	pod := &corev1.Pod{}
	pod.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
	}

	set := &appsv1.StatefulSet{}
	set.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
	set.Spec.Template.Spec.InitContainers = []corev1.Container{{Name: storecheck.Command, Image: "controller:1"}}
	pvc := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{UID: types.UID("pvc-" + name)}}
	return observe.Server{Name: name, StatefulSet: set, ConfigMap: &corev1.ConfigMap{}, Pod: pod, PVC: pvc}
}

func stream(count int, servers ...string) change {
	return func(in *Input) {
		in.Placement.Groups = []settled.PlacedGroup{{Name: "stream A/S", Replicas: count, Servers: servers}}
	}
}

// down stops a server whose Node still exists.
func down(i int) change {
	return func(in *Input) {
		name := in.Servers[i].Name
		delete(in.Settled.Servers, name)
		in.Settled.Silent = append(in.Settled.Silent, name)
		in.Placement.Meta.Offline = append(in.Placement.Meta.Offline, name)
		in.Placement.Complete = lists.Filter(in.Placement.Complete, func(other string) bool { return other != name })
		in.Servers[i].Pod.Status = corev1.PodStatus{}
		in.Servers[i].Cause = "not scheduled"
		in.Stranded = fact.Known(settled.Stranded{})
		in.Volumes[name] = fact.Known(localvolume.Location{Node: "node"})
	}
}

func gone(i int) change {
	return func(in *Input) {
		down(i)(in)
		in.Volumes[in.Servers[i].Name] = fact.Known(localvolume.Location{Node: "node", NodeGone: true})
	}
}

func damaged(reason, servers, intact string) change {
	return func(in *Input) {
		in.Cluster.Status.DamagedStreams = append(in.Cluster.Status.DamagedStreams, v1beta1.DamagedStream{
			GroupReference: orders, ID: "id", Reason: reason, Damaged: strings.Fields(servers), Intact: strings.Fields(intact),
		})
	}
}

const diverged = v1beta1.ReasonReplicasDiverged

// found adds a finding that the status does not list yet.
func found(reason, title string, servers ...string) change {
	return func(in *Input) {
		finding := replicas.Finding{Reason: reason, Damaged: servers}
		in.Settled.Replicas = map[settled.Group]replicas.Group{orders: {Title: title, Finding: finding}}
	}
}

func unsettled(reason string, servers ...string) change {
	return func(in *Input) {
		in.Settled.Groups = []settled.Unsettled{{Group: "stream A/S", Reason: reason, Servers: servers}}
	}
}

func removing(server string, phase v1beta1.RemovalPhase) change {
	return func(in *Input) { in.Cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: server, Phase: phase}} }
}

func annotated(key, value string) change {
	return func(in *Input) { in.Cluster.Annotations = map[string]string{key: value} }
}

func repairing(server string) change {
	return func(in *Input) { in.Cluster.Status.Repair = &v1beta1.RepairStatus{Server: server} }
}

func seen(edit func(*v1beta1.ServerStatus)) change {
	return func(in *Input) { edit(&in.Cluster.Status.Servers[1]) }
}

func consented(in *Input)    { in.Cluster.Status.Removals[0].AcceptServerLoss = new(true) }
func disabled(in *Input)     { in.Cluster.Spec.AutomaticRecovery.Enabled = false }
func paused(in *Input)       { in.Cluster.Spec.Rollout.Paused = new(true) }
func stopped(in *Input)      { in.Stopped = true }
func moving(in *Input)       { in.Placement.Groups[0].Moving = true }
func noLeader(in *Input)     { in.Placement = settled.Placement{} }
func noSystemUser(in *Input) { in.Cluster.Spec.SystemUser.Enabled = new(false) }

// afterGracePeriod returns the plan of a reconcile that follows the grace period and the journal of an action.
func afterGracePeriod(in Input) (plan Plan) {
	for _, elapsed := range []time.Duration{0, time.Hour, time.Hour} {
		plan = Decide(in, metav1.NewTime(start.Add(elapsed)))
		in.Cluster.Status.AutomaticRecovery = plan.Status
	}
	return plan
}

// An expectation is the request, such as "Replace q-1", or else the names of the closed gates.
type expectation struct {
	in   Input
	want string
}

func expect(t *testing.T, cases map[string]expectation) {
	t.Helper()
	for name, tc := range cases {
		plan := afterGracePeriod(tc.in)
		gates := slices.DeleteFunc(wait.Names(plan.Waits), func(gate string) bool { return gate == "GracePeriodEnded" })
		got := strings.Join(gates, " ")
		if plan.Request != nil {
			got = string(plan.Request.Action) + " " + plan.Request.Member
		}

		if got != tc.want {
			t.Errorf("%s: got %q, want %q: %s", name, got, tc.want, wait.Describe(plan.Waits...))
		}
	}
}

const (
	replaced = "Replace q-1"
	repaired = "Repair q-1"
	missing  = v1beta1.ReasonMessagesMissing
)

func TestServerIsReplacedOnlyIfItIsLost(t *testing.T) {
	unknown := func(in *Input) { in.Volumes["q-1"] = fact.Unknown[localvolume.Location]("forbidden") }
	connected := func(in *Input) { in.Placement.Meta.Offline = nil }

	outside := func(in *Input) { in.Placement.Meta.Servers = []string{"q-0", "q-2", "q-3", "q-4"} }
	stalePod := func(in *Input) { in.Servers[1] = runningServer("q-1") }
	surplus := func(in *Input) { in.Cluster.Spec.Replicas = 4 }
	uncreated := func(in *Input) { in.Cluster.Spec.Replicas = 6 }

	expect(t, map[string]expectation{
		"healthy":                  {in: given(), want: ""},
		"Node is gone":             {in: given(gone(1)), want: replaced},
		"Node exists":              {in: given(down(1)), want: ""},
		"Node is unknown":          {in: given(gone(1), unknown), want: "VolumeLocated"},
		"policy is off":            {in: given(gone(1), disabled), want: "NodeExists"},
		"peers still see it":       {in: given(gone(1), connected), want: "LostMemberDown"},
		"it never joined":          {in: given(gone(1), connected, outside), want: replaced},
		"its Pod is not collected": {in: given(gone(1), stalePod), want: "StreamsReported"},
		"no meta leader":           {in: given(gone(1), noLeader), want: "LostMemberDown Settled"},
		"another is down":          {in: given(gone(1), down(4)), want: "OtherMembersUp Settled"},
		"another is not created":   {in: given(gone(1), uncreated), want: "OtherMembersUp Ready"},
		"a surplus server":         {in: given(gone(4), surplus), want: "Replace q-4"},
		"no system user":           {in: given(gone(1), noSystemUser), want: "NodeExists RemovalSupported"},
		"paused":                   {in: given(gone(1), paused), want: "NodeExists RolloutResumed"},
		"spec is blocked":          {in: given(gone(1), stopped), want: "ReconcileContinues"},
		"two are gone": {
			in:   given(gone(1), gone(4)),
			want: "NodeExists OnlyOneMemberLost Settled NodeExists OnlyOneMemberLost Settled",
		},
	})
}

func TestServerIsReplacedOnlyIfNothingIsLost(t *testing.T) {
	const needsUser = "NodeExists NothingOnlyThere"
	const noMajority = "NodeExists IntactMajority"
	single := seen(func(s *v1beta1.ServerStatus) { s.UnreplicatedStreams = []string{"A/ONE"} })
	consumer := seen(func(s *v1beta1.ServerStatus) { s.UnreplicatedConsumers = []string{"A/S/C"} })

	unlisted := func(in *Input) { in.Stranded = fact.Unknown[settled.Stranded]("no answer") }
	neverSeen := seen(func(s *v1beta1.ServerStatus) { s.InventoryVolumeUID = "" })
	created := func(servers ...string) change {
		return func(in *Input) { in.Stranded = fact.Known(settled.Stranded{{Name: "A/NEW", Servers: servers}}) }
	}
	faulty := func(in *Input) {
		in.Cluster.Status.DamagedStreams[0].Scans = []v1beta1.ReplicaScan{{Server: "q-2", Damage: "a bad checksum"}}
	}

	expect(t, map[string]expectation{
		"a stream only there":     {in: given(gone(1), single), want: needsUser},
		"a consumer only there":   {in: given(gone(1), consumer), want: needsUser},
		"a stream since the poll": {in: given(gone(1), created("q-1")), want: needsUser},
		"its server is unknown":   {in: given(gone(1), created()), want: needsUser},
		"it is elsewhere":         {in: given(gone(1), created("east-0")), want: replaced},
		"listed only earlier":     {in: given(gone(1), unlisted), want: "LostStreamsListed"},
		"never listed":            {in: given(gone(1), neverSeen, unlisted), want: "LostStreamsListed"},
		"just listed":             {in: given(gone(1), neverSeen), want: replaced},

		"two replicas":           {in: given(gone(1), stream(2, "q-0", "q-1")), want: noMajority},
		"two replicas elsewhere": {in: given(gone(1), stream(2, "q-0", "q-2")), want: replaced},
		"a replica was missing":  {in: given(gone(1), stream(3, "q-0", "q-1")), want: noMajority},
		"a move":                 {in: given(gone(1), stream(1, "q-0", "q-1"), moving), want: "SurvivorsCurrent"},
		"a survivor lags":        {in: given(gone(1), unsettled(v1beta1.ReasonGroupsCatchingUp, "q-2")), want: "Settled"},
		"an election":            {in: given(gone(1), unsettled(v1beta1.ReasonGroupsLeaderless)), want: "SurvivorsCurrent"},

		"a survivor has diverged": {in: given(gone(1), found(diverged, "stream A/S", "q-2")), want: "SurvivorsCurrent"},
		"a survivor is suspected": {in: given(gone(1), found(missing, "stream A/S", "q-2")), want: replaced},
		"it had just diverged":    {in: given(gone(1), found(diverged, "stream A/S", "q-1")), want: replaced},
		"another stream diverges": {in: given(gone(1), found(diverged, "stream A/T", "q-2")), want: replaced},

		"it was damaged itself": {in: given(gone(1), damaged(missing, "q-1", "q-0 q-2")), want: replaced},
		"a survivor is faulty":  {in: given(gone(1), damaged(missing, "q-1", "q-0 q-2"), faulty), want: noMajority},
		"a survivor is damaged": {in: given(gone(1), damaged(missing, "q-0 q-2", "q-1")), want: noMajority},
		"it had diverged": {
			in:   given(gone(1), damaged(v1beta1.ReasonReplicasDiverged, "q-1", "q-0 q-2")),
			want: noMajority,
		},
		"damage elsewhere": {
			in:   given(gone(1), damaged(v1beta1.ReasonReplicasDiffer, "q-3", "q-0 q-2")),
			want: replaced,
		},
	})
}

func TestOtherOperationsDelayAReplacementOnlyIfTheyCanEnd(t *testing.T) {
	const others = "OtherMembersUp"
	const interrupted = "NodeExists OtherMembersUp NoOperationInterrupted"
	requested := annotated(v1beta1.AnnotationReplaceServer, "q-1")

	refused := func(in *Input) { in.NoSystemUser = "no token" }
	rejoining := removing("q-4", v1beta1.RemovalRejoining)
	begun := func(in *Input) { in.Cluster.Status.Repair.PodUID = "pod" }
	notJoined := func(in *Input) { in.Placement.Meta.Servers = in.Placement.Meta.Servers[:4] }

	expect(t, map[string]expectation{
		"just requested":         {in: given(gone(1), requested), want: ""},
		"request is unsupported": {in: given(gone(1), requested, noSystemUser), want: "NodeExists RemovalSupported"},
		"request lacks a user":   {in: given(gone(1), requested, refused), want: "NodeExists RemovalSupported"},
		"already given up":       {in: given(gone(1), removing("q-1", v1beta1.RemovalRequested), consented), want: ""},
		"being deleted":          {in: given(gone(1), removing("q-1", v1beta1.RemovalDeleting)), want: ""},
		"request lacks consent":  {in: given(gone(1), removing("q-1", v1beta1.RemovalRequested)), want: replaced},
		"lost during evacuation": {in: given(gone(1), removing("q-1", v1beta1.RemovalEvacuating)), want: replaced},
		"new volume is lost too": {
			in:   given(gone(1), removing("q-1", v1beta1.RemovalRejoining), consented),
			want: replaced,
		},
		"lost before its repair":  {in: given(gone(1), repairing("q-1")), want: replaced},
		"lost during its repair":  {in: given(gone(1), repairing("q-1"), begun), want: replaced},
		"another is queued":       {in: given(gone(1), removing("q-4", v1beta1.RemovalRequested)), want: replaced},
		"another evacuates":       {in: given(gone(1), removing("q-4", v1beta1.RemovalEvacuating)), want: interrupted},
		"another is removed":      {in: given(gone(1), removing("q-4", v1beta1.RemovalRemoved)), want: interrupted},
		"another has rejoined":    {in: given(gone(1), rejoining), want: replaced},
		"another has not":         {in: given(gone(1), rejoining, notJoined), want: others + " Settled"},
		"another is repaired":     {in: given(gone(1), repairing("q-4"), begun), want: interrupted + " NoOtherOperation"},
		"another repair is asked": {in: given(gone(1), annotated(v1beta1.AnnotationRepairServer, "q-4")), want: others},
	})
}

func TestReplicaIsRepairedOnlyIfThatNeedsNoChoice(t *testing.T) {
	holes := damaged(missing, "q-1", "q-0 q-2")
	meta := func(in *Input) { in.Cluster.Status.DamagedStreams[0].GroupReference = v1beta1.GroupReference{} }

	corrupt := damaged(v1beta1.ReasonRaftStateCorrupt, "q-1", "")
	standalone := func(in *Input) {
		in.Servers[1].PVC.Annotations = map[string]string{v1beta1.AnnotationStandalone: "true"}
	}
	noInit := func(in *Input) { in.Servers[1].StatefulSet.Spec.Template.Spec.InitContainers = nil }
	cache := func(in *Input) {
		in.Settled.Servers["q-1"] = settled.ServerFacts{InMemory: loss.Loss{loss.Whole("memory stream", "A/M")}}
	}

	expect(t, map[string]expectation{
		"messages are missing": {in: given(holes), want: repaired},
		"the meta group":       {in: given(corrupt, meta), want: repaired},
		"policy is off":        {in: given(holes, disabled), want: ""},

		"replicas differ":   {in: given(damaged(v1beta1.ReasonReplicasDiffer, "q-1", "q-0 q-2")), want: ""},
		"consumer is ahead": {in: given(damaged(v1beta1.ReasonConsumerAhead, "q-1", "q-0 q-2")), want: ""},
		"two are damaged":   {in: given(damaged(missing, "q-1 q-2", "q-0")), want: ""},
		"none is intact":    {in: given(corrupt), want: ""},

		"two replicas":   {in: given(holes, stream(2, "q-0", "q-1")), want: "IntactMajority"},
		"its own stream": {in: given(holes, stream(1, "q-1")), want: repaired},
		"needed for another": {
			in:   given(holes, damaged(v1beta1.ReasonReplicasDiffer, "q-2", "q-0 q-1")),
			want: "IntactMajority",
		},
		"a memory stream": {in: given(holes, cache), want: "NothingOnlyThere"},
		"a replica was chosen": {
			in:   given(holes, annotated(v1beta1.AnnotationAcceptKeptReplica, "x:q-0")),
			want: "NoReplicaChosen",
		},
		"standalone volume":    {in: given(holes, standalone), want: "RepairSupported"},
		"no init container":    {in: given(holes, noInit), want: "RepairSupported"},
		"paused":               {in: given(holes, paused), want: "RolloutResumed"},
		"spec is blocked":      {in: given(holes, stopped), want: "ReconcileContinues"},
		"no placement":         {in: given(holes, noLeader), want: "SurvivorsCurrent"},
		"another is down":      {in: given(holes, down(4)), want: "OtherMembersUp SurvivorsCurrent"},
		"already running":      {in: given(holes, repairing("q-1")), want: ""},
		"another is rejoining": {in: given(holes, removing("q-4", v1beta1.RemovalRejoining)), want: "OtherMembersUp"},
		"a removal is queued":  {in: given(holes, removing("q-1", v1beta1.RemovalRequested)), want: repaired},
	})
}

func TestMissingNodeIsReportedWithOneCommand(t *testing.T) {
	plan := Decide(given(gone(1), disabled), metav1.NewTime(start))
	const want = "Node node, which has the volume of q-1, no longer exists. If the Node is powered off for good, " +
		"replace q-1, which then starts with an empty volume: kubectl holdfast replace q/q-1 -n apps --lost"
	got := wait.Describe(plan.Waits...)
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if !slices.Equal(plan.Gone, []string{"q-1"}) {
		t.Errorf("plan.Gone = %q, want %q", plan.Gone, []string{"q-1"})
	}
}

func TestNeedNamesTheLostVolume(t *testing.T) {
	if request := afterGracePeriod(given(gone(1))).Request; request.Target != "pvc-q-1" {
		t.Errorf(`request.Target = %q, want "pvc-q-1"`, request.Target)
	}
}

func TestAutomaticRequestIsWithdrawnWhenItsReasonsEnd(t *testing.T) {
	requested := func(in *Input) {
		in.Cluster.Annotations = removal.AutomaticRequest(in.Cluster, in.Servers[1])
		in.Cluster.Status.Removals = removal.ReadRequests(in.Input, metav1.NewTime(start)).Journal
		in.Cluster.Annotations = nil
	}
	byUser := func(in *Input) { in.Cluster.Status.Removals[0].Scope = "" }
	returned := func(in *Input) { in.Volumes["q-1"] = fact.Known(localvolume.Location{Node: "node"}) }
	created := func(in *Input) { in.Stranded = fact.Known(settled.Stranded{{Name: "A/NEW"}}) }
	removed := func(in *Input) {
		in.Cluster.Status.Removals[0].Phase = v1beta1.RemovalDeleting
		in.Placement.Meta.Servers = []string{"q-0", "q-2", "q-3", "q-4"}
	}

	for name, tc := range map[string]struct {
		later []change
		ends  bool
	}{
		"nothing changes":       {later: nil, ends: false},
		"the policy is off":     {later: []change{disabled}, ends: true},
		"the Node returns":      {later: []change{returned}, ends: true},
		"another Node is gone":  {later: []change{gone(4)}, ends: true},
		"a survivor is damaged": {later: []change{damaged(missing, "q-0 q-2", "q-1")}, ends: true},
		"a stream appears":      {later: []change{created}, ends: true},
		"the user's request":    {later: []change{byUser, disabled, returned}, ends: false},
		"already removed":       {later: []change{removed, returned}, ends: false},
	} {
		in := given(append([]change{gone(1), requested}, tc.later...)...)
		in.Withdrawn = Decide(in, metav1.NewTime(start)).Withdrawn
		if journal := removal.Decide(in.Input, metav1.NewTime(start)).Journal; (len(journal) == 0) != tc.ends {
			t.Errorf("%s: len(journal) = %v, want 0: %t; journal = %+v", name, len(journal), tc.ends, journal)
		}
	}
}
