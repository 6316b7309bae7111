//go:build integration

package natscluster

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Annotating every Pod template at once, as kubectl rollout restart does, restarts the servers one at a time.
func TestRolloutRestartIsGated(t *testing.T) {
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	names := servers(l.untilSteady("demo"))
	from := l.mark()
	before := l.processes()

	for _, name := range names {
		l.editAs("kubectl-rollout", env.Get(l, name, &appsv1.StatefulSet{}), func(o client.Object) {
			o.(*appsv1.StatefulSet).Spec.Template.Annotations["kubectl.kubernetes.io/restartedAt"] = "now"
		})
	}
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.ConsistOf(names))

	cluster := l.untilSteady("demo")
	l.oneAtATime(from)
	l.expectAllRestarted(before)
	l.Expect(cluster.Status.Config.RestartReason).To(gomega.ContainSubstring("rollout restart"))

	// While a server hangs in a Ready Pod, only that server can be evicted.
	budget := func() string {
		spec := env.Get(l, "demo", &policyv1.PodDisruptionBudget{}).Spec
		return spec.MaxUnavailable.String() + " " + metav1.FormatLabelSelector(spec.Selector)
	}
	thaw := l.kubelet.Halt("demo-1-0")

	l.poke("demo")
	l.Eventually(budget).Should(gomega.MatchRegexp(`^0 .* notin \(demo-1\)$`))

	thaw()
	l.Eventually(budget).Should(gomega.Equal("1 " + v1beta1.LabelCluster + "=demo"))
}

func withStorage(size string) func(*v1beta1.NatsClusterSpec) {
	return func(spec *v1beta1.NatsClusterSpec) {
		spec.JetStream.VolumeClaimTemplate.Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse(size)
	}
}

// Covers a limit below usage, volume expansion and a replaced volume on one server with a stream.
func TestStorageChanges(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	class := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: l.Namespace}, Provisioner: "example.com/disk"}
	l.Expect(l.Client.Create(t.Context(), class)).To(gomega.Succeed())
	cluster := withJetStream("demo", 1)
	cluster.Spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = &class.Name

	l.Add(cluster)
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 1)

	l.expectBlocked("demo", v1beta1.ReasonLimitBelowUsage, []string{"maxFileStore would be 1Ki, but demo-0 stores 1Mi"},
		func(spec *v1beta1.NatsClusterSpec) {
			spec.JetStream.Limits.MaxFileStore = new(resource.MustParse("1Ki"))
		})

	pvc := env.Get(l, "data-demo-0-0", &corev1.PersistentVolumeClaim{})
	l.change("demo", withStorage("40Gi"))
	cluster = l.until("demo", "refused", reason(v1beta1.ConditionProgressing, v1beta1.ReasonExpansionBlocked))
	l.Expect(conditionsOf(cluster)).To(gomega.ContainSubstring("must support resize"))
	l.Expect(cluster.Status.JetStream.Limits.MaxFileStore.String()).To(gomega.Equal("19Gi"))

	l.edit(class, func(client.Object) { class.AllowVolumeExpansion = new(true) })
	l.Expect(l.untilSteady("demo").Status.JetStream.Limits.MaxFileStore.String()).To(gomega.Equal("38Gi"))

	grown := env.Get(l, pvc.Name, &corev1.PersistentVolumeClaim{})
	l.Expect(grown.UID).To(gomega.Equal(pvc.UID))
	l.Expect(grown.Status.Capacity.Storage().String()).To(gomega.Equal("40Gi"))
	expectStoredMessages(t, l.clientURL("demo-0"))

	// The StatefulSet creates the next PVC with the original size.
	l.Expect(l.Client.Delete(t.Context(), grown)).To(gomega.Succeed())
	l.delete(env.Get(l, "demo-0-0", &corev1.Pod{}))
	l.Eventually(l.log.summary).Should(gomega.ContainElement(gomega.HavePrefix("demo-0 has lost its disk")))
	l.Eventually(func() string { return env.Get(l, pvc.Name, grown).Status.Capacity.Storage().String() }).
		Should(gomega.Equal("40Gi"))
}

// Fields that are otherwise immutable can be corrected until a server is ready.
func TestNewClusterIsCorrectedByEditing(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	operator := testjwt.NewOperator("main")
	cluster := trusting(plain("demo", 3))
	cluster.Spec.Version = absent

	l.Add(trust(operator), credentials(operator), cluster)
	l.untilProgress("ImagePullBackOff")

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		*spec = withJetStream("demo", 1).Spec
		withStorage("20")(spec)
	})
	l.untilProgress("requests.storage: 20 is less than 1Mi")

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		withStorage("20Gi")(spec)
		spec.Resources = corev1.ResourceRequirements{Limits: corev1.ResourceList{"memory": resource.MustParse("4m")}}
	})
	l.untilProgress("limits.memory: 4m is less than 1Mi")

	l.change("demo", withMemory("4Gi"))
	cluster = l.untilSteady("demo")
	l.Expect(servers(cluster)).To(gomega.ConsistOf("demo-0"))
	l.Expect(cluster.Status.NeverReady).To(gomega.BeNil())

	fill(t, l.clientURL("demo-0"), 1)
}

// The status quotes a certificate that does not match spec.tls.serverName. Correcting the name restarts nothing.
func TestTLSServerName(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	operator := testjwt.NewOperator("main")
	cluster := trusting(withJetStream("demo", 1))
	cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "crt"}, ServerName: "example.org"}
	secret := tlsSecret("crt", pair(t, newAuthority(t), "nats.example.com", time.Hour))
	l.Add(trust(operator), credentials(operator), secret, cluster)

	l.untilProgress("valid for nats.example.com, not example.org")
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.TLS.ServerName = "nats.example.com" })
	if conditions := conditionsOf(l.untilSteady("demo")); strings.Contains(conditions, "HEALTHZ") {
		t.Errorf(`conditions = %q, want it not to contain "HEALTHZ"`, conditions)
	}
	l.Expect(l.stops(0)).To(gomega.BeEmpty())
}
