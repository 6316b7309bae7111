package observe

import (
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateObserved waits for the controller to read the objects of a NatsCluster.
	GateObserved = wait.Gate{Name: "ObjectsListed", Patience: wait.Brief, Reason: v1beta1.ReasonObservationFailed}
	// GateSettled waits for every Raft group to have a leader, and every member to be online and current.
	GateSettled = wait.Gate{Name: "Settled", Patience: wait.Startup}
	// GateReady waits for every server's Pod to be Ready and connected to its peers.
	GateReady = wait.Gate{Name: "Ready", Patience: wait.Startup}
	// GateListed waits for a server to report all the streams that it stores.
	GateListed = wait.Gate{Name: "StreamsReported", Patience: wait.Startup}
	// gateDowngraded waits for a decision about the streams that a downgraded server cannot load.
	gateDowngraded = wait.Gate{Name: "DowngradeResolved"}
)

// Downgraded blocks if the server may store streams that its version cannot load.
func (s Server) Downgraded() wait.Wait {
	const key = v1beta1.AnnotationDowngradedFrom
	if s.PVC == nil || !NewerMinor(s.PVC.Annotations[key], s.ImageTag()) {
		return wait.Wait{}
	}
	giveUp := consent.Consent{On: s.PVC, Key: key}.Withdraw("Or give such streams up")
	return gateDowngraded.Closedf("%s may store streams that only nats-server %s can load", s.Name,
		s.PVC.Annotations[key]).On(s.Name).With(
		wait.EditSpec("Upgrade again"), giveUp.Discarding(loss.Whole("the unloaded streams of server", s.Name)))
}
