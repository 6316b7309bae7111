//go:build integration

package natscluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// untilWait returns the wait of the cluster demo at the gate, once its cause has the text.
func (l *lab) untilWait(gate, text string) (found common.Wait) {
	l.Helper()
	l.until("demo", "waiting at "+gate+" for "+text, func(cluster *v1beta1.NatsCluster) bool {
		i := slices.IndexFunc(cluster.Status.Waits, func(w common.Wait) bool {
			return w.Gate == gate && strings.Contains(w.Cause, text)
		})
		if i >= 0 {
			found = cluster.Status.Waits[i]
		}
		return i >= 0
	})
	return found
}

func TestLoginKeepsItsDataWhileARenameWaits(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	original := `accounts: [{name: team, jetstream: {}, users: [` + appUser + `]}]`
	l.startWithAuth(original)
	fill(t, l.appURL("demo-0", oldPassword), 1)

	l.change("demo", l.useAuth(`accounts: [{name: taem, jetstream: {}, users: [`+appUser+`, `+userNamed("new", "")+`]}]`))

	l.until("demo", "blocked", blockedBy(v1beta1.ReasonAccountInUse, "team/KEEP"))
	l.Expect(l.untilWait(reach.GateAdmitted.Name, "refuse user new").Step).To(gomega.Equal("generation 2"))
	expectStoredMessages(t, l.appURL("demo-0", oldPassword))
	l.untilRefused("demo-0", asUser("new"))

	l.change("demo", l.useAuth(original))
	l.untilSteady("demo")
}

func TestPasswordStaysUntilItsNewSecretExists(t *testing.T) {
	t.Parallel()

	l := start(t)
	l.startWithAuth(`users: [` + appUser + `]`)

	l.change("demo", l.useAuth(`users: [{name: app, passwordSecretRef: {name: next, key: app}}]`))

	l.Expect(l.untilWait("NewSecretReady", "stays valid for user app").NeedsUser).To(gomega.BeTrue())
	l.mustLogin(nats.UserInfo("app", oldPassword)).Close()

	t.Log("Deleting the password that is in use still ends it.")
	l.setLogin("app", nil)
	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))
	l.untilWait(reach.GateAdmitted.Name, "refuse user app")

	next := secretNamed("next")
	next.Data = map[string][]byte{"app": []byte(newPassword)}
	l.Add(next)
	l.poke("demo")
	l.untilSteady("demo")
	l.mustLogin(asUser("app")).Close()
}

func TestSuspendedEditAddsNoAccessAndItsRevertRestoresAll(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	useNetwork := func(cidr string) func(*v1beta1.NatsClusterSpec) {
		return func(s *v1beta1.NatsClusterSpec) {
			s.ClientsFrom = []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{CIDR: cidr}}}
			s.Service = &v1beta1.ServiceTemplate{Type: corev1.ServiceTypeLoadBalancer, LoadBalancerSourceRanges: []string{cidr}}
		}
	}
	cluster := plain("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(`users: [` + appUser + `]`)
	useNetwork("10.1.0.0/16")(&cluster.Spec)
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
	service := func() *corev1.Service { return env.Get(l, "demo", &corev1.Service{}) }
	policy := func() any { return env.Get(l, "demo", &networkingv1.NetworkPolicy{}).Spec }
	serviceBefore := service().Spec
	policyBefore := policy()

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.Maintenance.Suspended = new(true)
		s.StaticAuth = l.staticAuth(`users: [` + userNamed("new", "") + `]`)
		useNetwork("10.2.0.0/16")(s)
	})

	shutOut := l.untilWait(reach.GateAdmitted.Name, "Service demo admits no client")
	l.Expect(shutOut.Cause).To(gomega.ContainSubstring("NetworkPolicy demo admits no client on port 4222"))
	l.Expect(service().Spec.LoadBalancerSourceRanges).To(gomega.ConsistOf(reach.Nobody))
	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))
	l.untilRefused("demo-0", asUser("new"))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth = l.staticAuth(`users: [` + appUser + `]`)
		useNetwork("10.1.0.0/16")(s)
	})

	l.until("demo", "only suspended", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Waits) == 1 })
	l.Expect(service().Spec).To(gomega.Equal(serviceBefore))
	l.Expect(service().Annotations).NotTo(gomega.HaveKey(podspec.AnnotationRunning))
	l.Expect(policy()).To(gomega.Equal(policyBefore))
	l.mustLogin(nats.UserInfo("app", oldPassword)).Close()

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Maintenance.Suspended = nil })
	l.untilSteady("demo")
	l.Expect(service().Spec).To(gomega.Equal(serviceBefore))
}

