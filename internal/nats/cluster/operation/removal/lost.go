package removal

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

// LostRequest returns the annotations that request the replacement of a lost server.
func LostRequest(cluster *v1beta1.NatsCluster, server observe.Server) map[string]string {
	return map[string]string{
		v1beta1.AnnotationReplaceServer:    server.Name,
		v1beta1.AnnotationAcceptServerLoss: Acknowledgement(cluster, server).Token,
	}
}

// LostRemedy returns the plugin's command for a LostRequest. condition is a clause that says when to run it.
func LostRemedy(cluster *v1beta1.NatsCluster, server observe.Server, condition string) wait.Remedy {
	text := condition + ", replace " + server.Name + ", which then starts with an empty volume"
	replace := consent.Consent{On: cluster, Key: v1beta1.AnnotationReplaceServer, Token: server.Name}
	return replace.Remedy(text, Acknowledgement(cluster, server)).
		ByPlugin("replace", cluster.Name+"/"+server.Name, "-n", cluster.Namespace, "--lost")
}

// ReplaceRemedy returns the remedy of replacing a server after its streams have moved.
func ReplaceRemedy(cluster *v1beta1.NatsCluster, server, text string) wait.Remedy {
	replace := consent.Consent{On: cluster, Key: v1beta1.AnnotationReplaceServer, Token: server}
	return replace.Remedy(text).ByPlugin("replace", cluster.Name+"/"+server, "-n", cluster.Namespace)
}

// AutomaticRequest is like LostRequest, but gives up only what spec.automaticRecovery allows, and holds only while
// Input.Withdrawn lacks the server.
func AutomaticRequest(cluster *v1beta1.NatsCluster, server observe.Server) map[string]string {
	request := LostRequest(cluster, server)
	request[v1beta1.AnnotationAcceptServerLoss] = WholeVolume(cluster, server).Token + ":" + ScopeAutomatic
	return request
}

// CheckLost returns what the removal would wait for after a LostRequest for the server.
func CheckLost(in Input, server string, now metav1.Time) wait.Wait {
	in.Cluster = in.Cluster.DeepCopy()
	in.Cluster.Annotations = LostRequest(in.Cluster, in.Servers.Get(server))
	if repair := in.Cluster.Status.Repair; repair != nil && repair.Server == server {
		in.Cluster.Status.Repair = nil // package repair would end it
	}

	v := view{
		Input:   in,
		journal: ReadRequests(in, now).Journal,
		spare:   in.Cluster.Status.SpareServer,
		server:  in.Servers.Get(server),
		now:     now,
	}
	return v.step().Wait
}

// CauseAcknowledged is the cause of a Loss.
const CauseAcknowledged = "the loss was acknowledged with " + v1beta1.AnnotationAcceptServerLoss

// Loss returns what removing the server without evacuation discards. volume is the UID of its storage.
//
// It includes the whole volume until the meta leader has listed the server's streams, or if the other replicas may be
// lost too.
func Loss(cluster *v1beta1.NatsCluster, server, volume string) loss.Loss {
	lost := Unreplicated(cluster, server, volume)
	isOtherDown := slices.ContainsFunc(cluster.Status.Servers, func(other v1beta1.ServerStatus) bool {
		return other.Name != server && other.Version != "" && !ptr.Deref(other.Ready, false)
	})
	if isOtherDown {
		lost = append(loss.Loss{wholeVolume(server)}.Without(lost), lost...)
	}
	return append(lost, damage.RestartLoss(cluster, server)...)
}

// Unreplicated returns the streams and consumers that have their only replica on the server's volume. It includes the
// whole volume unless that list is known to be complete.
func Unreplicated(cluster *v1beta1.NatsCluster, server, volume string) loss.Loss {
	lost := Listed(cluster, server)
	if volume == "" || observe.LastSeen(cluster, server).InventoryVolumeUID != volume {
		return append(loss.Loss{wholeVolume(server)}, lost...)
	}
	return lost
}

// Listed returns the streams and consumers that the status lists as existing only on the server. There may be more.
func Listed(cluster *v1beta1.NatsCluster, server string) loss.Loss {
	seen := observe.LastSeen(cluster, server)
	streams := lists.Map(seen.UnreplicatedStreams, func(name string) loss.Item {
		return loss.Unknown("stream", name, "message")
	})
	consumers := lists.Map(seen.UnreplicatedConsumers, func(name string) loss.Item {
		return loss.Whole("the position of consumer", name)
	})
	return slices.Concat(streams, consumers)
}

func wholeVolume(server string) loss.Item {
	return loss.Whole("any data that exists only on server", server)
}

// withdrawConsent clears the acknowledgements of servers that respond again or have another PVC, so that a later outage
// needs a new one, and those that no longer cover the removal. It keeps those of servers that have already been
// removed, and reports whether it changed anything.
func (v *view) withdrawConsent() bool {
	var cleared bool
	for i, entry := range v.journal {
		if entry.AcceptServerLoss == nil || v.isRemoved(entry) {
			continue
		}

		_, answers := v.Settled.Servers[entry.Name]
		pvc := v.Servers.Get(entry.Name).PVC
		hasOtherPVC := pvc != nil && string(pvc.UID) != entry.VolumeUID
		if answers || hasOtherPVC || v.exceedsScope(entry) {
			v.journal[i].AcceptServerLoss = nil
			v.journal[i].VolumeUID = ""
			v.journal[i].Scope = ""
			v.journal[i].LostStreams = nil
			cleared = true
		}
	}

	entries := len(v.journal)
	v.journal = slices.DeleteFunc(v.journal, v.isObsolete)
	return cleared || len(v.journal) < entries
}

// isObsolete reports whether the entry was only for a lost server, which has returned before anything happened to it.
func (v *view) isObsolete(entry v1beta1.RemovalStatus) bool {
	hasReturned := ptr.Deref(entry.OnlyIfLost, false) && entry.AcceptServerLoss == nil
	mayBeRemoved := entry.Phase == v1beta1.RemovalRemoved && !v.Placement.Meta.Includes(entry.Name)
	wasRemoved := entry.RejoinAfter != nil
	return hasReturned && !mayBeRemoved && !wasRemoved
}

// isRemoved reports whether the entry's old server has left the meta group.
func (v *view) isRemoved(entry v1beta1.RemovalStatus) bool {
	isMember := v.Placement.Meta.Includes(entry.Name)
	if entry.Phase == v1beta1.RemovalRemoved {
		return v.Placement.MetaLeader != "" && !isMember
	}
	if entry.Phase == v1beta1.RemovalDeleting {
		return !isMember
	}
	return entry.Phase == v1beta1.RemovalRejoining
}
