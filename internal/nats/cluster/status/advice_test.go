package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/recovery"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestRestartIsSuggestedOnlyIfItKeepsTheData(t *testing.T) {
	const unloaded = "JetStream stream 'A > S' is not current: group node missing"
	terminating := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &metav1.Time{Time: now}}}
	for name, test := range map[string]struct {
		problem string
		pvc     *corev1.PersistentVolumeClaim
		want    bool
	}{
		"not loaded":      {problem: unloaded, pvc: &corev1.PersistentVolumeClaim{}, want: true},
		"out of space":    {problem: "JetStream not enabled (10076)", pvc: &corev1.PersistentVolumeClaim{}, want: true},
		"catching up":     {problem: "stream catching up", pvc: &corev1.PersistentVolumeClaim{}, want: false},
		"no PVC":          {problem: unloaded, want: false},
		"terminating PVC": {problem: unloaded, pvc: terminating, want: false},
	} {
		report := healthy()
		unready := server("demo-0", podNotReady)
		running(&unready)
		report.Settled.Servers["demo-0"] = settled.ServerFacts{Health: settled.Health{Problem: test.problem}}
		unready.PVC = test.pvc
		servers(unready)(&report)

		got := fmt.Sprint(serverRemedies(report, []string{"demo-0"}))
		if strings.Contains(got, "delete the Pod") != test.want {
			t.Errorf(`%s: got %q, want it to contain "delete the Pod": %t`, name, got, test.want)
		}
	}
}

func TestRemovalOfALostServerNamesThePodThatItWaitsFor(t *testing.T) {
	givenUp := v1beta1.RemovalStatus{Name: "demo-0", AcceptServerLoss: new(true)}
	rejoining := givenUp
	rejoining.Phase = v1beta1.RemovalRejoining
	for name, test := range map[string]struct {
		removal     v1beta1.RemovalStatus
		isPeerReady bool
		want        string
	}{
		"another server is unready": {removal: givenUp, want: "demo-1-0"},
		"the others are ready":      {removal: givenUp, isPeerReady: true, want: "demo-0-0"},
		"not given up":              {removal: v1beta1.RemovalStatus{Name: "demo-0"}, want: "demo-0-0"},
		"its successor is starting": {removal: rejoining, want: "demo-0-0"},
	} {
		report := healthy()
		peer := server("demo-1", test.isPeerReady)
		running(&peer)
		servers(server("demo-0", podNotReady), peer)(&report)
		report.Cluster.Status.Removals = []v1beta1.RemovalStatus{test.removal}

		got := fmt.Sprint(serverRemedies(report, []string{"demo-0", "demo-1"}))
		if !strings.Contains(got, "describe pod "+test.want) {
			t.Errorf("%s: got %q, want it to describe Pod %s", name, got, test.want)
		}
	}
}

func TestRemovalOfLostServersNamesTheSurvivorThatCatchesUp(t *testing.T) {
	report := healthy()
	all := []observe.Server{server("demo-0", podNotReady), server("demo-1", podNotReady)}
	for _, lost := range all {
		givenUp := v1beta1.RemovalStatus{Name: lost.Name, AcceptServerLoss: new(true)}
		report.Cluster.Status.Removals = append(report.Cluster.Status.Removals, givenUp)
	}
	for _, name := range []string{"demo-2", "demo-3", "demo-4"} {
		survivor := server(name, name != "demo-3") // the stream without a leader fails its startup probe
		running(&survivor)
		all = append(all, survivor)
	}
	servers(all...)(&report)
	report.Settled.Settled = false
	report.Settled.Reason = v1beta1.ReasonServersSilent
	report.Settled.Silent = []string{"demo-0", "demo-1"}
	report.Settled.Groups = []settled.Unsettled{
		{Group: "meta", Reason: v1beta1.ReasonMembersOffline, Servers: []string{"demo-0", "demo-1"}},
		{Group: "stream A/PAIR", Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"demo-3"}},
		{Group: "stream A/S", Reason: v1beta1.ReasonGroupsCatchingUp, Servers: []string{"demo-2"}},
	}
	pair := settled.Group{Account: "A", Stream: "PAIR"}
	report.Settled.Replicas = map[settled.Group]replicas.Group{pair: {Size: 2}}
	report.Settled.Servers = map[string]settled.ServerFacts{
		"demo-3": {Health: settled.Health{Groups: map[settled.Group]string{pair: "no leader"}}},
	}
	report.Removal = &removal.Plan{
		Server: "demo-0", Wait: observe.GateSettled.Closed("lag"), Leaderless: []string{"stream A/PAIR"},
	}

	got := removalWaits(report, "", now)[0]

	if got.Gate != gateCopied || !slices.Equal(got.Members, []string{"demo-2"}) {
		t.Errorf("got %+v, want a wait for the copy on demo-2", got)
	}
	restart := restartReceiver(report, "demo-2").Text
	if !strings.Contains(restart, "while the other survivors are") {
		t.Errorf("restart = %q, want it to wait for the other survivors", restart)
	}
}

