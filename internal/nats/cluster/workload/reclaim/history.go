package reclaim

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// restoreStatus adds to the status what an earlier NatsCluster of the same name recorded, and writes it.
func restoreStatus(ctx context.Context, env step.Env, snap observe.Snapshot, shared []client.Object) error {
	cluster := snap.Cluster
	inherited := func(object client.Object) bool {
		return observe.HasNoStatus(cluster) || env.Applier.Inherited(cluster, object)
	}

	next := restored(cluster, snap.Known(), inherited)
	inheritsShared := slices.ContainsFunc(shared, func(object client.Object) bool {
		return observe.Owns(env.Applier.OwnerID, cluster, object) && inherited(object)
	})
	if inheritsShared {
		uncached, err := findUncached(ctx, env, cluster)
		if err != nil {
			return err
		}
		next.Inventory = inventory(cluster, slices.Concat(uncached, shared))
	}

	if equality.Semantic.DeepEqual(next, cluster.Status) {
		return nil
	}

	written := cluster.DeepCopy()
	written.Status = next
	if !env.DryRun {
		if err := env.Client.Status().Update(ctx, written); err != nil {
			return fmt.Errorf("restoring the status of %s: %w", cluster.Name, err)
		}
	}

	cluster.Status = written.Status
	cluster.ResourceVersion = written.ResourceVersion
	return nil
}

// inventory returns status.inventory with the objects of optional features among found.
func inventory(cluster *v1beta1.NatsCluster, found []client.Object) []string {
	entries := slices.Clone(cluster.Status.Inventory)
	for _, object := range found {
		kind := object.GetObjectKind().GroupVersionKind().Kind
		name := object.GetName()
		switch object.(type) {
		case *corev1.Service:
			listeners := []string{render.Gateway, render.Leafnodes, render.WebSocket, render.MQTT}
			if slices.ContainsFunc(listeners, func(listener string) bool { return name == cluster.Name+"-"+listener }) {
				entries = append(entries, "Service/"+name)
			}
		case interface{ UnstructuredContent() map[string]any }: // from findUncached
			if kind != "Secret" || !slices.Contains(generatedSecrets(cluster.Name), name) {
				entries = append(entries, kind+"/"+name)
			}
		}
	}
	return lists.Unique(entries)
}

// restored returns the status with the records that it has lost. inherited reports whether a StatefulSet is older than
// the status.
func restored(
	cluster *v1beta1.NatsCluster, servers observe.Servers, inherited func(client.Object) bool,
) v1beta1.NatsClusterStatus {
	next := *cluster.Status.DeepCopy()
	for _, server := range servers {
		history := server.History()
		if server.StatefulSet != nil && history.Version != "" && inherited(server.StatefulSet) {
			restoreVersion(&next, server.Name, history.Version)
		}
		lost := observe.HasNoStatus(cluster) || history.Writer != cluster.UID
		if lost && history.Spare && next.SpareServer == "" {
			next.SpareServer = server.Name
		}
		if lost && history.Lost != nil {
			next.MessageLoss = damage.WithLostDisk(next.MessageLoss, *history.Lost, string(cluster.UID))
		}
		if history.Removal != nil && (lost || awaitsDeletion(cluster, server)) {
			restoreRemoval(&next, server.Name, *history.Removal)
		}
	}
	return next
}

// awaitsDeletion reports whether the PVC of a removed server can now be deleted, or is in the way of a new server.
func awaitsDeletion(cluster *v1beta1.NatsCluster, server observe.Server) bool {
	return server.Removed() && !server.PVCTerminating() &&
		(server.PVCLabelled(cluster.Name) || server.Ordinal < render.Size(cluster))
}

// restoreVersion records that the server has run, so that it is not treated as one that has no data to lose.
func restoreVersion(status *v1beta1.NatsClusterStatus, server, version string) {
	if status.NeverReady != nil || status.ObservedGeneration == 0 {
		status.NeverReady = new(false)
	}

	i := slices.IndexFunc(status.Servers, func(s v1beta1.ServerStatus) bool { return s.Name == server })
	switch {
	case i < 0:
		status.Servers = append(status.Servers, v1beta1.ServerStatus{Name: server, Version: version, Ready: new(false)})
	case status.Servers[i].Version == "":
		status.Servers[i].Version = version
	}
}

// restoreRemoval adds the entry unless the journal has one for the server, or another removal would run beside it.
func restoreRemoval(status *v1beta1.NatsClusterStatus, server string, entry v1beta1.RemovalStatus) {
	entry.Name = server
	isJournalled := observe.FindRemoval(status.Removals, server) != nil
	wouldOverlap := entry.Phase != v1beta1.RemovalRequested && observe.ActiveRemoval(status.Removals) != nil
	if !isJournalled && !wouldOverlap {
		status.Removals = append(status.Removals, entry)
	}
}

// nextHistory returns the server's records after the observation.
func nextHistory(snap observe.Snapshot, server observe.Server) observe.History {
	cluster := snap.Cluster
	next := server.History()
	process, answers := snap.Settled.Servers[server.Name]
	if answers && server.StatefulSet != nil && !snap.NeverReady() {
		next.Version = process.Version
	}

	next.Minors = nextMinors(cluster, server, next)
	next.Accounts = nextAccounts(snap, server)
	if entry := observe.FindRemoval(cluster.Status.Removals, server.Name); entry != nil || !server.Removed() {
		next.Removal = entry
	}

	next.Disk = nextDisk(snap, server)
	next.Lost = damage.LostDiskOf(cluster.Status.MessageLoss, server.Name)
	next.Spare = cluster.Status.SpareServer == server.Name
	next.Writer = ""
	if next.Spare || next.Removal != nil || next.Lost != nil {
		next.Writer = cluster.UID
	}
	return next
}

// maxAccounts limits the size of the annotation. spec.staticAuth has fewer accounts.
const maxAccounts = 256

// nextAccounts returns the accounts with streams on the server's PVC. Only a complete report removes one.
func nextAccounts(snap observe.Snapshot, server observe.Server) []string {
	if _, isPVC := server.HistoryHolder().(*corev1.PersistentVolumeClaim); !isPVC || snap.Cluster.Spec.Auth != nil {
		return nil
	}

	accounts := server.History().Accounts
	process, answers := snap.Settled.Servers[server.Name]
	isComplete := answers && process.Health.Unlisted == "" && server.WithoutSidecars().IsServing()
	if isComplete {
		accounts = nil
	}

	for _, stream := range process.Streams {
		if !stream.Memory {
			accounts = append(accounts, stream.Account)
		}
	}

	accounts = lists.Unique(accounts)
	return accounts[:min(len(accounts), maxAccounts)]
}

// nextMinors returns the minor versions that the server may have run without reporting them.
func nextMinors(cluster *v1beta1.NatsCluster, server observe.Server, history observe.History) []string {
	rollout := cluster.Status.Rollout
	versionConfirmed := server.IsReady() && server.ImageTag() == history.Version
	switch {
	case history.Version == "" || versionConfirmed:
		return nil
	case rollout != nil && len(rollout.Minors) > 1:
		return rollout.Minors
	}
	return history.Minors
}
