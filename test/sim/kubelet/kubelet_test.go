//go:build integration

package kubelet

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestMain(m *testing.M) { env.MainWithoutCRDs(m) }

// wait is the timeout for each condition, sized for a busy host.
const wait = 60 * time.Second

type fixture struct {
	*testing.T
	*gomega.WithT
	env *env.Env
	k   *Kubelet
	ns  string
}

// start creates three NATS servers. A ConfigMap named "owner" owns everything except the PVCs.
func start(t *testing.T) *fixture {
	t.Helper()
	e := env.Start(t)
	f := &fixture{T: t, WithT: gomega.NewWithT(t), env: e, ns: e.Namespace(t)}
	f.SetDefaultEventuallyTimeout(wait)
	f.SetDefaultEventuallyPollingInterval(50 * time.Millisecond)
	f.k = Start(t, e.Config, Options{Namespace: f.ns, Servers: ServersFromEnv(t)})
	owner := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: f.ns, Name: "owner"}}
	if err := e.Client.Create(t.Context(), owner); err != nil {
		t.Fatal(err)
	}

	for _, object := range manifests(t, f.ns) {
		if err := controllerutil.SetControllerReference(owner, object, e.Scheme); err != nil {
			t.Fatal(err)
		}
		if err := e.Client.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func (f *fixture) pod(name string) *corev1.Pod {
	f.Helper()
	pod := &corev1.Pod{}
	if err := f.env.Client.Get(f.Context(), types.NamespacedName{Namespace: f.ns, Name: name}, pod); err != nil &&
		!apierrors.IsNotFound(err) {
		f.Fatalf("apierrors.IsNotFound(err) = false, want true; err = %v", err)
	}
	return pod
}

func (f *fixture) set(name string) *appsv1.StatefulSet {
	f.Helper()
	set := &appsv1.StatefulSet{}
	if err := f.env.Client.Get(f.Context(), types.NamespacedName{Namespace: f.ns, Name: name}, set); err != nil {
		f.Fatal(err)
	}
	return set
}

func (f *fixture) retemplate(name string, change func(*corev1.PodTemplateSpec)) {
	f.Helper()
	set := f.set(name)
	change(&set.Spec.Template)

	if err := f.env.Client.Update(f.Context(), set, client.FieldOwner("test")); err != nil {
		if apierrors.IsConflict(err) { // concurrent status update
			f.retemplate(name, change)
			return
		}
		f.Fatal(err)
	}
}

// peers returns the names of the servers to which the Pod's server has routes.
func (f *fixture) peers(pod string) []string {
	response, err := http.Get("http://" + f.k.Addr(pod) + ":8222/routez")
	if err != nil {
		return nil
	}
	defer func() { _ = response.Body.Close() }()
	var routez struct {
		Routes []struct {
			Name string `json:"remote_name"`
		} `json:"routes"`
	}
	if err := json.NewDecoder(response.Body).Decode(&routez); err != nil {
		return nil
	}
	var names []string
	for _, route := range routez.Routes {
		names = append(names, route.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// events returns a server's history without timestamps.
func (f *fixture) events(server string) []string {
	var lines []string
	for _, e := range f.k.History() {
		if e.Server == server {
			lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s %s", e.Kind, e.Version, e.Revision)))
		}
	}
	return lines
}

// rolledOut waits until the given generation of the StatefulSet is ready.
func (f *fixture) rolledOut(set string, generation int64) {
	f.Helper()
	f.Eventually(func() appsv1.StatefulSetStatus { return f.set(set).Status }).Should(gomega.And(
		gomega.HaveField("ObservedGeneration", generation),
		gomega.HaveField("ReadyReplicas", int32(1)), gomega.HaveField("UpdatedReplicas", int32(1)),
	))
}

func (f *fixture) formed() {
	f.Helper()
	for i := range 3 {
		var others []string
		for j := range 3 {
			if i != j {
				others = append(others, fmt.Sprintf("demo-%d", j))
			}
		}

		pod := fmt.Sprintf("demo-%d-0", i)
		f.Eventually(func() []string { return f.peers(pod) }).Should(gomega.Equal(others), "peers of %s", pod)
	}
}

// TestServers runs three NATS servers, routed by DNS name over TLS, through Pod lifecycle events.
func TestServers(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	for i := range 3 {
		f.rolledOut(fmt.Sprintf("demo-%d", i), 1)
	}
	f.formed()

	t.Run("a changed template restarts the Pod gracefully, its disk stays", f.expectGracefulRestart)
	t.Run("a killed server comes back in its Pod", f.expectRestartInPlace)
	t.Run("a frozen server is left alone until it thaws", f.expectFrozenLeftAlone)
}

func (f *fixture) expectGracefulRestart(t *testing.T) {
	before := f.pod("demo-2-0")
	disk := f.k.named("demo-2-0").box.root + "/data"
	if err := os.WriteFile(filepath.Join(disk, "marker"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	previous := f.k.named("demo-2-0")
	revision := f.set("demo-2").Status.CurrentRevision
	f.retemplate("demo-2", func(template *corev1.PodTemplateSpec) {
		template.Annotations = map[string]string{"restarted": "yes"}
		template.Spec.Containers[0].Image = "registry.example.com:5000/nats:2.15.2@sha256:" + strings.Repeat("0", 64)
	})
	f.rolledOut("demo-2", 2)
	f.formed()

	want := []string{
		"Started 2.15.4 r1", "Ready 2.15.4 r1", "Stopping 2.15.4 r1", "Exited 2.15.4 r1", "Started 2.15.2 r1",
		"Ready 2.15.2 r1",
	}
	if diff := cmp.Diff(want, f.events("demo-2")); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
	if log := previous.log.String(); !strings.Contains(log, "Entering lame duck mode") {
		t.Errorf("the server did not enter lame duck mode before stopping:\n%s", log)
	}

	after := f.pod("demo-2-0")
	if after.UID == before.UID || after.Status.PodIP == before.Status.PodIP {
		t.Error("want a new Pod with a new IP address")
	}

	if _, err := os.Stat(filepath.Join(f.k.named("demo-2-0").box.root, "data", "marker")); err != nil {
		t.Error("the volume was not preserved:", err)
	}
	if now := f.set("demo-2").Status.CurrentRevision; now == revision {
		t.Error("the StatefulSet still reports the old revision as the current one")
	}
}

func (f *fixture) expectRestartInPlace(t *testing.T) {
	before := f.pod("demo-1-0")
	f.k.Kill("demo-1-0")
	f.Eventually(func() int32 { return f.pod("demo-1-0").Status.ContainerStatuses[0].RestartCount }).
		Should(gomega.Equal(int32(1)))
	f.Eventually(func() bool { return isReady(f.pod("demo-1-0")) }).Should(gomega.BeTrue())

	want := []string{"Started 2.15.4 r1", "Ready 2.15.4 r1", "Exited 2.15.4 r1", "Started 2.15.4 r1", "Ready 2.15.4 r1"}
	if diff := cmp.Diff(want, f.events("demo-1")); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
	if after := f.pod("demo-1-0"); after.UID != before.UID {
		t.Error("the Pod was replaced")
	}
}

func (f *fixture) expectFrozenLeftAlone(t *testing.T) {
	thaw := f.k.Freeze("demo-0-0")
	f.Eventually(func() bool { return isReady(f.pod("demo-0-0")) }).Should(gomega.BeFalse())

	before := f.pod("demo-0-0")
	if err := f.env.Client.Delete(t.Context(), before.DeepCopy()); err != nil {
		t.Fatal(err)
	}
	f.Eventually(func() []string { return f.events("demo-0") }).Should(gomega.ContainElement("Stopping 2.15.4 r1"))
	f.Consistently(func() types.UID { return f.pod("demo-0-0").UID }, "2s").Should(gomega.Equal(before.UID))

	thaw()
	f.Eventually(func() types.UID {
		return f.pod("demo-0-0").UID
	}).ShouldNot(gomega.BeElementOf(before.UID, types.UID("")))
	f.Eventually(func() bool { return isReady(f.pod("demo-0-0")) }).Should(gomega.BeTrue())

	f.formed()
}

// A hung server fails its probes and is killed at the end of the grace period.
func TestHanging(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	f.formed()
	f.Eventually(func() bool { return isReady(f.pod("demo-0-0")) }).Should(gomega.BeTrue())

	before := f.pod("demo-0-0")
	_, p := f.k.running("demo-0-0")
	p.signal(syscall.SIGSTOP)
	f.Eventually(func() []string {
		return f.events("demo-0")
	}).Should(gomega.ContainElements("NotReady 2.15.4 r1", "Trouble", "Stopping 2.15.4 r1"))

	if err := f.env.Client.Delete(t.Context(), before, client.GracePeriodSeconds(2)); err != nil {
		t.Fatal(err)
	}
	f.Eventually(func() types.UID {
		return f.pod("demo-0-0").UID
	}).ShouldNot(gomega.BeElementOf(before.UID, types.UID("")))
	for _, e := range f.k.History() {
		if e.PID == p.pid() && e.Kind == Exited && e.Detail != "signal: killed" {
			t.Errorf("the server ended with %q, want the kill at the end of the grace period", e.Detail)
		}
	}
}

// Deleting the owner during startup removes everything except the PVCs.
func TestOwnerGone(t *testing.T) {
	f := start(t)
	f.Eventually(func() []string { return f.events("demo-0") }).Should(gomega.ContainElement("Started 2.15.4 r1"))

	owner := &corev1.ConfigMap{}
	owner.Namespace = f.ns
	owner.Name = "owner"
	if err := f.env.Client.Delete(t.Context(), owner); err != nil {
		t.Fatal(err)
	}

	count := func(list client.ObjectList) func() int {
		return func() int {
			if err := f.env.Client.List(t.Context(), list, client.InNamespace(f.ns)); err != nil {
				t.Fatal(err)
			}
			raw, err := json.Marshal(list)
			if err != nil {
				t.Fatal(err)
			}
			var items struct{ Items []any }
			if err := json.Unmarshal(raw, &items); err != nil {
				t.Fatal(err)
			}
			return len(items.Items)
		}
	}

	for _, list := range []client.ObjectList{
		&appsv1.StatefulSetList{}, &corev1.PodList{}, &corev1.ConfigMapList{}, &corev1.SecretList{}, &corev1.ServiceList{},
	} {
		f.Eventually(count(list)).Should(gomega.Equal(0), "%T", list)
	}
	if claims := count(&corev1.PersistentVolumeClaimList{})(); claims != 3 {
		t.Errorf("%d PVCs remain, want 3: they have no owner", claims)
	}

	starts := 0
	ends := 0
	for _, e := range f.k.History() {
		if e.Kind == Started {
			starts++
		}
		if e.Kind == Exited {
			ends++
		}
	}

	if starts != ends {
		t.Errorf("%d processes started and %d ended", starts, ends)
	}

	claim := &corev1.PersistentVolumeClaim{}
	claim.Namespace = f.ns
	claim.Name = "data-demo-0-0"

	if err := f.env.Client.Delete(t.Context(), claim); err != nil {
		t.Fatal(err)
	}
	f.Eventually(count(&corev1.PersistentVolumeClaimList{})).Should(gomega.Equal(2))
}

// Errors that would block a real Pod from starting also block it here, and are reported.
func TestTrouble(t *testing.T) {
	tier.FullOnly(t)
	f := start(t)
	f.retemplate("demo-0", func(template *corev1.PodTemplateSpec) { template.Spec.Containers[0].Image = "nats:9.9.9" })
	f.retemplate("demo-1", func(template *corev1.PodTemplateSpec) { template.Spec.Volumes[0].ConfigMap.Name = "missing" })
	f.retemplate("demo-2", func(template *corev1.PodTemplateSpec) { template.Spec.Containers[0].SecurityContext = nil })

	waiting := func(pod string) func() string {
		return func() string {
			if all := f.pod(pod).Status.ContainerStatuses; len(all) > 0 && all[0].State.Waiting != nil {
				return all[0].State.Waiting.Reason + " " + all[0].State.Waiting.Message
			}
			return ""
		}
	}

	f.Eventually(waiting("demo-0-0")).
		Should(gomega.Equal("ImagePullBackOff no nats-server program was given for nats:9.9.9"))
	f.Eventually(waiting("demo-1-0")).Should(gomega.ContainSubstring(`configmaps "missing" not found`))

	f.Eventually(func() string {
		for _, e := range f.k.History() {
			if e.Kind == Trouble && e.Server == "demo-2" {
				return e.Detail
			}
		}
		return ""
	}).Should(gomega.ContainSubstring(`violates PodSecurity "restricted:latest"`))

	f.retemplate("demo-0", func(template *corev1.PodTemplateSpec) { template.Spec.Containers[0].Image = "nats:2.15.4" })
	f.Eventually(func() []string { return f.events("demo-0") }).Should(gomega.ContainElement("Started 2.15.4 r1"))
}
