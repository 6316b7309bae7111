package verify

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
)

// maxListedReplicas bounds the entries of all servers together, and so the size of the status.
const maxListedReplicas = 5 * v1beta1.MaxUnverifiedStreams

// currentPartialScans omits the entries of servers that were removed, or whose result was reset with their storage.
func currentPartialScans(status v1beta1.NatsClusterStatus) []v1beta1.PartialScan {
	return lists.Filter(status.PartialScans, func(scan v1beta1.PartialScan) bool {
		return verification.Of(status.Verification, scan.Name).Result == common.Unverified
	})
}

// withPartialScan replaces the entry of a server whose verification has ended. report is nil if the scan has failed.
func withPartialScan(
	scans []v1beta1.PartialScan, server string, result common.VerificationResult, report *scrub.Report,
) []v1beta1.PartialScan {
	scans = lists.Filter(scans, func(scan v1beta1.PartialScan) bool { return scan.Name != server })
	if result != common.Unverified || report == nil {
		return scans
	}

	streams := lists.Map(report.Streams, func(stream scrub.Stream) v1beta1.GroupReference {
		return v1beta1.GroupReference{Account: stream.Account, Stream: stream.Name}
	})
	room := maxListedReplicas
	for _, scan := range scans {
		room -= len(scan.Unverified)
	}

	fits := len(streams) <= min(room, v1beta1.MaxUnverifiedStreams)
	if len(streams) == 0 || !fits || slices.ContainsFunc(streams, exceedsSchema) {
		return scans
	}
	return append(scans, v1beta1.PartialScan{Name: server, Unverified: streams})
}

// exceedsSchema reports whether a name from a sidecar would make the status invalid.
func exceedsSchema(stream v1beta1.GroupReference) bool {
	const maxName = 255
	return len(stream.Account) > maxName || len(stream.Stream) > maxName
}
