package access

import (
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"sigs.k8s.io/controller-runtime/pkg/client"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// GateIntact waits for the repair of a stream whose replicas differ, before any of them is moved or removed.
var GateIntact = wait.Gate{Name: "StreamIntact", Patience: wait.Brief, Reason: v1beta1.ReasonStreamDamaged}

// AskForRepair is the remedy for GateIntact.
var AskForRepair = wait.Do("Have the owner of the NatsCluster repair it, as the status of that resource describes")

// Damage has the NatsClusters that report on the replicas of streams. An account can only query a stream's leader.
type Damage []clusterv1beta1.NatsCluster

// ReadDamage lists the NatsClusters with the given name. Without a ClusterRole, it tries the given namespaces and those
// in the connection's host names. It finds none for servers that this installation does not manage.
func (c Connector) ReadDamage(ctx context.Context, conn *nats.Conn, cluster string, likely ...string) (Damage, error) {
	return c.listClusters(ctx, conn, fields.OneTermEqualSelector(metav1.ObjectNameField, cluster), likely...)
}

// listClusters is ReadDamage for any selection of NatsClusters.
func (c Connector) listClusters(
	ctx context.Context, conn *nats.Conn, selector fields.Selector, likely ...string,
) (Damage, error) {
	var found Damage
	namespaces := append([]string{metav1.NamespaceAll}, connect.Namespaces(conn.Opts.Servers, likely...)...)
	for _, namespace := range namespaces {
		var list clusterv1beta1.NatsClusterList
		err := c.Live.List(ctx, &list, client.InNamespace(namespace), client.MatchingFieldsSelector{Selector: selector})
		if err != nil && !apierrors.IsForbidden(err) && !meta.IsNoMatchError(err) {
			return nil, fmt.Errorf("checking the NatsClusters for damaged replicas: %w", err)
		}
		found = append(found, list.Items...)
		if err == nil && namespace == metav1.NamespaceAll {
			break
		}
	}
	return found, nil
}

// Includes reports whether a stream in the named NATS cluster is listed as damaged, or may not have fitted in the list.
func (d Damage) Includes(cluster, stream string, created v1beta1.Timestamp) bool {
	return slices.ContainsFunc(d, func(c clusterv1beta1.NatsCluster) bool {
		if c.Name != cluster {
			return false
		}
		listed := c.Status.DamagedStreams
		full := len(listed) == clusterv1beta1.MaxDamagedStreams && listed[len(listed)-1].Consumer == ""
		return full || entryOf(listed, stream, created).Stream != ""
	})
}

// Lacking returns the servers whose replica of a stream in the named NATS cluster is suspected to lack messages, if
// another has them. Such a replica must not lead a copy.
func (d Damage) Lacking(cluster, stream string, created v1beta1.Timestamp) []string {
	for _, c := range d {
		if entry := entryOf(c.Status.SuspectedStreams, stream, created); c.Name == cluster && len(entry.Intact) > 0 {
			return entry.Damaged
		}
	}
	return nil
}

// Tolerates reports whether the named NATS cluster has an explained or accepted difference for a stream.
func (d Damage) Tolerates(cluster, account, stream string) bool {
	isStream := func(t clusterv1beta1.ToleratedDifference) bool {
		return t.Account == account && t.Stream == stream && t.Messages > 0
	}
	return slices.ContainsFunc(d, func(c clusterv1beta1.NatsCluster) bool {
		return c.Name == cluster && slices.ContainsFunc(c.Status.ToleratedDifferences, isStream)
	})
}

func entryOf(
	listed []clusterv1beta1.DamagedStream,
	stream string,
	created v1beta1.Timestamp,
) clusterv1beta1.DamagedStream {
	return lists.FirstOrZero(listed, func(s clusterv1beta1.DamagedStream) bool {
		return s.Stream == stream && slices.Contains(replicas.CreationTimes(s), string(created))
	})
}

// LetFullerLead is the remedy for GateIntact if the leader may only lack messages of another replica.
var LetFullerLead = wait.Do(`If a stream's leader has fewer messages than another replica, let that one lead with ` +
	`"nats stream cluster step-down --preferred SERVER"`)

// Namespaces returns those with a NatsCluster of the given name.
func (d Damage) Namespaces(cluster string) []string {
	named := lists.Filter(d, func(c clusterv1beta1.NatsCluster) bool { return c.Name == cluster })
	return lists.Unique(lists.Map(named, func(c clusterv1beta1.NatsCluster) string { return c.Namespace }))
}

// Zones maps servers to their zones, if only one NatsCluster has the name and it spreads replicas.
func (d Damage) Zones(cluster string) map[string]string {
	zones := map[string]string{}
	named := lists.Filter(d, func(c clusterv1beta1.NatsCluster) bool { return c.Name == cluster })
	if len(named) == 1 && named[0].Spec.Zones.Spreads() {
		for _, server := range named[0].Status.Servers {
			zones[server.Name] = server.Zone
		}
	}
	return zones
}

// RestartCopy has the remedies for a move or scale-up whose copy stands still.
var RestartCopy = []wait.Remedy{
	wait.Do(`If the stream's leader logs "Error loading message for catchup", its replica is damaged. Let another lead ` +
		`with "nats stream cluster step-down"`),
	wait.Do("Otherwise check that a server with the required tags has room, and restart the one that receives the copy"),
}