func TestStoppedServerCanBeReplacedAlthoughItsNodeExists(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*Report, *observe.Server)
		want   string
	}{
		"only this one is down": {change: func(*Report, *observe.Server) {}, want: "replace demo/demo-0 -n apps --lost"},
		"two servers": {
			change: func(r *Report, _ *observe.Server) { r.Cluster.Spec.Replicas = 2 },
			want:   "by hand",
		},
		"standalone": {change: func(r *Report, _ *observe.Server) { r.Cluster.Spec.Replicas = 1 }, want: ""},
		"a peer is down": {
			change: func(r *Report, _ *observe.Server) { delete(r.Settled.Servers, "demo-1") },
			want:   "",
		},
		"never ran":      {change: func(r *Report, _ *observe.Server) { r.Cluster.Status.Servers = nil }, want: ""},
		"missing Secret": {change: func(_ *Report, s *observe.Server) { s.MissingSecret = "tls" }, want: ""},
		"another is evacuating": {
			change: func(r *Report, _ *observe.Server) {
				r.Cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: "demo-1", Phase: v1beta1.RemovalEvacuating}}
			},
			want: "by hand",
		},
	} {
		report := healthy()
		stopped := server("demo-0", podNotReady)
		peer := server("demo-1", podReady)
		running(&peer)
		stopped.PVC = &corev1.PersistentVolumeClaim{}
		report.Cluster.Status.Servers = []v1beta1.ServerStatus{{Name: "demo-0", Version: "2.15.3"}}
		test.change(&report, &stopped)
		servers(stopped, peer)(&report)

		got := fmt.Sprint(serverRemedies(report, []string{"demo-0"}))
		isOffered := strings.Contains(got, "If its disk has failed") && strings.Contains(got, "exists only on server")
		if isOffered != (test.want != "") {
			t.Errorf("%s: isOffered = %t, want %t", name, isOffered, test.want != "")
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want it to contain %q", name, got, test.want)
		}
	}
}

func TestBlockedRepairNamesTheServerThatNeedsARestart(t *testing.T) {
	report := healthy()
	damaged := server("demo-0", podNotReady)
	full := server("demo-1", podNotReady)
	for _, s := range []*observe.Server{&damaged, &full} {
		running(s)
		s.PVC = &corev1.PersistentVolumeClaim{}
		report.Settled.Servers[s.Name] = settled.ServerFacts{Health: settled.Health{WriteFailed: true}}
	}
	servers(damaged, full)(&report)
	report.Cluster.Status.DamagedStreams = []v1beta1.DamagedStream{{Damaged: []string{"demo-0"}}}
	report.Repair = &repair.Result{Waits: []wait.Wait{observe.GateSettled.Closed("full").With(wait.Do("Cancel"))}}

	got := repairWaits(report)[0].Remedies
	if len(got) != 2 {
		t.Fatalf("len(got) = %v, want 2: %+v", len(got), got)
	}
	if !strings.Contains(fmt.Sprint(got[0]), "delete pod demo-1-0") {
		t.Errorf(`got[0] = %q, want it to contain "delete pod demo-1-0"`, fmt.Sprint(got[0]))
	}
}

