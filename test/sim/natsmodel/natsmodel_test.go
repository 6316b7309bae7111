package natsmodel

import (
	"context"
	"flag"
	"maps"
	"os"
	"slices"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const jetStreamOn = true

func natsCluster(replicas int32, jetstream bool) *v1beta1.NatsCluster {
	cluster := &v1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: Name},
		Spec: v1beta1.NatsClusterSpec{
			Version: Good, Replicas: replicas,
			Resources: corev1.ResourceRequirements{
				Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("4Gi")},
			},
		},
	}

	cluster.Spec.Exporter.Enabled = new(false)
	cluster.Spec.Routes.TLS.Enabled = new(false)
	cluster.Spec.SystemUser.Enabled = new(false) // Trusting provides one

	if jetstream {
		cluster.Spec.JetStream = &v1beta1.JetStream{
			VolumeClaimTemplate: &v1beta1.VolumeClaimTemplate{Spec: corev1.PersistentVolumeClaimSpec{
				Resources: corev1.VolumeResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("20Gi")},
				},
			}},
		}
	}
	return cluster
}

// defaults make the search short and repeatable. To explore new histories, pass -rapid.seed and a larger -rapid.checks.
var defaults = map[string]string{
	checksFlag: strconv.Itoa(tier.Scale(fullChecks/10, fullChecks)), "rapid.seed": strconv.FormatUint(tier.Seed(), 10),
}

const fullChecks = 50

// TestMain sets the defaults.
func TestMain(m *testing.M) {
	flag.Parse()
	given := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })

	for name, value := range defaults {
		if !given[name] {
			if err := flag.Set(name, value); err != nil {
				panic(err)
			}
		}
	}

	os.Exit(m.Run())
}

const checksFlag = "rapid.checks"

// Under any faults, the controllers never have two servers down and never restart one based on unknown state. Once the
// faults stop, the cluster converges to its spec.
func TestRollouts(t *testing.T) {
	t.Parallel()
	rollouts.expectInvariants(t, map[string]int{touched: 100, forced: 1, last: 30}, Failures, Edits, Tampering)
}

// Disturbances that rarely apply are listed twice.
var rollouts = scenario{
	failures: slices.Concat(Failures, pick(Failures, "thaw a process", "lose the leader of a group")), edits: Edits,
	tampering: Tampering, end: settle,
}

// A reloadable change restarts no server unless the reload fails. In the end, every server runs the configuration in
// its ConfigMap.
func TestReloads(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	reloads.expectInvariants(t, map[string]int{given: 150, reloaded: 100, fallbacks: 5, shared: 5}, reloads.failures,
		reloads.edits, reloads.tampering)
}

var reloads = scenario{
	system: true,
	failures: pick(slices.Concat(Failures, Edits), "edit: server tags", "stall ConfigMap updates",
		"refuse to reload", "edit: a limit, up", "bring a node back", "kill the process",
		"freeze the process"),
	edits: slices.Concat(pick(Edits, "edit: server tags", "edit: a limit, up", "edit: memory",
		"edit: a limit, down", "edit: more replicas", "force a step"), SystemEdits),
	tampering: pick(Tampering, "tamper with the ConfigMap's data", "tamper with the ConfigMap's labels",
		"delete the ConfigMap"),
	end: settle,
}

// No sequence of version edits may make a server skip a minor version.
func TestVersions(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	versions.expectInvariants(t, map[string]int{touched: 100}, versions.failures, versions.edits, versions.tampering)
}

var versions = scenario{
	failures: pick(Failures, "delete the Pod", "freeze the process", "kill the process", "thaw a process",
		"lose the node", "bring a node back"),
	edits:     slices.Concat(Minors, pick(Edits, "edit: memory", "force a step")),
	tampering: pick(Tampering, "delete the StatefulSet", "tamper with the StatefulSet's labels"),
	end:       settle,
}

// pick returns the named disturbances in the given order.
func pick(of []Disturbance, names ...string) []Disturbance {
	found := make([]Disturbance, 0, len(names))
	for _, name := range names {
		found = append(found, named(of, name))
	}
	return found
}

// expectInvariants runs random histories of the scenario. inAHundred gives the minimum count of each event per 100
// histories, and each listed disturbance must occur at least once.
func (p scenario) expectInvariants(t *testing.T, inAHundred map[string]int, disturbances ...[]Disturbance) {
	t.Helper()
	seen := counts{}
	rapid.Check(t, func(rt *rapid.T) {
		seen[histories]++
		if found := fault.InBubble(t, func(ctx context.Context) { p.runHistory(ctx, rt, seen) }); found != nil {
			fail(rt, found)
		}
	})

	seen.report(t, inAHundred, slices.Concat(disturbances...))
}

// Names of the coverage counters, besides those for fates and disturbances.
const (
	histories = "histories"
	last      = "histories with a last server"
	touched   = "servers taken down"
	forced    = "servers taken down by force-step"
	given     = "configurations written for reload"
	reloaded  = "successful reloads"
	fallbacks = "servers restarted for a reload that failed"
	shared    = "processes asked to reload by two instances"
	released  = "NatsClusters finalized"
	ordered   = "NatsClusters force-deleted"
	leaders   = "second leaders"
	duels     = "leaders that stall at a step"
	late      = "late writes"
	stale     = "stale caches"
)

// add adds the counters of one history.
func (c counts) add(checker *Checker) {
	c[touched] += checker.Touched
	c[forced] += checker.Forced
	c[given] += checker.Given
	c[reloaded] += checker.Reloaded
	c[fallbacks] += checker.Fallbacks
	c[shared] += checker.Shared

	for what, happened := range map[string]bool{
		last: checker.Last, released: checker.Released, ordered: checker.ForceDeleted,
	} {
		if happened {
			c[what]++
		}
	}
}

// report logs the counters and checks their minimums, unless the run was too short for that to be meaningful.
func (c counts) report(t *testing.T, inAHundred map[string]int, disturbances []Disturbance) {
	t.Helper()
	for _, what := range slices.Sorted(maps.Keys(c)) {
		t.Logf("%5d  %s", c[what], what)
	}
	if c[histories] < fullChecks {
		return
	}
	least := map[string]int{}
	maps.Copy(inAHundred, map[string]int{leaders: 25, duels: 5, late: 5, stale: 25})
	for what, often := range inAHundred {
		least[what] = c[histories] * often / 100
	}
	for _, kinds := range fates {
		for _, kind := range kinds {
			least["fate: "+string(kind)] = c[histories] / 20
		}
	}
	delete(least, "fate: "+string(fault.GoOn))

	for _, disturbance := range disturbances {
		least[disturbance.Name] = 1
	}
	for _, what := range slices.Sorted(maps.Keys(least)) {
		if c[what] < least[what] {
			t.Errorf("%s: %d times in %d histories, want at least %d", what, c[what], c[histories], least[what])
		}
	}
}
