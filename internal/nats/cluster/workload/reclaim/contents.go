package reclaim

import (
	"encoding/json"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/storecheck"
)

// maxContentsBytes leaves half of a ConfigMap to the configuration.
const maxContentsBytes = 512 << 10

// Memory has what each server last reported to store. That changes with every message, so it is written only when the
// user stops the server. The zero value is ready to use.
type Memory struct {
	byVolumeUID map[string]storecheck.Contents
}

// remember notes the file streams of the servers that list them, and forgets the volumes that are no longer in use.
func (m *Memory) remember(snap observe.Snapshot) {
	next := map[string]storecheck.Contents{}
	for _, server := range snap.Known() {
		recorded := observe.LastSeen(snap.Cluster, server.Name).Disk.VolumeUID
		next[recorded] = m.byVolumeUID[recorded]

		isListed := snap.Reports(server.Name) && snap.Settled.Servers[server.Name].Health.Unlisted == ""
		if isListed && server.PVC != nil {
			present := string(server.PVC.UID)
			next[present] = withReported(m.byVolumeUID[present], snap, server)
		}
	}
	m.byVolumeUID = next
}

// withReported updates the contents. A server that is starting or stopping can omit streams, so it only adds to them.
func withReported(contents storecheck.Contents, snap observe.Snapshot, server observe.Server) storecheck.Contents {
	if contents == nil || server.WithoutSidecars().IsServing() {
		contents = storecheck.Contents{}
	}

	for _, stream := range snap.Settled.Servers[server.Name].Streams {
		if stream.Memory {
			continue
		}
		if contents[stream.Account] == nil {
			contents[stream.Account] = map[string]uint64{}
		}
		contents[stream.Account][stream.Name] = max(contents[stream.Account][stream.Name], stream.LastSeq)
	}
	return contents
}

// expectedContents returns the next value of storecheck.ContentsKey. It lasts from when the user stops the server until
// that resumes on the same PVC, or the status has judged another.
func (m *Memory) expectedContents(cluster *v1beta1.NatsCluster, server observe.Server) []byte {
	isKeptStopped := server.ScaledToZero() && cluster.Spec.Maintenance.IsSuspended()
	if server.HasRecordedPVC(cluster) && !isKeptStopped {
		return nil
	}

	contents := m.byVolumeUID[observe.LastSeen(cluster, server.Name).Disk.VolumeUID]
	if contents == nil || !server.ScaledToZero() {
		return server.ConfigMap.BinaryData[storecheck.ContentsKey]
	}

	text, _ := json.Marshal(contents) // it has only strings and numbers
	if len(text) > maxContentsBytes {
		return nil
	}
	return text
}