func TestAdviceAfterAWriteErrorDependsOnThePeers(t *testing.T) {
	const atOnce, afterPeer = "Unless the operator restarts", "only after demo-1 is back"
	lost := func(r *Report) {
		delete(r.Settled.Servers, "demo-1")
		r.Recovery = &recovery.Plan{Gone: []string{"demo-1"}}
	}

	damagedUnder := func(leader string) func(*Report) {
		return func(r *Report) {
			stream := v1beta1.GroupReference{Account: "A", Stream: "demo-1"}
			lag(r, "demo-1")
			r.Settled.Replicas = map[settled.Group]replicas.Group{stream: {Title: "stream A/demo-1", Leader: leader}}
			r.Cluster.Status.DamagedStreams = []v1beta1.DamagedStream{{
				GroupReference: stream, Reason: v1beta1.ReasonFilesDamaged,
				Damaged: []string{"demo-1"}, Intact: []string{"demo-0", "demo-2"},
			}}
		}
	}

	for name, test := range map[string]struct {
		change   func(*Report)
		want     string
		discards bool
	}{
		"healthy": {change: func(*Report) {}, want: atOnce, discards: false},
		"not rejoined": {
			change:   func(r *Report) { r.Settled.OutsideMeta = []string{"demo-1"} },
			want:     afterPeer,
			discards: false,
		},
		"catching up":    {change: func(r *Report) { lag(r, "demo-1") }, want: afterPeer, discards: false},
		"stalled":        {change: func(r *Report) { stall(r, "demo-1", time.Hour) }, want: atOnce, discards: false},
		"damaged":        {change: damagedUnder("demo-2"), want: atOnce, discards: false},
		"damaged leader": {change: damagedUnder("demo-1"), want: "could copy the damaged leader", discards: true},
		"leader first":   {change: damagedUnder("demo-1"), want: "Before that, move the leader", discards: true},
		"lost":           {change: lost, want: "then delete the Pod", discards: false},
		"lost, with memory streams": {
			change: func(r *Report) {
				lost(r)
				process := r.Settled.Servers["demo-0"]
				process.Memory.Used = 1
				r.Settled.Servers["demo-0"] = process
			},
			want:     "then delete the Pod",
			discards: true,
		},
		"a repair keeps the leader": {
			change: func(r *Report) {
				damagedUnder("demo-1")(r)
				r.Cluster.Status.Repair = &v1beta1.RepairStatus{Groups: []v1beta1.RepairedGroup{
					{GroupReference: r.Cluster.Status.DamagedStreams[0].GroupReference, Keep: []string{"demo-1"}},
				}}
			},
			want:     "delete the Pod. The operator avoids",
			discards: true,
		},
		"unconfirmed damage": {
			change: func(r *Report) {
				var group replicas.Group
				group.Reason = v1beta1.ReasonRaftStateCorrupt
				group.Damaged = []string{"demo-1"}
				group.Intact = []string{"demo-0"}
				r.Settled.Replicas = map[settled.Group]replicas.Group{{Account: "A", Stream: "S"}: group}
			},
			want:     "avoids this restart",
			discards: true,
		},
		"cut off": {
			change: func(r *Report) {
				r.Settled.Groups = []settled.Unsettled{{Reason: v1beta1.ReasonMembersOffline, Servers: []string{"demo-1"}}}
			},
			want:     afterPeer,
			discards: false,
		},
		"offline in a supercluster": {
			change: func(r *Report) {
				r.Settled.MetaMembers = []string{"demo-0", "demo-1", "far-0", "far-1", "far-2"}
				r.Settled.MetaOffline = []string{"far-0", "far-1"}
			},
			want:     "first restore the offline servers",
			discards: false,
		},
	} {
		report := healthy()
		full := server("demo-0", podNotReady)
		peer := server("demo-1", podReady)
		running(&full)
		running(&peer)
		full.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		full.PVC = &corev1.PersistentVolumeClaim{}
		servers(full, peer)(&report)
		report.Settled.Servers["demo-0"] = settled.ServerFacts{Health: settled.Health{WriteFailed: true}}
		test.change(&report)

		got := clearWriteError(report, "demo-0")
		if !strings.Contains(got.Text, test.want) || (len(got.Loss) > 0) != test.discards {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestRestartOfTheOnlyIntactReplicaIsMarkedAsDiscarding(t *testing.T) {
	report := healthy()
	report.Cluster.Status.DamagedStreams = []v1beta1.DamagedStream{{
		GroupReference: v1beta1.GroupReference{Account: "A", Stream: "S"},
		Damaged:        []string{"demo-0", "demo-2"}, Intact: []string{"demo-1"},
	}}

	if remedy := deletePod(report, "demo-1", ""); len(remedy.Loss) == 0 {
		t.Errorf("%+v discards nothing", remedy)
	}
}

// stall makes a server report a catch-up that the leader does not.
func stall(r *Report, server string, uptime time.Duration) {
	lag(r, server)
	r.Settled.Groups[len(r.Settled.Groups)-1].Disputed = []string{server}
	r.Settled.Servers[server] = settled.ServerFacts{Uptime: uptime, Health: settled.Health{Problem: "stream catching up"}}
}

func lag(r *Report, server string) {
	r.Settled.Settled = false
	r.Settled.Reason = v1beta1.ReasonGroupsCatchingUp
	r.Settled.Groups = append(r.Settled.Groups,
		settled.Unsettled{Group: "stream A/" + server, Reason: r.Settled.Reason, Servers: []string{server}})
}

func TestOtherLagKeepsTheWaitOfAStalledCatchUp(t *testing.T) {
	all := []observe.Server{server("demo-0", podReady), server("demo-1", podReady)}
	for i := range all {
		running(&all[i])
		all[i].PVC = &corev1.PersistentVolumeClaim{}
	}

	for _, lagging := range all {
		report := healthy()
		servers(all...)(&report)
		stall(&report, "demo-0", time.Hour)
		lag(&report, lagging.Name)

		got := diagnose(report, observe.GateSettled.Closed("lag"), now)
		if got.Gate != observe.GateSettled || strings.Contains(fmt.Sprint(got), "delete pod") {
			t.Errorf("%s lags: %+v", lagging.Name, got)
		}
	}
}

func TestNoRestartIsAdvisedWhileAnotherServerIsUnchecked(t *testing.T) {
	unchecked := func(r *Report) {
		r.Settled.Settled = false
		r.Settled.Unchecked = []string{"demo-1"}
	}
	report := healthy(unchecked, restarting)
	report.Rollout.Journal.Pending = []string{"demo-0", "demo-1"}

	if got := soleUnhealthyServer(report); got != "demo-1" {
		t.Errorf("the only unhealthy server is %q", got)
	}

	report = healthy()
	stalled := server("demo-0", podReady)
	running(&stalled)
	stalled.PVC = &corev1.PersistentVolumeClaim{}
	servers(stalled, server("demo-1", podReady), server("demo-2", podReady))(&report)
	stall(&report, "demo-0", time.Hour)
	unchecked(&report)

	got := fmt.Sprint(checkHealth(report, report.Cluster.Status), diagnose(report, observe.GateSettled.Closed("lag"), now))
	if strings.Contains(got, "delete pod") {
		t.Errorf(`got %q, want it not to contain "delete pod"`, got)
	}
	if !strings.Contains(got, "demo-1 did not answer the health check") {
		t.Errorf("got %q, want it to contain %q", got, "demo-1 did not answer the health check")
	}
}

func TestStalledServerCanRestartBesideWhatWaitsForIt(t *testing.T) {
	stream := v1beta1.GroupReference{Account: "A", Stream: "demo-0"}
	for name, change := range map[string]func(*Report){
		"damaged": func(r *Report) {
			lag(r, "demo-0")
			r.Settled.Replicas = map[settled.Group]replicas.Group{stream: {Title: "stream A/demo-0"}}
			r.Cluster.Status.DamagedStreams = []v1beta1.DamagedStream{{GroupReference: stream, Damaged: []string{"demo-0"}}}
		},
		"lost": func(r *Report) {
			r.Settled.Silent = []string{"demo-0"}
			r.Settled.Reason = v1beta1.ReasonServersSilent
			r.Cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: "demo-0"}}
		},
	} {
		report := healthy()
		stalled := server("demo-1", podNotReady)
		running(&stalled)
		stalled.PVC = &corev1.PersistentVolumeClaim{}
		servers(server("demo-0", podNotReady), stalled)(&report)
		stall(&report, "demo-1", time.Hour)
		change(&report)

		got := fmt.Sprint(diagnose(report, observe.GateReady.Closed("Pod demo-1-0 is not Ready"), now))
		if !strings.Contains(got, "delete pod demo-1-0") {
			t.Errorf(`%s: got %q, want it to contain "delete pod demo-1-0"`, name, got)
		}
	}
}

func TestStalledCatchUpHasCommands(t *testing.T) {
	for name, test := range map[string]struct {
		uptime   time.Duration
		disputed bool
		want     bool
	}{
		"stalled":                  {uptime: time.Hour, disputed: true, want: true},
		"just started":             {uptime: time.Minute, disputed: true, want: false},
		"leader sees that it lags": {uptime: time.Hour, disputed: false, want: false},
	} {
		report := healthy()
		unready := server("demo-0", podNotReady)
		running(&unready)
		unready.PVC = &corev1.PersistentVolumeClaim{}
		servers(unready)(&report)
		stall(&report, "demo-0", test.uptime)
		if !test.disputed {
			report.Settled.Groups[0].Disputed = nil
		}

		got := fmt.Sprint(diagnose(report, observe.GateReady.Closed("Pod demo-0-0 is not Ready"), now))
		for _, part := range []string{"stream catching up", "delete pod demo-0-0", "holdfast replace demo/demo-0"} {
			if strings.Contains(got, part) != test.want {
				t.Errorf("%s: %q in %s", name, part, got)
			}
		}
	}
}

func TestStalledCatchUpIsNeitherSettledNorCompared(t *testing.T) {
	for name, test := range map[string]struct {
		uptime time.Duration
		ready  bool
	}{
		"restarted": {uptime: time.Minute, ready: false},
		"unready":   {uptime: time.Hour, ready: false},
		"ready":     {uptime: time.Hour, ready: true},
	} {
		report := healthy()
		stalled := server("demo-0", test.ready)
		running(&stalled)
		stalled.PVC = &corev1.PersistentVolumeClaim{}
		servers(stalled, server("demo-1", podReady), server("demo-2", podReady))(&report)
		stall(&report, "demo-0", test.uptime)
		overdue(&report)

		next := Build(report, now)
		if !meta.IsStatusConditionFalse(next.Conditions, v1beta1.ConditionSettled) {
			t.Errorf("%s: meta.IsStatusConditionFalse(...) = false, want true; next = %+v", name, next)
		}
		if next.Servers[0].Unsettled == nil {
			t.Errorf("%s: next.Servers[0].Unsettled = nil, want a value", name)
		}
		if meta.IsStatusConditionTrue(next.Conditions, v1beta1.ConditionReplicasAgree) {
			t.Errorf("%s: meta.IsStatusConditionTrue(...) = true, want false; next = %+v", name, next)
		}

		if got := fmt.Sprint(next.Waits); strings.Contains(got, "delete pod demo-0-0") != (test.uptime == time.Hour) {
			t.Errorf(`%s: got %q, want it to contain "delete pod demo-0-0": %t`, name, got, test.uptime == time.Hour)
		}
	}
}

func TestStalledServerIsReplacedOnlyIfThatCanStart(t *testing.T) {
	report := healthy()
	first := server("demo-0", podNotReady)
	second := server("demo-1", podNotReady)
	for _, s := range []*observe.Server{&first, &second} {
		running(s)
		s.PVC = &corev1.PersistentVolumeClaim{}
		stall(&report, s.Name, time.Hour)
	}
	servers(first, second)(&report)

	got := fmt.Sprint(serverRemedies(report, []string{"demo-0", "demo-1"}))
	if !strings.Contains(got, "demo-0-0") {
		t.Errorf(`got %q, want it to contain "demo-0-0"`, got)
	}
	if !strings.Contains(got, "demo-1-0") {
		t.Errorf(`got %q, want it to contain "demo-1-0"`, got)
	}
	if strings.Contains(got, "replace-") {
		t.Errorf(`got %q, want it not to contain "replace-"`, got)
	}

	report.Cluster.Status.Removals = []v1beta1.RemovalStatus{{Name: "demo-2"}}
	if got := fmt.Sprint(serverRemedies(report, []string{"demo-0"})); strings.Contains(got, "replace-") {
		t.Errorf(`got %q, want it not to contain "replace-"`, got)
	}
}
