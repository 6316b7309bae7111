package reclaim

import (
	"encoding/json"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// maxContentsBytes leaves half of a ConfigMap to the configuration.
const maxContentsBytes = 512 << 10

// Memory has what each server last reported to store. That changes with every message, so it is written only when the
// user stops the server or its PVC is gone. The zero value is ready to use.
type Memory struct {
	byVolumeUID map[string]storecheck.Contents
}

// remember notes the file streams of the servers that answer, and forgets the volumes that are no longer in use.
func (m *Memory) remember(snap observe.Snapshot) {
	next := map[string]storecheck.Contents{}
	for _, server := range snap.Known() {
		recorded := snap.Disks[server.Name].VolumeUID
		next[recorded] = m.byVolumeUID[recorded]

		if snap.Reports(server.Name) && server.PVC != nil {
			present := string(server.PVC.UID)
			next[present] = withReported(m.byVolumeUID[present], snap, server)
		}
	}
	m.byVolumeUID = next
}

// withReported updates the contents. A poll that may have omitted streams only adds to them.
func withReported(contents storecheck.Contents, snap observe.Snapshot, server observe.Server) storecheck.Contents {
	process := snap.Settled.Servers[server.Name]
	isComplete := process.Health.Unlisted == "" && server.WithoutSidecars().IsServing()
	if contents == nil || isComplete {
		contents = storecheck.Contents{}
	}

	for _, stream := range process.Streams {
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

// expectedContents returns the next value of storecheck.ContentsKey. It lasts from when the user stops the server, or
// its PVC is gone, until the server resumes on the same PVC, or package disk has judged another.
func (m *Memory) expectedContents(snap observe.Snapshot, server observe.Server) []byte {
	isKeptStopped := server.ScaledToZero() && snap.Cluster.Spec.Maintenance.IsSuspended()
	if snap.HasRecordedPVC(server) && !isKeptStopped {
		return nil
	}

	contents := m.byVolumeUID[snap.Disks[server.Name].VolumeUID]
	mayStillWrite := server.PVCTerminating() && server.Pod != nil
	if len(contents) == 0 || mayStillWrite {
		return server.ConfigMap.BinaryData[storecheck.ContentsKey]
	}

	text, _ := json.Marshal(contents) // it has only strings and numbers
	if len(text) > maxContentsBytes {
		return nil
	}
	return text
}
