//go:build integration

package natscluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// members creates the gateway certificates of a supercluster, and returns each member with the same list of remotes.
func (l *lab) members(t *testing.T, replicas int32, names ...string) map[string]*v1beta1.NatsCluster {
	t.Helper()
	ca := newAuthority(t)
	clusters := map[string]*v1beta1.NatsCluster{}
	for _, name := range names {
		cluster := withJetStream(name, replicas)
		cluster.Spec.Gateway = l.gateway(name, v1beta1.DiscoveryExplicit)
		cluster.Spec.Gateway.Remotes = nil
		for _, remote := range names {
			cluster.Spec.Gateway.Remotes = append(cluster.Spec.Gateway.Remotes, l.remote(remote))
		}
		l.Add(tlsSecret(name+"-gateway", pair(t, ca, l.serviceHost(name+"-gateway"), time.Hour)))
		clusters[name] = cluster
	}
	return clusters
}

func (l *lab) remote(name string) v1beta1.GatewayRemote {
	return v1beta1.GatewayRemote{Name: name, URL: "tls://" + l.serviceHost(name+"-gateway") + ":7222"}
}

func (l *lab) metaGroup(server string) monitorapi.Meta {
	jsz, _ := monitorapi.Client{}.Jsz(l.Context(), "http://"+l.kubelet.Addr(server+"-0")+":8222", 0, 1)
	return ptr.Deref(jsz.Meta, monitorapi.Meta{})
}

// untilJoined waits until the members follow one meta leader, which lists all their servers as current.
func (l *lab) untilJoined(members ...string) {
	l.Helper()
	var all []string
	for _, member := range members {
		all = append(all, servers(l.untilSteady(member))...)
	}

	l.Eventually(func(g gomega.Gomega) {
		leader := l.metaGroup(all[0]).Leader
		g.Expect(all).To(gomega.ContainElement(leader))
		followers := l.metaGroup(leader).Replicas
		g.Expect(append(peerNames(followers), leader)).To(gomega.ConsistOf(all))
		g.Expect(followers).To(gomega.HaveEach(gomega.HaveField("Current", true)))
	}).Should(gomega.Succeed())
}

// Two new members reach each other at once, but the member with the streams only after two minutes. With all their
// servers running, they would elect a meta leader within seconds.
func TestLateGatewayFormsNoSecondMetaGroup(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	clusters := l.members(t, 3, "alpha", "demo", "west")
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	fill(t, l.clientURL(trio...), 3)
	l.edit(l.cluster("demo"), func(o client.Object) {
		o.SetAnnotations(map[string]string{v1beta1.AnnotationAcceptMetaGroupChange: "join:alpha,join:west"})
	})

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.Gateway = clusters["demo"].Spec.Gateway
		s.Gateway.Service = nil // its address does not resolve, as if the load balancer were pending
	})
	l.untilSteady("demo")

	l.Add(clusters["alpha"], clusters["west"])
	for _, name := range []string{"alpha", "west"} {
		l.until(name, "waiting for demo alone", func(c *v1beta1.NatsCluster) bool {
			return condition(c, v1beta1.ConditionGatewaysConnected).Message ==
				"1 of 2 remote members connected. Check the URL, certificate and remotes of demo."
		})
	}

	l.stopControllers()
	l.startController(controllerOptions{})

	l.Consistently(func(g gomega.Gomega) {
		g.Expect(l.processes()).To(gomega.HaveLen(len(trio) + 2))
		for _, server := range []string{"alpha-0", "west-0"} {
			g.Expect(l.metaGroup(server).Leader).NotTo(gomega.MatchRegexp("alpha|west"))
		}
	}, 2*time.Minute, time.Second).Should(gomega.Succeed())

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Gateway.Service = &v1beta1.ServiceTemplate{} })
	l.untilJoined("alpha", "demo", "west")
	for _, server := range []string{"demo-0", "alpha-2", "west-1"} {
		expectStoredMessages(t, l.clientURL(server))
	}
}

// Three members that are created together found one meta group. A member that is created again without its PVCs
// rejoins it, and a remote that may belong to another supercluster is refused.
func TestFoundSupercluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	names := []string{"alpha", "demo", "west"}
	clusters := l.members(t, 2, names...)
	again := clusters["alpha"].DeepCopy()

	l.Add(clusters["west"], clusters["demo"], clusters["alpha"])
	l.untilJoined(names...)

	fill(t, l.clientURL("demo-0"), 2)

	l.expectBlocked("demo", v1beta1.ReasonOwnMetaGroup, []string{"=join:far"}, func(s *v1beta1.NatsClusterSpec) {
		s.Gateway.Remotes = append(s.Gateway.Remotes, l.remote("far"))
	})

	l.delete(l.cluster("alpha"))
	l.Eventually(l.processes).Should(gomega.HaveLen(4))

	for i := range 2 {
		l.delete(env.Get(l, fmt.Sprintf("data-alpha-%d-0", i), &corev1.PersistentVolumeClaim{}))
	}
	l.Add(again)
	l.untilJoined(names...)
	expectStoredMessages(t, l.clientURL("alpha-1"))
}

// A server that sees enough servers without JetStream lowers the number of votes that it needs. The first servers of
// two new members must still not elect each other while another member is unreachable.
func TestMemberWithoutJetStreamEnablesNoElection(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	clusters := l.members(t, 2, "alpha", "edge", "hub", "west")
	clusters["edge"].Spec.JetStream = nil
	clusters["edge"].Spec.Replicas = 4

	l.Add(clusters["edge"], clusters["alpha"], clusters["west"])
	l.untilSteady("edge")
	for _, name := range []string{"alpha", "west"} {
		l.until(name, "waiting for hub alone", func(c *v1beta1.NatsCluster) bool {
			return strings.HasPrefix(condition(c, v1beta1.ConditionGatewaysConnected).Message, "2 of 3")
		})
	}
	l.Consistently(func() string { return l.metaGroup("alpha-0").Leader }, 30*time.Second, time.Second).
		Should(gomega.BeEmpty())

	l.Add(clusters["hub"])
	l.untilJoined("alpha", "hub", "west")
}