func TestNarrowedServiceKeepsItsAnnotations(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	const rangesKey = corev1.AnnotationLoadBalancerSourceRangesKey
	l := start(t)
	cluster := plain("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(`users: [` + appUser + `]`)
	cluster.Spec.Service = &v1beta1.ServiceTemplate{
		Type:        corev1.ServiceTypeLoadBalancer,
		Annotations: map[string]string{"scheme": "internal", rangesKey: "10.1.0.0/16, 192.0.2.0/24"},
	}
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
	service := func() *corev1.Service { return env.Get(l, "demo", &corev1.Service{}) }

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		blockSpec(s)
		s.Service.Annotations = map[string]string{"scheme": "public"}
		s.Service.LoadBalancerSourceRanges = []string{"10.0.0.0/8"}
	})

	l.untilWait(reach.GateApplied.Name, "192.0.2.0/24 from Service demo")
	l.Expect(service().Annotations).To(gomega.HaveKeyWithValue("scheme", "internal"))
	l.Expect(service().Annotations).To(gomega.HaveKey(v1beta1.AnnotationLoginsChecked))
	l.Expect(service().Spec.LoadBalancerSourceRanges).To(gomega.ConsistOf("10.1.0.0/16"))

	t.Log("The annotation of the ranges does not keep the load balancer from being removed.")
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Service = nil })

	l.untilWait(reach.GateApplied.Name, "the type LoadBalancer")
	l.Expect(service().Spec.Type).To(gomega.Equal(corev1.ServiceTypeClusterIP))
}

func TestEditThatWaitsForACertificateAddsNoAccess(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	l.startWithAuth(`users: [` + appUser + `, ` + userNamed("kept", "") + `]`)

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth = l.staticAuth(`users: [` + userNamed("kept", "") + `, ` + userNamed("new", "") + `]`)
		s.Service = &v1beta1.ServiceTemplate{
			Type: corev1.ServiceTypeLoadBalancer, Annotations: map[string]string{"example.com/expose": "true"},
		}
		s.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "missing"}}
	})

	l.untilWait("ClientCertificate", "missing")
	l.untilWait(reach.GateAdmitted.Name, "refuse user new")
	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))
	l.untilRefused("demo-0", asUser("new"))
	l.mustLogin(asUser("kept")).Close()
	l.Expect(env.Get(l, "demo", &corev1.Service{}).Spec.Type).To(gomega.Equal(corev1.ServiceTypeClusterIP))

	t.Log("A deleted Service returns, and is not exposed either.")
	for _, name := range []string{"demo-headless", "demo"} {
		l.Expect(env.Get(l, name, &corev1.Service{}).Annotations).NotTo(gomega.HaveKey("example.com/expose"))
		l.Delete("Service", name)
		l.Eventually(l.Exists).WithArguments("Service", name).Should(gomega.BeTrue())

		returned := env.Get(l, name, &corev1.Service{})
		l.Expect(returned.Spec.Type).To(gomega.Equal(corev1.ServiceTypeClusterIP))
		l.Expect(returned.Annotations).NotTo(gomega.HaveKey("example.com/expose"))
	}

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.TLS = nil })

	l.untilSteady("demo")
	l.mustLogin(asUser("new")).Close()
	l.Expect(env.Get(l, "demo", &corev1.Service{}).Spec.Type).To(gomega.Equal(corev1.ServiceTypeLoadBalancer))
}

func TestFailedRevocationIsReportedAndRetried(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	l.startWithAuth(`users: [` + appUser + `, ` + userNamed("kept", "") + `]`)
	file := env.Get(l, "demo-accounts", &corev1.Secret{})
	applied := file.Data["applied.json"]
	l.change("demo", blockSpec)
	l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))
	l.edit(file, func(client.Object) { file.Data["applied.json"] = []byte("damaged") })

	l.change("demo", l.useAuth(`users: [`+userNamed("kept", "")+`]`))

	l.until("demo", "failed", blockedBy(v1beta1.ReasonReconcileFailed, "ending the logins that the spec removes"))

	l.edit(file, func(client.Object) { file.Data["applied.json"] = applied })
	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))
	l.untilWait(reach.GateApplied.Name, "removed user app")
}

func TestTokenSecretThatReturnsRestartsNoServer(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	l.startWithAuth(loginToken)
	from := l.mark()

	l.delete(env.Get(l, "logins", &corev1.Secret{}))
	l.poke("demo")
	l.untilWait("SecretReturned", "Secret logins")
	l.Add(loginSecret())

	l.untilSteady("demo")
	l.mustLogin(nats.Token(oldPassword)).Close()
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
}

func TestTokenEndsAMinuteAfterItsSecret(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.startWithAuth(loginToken)

	l.setLogin("app", nil)

	l.untilWait("SecretReturned", "Secret logins")
	l.Eventually(func() []common.Wait { return l.cluster("demo").Status.Waits }).WithTimeout(2 * time.Minute).
		Should(gomega.ContainElement(gomega.HaveField("Cause", "the servers refuse the token")))
	l.untilTokenRefused("demo-0")
}
