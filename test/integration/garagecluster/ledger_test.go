//go:build integration

package garagecluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// endpoints returns the ready Pods that a Service selects.
func (l *fixture) endpoints(name string) []*realgarage.Server {
	var (
		service corev1.Service
		list    corev1.PodList
		servers []*realgarage.Server
	)
	if l.Client.Get(l.Context(), l.Key(name), &service) != nil ||
		l.Client.List(l.Context(), &list, client.InNamespace(l.Namespace),
			client.MatchingLabels(service.Spec.Selector)) != nil {
		return nil
	}

	for _, pod := range list.Items {
		host := "http://" + pod.Status.PodIP
		if (observe.Node{Pod: &pod}).Ready() {
			servers = append(servers, &realgarage.Server{Admin: host + ":3903", S3: host + ":3900"})
		}
	}
	return servers
}

// startLedger writes objects through a Service. The returned function stops it and reads every acknowledged object
// through the given server.
func (l *fixture) startLedger(bucket realgarage.Bucket, service string) (verify func(*realgarage.Server)) {
	var (
		writer       sync.WaitGroup
		acknowledged []string
		failed       int
	)
	content := func(key string) []byte { return []byte(strings.Repeat(key, 500)) } // too large to be stored inline
	ctx, stop := context.WithCancel(l.Context())

	writer.Go(func() {
		for i := 0; sleep.For(ctx, 250*time.Millisecond) == nil; i++ {
			key := fmt.Sprintf("%s-%s-%d", l.Namespace, service, i)
			servers := l.endpoints(service)
			if len(servers) > 0 && bucket.Put(l.Context(), servers[i%len(servers)], key, content(key)) == nil {
				acknowledged = append(acknowledged, key)
			} else {
				failed++
			}
		}
	})

	return func(server *realgarage.Server) {
		l.Helper()
		stop()
		writer.Wait()
		l.Expect(acknowledged).NotTo(gomega.BeEmpty())
		for _, key := range acknowledged {
			l.Expect(bucket.Get(l.Context(), server, key)).To(gomega.Equal(content(key)), key)
		}
		l.Logf("ledger through Service %s: %d acknowledged, %d failed, 0 lost", service, len(acknowledged), failed)
	}
}

// expectRoles waits until the layout has settled with exactly the GarageNodes of this and the other fixtures.
func (l *fixture) expectRoles(storage, gateways int, others ...*fixture) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		api, err := adminapi.New(l.server(0).Admin, realgarage.Token, nil)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		current, err := api.GetClusterLayout(l.Context())
		g.Expect(err).NotTo(gomega.HaveOccurred())
		var want []any
		for _, site := range append(others, l) {
			for _, node := range site.nodes() {
				want = append(want, gomega.HaveField("ID", adminapi.NodeID(node.Status.NodeID)))
			}
		}

		g.Expect(want).To(gomega.HaveLen(storage + gateways))
		g.Expect(current.Roles).To(gomega.ConsistOf(want...))
		g.Expect(layout.StorageNodesExcept(current.Roles, "")).To(gomega.Equal(storage))
		g.Expect(api.GetClusterLayoutHistory(l.Context())).To(gomega.Satisfy(layout.Settled))
	}).Should(gomega.Succeed())
	l.Logf("the layout has %d storage nodes and %d gateways", storage, gateways)
}
