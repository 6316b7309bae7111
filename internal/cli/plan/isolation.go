package plan

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/isolation"
)

// previewPolicy names the listeners of existing NatsClusters that a NetworkPolicy closes. A policy that only admits
// another peer does that too.
func (p Planner) previewPolicy(ctx context.Context, policy *Object) {
	var clusters natscluster.NatsClusterList
	namespace := cmp.Or(policy.Namespace, p.Session.Namespace)
	_ = p.Session.List(ctx, &clusters, client.InNamespace(namespace)) // the NATS operator may not be installed

	planned := overlay{Client: p.Session, commit: p.commit}
	for _, cluster := range clusters.Items {
		before, beforeErr := isolation.Read(ctx, p.Session, &cluster, nil, false /* assumed */)
		after, afterErr := isolation.Read(ctx, planned, &cluster, nil, false /* assumed */)
		if err := cmp.Or(beforeErr, afterErr); err != nil {
			p.Warn("the operator makes a check that this prediction leaves out: " + err.Error())
		}

		closed := after.DescribeClosed(&cluster)
		if closed != "" && !before.IsIsolated() && slices.Contains(after.Policies, policy.Name) {
			policy.Steps.Note(preview.Caution, "NatsCluster "+cluster.Name+": "+closed)
		}
	}
}

// describeIsolation names the listeners of a NatsCluster that stay closed because of an existing NetworkPolicy, or one
// that is applied with it. It returns "" if there are none, and for other kinds.
func (p Planner) describeIsolation(ctx context.Context, object client.Object) string {
	cluster, isCluster := object.(*natscluster.NatsCluster)
	if !isCluster {
		return ""
	}

	// The cluster's preview reports the errors of both calls.
	operators, _ := p.Session.Operators(ctx)
	operator, _ := kube.FindOperator(operators, natscontroller.Owner, cluster.Namespace)
	program, _ := natscontroller.NewProgram(operator.Args)
	reader := overlay{Client: p.Session, commit: p.commit}
	result, err := isolation.Read(ctx, reader, cluster, nil, program.Clusters.AssumeDefaultDeny)
	if err != nil {
		p.Warn("the operator makes a check that this prediction leaves out: " + err.Error())
	}
	return result.DescribeClosed(cluster)
}
