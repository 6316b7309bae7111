package sources

import (
	"context"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// DamagedReplicas returns task.NATS.Damaged. An account can query only a stream's leader, so this is the comparison of
// the NatsClusters in the connection's namespace, and in those that its host names have.
func (a Access) DamagedReplicas(ctx context.Context, account Account) (map[string][]string, error) {
	damaged, namespaces := map[string][]string{}, sets.New(account.Name.Namespace)
	for _, server := range account.settings.Servers {
		if labels := strings.Split(strings.TrimSuffix(hostOf(server), ".svc"), "."); len(labels) > 1 {
			namespaces.Insert(labels[len(labels)-1])
		}
	}
	for namespace := range namespaces.Delete("") {
		var list clusterv1beta1.NatsClusterList
		err := a.Live.List(ctx, &list, client.InNamespace(namespace))
		if err != nil && !apierrors.IsForbidden(err) && !meta.IsNoMatchError(err) {
			return nil, err
		}
		for _, cluster := range list.Items {
			addDamage(damaged, cluster.Status.DamagedStreams)
		}
	}
	return damaged, nil
}

func addDamage(damaged map[string][]string, listed []clusterv1beta1.DamagedStream) {
	listed = slices.DeleteFunc(listed, func(s clusterv1beta1.DamagedStream) bool { return s.Consumer != "" })
	for _, stream := range listed {
		created, _ := time.Parse(time.RFC3339Nano, stream.Created) // or it matches no stream
		id := task.StreamID(stream.Stream, created)
		if damaged[id] = stream.Damaged; len(stream.Damaged) == 0 {
			damaged[id] = []string{task.Any}
		}
		if len(listed) == clusterv1beta1.MaxDamagedStreams { // these servers may have more damage than the list shows
			damaged[task.Any] = append(damaged[task.Any], stream.Damaged...)
		}
	}
}
