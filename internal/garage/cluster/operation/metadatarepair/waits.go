package metadatarepair

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// gateDatabase waits for the user to request the repair of a damaged metadata database.
	gateDatabase = wait.Gate{Name: "MetadataDatabaseIntact", Reason: v1beta2.ReasonMetadataDamaged}
	// gateRequest waits for the user to correct or remove a request for a metadata repair that has no effect.
	gateRequest = wait.Gate{Name: "RepairRequestValid", Reason: v1beta2.ReasonRecoveryBlocked}
	// gatePeers waits for the storage nodes that may have an intact replica of the damaged database.
	gatePeers = wait.Gate{Name: "RepairPeersReady", Patience: wait.Startup, Reason: v1beta2.ReasonRepairingMetadata}
	// gateClients waits for the user to accept that objects can appear missing while a database is refilled.
	gateClients = wait.Gate{Name: "StaleReadsAllowed", Reason: v1beta2.ReasonRecoveryBlocked}
	// gateNode waits until a running node could be scheduled again, before a metadata repair stops it.
	gateNode = wait.Gate{Name: "RepairedNodeSchedulable", Reason: v1beta2.ReasonRecoveryBlocked}
	// gateSource waits for the user to choose a snapshot, because no intact replica of some metadata may remain.
	gateSource = wait.Gate{Name: "SnapshotChosen", Reason: v1beta2.ReasonNoIntactMetadata}
	// gatePods waits for the Pods of a metadata repair to stop, start or connect.
	gatePods = wait.Gate{Name: "RepairPodsReady", Patience: wait.Startup, Reason: v1beta2.ReasonRepairingMetadata}
	// gateCopy waits for a metadata repair to refill a database from the other nodes.
	gateCopy = wait.Gate{Name: "MetadataCopied", Patience: wait.Measured, Reason: v1beta2.ReasonRepairingMetadata}
	// gateTask waits for the Pod of a metadata repair to check or copy a database, which reports no progress.
	gateTask = wait.Gate{Name: "MetadataChecked", Patience: time.Hour, Reason: v1beta2.ReasonRepairingMetadata}
)

// Wait returns what the repair of the node's database waits for, or the zero Wait if it needs none.
func Wait(snap observe.Snapshot, node observe.Node, now time.Time) wait.Wait {
	s := examine(snap, node, now)
	name := node.Name()
	cancel := node.CancelRepair("Cancel the repair")
	switch Decide(s.Input) {
	case AwaitRequest:
		return s.awaitRequest()
	case AwaitPeers:
		w := gatePeers.Closedf("The repair of %s needs %s to be up and current", name, msgfmt.Names(s.Awaited()))
		if peer, exists := snap.Nodes.Get(s.Awaited()[0]); exists && WhyUnsupported(peer) == "" {
			w = w.With(peer.Inspect(),
				peer.RepairRemedy("If the database of "+peer.Name()+" is damaged or gone, repair it too"))
		}
		return w.With(cancel)
	case AwaitClients:
		return gateClients.Closed("Reads could use only empty replicas during the repair of "+name).With(s.remedy(), cancel)
	case AwaitNode:
		closed := snap.Unschedulable[name]
		return gateNode.Closed("The repair has not begun, because " + closed.Cause).With(closed.Remedies...).With(cancel)
	case AwaitConsent:
		return s.awaitConsent().With(cancel)
	case AwaitTask:
		return s.awaitTask().With(cancel)
	case AwaitCatchUp:
		if why := health.WhyUnhealthy(health.Members(snap.WithoutLost())); why != "" {
			return gatePods.Closed(name + " stays out of the S3 Service until it can catch up: " + why).With(node.Inspect())
		}
		if hasUncheckedKeys(snap, node) {
			return gatePods.Closed("The restored keys of " + name + " cannot be checked until half of all nodes are up").
				With(wait.EditSpec("Start the gateways that are down, or remove them"))
		}
		return gateCopy.Closed(name + " stays out of the S3 Service until its tables have caught up")
	default:
		return gatePods.Closed("Repairing the metadata database of " + name).With(node.Inspect())
	}
}

