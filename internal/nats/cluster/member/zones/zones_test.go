package zones

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestMisfits(t *testing.T) {
	for name, tc := range map[string]struct {
		replicas     int
		tags, zones  string
		spread, fits bool
	}{
		"three zones":      {replicas: 3, zones: "a,b,c", spread: true, fits: true},
		"two zones":        {replicas: 3, zones: "a,b,B", spread: true, fits: false},
		"no tag":           {replicas: 3, zones: "a,b,", spread: true, fits: false},
		"only tags":        {replicas: 3, zones: "a,a,a", spread: false, fits: true},
		"within one zone":  {replicas: 2, tags: "zone:A", zones: "a,a", spread: true, fits: true},
		"its zone shrinks": {replicas: 2, tags: "zone:a", zones: "a,b,c", spread: false, fits: false},
		"excluded zone":    {replicas: 3, tags: "!zone:a", zones: "a,b,c", spread: true, fits: false},
		"the other zones":  {replicas: 3, tags: "!zone:a", zones: "b,b,c", spread: true, fits: true},
	} {
		verdict := settled.Verdict{Servers: map[string]settled.ServerFacts{
			"q-0": {Streams: []settled.StoredStream{{Replicas: tc.replicas, ZoneTags: strings.Fields(tc.tags)}}},
		}}
		if got := Misfits(verdict, []string{"q-0"}, strings.Split(tc.zones, ","), tc.spread); len(got) == 0 != tc.fits {
			t.Errorf("%s: len(got) = %v, want 0: %t; got = %q", name, len(got), tc.fits, got)
		}
	}
}

func TestSurvives(t *testing.T) {
	for zones, want := range map[string]bool{
		"a": false, "ab": false, "abc": true, "aab": false, "aabc": false, "aabbc": true, "aaabc": false,
	} {
		if survives(strings.Split(zones, ""), len(zones)) != want {
			t.Errorf("%s: want %v", zones, want)
		}
	}
}

// cluster returns three planned servers and further ones, with a zone for each letter. A dash is a missing server.
func cluster(t *testing.T, zones string) observe.Snapshot {
	t.Helper()
	c := &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{
		Version: "2.15.2", Replicas: 3, JetStream: &v1beta1.JetStream{}, Zones: v1beta1.Zones{NodeLabel: "rack"},
		Exporter: v1beta1.Exporter{Enabled: new(false)},
	}}
	c.Name = "q"
	c.Namespace = "ns"
	c.Status.ObservedGeneration = 1

	var servers observe.Servers
	for i, zone := range zones {
		server := observe.Server{Name: fmt.Sprint("q-", i), Ordinal: i}
		first := rendered(t, c).Servers[0]
		if zone != '-' {
			server.StatefulSet = first.StatefulSet
			server.ConfigMap = first.ConfigMap
			server.ConfigMap.Annotations[v1beta1.AnnotationZone] = string(zone)
		}
		servers = append(servers, server)
	}
	return observe.Snapshot{Cluster: c, Servers: fact.Known(servers)}
}

