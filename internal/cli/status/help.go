package status

import (
	"cmp"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const docsURL = "https://github.com/holdfast-dev/holdfast/blob/main/docs/"

// The topics of helpPages that are neither a gate nor an operation.
const (
	topicFinding = "finding"
	topicOther   = ""
)

// helpPages has the pages below docs for each kind of cluster, by gate or else by operation.
var helpPages = map[string]map[string]string{
	natscluster.KindNatsCluster: {
		"StorageBelowLimit": "how-to/expand-volumes.md#expand-the-volumes-of-nats",
		"MemoryBelowLimit":  "troubleshooting/nats.md#a-server-cannot-write",
		"StorageWritable":   "troubleshooting/nats.md#a-server-cannot-write",
		"StreamsCopied":     "troubleshooting/nats.md#a-copy-stands-still",
		"RestartKeepsData":  "troubleshooting/nats.md#a-restart-would-lose-data",
		"EvictionKeepsData": "how-to/nats-replace-server.md#move-from-emptydirs-to-pvcs",
		"Creation":          "troubleshooting/nats.md#a-new-cluster-gets-no-pods",
		"Validation":        "troubleshooting/nats.md#no-changes-are-applied",
		"RollingRestart":    "troubleshooting/nats.md#a-rollout-is-stuck",
		"Scaling":           "troubleshooting/nats.md#a-scale-down-or-replacement-is-stuck",
		"Replacement":       "troubleshooting/nats.md#a-scale-down-or-replacement-is-stuck",
		"Expansion":         "how-to/expand-volumes.md",
		"Recovery":          "how-to/lost-node.md",
		"Damage":            "how-to/nats-repair.md",
		"Repair":            "how-to/nats-repair.md",
		"Deletion":          "how-to/delete.md#delete-a-nats-cluster",
		topicFinding:        "how-to/nats-repair.md#if-damage-is-only-suspected",
		topicOther:          "troubleshooting/nats.md",
	},
	v1beta2.KindGarageCluster: {
		"StorageWritable": "how-to/expand-volumes.md#expand-the-volumes-of-garage",
		"NoBlockErrors":   "troubleshooting/garage.md#blocks-keep-failing",
		"NodesReady":      "troubleshooting/garage.md#a-node-is-down",
		"Drain":           "how-to/garage-scale.md#remove-nodes",
		"Scaling":         "how-to/garage-scale.md",
		"LayoutChange":    "troubleshooting/garage.md#a-change-is-not-applied",
		"RollingRestart":  "troubleshooting/garage.md#a-change-is-not-applied",
		"PoolChange":      "how-to/garage-node-local-pools.md",
		"VolumeExpansion": "how-to/expand-volumes.md#expand-the-volumes-of-garage",
		"FactorMigration": "how-to/garage-replication-factor.md",
		"Recovery":        "how-to/garage-recovery.md",
		"Deletion":        "how-to/delete.md#delete-a-garage-cluster",
		topicFinding:      "how-to/garage-recovery.md#verify-the-block-files",
		topicOther:        "troubleshooting/garage.md",
	},
	rookapi.ClusterKind.Kind: {topicOther: "troubleshooting/rook.md"},
}

// helpPage returns the address of the page for the first problem that needs the user, or "" if none does.
func (c *Cluster) helpPage() string {
	pages := helpPages[c.Kind]
	if waits := wait.ForUser(c.Waits); len(waits) > 0 {
		return docsURL + cmp.Or(pages[waits[0].Gate], pages[waits[0].Operation], pages[topicOther])
	}
	if c.finding != "" && c.Idle() {
		return docsURL + pages[topicFinding]
	}
	return ""
}
