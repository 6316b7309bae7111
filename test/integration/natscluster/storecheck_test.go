//go:build integration

package natscluster

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestOldVolumesBehindNewPVCsKeepTheirStreams(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.kubelet = kubelet.Start(t, l.Env.Config, kubelet.Options{
		Namespace: l.Namespace, Servers: kubelet.ServersFromEnv(t), ReuseVolumes: true,
		Init: func(container corev1.Container, root string) error {
			return storecheck.Check(t.Context(), root, container.Args[1])
		},
	})

	names := []string{"demo-0", "demo-1", "demo-2"}
	stop := l.startController(controllerOptions{})
	upgrade := func(image string) {
		t.Helper()
		before := l.processes()
		stop()
		stop = l.startController(controllerOptions{storeCheckImage: image})
		l.orphan()
		l.Add(withJetStream("demo", 3))
		l.untilTakenBack(before)
	}

	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	l.untilMeshed(names...)

	fill(t, l.clientURL(names...), 3)
	upgrade("controller:1")

	t.Log("Only the volumes are left, and the cluster returns with another system account.")
	l.orphan()
	for _, child := range l.children() {
		l.delete(child)
	}
	for _, name := range names {
		l.delete(env.Get(l, "data-"+name+"-0", &corev1.PersistentVolumeClaim{}))
	}
	operator := testjwt.NewOperator("main")
	from := l.mark()
	l.Add(trust(operator), credentials(operator), trusting(withJetStream("demo", 3)))

	blocked := l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))
	l.Expect(condition(blocked, v1beta1.ConditionProgressing).Message).To(gomega.ContainSubstring("Remove spec.auth."))
	for _, name := range names {
		l.Eventually(func() map[string]string {
			return env.Get(l, "data-"+name+"-0", &corev1.PersistentVolumeClaim{}).Annotations
		}).Should(gomega.HaveKeyWithValue(v1beta1.AnnotationSystemAccount, ""))
	}
	l.Expect(l.since(from)).NotTo(gomega.ContainElement(gomega.HaveField("Kind", kubelet.Started)))

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Auth = nil })
	l.untilSteady("demo")
	expectStoredMessages(t, l.clientURL(names...))
	upgrade("controller:2")
}