func rendered(t *testing.T, c *v1beta1.NatsCluster) render.Output {
	t.Helper()
	out, err := render.Render(render.Input{Cluster: c})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// scheduled returns the StatefulSet of q-0.
func scheduled(t *testing.T, snap observe.Snapshot) *appsv1.StatefulSet {
	t.Helper()
	out := rendered(t, snap.Cluster)
	Schedule(out, snap)
	return out.Servers[0].StatefulSet
}

func TestZonePreferenceRestartsNoServer(t *testing.T) {
	old := cluster(t, "abc")
	created := cluster(t, "-bc")
	upgraded := cluster(t, "abc")
	if !equality.Semantic.DeepEqual(scheduled(t, old), old.Known()[0].StatefulSet) {
		t.Error("an existing server changes")
	}

	created.Cluster.Spec.Zones = v1beta1.Zones{}
	upgraded.Cluster.Spec.Version = "2.15.3"

	for label, snap := range map[string]observe.Snapshot{corev1.LabelTopologyZone: created, "rack": upgraded} {
		set := scheduled(t, snap)
		got := set.Spec.Template.Spec.TopologySpreadConstraints
		if len(got) != 1 {
			t.Errorf("%s: len(got) = %v, want 1: %+v", label, len(got), got)
			continue
		}
		if got[0].TopologyKey != label {
			t.Errorf("%s: got[0].TopologyKey = %q, want %q", label, got[0].TopologyKey, label)
		}

		snap.Known()[0].StatefulSet = set
		if !equality.Semantic.DeepEqual(scheduled(t, snap), set) {
			t.Errorf("%s: the server changes again", label)
		}
	}
}

func TestZonePreferenceJoinsOnlyHardConstraintsForOtherLabels(t *testing.T) {
	for name, tc := range map[string]struct {
		key  string
		mode corev1.UnsatisfiableConstraintAction
		want string
	}{
		"required hosts":  {key: "host", mode: corev1.DoNotSchedule, want: "host DoNotSchedule, rack ScheduleAnyway"},
		"preferred hosts": {key: "host", mode: corev1.ScheduleAnyway, want: "host ScheduleAnyway"},
		"required zones":  {key: "rack", mode: corev1.DoNotSchedule, want: "rack DoNotSchedule"},
		"preferred zones": {key: "rack", mode: corev1.ScheduleAnyway, want: "rack ScheduleAnyway"},
	} {
		snap := cluster(t, "-bc")
		snap.Cluster.Spec.PodTemplate.Spec = &runtime.RawExtension{Raw: fmt.Appendf(nil, `{"topologySpreadConstraints": [
			{"maxSkew": 1, "topologyKey": %q, "whenUnsatisfiable": %q, "labelSelector": {"matchLabels": {%q: "q"}}}]}`,
			tc.key, tc.mode, v1beta1.LabelCluster)}

		for _, state := range []string{"new", "existing"} {
			set := scheduled(t, snap)
			snap.Known()[0].StatefulSet = set

			var rules []string
			for _, rule := range set.Spec.Template.Spec.TopologySpreadConstraints {
				rules = append(rules, rule.TopologyKey+" "+string(rule.WhenUnsatisfiable))
			}
			if got := strings.Join(rules, ", "); got != tc.want {
				t.Errorf("%s, %s server: constraints = %q, want %q", name, state, got, tc.want)
			}
		}

		snap.Cluster.Spec.PodTemplate.Spec = nil
		if got := fmt.Sprint(scheduled(t, snap).Spec.Template.Spec.TopologySpreadConstraints); strings.Contains(got, "host") {
			t.Errorf("%s: constraints after the removal = %s, want none for hosts", name, got)
		}
	}
}

func withStream(snap observe.Snapshot, replicas int, tags ...string) observe.Snapshot {
	snap.Settled = settled.Verdict{Known: true, Servers: map[string]settled.ServerFacts{
		"q-1": {Streams: []settled.StoredStream{{Replicas: replicas, ZoneTags: tags}}},
	}}
	return snap
}

func TestNewServerFillsTheVacantZone(t *testing.T) {
	tagged := cluster(t, "-aba")
	tagged.Cluster.Spec.Zones.SpreadReplicas = new(false)

	for name, tc := range map[string]struct {
		snap observe.Snapshot
		want string
	}{
		"lost":            {snap: withStream(cluster(t, "-bc"), 3), want: "NotIn[ b c]"},
		"beside a spare":  {snap: withStream(cluster(t, "-bca"), 3), want: "NotIn[ b c]"},
		"unknown streams": {snap: cluster(t, "-bc"), want: "NotIn[ b c]"},
		"enough zones":    {snap: withStream(cluster(t, "-bc"), 2), want: ""},
		"only tags":       {snap: withStream(tagged, 3), want: ""},
		"placement tag":   {snap: withStream(cluster(t, "-aba"), 2, "zone:a"), want: "In[a]"},
	} {
		snap := tc.snap
		expect := func(when, want string) {
			set := scheduled(t, snap)
			got := ""
			if nodes := set.Spec.Template.Spec.Affinity.NodeAffinity; nodes != nil {
				for _, last := range nodes.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchExpressions {
					got = fmt.Sprint(last.Operator, last.Values)
				}
			}

			snap.Known()[0].StatefulSet = set
			if got != want {
				t.Errorf("%s, %s: got %q, want %q", name, when, got, want)
			}
		}

		snap.Cluster.Status.Servers = []v1beta1.ServerStatus{{Zone: "a"}, {Zone: "b"}}
		expect("created", tc.want)

		snap.Cluster.Spec.Zones = v1beta1.Zones{}
		expect("turned off", tc.want)

		snap.Known()[0].Pod = &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable},
		}}}
		expect("unschedulable", "")
	}
}

func TestSpareAvoidsTheZonesThatStay(t *testing.T) {
	snap := withStream(cluster(t, "abc"), 3)
	snap.Cluster.Status.SpareZone = "c"
	if got := fmt.Sprint(vacancy(snap, "q-3")); !strings.Contains(got, "NotIn [ a b]") {
		t.Errorf(`got %q, want it to contain "NotIn [ a b]"`, got)
	}
}

func TestTagsOutlastTheSpreadWithoutAnObservation(t *testing.T) {
	snap := cluster(t, "abc")
	snap.Cluster.Spec.Zones = v1beta1.Zones{}
	if got := Read(t.Context(), nil, snap).Of; got["q-0"] != "a" {
		t.Errorf(`got["q-0"] = %q, want "a"; got = %v`, got["q-0"], got)
	}
}

func TestPreferenceDoesNotCountTheSpare(t *testing.T) {
	snap := cluster(t, "-bca")
	for _, spare := range []string{"q-3", ""} { // the server stays as it is after the spare has left
		snap.Cluster.Status.SpareServer = spare
		set := scheduled(t, snap)
		snap.Known()[0].StatefulSet = set
		if got := fmt.Sprint(set.Spec.Template.Spec.TopologySpreadConstraints); !strings.Contains(got, "q-3") {
			t.Errorf(`got %q, want it to contain "q-3"`, got)
		}
		if got := set.Spec.Template.Spec.Affinity.String(); !strings.Contains(got, "q-3") {
			t.Errorf(`affinity = %q, want it to contain "q-3"`, got)
		}
	}
}

func TestSpareChangesNoExistingServer(t *testing.T) {
	snap := cluster(t, "abca")
	snap.Cluster.Status.SpareServer = "q-3"

	got := scheduled(t, snap).Spec.Template.Spec

	if want := snap.Known()[0].StatefulSet.Spec.Template.Spec; !equality.Semantic.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestStreamsAreCheckedUntilAServerSpreads(t *testing.T) {
	for state, blocks := range map[string]bool{"pending": true, render.SpreadOn: false} {
		snap := withStream(cluster(t, "-a"), 3)
		snap.Known()[1].ConfigMap.Annotations[v1beta1.AnnotationZoneSpread] = state
		if got := (Result{Of: map[string]string{"q-1": "a"}}).Check(snap); got.Blocks() != blocks {
			t.Errorf("%s: got.Blocks() = %t, want %t; got = %+v", state, got.Blocks(), blocks, got)
		}
	}
}
