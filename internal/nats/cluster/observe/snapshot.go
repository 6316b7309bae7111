package observe

import (
	"maps"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A Snapshot is the observed state that the steps of a reconcile share.
type Snapshot struct {
	// Cluster has the status that was last written, which includes the journals.
	Cluster *v1beta1.NatsCluster
	Servers fact.Fact[Servers]
	Settled settled.Verdict
	// Stranded is what exists only on the servers that are down. It is unknown while none is.
	Stranded fact.Fact[settled.Stranded]
	// Disks has each server's disk according to the last journalled verdict of package disk.
	Disks map[string]v1beta1.DiskStatus
}

// JournalledDisks returns the value of Snapshot.Disks.
func JournalledDisks(cluster *v1beta1.NatsCluster) map[string]v1beta1.DiskStatus {
	disks := map[string]v1beta1.DiskStatus{}
	for _, server := range cluster.Status.Servers {
		disks[server.Name] = server.Disk
	}
	return disks
}

// Known returns the servers, or none if they could not be read.
func (s Snapshot) Known() Servers {
	servers, _ := s.Servers.Get()
	return servers
}

// Reports reports whether the server responds with JetStream up.
func (s Snapshot) Reports(server string) bool {
	_, answers := s.Settled.Servers[server]
	return answers && !slices.Contains(s.Settled.Down, server)
}

// Repairing reports whether a repair has begun to restart servers.
func (s Snapshot) Repairing() bool { return RepairBegun(s.Cluster) }

// RepairBegun reports whether status.repair records a restart that has begun or finished.
func RepairBegun(cluster *v1beta1.NatsCluster) bool {
	repair := cluster.Status.Repair
	return repair != nil && (repair.PodUID != "" || repair.Restarts > 0)
}

// Serving returns the servers whose nats container is ready.
func (s Snapshot) Serving() []string {
	return lists.Filter(s.Known(), func(server Server) bool { return server.WithoutSidecars().IsServing() }).Names()
}

// ExcusingDamage returns the snapshot for the gates of a restart. Reported damage does not count as lag, and a server
// that fails only the health checks of its damaged replicas counts as ready.
func (s Snapshot) ExcusingDamage() Snapshot {
	servers := slices.Clone(s.Known())
	for i, server := range servers {
		failed := maps.Clone(s.Settled.Servers[server.Name].Health.Groups)
		unhealthy := len(failed) > 0
		for _, d := range s.Cluster.Status.DamagedStreams {
			if !IsMetaGroup(d.GroupReference) && slices.Contains(d.Damaged, server.Name) {
				delete(failed, d.GroupReference)
			}
		}
		servers[i].excused = unhealthy && len(failed) == 0
	}

	if len(servers) > 0 { // unknown servers stay unknown
		s.Servers = fact.Known(servers)
	}

	s.Settled = *s.Settled.Excusing(s.Cluster.Status.DamagedStreams)
	return s
}

// EverUp marks the servers that have a version recorded in status.
func (s Snapshot) EverUp() map[string]bool {
	found := map[string]bool{}
	for _, server := range s.Cluster.Status.Servers {
		found[server.Name] = server.Version != ""
	}
	return found
}

// NeverReady reports whether no server is or has been ready. A leader or stored messages also prove that one has.
func (s Snapshot) NeverReady() bool {
	isNew := HasNoStatus(s.Cluster)
	if !ptr.Deref(s.Cluster.Status.NeverReady, isNew) {
		return false
	}

	servers, known := s.Servers.Get()
	return known && !slices.ContainsFunc(servers.Existing(), func(server Server) bool {
		process := s.Settled.Servers[server.Name]
		hasMessages := process.File.Used+process.Memory.Used > 0
		return server.WithoutSidecars().IsServing() || server.Name == s.Settled.MetaLeader || hasMessages
	})
}

// Surplus returns the servers beyond spec.replicas that must be evacuated.
func (s Snapshot) Surplus() []string {
	var names []string
	for _, server := range s.Known().Existing() {
		if s.Cluster.Spec.JetStream == nil || server.Ordinal < render.Size(s.Cluster) {
			continue
		}
		_, answers := s.Settled.Servers[server.Name]
		mayHaveData := answers || LastSeen(s.Cluster, server.Name).Version != "" || !server.NeverStarted()
		if mayHaveData {
			names = append(names, server.Name)
		}
	}
	return names
}

// ServerInPhase returns the server whose removal is in one of the phases, or "".
func (s Snapshot) ServerInPhase(phases ...v1beta1.RemovalPhase) string {
	for _, entry := range s.Cluster.Status.Removals {
		if slices.Contains(phases, entry.Phase) {
			return entry.Name
		}
	}
	return ""
}

// Edited reports whether the server's ConfigMap was edited manually and may not match the running process.
func (s Server) Edited(applier *apply.Applier) bool {
	return s.ConfigMap != nil && !applier.Intact(s.ConfigMap, "data", render.ConfigKey)
}

// Unfinished reports whether an earlier reconcile did not complete the server's creation. This is common, because the
// StatefulSet controller writes to a new StatefulSet immediately. A server at another revision is left to the rollout,
// since completing it would restart it.
func (s Server) Unfinished(applier *apply.Applier, revision string) bool {
	if s.StatefulSet == nil || s.TemplateRevision() != revision {
		return false
	}
	return applier.Unfinished(s.StatefulSet) || (s.ConfigMap != nil && applier.Unfinished(s.ConfigMap))
}

// NeverStarted reports whether the server's Pod is refused or has never started, and its PVC is not older than its
// StatefulSet. If it has never reported a version either, it has no data, so the user can revert a failed scale-up.
func (s Server) NeverStarted() bool {
	hasOlderPVC := s.PVC != nil && s.StatefulSet != nil && s.PVC.CreationTimestamp.Before(&s.StatefulSet.CreationTimestamp)
	retained := s.History().HasData() || hasOlderPVC
	return (s.Pod != nil || s.PodRefused()) && !s.HasRun() && !retained
}

// VolumeUID identifies the server's JetStream storage, or returns "" if it has none.
func (s Snapshot) VolumeUID(server Server) string {
	switch {
	case s.Cluster.Spec.JetStream == nil || server.StatefulSet == nil || server.Pod == nil:
		return ""
	case len(server.StatefulSet.Spec.VolumeClaimTemplates) == 0:
		return string(server.Pod.UID)
	case server.PVC != nil:
		return string(server.PVC.UID)
	}
	return ""
}

// HasUnusedVolume reports whether nothing shows that a server has run on the server's PVC.
func (s Snapshot) HasUnusedVolume(server Server) bool {
	_, answers := s.Settled.Servers[server.Name]
	if server.PVC == nil || server.PVCTerminating() || answers {
		return false
	}
	return server.NeverStarted() && LastSeen(s.Cluster, server.Name).VolumeUID != string(server.PVC.UID)
}

// annotationProvisioner is set by Kubernetes on a PVC for which no existing volume was found.
const annotationProvisioner = "volume.kubernetes.io/storage-provisioner"

// HasNewVolume reports whether the server's PVC is unused, and was provisioned empty.
func (s Snapshot) HasNewVolume(server Server) bool {
	if !s.HasUnusedVolume(server) {
		return false
	}

	isRestored := server.PVC.Spec.DataSource != nil || server.PVC.Spec.DataSourceRef != nil
	return server.PVC.Annotations[annotationProvisioner] != "" && !isRestored
}

// HasNoStatus reports whether no reconcile has reported on the cluster yet, because it is new or was recreated.
func HasNoStatus(cluster *v1beta1.NatsCluster) bool { return cluster.Status.ObservedGeneration == 0 }

// IsMetaGroup reports whether id refers to the meta group, which has no stream name.
func IsMetaGroup(id v1beta1.GroupReference) bool { return id.Stream == "" }
