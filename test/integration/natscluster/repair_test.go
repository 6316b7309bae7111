//go:build integration

package natscluster

import (
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// All servers are down past the expiry. A single one would fetch the JWT from a peer and need no restart.
func TestServerThatMissedAJWTRenewalIsRestartedOnce(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 3)
	expiry := time.Now().Add(10 * time.Second)
	p.push(p.operator.Amend(p.account, func(claims *jwt.AccountClaims) { claims.Expires = expiry.Unix() }))

	for _, server := range trio {
		p.kubelet.MarkUnschedulable(server + "-0")
		p.delete(env.Get(p.lab, server+"-0", &corev1.Pod{}))
	}
	p.Eventually(time.Now).Should(gomega.BeTemporally(">", expiry.Add(time.Second)))

	for _, server := range trio {
		p.kubelet.MarkSchedulable(server + "-0")
	}
	p.untilMeshed(trio...)
	p.Eventually(func() []v1beta1.ServerStatus { return p.cluster("demo").Status.Servers }).Should(gomega.HaveEach(
		gomega.HaveField("Message", gomega.MatchRegexp("can not lookup account|could not be resolved"))))

	from := p.mark()
	p.push(p.operator.Resign(p.account, testjwt.WithJetStream()))
	p.untilThreeServers(wait)
	p.Expect(p.stops(from)).To(gomega.ConsistOf(trio))
}

// A standalone server cannot be replaced. Its PVC is updated in place, and its limit cannot go below its accounts'.
func TestStandaloneServerSettings(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	operator := testjwt.NewOperator("main")
	cluster := trusting(withJetStream("demo", 1))
	cluster.Spec.JetStream.VolumeClaimTemplate.Metadata.Labels = map[string]string{"first": "yes"}

	l.Add(trust(operator), credentials(operator), cluster)
	l.untilSteady("demo")

	from := l.mark()
	pvc := env.Get(l, "data-demo-0-0", &corev1.PersistentVolumeClaim{})
	l.Patch(pvc, `{"metadata":{"labels":{"other":"yes"}}}`)

	set := func(entries map[string]string) *corev1.PersistentVolumeClaim {
		l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
			spec.JetStream.VolumeClaimTemplate.Metadata = v1beta1.EmbeddedObjectMetadata{Labels: entries, Annotations: entries}
		})
		l.untilSteady("demo")
		return env.Get(l, pvc.Name, &corev1.PersistentVolumeClaim{})
	}

	changed := set(map[string]string{"backup": "yes"})
	l.Expect(changed.Labels).To(gomega.And(gomega.HaveKey("backup"), gomega.Not(gomega.HaveKey("first"))))
	l.Expect(changed.Annotations).To(gomega.HaveKey("backup"))

	changed = set(nil)
	l.Expect(changed.Labels).To(gomega.Equal(map[string]string{
		"other": "yes", v1beta1.LabelCluster: "demo", v1beta1.LabelServer: "demo-0",
		"app.kubernetes.io/name": "nats", "app.kubernetes.io/managed-by": "cluster-controller",
	}))
	l.Expect(changed.Annotations).NotTo(gomega.HaveKey("backup"))

	limits := testjwt.WithJetStream()
	limits.DiskStorage = 2 << 30
	account := operator.Account("APP", limits)
	p := &populated{lab: l, admin: operator.System.User("admin"), user: account.User("app"), streams: map[string]int{}}
	p.push(account)
	p.addStream(1)

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.JetStream.Limits.MaxFileStore = new(resource.MustParse("1Gi"))
	})
	l.untilProgress("needs 2Gi for the limits of its accounts")
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
}
