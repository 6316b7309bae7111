package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/links"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/withdraw"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
)

var (
	_, _ links.API         = monitorapi.Client{}, (*sysapi.Client)(nil)
	_    settled.RemoteAPI = (*sysapi.Client)(nil)
)

// observeLinks reads the gateway and leaf node connections of the responding servers.
func (rc *reconciliation) observeLinks(ctx context.Context) outcome.Outcome {
	if rc.cluster.Spec.Gateway == nil && len(rc.cluster.Spec.LeafRemotes) == 0 || !rc.report.Settled.Known {
		return outcome.Continue()
	}
	ctx, cancel := withTimeout(ctx, rc.timeouts.observation)
	defer cancel()
	servers, _ := rc.report.Servers.Get()
	monitor, targets, _ := rc.api(ctx, servers) // after an error, the connections are reported as unknown
	if wrapped, is := monitor.(perServerSystem); is {
		monitor = wrapped.System
	}
	if api, is := monitor.(links.API); is {
		targets = slices.DeleteFunc(targets, func(t settled.Target) bool {
			return slices.Contains(rc.report.Settled.Silent, t.Name)
		})
		rc.report.Links = links.Observe(ctx, api, rc.cluster.Spec, targets)
	}
	return outcome.Continue()
}

// resolveLinks checks the gateway, and resolves the leaf remotes and preloaded accounts.
func (rc *reconciliation) resolveLinks(ctx context.Context) outcome.Outcome {
	gateway := rc.cluster.Spec.Gateway
	if gateway != nil && gateway.TLS == (v1beta1.CertificateSource{}) && !rc.AllowGatewayWithoutTLS {
		return rc.block(workload.Blocker{
			Reason: v1beta1.ReasonGatewayWithoutTLS,
			Message: "Without TLS, any host that reaches the gateway port can join the supercluster. " +
				"Set spec.gateway.tls, or run the controller with --allow-gateway-without-tls.",
		})
	}
	resolver := links.Resolver{Client: rc.Client, Secrets: rc.Live, Cluster: rc.cluster, Trust: rc.trust}
	resolved, blocker := resolver.Resolve(ctx)
	if blocker != nil {
		return rc.block(*blocker)
	}
	rc.report.Resolved = resolved
	return outcome.Continue()
}

// withdrawGrants closes the leaf remotes that lost their grant. It never stops the reconcile.
func (rc *reconciliation) withdrawGrants(ctx context.Context) outcome.Outcome {
	step := withdraw.Step{Applier: rc.applier(), Events: rc.Events, Cluster: rc.cluster}
	step.Observe = func(ctx context.Context, servers observe.Servers) (settled.Verdict, reload.Reloader) {
		servers.FindCauses(ctx, rc.Live)
		switch verdict := rc.observe(ctx, servers); {
		case !rc.hasSystemUser():
			return verdict, nil
		case verdict.Known:
			return verdict, timedReloader{rc.system, rc.timeouts.reloads / time.Duration(len(servers))}
		}
		// Broken system credentials must not keep a connection open.
		return settled.Check(ctx, rc.Monitor, monitorTargets(servers), rc.cluster.Spec.JetStream != nil), nil
	}
	var err error
	if rc.report.Withdrawal, err = step.Run(ctx, rc.Clock.Now()); err != nil {
		log.FromContext(ctx).Error(err, "Cannot withdraw a leaf remote")
		rc.report.Withdrawal.Open = cmp.Or(rc.report.Withdrawal.Open, "A withdrawn remote may still be connected.")
	}
	return outcome.Continue()
}

// linksDown reports whether a configured gateway or leaf remote is not known to be connected.
func (rc *reconciliation) linksDown() bool {
	return slices.ContainsFunc(rc.cluster.Status.Conditions, func(c metav1.Condition) bool {
		return (c.Type == v1beta1.ConditionGatewaysConnected || c.Type == v1beta1.ConditionLeafnodesConnected) &&
			c.Status != metav1.ConditionTrue
	})
}
