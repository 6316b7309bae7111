//go:build integration

package natscluster

import (
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var needsConsent = blockedBy(v1beta1.ReasonInvalidSpec, "set spec.exposeWithoutLogins to true")

func balanced() *v1beta1.ServiceTemplate {
	return &v1beta1.ServiceTemplate{Type: corev1.ServiceTypeLoadBalancer}
}

func (l *lab) clientService() *corev1.Service { return env.Get(l, "demo", &corev1.Service{}) }

func TestExternalServiceWithoutLoginsNeedsConsent(t *testing.T) {
	t.Parallel()
	l := start(t)
	cluster := plain("demo", 1)
	cluster.Spec.Service = balanced()
	l.Add(cluster)
	l.until("demo", "blocked", needsConsent)
	l.Expect(l.Client.Get(t.Context(), l.Key("demo"), &corev1.Service{})).To(gomega.Satisfy(apierrors.IsNotFound))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ExposeWithoutLogins = new(true) })
	l.untilSteady("demo")
	service := l.clientService()
	l.Expect(service.Spec.Type).To(gomega.Equal(corev1.ServiceTypeLoadBalancer))

	t.Log("A Service of an earlier release, which has no mark, stays without the consent")
	l.stopControllers()
	l.Patch(service, `{"metadata":{"annotations":{"`+v1beta1.AnnotationLoginsChecked+`":null}}}`)
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ExposeWithoutLogins = nil })
	l.startController(controllerOptions{})
	l.untilSteady("demo")
	l.Expect(l.clientService().Spec).To(gomega.Equal(service.Spec))

	t.Log("It gains no further port")
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.WebSocket = &v1beta1.AdvertisedListener{}
		s.ServicePorts = []v1beta1.ServicePort{"websocket"}
	})
	l.until("demo", "blocked", needsConsent)
	l.Expect(l.clientService().Spec).To(gomega.Equal(service.Spec))
}

func TestExternalServiceIsNeverWithoutItsLogins(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(loginSecret(), plain("demo", 1))
	l.untilSteady("demo")

	t.Log("One edit adds the Service and the logins, and the Service waits for the restart")
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.Service = balanced()
		s.StaticAuth = l.staticAuth(`users: [` + appUser + `]`)
		s.Rollout.Paused = new(true)
	})
	l.until("demo", "paused", reason(v1beta1.ConditionProgressing, v1beta1.ReasonRolloutPaused))
	l.Expect(l.clientService().Spec.Type).To(gomega.Equal(corev1.ServiceTypeClusterIP))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Rollout.Paused = nil })
	l.untilSteady("demo")
	l.Expect(l.clientService().Spec.Type).To(gomega.Equal(corev1.ServiceTypeLoadBalancer))

	t.Log("Neither an anonymous user nor the removal of the logins opens it")
	stored := l.cluster("demo")
	withGuest := stored.DeepCopy()
	withGuest.Spec.StaticAuth = l.staticAuth(`users: [{name: guest, anonymous: true}]`)
	l.Expect(l.Client.Patch(t.Context(), withGuest, client.MergeFrom(stored))).
		To(gomega.MatchError(gomega.ContainSubstring("set exposeWithoutLogins to true")))

	processes := l.processes()
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth = nil
		s.Service.LoadBalancerSourceRanges = []string{"203.0.113.0/24"} // it applies although the edit is blocked
	})
	l.until("demo", "blocked", needsConsent)
	l.Consistently(func() error {
		connection, err := nats.Connect(l.clientURL("demo-0"))
		if err == nil {
			connection.Close()
		}
		return err
	}, "3s").Should(gomega.MatchError(nats.ErrAuthorization))
	l.Expect(l.processes()).To(gomega.Equal(processes))
}

// Validation admits this edit, because the anonymous user already exists.
func TestAnonymousUserCannotSpreadToAnExternalService(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	users := func(types string) string {
		return `users: [` + appUser + `, {name: guest, anonymous: true, connectionTypes: [` + types + `]}]`
	}
	cluster := plain("demo", 1)
	cluster.Spec.Service = balanced()
	cluster.Spec.WebSocket = &v1beta1.AdvertisedListener{}
	cluster.Spec.StaticAuth = l.staticAuth(users("WEBSOCKET"))
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
	connect := func() error {
		connection, err := nats.Connect(l.clientURL("demo-0"))
		if err == nil {
			connection.Close()
		}
		return err
	}

	l.change("demo", l.useAuth(users("WEBSOCKET, STANDARD")))
	l.until("demo", "blocked", needsConsent)
	l.Consistently(connect, "3s").Should(gomega.MatchError(nats.ErrAuthorization))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ExposeWithoutLogins = new(true) })
	l.Eventually(connect).Should(gomega.Succeed())
}
