//go:build integration

package natscluster

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// crasher is a version whose binary exits immediately with an error.
const crasher = "2.15.98"

// startWithCrasher is like start, with the crasher version available.
func startWithCrasher(t *testing.T) *lab {
	t.Helper()
	l := newLab(t)
	dir := t.TempDir()
	source := filepath.Join(dir, "main.go")

	program := filepath.Join(dir, "nats-server")
	if err := os.WriteFile(source, []byte("package main\n\nimport \"os\"\n\nfunc main() { os.Exit(1) }\n"),
		0o600); err != nil {
		t.Fatal(err)
	}

	build := exec.Command("go", "build", "-o", program, source)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build.CombinedOutput() error = %v, want nil; out = %s", err, out)
	}
	programs := maps.Clone(kubelet.ServersFromEnv(t))
	programs["nats:"+crasher] = program
	l.kubelet = kubelet.Start(t, l.Env.Config, kubelet.Options{Namespace: l.Namespace, Servers: programs})
	l.startController(controllerOptions{})
	return l
}

func (l *lab) image(server string) string {
	return env.Get(l, server, &appsv1.StatefulSet{}).Spec.Template.Spec.Containers[0].Image
}

// untilProgress waits until the Progressing message contains the text.
func (l *lab) untilProgress(want string) {
	l.Helper()
	l.Eventually(func() string {
		return condition(l.cluster("demo"), v1beta1.ConditionProgressing).Message
	}).Should(gomega.ContainSubstring(want))
}

// untilJournalled waits for a journalled step and returns its server.
func (l *lab) untilJournalled() (server string) {
	l.Helper()
	l.Eventually(func() string {
		server = l.journalled()
		return server
	}).ShouldNot(gomega.BeEmpty())
	return server
}

func ofVersion(version string) func(*v1beta1.NatsClusterSpec) {
	return func(spec *v1beta1.NatsClusterSpec) { spec.Version = version }
}

// A revision that cannot start reaches only one server, even if another Pod is deleted. A corrected spec then rolls
// out.
func TestBadRevisionReachesOneServer(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := startWithCrasher(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	l.change("demo", ofVersion(crasher))
	first := l.untilJournalled()
	l.untilProgress("CrashLoopBackOff")

	leader := l.cluster("demo").Status.JetStream.MetaLeader
	victim := slices.DeleteFunc([]string{"demo-2", "demo-1", "demo-0"}, func(s string) bool {
		return s == first || s == leader
	})[0]
	before := l.processes()[victim]

	if err := l.Client.Delete(t.Context(), env.Get(l, victim+"-0", &corev1.Pod{})); err != nil {
		t.Fatal(err)
	}
	l.Eventually(func() int { return l.processes()[victim] }).ShouldNot(gomega.Or(gomega.Equal(before), gomega.BeZero()))
	l.Consistently(func() string { return l.image(victim) }).WithTimeout(5 * time.Second).
		Should(gomega.Equal("nats:" + version))

	l.change("demo", ofVersion(version))
	l.untilSteady("demo")
}

// A corrected spec reaches a crashing server even without quorum.
func TestAServerThatCannotStartIsCorrected(t *testing.T) {
	tier.Exhaustive(t)
	for name, replicas := range map[string]int32{"one": 1, "two": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := startWithCrasher(t)
			l.Add(withJetStream("demo", replicas))
			l.untilSteady("demo")

			l.change("demo", ofVersion(crasher))
			l.untilProgress("CrashLoopBackOff")

			l.change("demo", ofVersion(version))
			l.untilSteady("demo")
		})
	}
	t.Run("never up", func(t *testing.T) {
		t.Parallel()
		l := startWithCrasher(t)
		cluster := withJetStream("demo", 3)
		cluster.Spec.Version = crasher

		l.Add(cluster)
		l.untilProgress("CrashLoopBackOff")

		l.change("demo", ofVersion(version))
		l.untilSteady("demo")
	})
}

func TestScaledToZeroIsRestored(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	l.stopControllers() // let the server stop before the controller reacts
	l.editAs("kubectl-scale", env.Get(l, "demo-2", &appsv1.StatefulSet{}), func(o client.Object) {
		o.(*appsv1.StatefulSet).Spec.Replicas = new(int32(0))
	})
	l.Eventually(func() map[string]int { return l.processes() }).Should(gomega.HaveLen(2))

	l.startController(controllerOptions{})
	l.Eventually(func() int32 { return *env.Get(l, "demo-2", &appsv1.StatefulSet{}).Spec.Replicas }).
		Should(gomega.Equal(int32(1)))
	l.Eventually(l.processes).Should(gomega.HaveLen(3)) // until then, the status can be that from before the stop
	l.untilSteady("demo")
}

