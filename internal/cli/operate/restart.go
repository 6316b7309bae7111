package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const restartedAt = "kubectl.kubernetes.io/restartedAt"

// minMembers is the size of the smallest cluster that keeps a quorum while one member restarts.
const minMembers = 3

// Restart returns the request for a rolling restart of the named members, or of all members. ref is their cluster, or
// the first of them.
func Restart(ctx context.Context, s *kube.Session, ref string, names []string) (*Request, error) {
	ref, first := status.Resolve(ctx, s, ref)
	if first != "" {
		names = slices.Concat([]string{first}, names)
	}
	cluster, err := status.One(ctx, s, ref)
	if err != nil {
		return nil, err
	}

	names = lists.Map(names, func(name string) string { return strings.TrimPrefix(name, cluster.Name+"/") })
	workloads, err := workloadsOf(ctx, s, cluster, names)
	if err != nil {
		return nil, err
	}

	before := map[types.UID]bool{}
	for _, member := range cluster.Members {
		if member.Pod != nil && (len(names) == 0 || slices.Contains(names, member.Name)) {
			before[member.Pod.UID] = true
		}
	}

	template := fields{"metadata": fields{"annotations": fields{restartedAt: time.Now().Format(time.RFC3339)}}}
	return &Request{
		Cluster:      cluster,
		Title:        "Restart " + cmp.Or(strings.Join(names, ", "), "all members"),
		Confirmation: Yes,
		Effect:       "The operator restarts one Pod at a time, and waits for its replicas to catch up.",
		Danger:       restartDanger(cluster, names),
		Loss:         restartLoss(ctx, s, cluster, names),
		Outcome:      "The restart is complete.",
		Done: func(c *status.Cluster) (bool, error) {
			isOld := func(m status.Member) bool { return m.Pod != nil && before[m.Pod.UID] }
			return c.IdleSince(cluster) && !slices.ContainsFunc(c.Members, isOld), nil
		},
		targets: workloads,
		patch:   func(client.Object) fields { return fields{"spec": fields{"template": template}} },
	}, nil
}

// restartLoss returns the memory streams that the restart discards.
func restartLoss(ctx context.Context, s *kube.Session, cluster *status.Cluster, names []string) loss.Loss {
	nats, ok := cluster.Object.(*natscluster.NatsCluster)
	if !ok || nats.Spec.JetStream == nil {
		return nil
	}

	unknown := loss.Loss{loss.Unknown("NATS cluster", nats.Name, "memory stream")}
	reconciler, err := s.NATSReconciler(ctx, s.DryRun(), nats)
	if err != nil {
		return unknown
	}

	snap := reconciler.Observer(nats).Snapshot(ctx, reconciler.Live)
	if snap.Servers.Why() != "" {
		return unknown
	}
	return disruption.TotalLoss(snap, disruption.Gated, names...).WithoutEmpty()
}

func restartDanger(cluster *status.Cluster, names []string) string {
	if len(cluster.Members) < minMembers {
		return "With fewer than three members, requests can fail while one restarts."
	}
	if nats, ok := cluster.Object.(*natscluster.NatsCluster); ok {
		if streams := unreplicatedStreams(nats, names...); len(streams) > 0 {
			// The status lists only the first streams of each server.
			return "At least these streams have one replica and are unavailable while it restarts: " + msgfmt.Names(streams)
		}
	}
	return ""
}

// workloadsOf returns the StatefulSets of the named members, or all of the cluster's workloads.
func workloadsOf(ctx context.Context, s *kube.Session, c *status.Cluster, names []string) ([]client.Object, error) {
	label := natscluster.LabelCluster
	kinds := []string{"StatefulSet"}
	if c.Kind == v1beta2.KindGarageCluster {
		label = v1beta2.LabelCluster
		kinds = append(kinds, "DaemonSet")
	}

	var workloads []client.Object
	for _, kind := range kinds {
		objects, err := kube.List(ctx, s, appsv1.SchemeGroupVersion.WithKind(kind), client.InNamespace(c.Namespace),
			client.MatchingLabels{label: c.Name})
		if err != nil {
			return nil, err
		}
		for _, object := range objects {
			workloads = append(workloads, &object)
		}
	}

	if len(workloads) == 0 || c.Kind == rookapi.ClusterKind.Kind {
		return nil, fmt.Errorf("%s has no Pods that Holdfast manages", c.Ref())
	}
	for _, name := range names {
		hasWorkload := slices.ContainsFunc(workloads, func(w client.Object) bool { return w.GetName() == name })
		if c.Member(name) == nil || !hasWorkload {
			return nil, fmt.Errorf("%s has no member %q with its own StatefulSet", c.Ref(), name)
		}
	}

	return slices.DeleteFunc(workloads, func(w client.Object) bool {
		return len(names) > 0 && !slices.Contains(names, w.GetName())
	}), nil
}