func (s *subject) awaitRequest() wait.Wait {
	request := s.node.RepairRequest()
	name := s.node.Name()
	value := consent.Value(request.On, request.Key)
	switch {
	case s.unsupported != "":
		return gateRequest.If(value != "", name+" cannot be repaired, because "+s.unsupported).
			With(request.Withdraw("Remove the annotation"))
	case s.Crashing && s.Damaged:
		return gateDatabase.Closedf("The metadata database of %s is damaged (%s)", name, symptom(s.node)).With(s.remedy())
	default:
		return gateRequest.If(value != "", "The request to repair "+name+" is outdated or names another node").
			With(request.Withdraw("Remove the annotation"), request.Remedy("To repair the database now, request it again"))
	}
}

func (s *subject) awaitTask() wait.Wait {
	if s.Task == TaskRunning {
		return gateTask.Closed("Pod " + s.task.Name + " is checking or copying a database").With(
			wait.Do("A large database can take longer. If its disk is idle, delete that Pod to retry",
				wait.Kubectl("delete", s.task)...))
	}
	problem := pods.TaskProblem(s.task, s.task.Annotations[v1beta2.AnnotationDiskTask])
	return gatePods.Closed(msgfmt.Because("Pod "+s.task.Name+" has not finished", problem)).
		With(wait.Do("Correct the cause, and delete that Pod to retry", wait.Kubectl("delete", s.task)...))
}

func (s *subject) awaitConsent() wait.Wait {
	cause := "No intact replica may remain of some metadata of " + s.node.Name()
	choices := s.Choices()
	snapshots := choices[:len(choices)-1] // the last choice is NoSnapshot
	if len(snapshots) == 0 {
		return gateSource.Closed(cause + ", and it has no complete snapshot that is recent enough").With(
			s.consentTo(NoSnapshot).Remedy("Unless you can restore its volume, start with an empty database"))
	}

	w := gateSource.Closed(cause)
	for _, name := range snapshots {
		w = w.With(s.consentTo(name).Remedy("Restore the snapshot of " + name))
	}
	return w
}

// consentTo returns the consent to one of the choices. Its token names this repair.
func (s *subject) consentTo(choice string) consent.Consent {
	lost := loss.Whole("the writes and deletions since "+choice+" on node", s.node.Name())
	if choice == NoSnapshot {
		lost = loss.Whole("the objects, buckets and keys that exist only on node", s.node.Name())
	}

	return consent.Consent{
		On:    s.node.GarageNode,
		Key:   v1beta2.AnnotationAcceptMetadataLoss,
		Token: s.node.GarageNode.Status.Repair.ID + "/" + choice,
		Loss:  loss.Loss{lost},
	}
}

// remedy returns the command that requests the repair, with the consent to stale reads if it needs that.
func (s *subject) remedy() wait.Remedy {
	const text = "Repair it, which keeps the node's ID and blocks"
	if s.CausesStaleReads() {
		return AllowStaleReads(s.node.RepairRequest()).Remedy(StaleReadsWarning + " " + text)
	}
	return s.node.RepairRemedy(text)
}

// StaleReadsWarning is what the user accepts with AllowStaleReads.
const StaleReadsWarning = "Objects can appear missing until the repair ends, so first pause the clients that sync or " +
	"prune."

// AllowStaleReads adds the consent to stale reads to the request for a repair.
func AllowStaleReads(request consent.Consent) consent.Consent {
	request.Token += observe.OptionStaleReads
	return request
}

// ReadQuorum returns the number of replicas that answer a read, or 0 if there is only one replica.
func ReadQuorum(cluster *v1beta2.GarageCluster) int {
	factor := int(render.Factor(cluster))
	if factor == 1 {
		return 0
	}
	if render.Consistency(cluster) == v1beta2.ConsistencyConsistent {
		return (factor + 1) / 2 // half, rounded up
	}
	return 1
}
