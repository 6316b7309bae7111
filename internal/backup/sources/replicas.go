package sources

import (
	"context"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// DamagedReplicas returns task.NATS.Damaged and task.NATS.Suspected. An account can query only a stream's leader, so it
// reads the status of the NatsClusters in the connection's namespace, and in those that the servers' host names have.
func (a Access) DamagedReplicas(
	ctx context.Context, account Account,
) (damaged map[string][]string, suspected []string, err error) {
	damaged = map[string][]string{}
	for _, namespace := range connect.Namespaces(account.settings.Servers, account.Name.Namespace) {
		var list clusterv1beta1.NatsClusterList
		err := a.Live.List(ctx, &list, client.InNamespace(namespace))
		if err != nil && !apierrors.IsForbidden(err) && !meta.IsNoMatchError(err) {
			return nil, nil, err
		}
		for _, cluster := range list.Items {
			addDamage(damaged, cluster.Status.DamagedStreams)
			addLoss(damaged, cluster.Status)
			addLostDisks(damaged, cluster.Status.MessageLoss.Disks)
			suspected = append(suspected, suspectedIDs(cluster.Status.SuspectedStreams)...)
		}
	}
	slices.Sort(suspected)
	return damaged, suspected, nil
}

func suspectedIDs(listed []clusterv1beta1.DamagedStream) (ids []string) {
	if len(listed) == clusterv1beta1.MaxDamagedStreams { // any other stream may be missing from the list
		return []string{task.Any}
	}

	for _, stream := range listed {
		for _, created := range replicas.CreationTimes(stream) {
			ids = append(ids, streamID(stream.Stream, created))
		}
	}
	return ids
}

func addDamage(damaged map[string][]string, listed []clusterv1beta1.DamagedStream) {
	listed = slices.DeleteFunc(listed, func(s clusterv1beta1.DamagedStream) bool { return s.Consumer != "" })
	for _, stream := range listed {
		servers := lists.Unique(slices.Concat(stream.Damaged, replicas.Faulty(stream)))
		noneIntact := stream.Reason == clusterv1beta1.ReasonFilesDamaged && len(stream.Intact) == 0
		if len(stream.Damaged) == 0 || noneIntact {
			servers = []string{task.Any}
		}

		for _, created := range replicas.CreationTimes(stream) {
			damaged[streamID(stream.Stream, created)] = servers
		}
		if len(listed) == clusterv1beta1.MaxDamagedStreams { // these servers may have more damage than the list shows
			damaged[task.Any] = append(damaged[task.Any], stream.Damaged...)
		}
	}
}

// addLoss marks every replica of the streams that have lost messages. Their replicas agree again, but retention must
// keep the earlier copies, which are the only ones with those messages.
func addLoss(damaged map[string][]string, status clusterv1beta1.NatsClusterStatus) {
	lost := status.MessageLoss
	for _, stream := range lost.Streams {
		damaged[streamID(stream.Name, stream.Created)] = []string{task.Any}
	}
	if len(lost.Streams) == clusterv1beta1.MaxDamagedStreams { // any other stream may be missing from the list
		for _, server := range status.Servers {
			damaged[task.Any] = append(damaged[task.Any], server.Name)
		}
	}
}

// addLostDisks marks the streams that existed only on a lost disk, because they come back without their messages.
func addLostDisks(damaged map[string][]string, disks []clusterv1beta1.LostDisk) {
	for _, disk := range disks {
		for _, qualified := range disk.Streams {
			name := qualified[strings.LastIndex(qualified, "/")+1:]
			damaged[task.UnreplicatedID(name)] = []string{task.Any}
		}
		if disk.Incomplete != nil {
			damaged[task.UnreplicatedID(task.Any)] = []string{task.Any}
		}
	}
}

func streamID(name, created string) string {
	at, _ := time.Parse(time.RFC3339Nano, created) // or it matches no stream
	return task.StreamID(name, at)
}