// An unlabelled StatefulSet gets its labels back. It is not treated as missing, which would bypass the gates.
func TestLostLabelsAreRestored(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	l.change("demo", ofVersion(absent))
	first := l.untilJournalled()
	l.untilProgress("ImagePullBackOff")

	victim := slices.DeleteFunc([]string{"demo-2", "demo-1", "demo-0"}, func(s string) bool { return s == first })[0]
	l.editAs("kubectl-label", env.Get(l, victim, &appsv1.StatefulSet{}), func(o client.Object) { o.SetLabels(nil) })
	l.Eventually(func() string { return env.Get(l, victim, &appsv1.StatefulSet{}).Labels[v1beta1.LabelCluster] }).
		Should(gomega.Equal("demo"))
	l.Consistently(func() string { return l.image(victim) }).WithTimeout(5 * time.Second).
		Should(gomega.Equal("nats:" + version))

	l.change("demo", ofVersion(version))
	l.untilSteady("demo")
}

// A server is not removed while the previous one is still shutting down.
func TestTwoRemovals(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Add(plain("demo", 5))
	l.untilSteady("demo")

	from := l.mark()
	thaw := l.kubelet.Freeze("demo-4-0")
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Replicas = 2 })
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.Equal([]string{"demo-4"}))
	l.Consistently(func() []string { return l.stops(from) }).WithTimeout(10 * time.Second).
		Should(gomega.Equal([]string{"demo-4"}))

	thaw()
	l.untilSteady("demo")
	if diff := cmp.Diff([]string{"demo-4", "demo-3", "demo-2"}, l.stops(from)[:3]); diff != "" {
		t.Error(diff)
	}
}

func TestEditedConfigurations(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	for name, how := range edits() {
		config := env.Get(l, "demo-1-config", &corev1.ConfigMap{})
		was := config.Data["nats.conf"]
		l.editAs("kubectl-edit", config, func(o client.Object) { o.(*corev1.ConfigMap).Data["nats.conf"] = how(was) })
		l.Eventually(func() string { return env.Get(l, "demo-1-config", &corev1.ConfigMap{}).Data["nats.conf"] }).
			Should(gomega.Equal(was), name)
		l.untilSteady("demo")
	}
}

// A server that crashes during a paused rollout starts with a manually edited ConfigMap. The controller restores the
// ConfigMap and restarts the server, although the edit kept the revision.
func TestAServerStartedWithAnEdit(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withoutSystemUser(withJetStream("demo", 3)))
	l.untilSteady("demo")

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = new(true) })
	config := env.Get(l, "demo-1-config", &corev1.ConfigMap{})
	was := config.Data["nats.conf"]
	digest := l.varz("demo-1").ConfigDigest
	l.editAs("kubectl-edit", config, func(o client.Object) {
		o.(*corev1.ConfigMap).Data["nats.conf"] = edits()["a smaller limit"](was)
	})
	l.kubelet.Kill("demo-1-0")

	l.Eventually(func() string {
		varz, err := monitorapi.Client{}.Varz(t.Context(), "http://"+l.kubelet.Addr("demo-1-0")+":8222")
		if err != nil {
			return digest
		}
		return varz.ConfigDigest
	}).ShouldNot(gomega.Equal(digest))

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = nil })
	l.Eventually(func() string { return env.Get(l, "demo-1-config", &corev1.ConfigMap{}).Data["nats.conf"] }).
		Should(gomega.Equal(was))
	l.untilSteady("demo")
	if now := l.varz("demo-1").ConfigDigest; now != digest {
		t.Errorf("demo-1 runs %s, and ran %s before the edit", now, digest)
	}
}

// edits returns manual changes to a configuration.
func edits() map[string]func(string) string {
	change := func(how func(map[string]any)) func(string) string {
		return func(was string) string {
			var config map[string]any
			if json.Unmarshal([]byte(was), &config) != nil {
				return was
			}
			how(config)
			text, err := json.Marshal(config)
			if err != nil {
				return was
			}
			return string(text)
		}
	}
	return map[string]func(string) string{
		"a limit":          change(func(c map[string]any) { c["max_payload"] = 1 }),
		"a smaller limit":  change(func(c map[string]any) { c["max_payload"] = 1 << 19 }),
		"no JetStream":     change(func(c map[string]any) { delete(c, "jetstream") }),
		"no routes":        change(func(c map[string]any) { delete(c, "cluster") }),
		"very long key":    change(func(c map[string]any) { c[strings.Repeat("x", 1100)] = 1 }),
		"no configuration": func(string) string { return "" },
		"invalid JSON":     func(was string) string { return was[1:] },
	}
}
