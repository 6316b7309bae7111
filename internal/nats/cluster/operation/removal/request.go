package removal

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

// Requests is the controller's response to the replace-server and accept-data-loss annotations.
type Requests struct {
	// Journal is the new status.removals. It must be written before the Consumed annotations are removed.
	Journal  []v1beta1.RemovalStatus
	Consumed []string
	// Server is the server that a request concerns, or "".
	Server string
	// Wait blocks if the spec does not allow the replacement. The annotations then stay.
	Wait wait.Wait
	// Ignored maps an event reason to the explanation of an annotation that is removed without effect.
	Ignored map[string]string
}

// ReadRequests applies the cluster's annotations to its journal. It does not use in.Placement.
func ReadRequests(in Input, now metav1.Time) Requests {
	r := Requests{Journal: slices.Clone(in.Cluster.Status.Removals), Ignored: map[string]string{}}
	if name, requested := in.Cluster.Annotations[v1beta1.AnnotationReplaceServer]; requested {
		why := in.whyNotRemovable(name)
		exists := in.Servers.Get(name) != observe.Server{Name: name}
		switch {
		case name == v1beta1.CancelRequest:
			r.Journal = slices.DeleteFunc(r.Journal, hasNotBegun)
		case !exists:
			r.Ignored["ReplaceServerIgnored"] = fmt.Sprintf("Ignored and removed %s: server %q does not exist.",
				v1beta1.AnnotationReplaceServer, name)
		case why != "":
			cancel := consent.Consent{On: in.Cluster, Key: v1beta1.AnnotationReplaceServer}.Withdraw("Or cancel the request")
			r.Server = name
			r.Wait = unsupportedWait(why).With(cancel)
			return r
		default:
			r.Server = name
			r.Journal = request(r.Journal, name, now)
		}
		r.Consumed = append(r.Consumed, v1beta1.AnnotationReplaceServer)
	}

	// A failed observation does not show whether the server responds, so the annotation waits for the next one.
	if _, given := in.Cluster.Annotations[v1beta1.AnnotationAcceptDataLoss]; given && in.Settled.Known {
		if why := r.acknowledge(in, now); why != "" {
			r.Ignored["AcceptDataLossIgnored"] = fmt.Sprintf("Ignored and removed %s: %s.",
				v1beta1.AnnotationAcceptDataLoss, why)
		}
		r.Consumed = append(r.Consumed, v1beta1.AnnotationAcceptDataLoss)
	}
	return r
}

func hasNotBegun(entry v1beta1.RemovalStatus) bool { return entry.Phase == v1beta1.RemovalRequested }

// request returns the journal with a request to replace server.
func request(journal []v1beta1.RemovalStatus, server string, now metav1.Time) []v1beta1.RemovalStatus {
	fresh := v1beta1.RemovalStatus{Name: server, Phase: v1beta1.RemovalRequested, Since: now}
	switch entry := Find(journal, server); {
	case entry == nil:
		return append(journal, fresh)
	case entry.Phase == v1beta1.RemovalRejoining:
		*entry = fresh
	}
	return journal
}

// acknowledge records the consent in the journal, or returns why the annotation gives none.
func (r *Requests) acknowledge(in Input, now metav1.Time) string {
	i := slices.IndexFunc(in.Servers, func(s observe.Server) bool { return Acknowledgement(in.Cluster, s).Given() })
	if i < 0 {
		return "its value does not name the current volume of a server; copy it from the Progressing condition"
	}

	name := in.Servers[i].Name
	if _, answers := in.Settled.Servers[name]; answers {
		return name + " responds, and only the data of a stopped server can be given up"
	}

	entry := Find(r.Journal, name)
	isJournalled := entry != nil && entry.Phase != v1beta1.RemovalRejoining
	isDue := slices.Contains(in.Surplus, name) || slices.Contains(in.Outdated, name)
	if !isJournalled && !isDue {
		return "no replacement or removal of " + name + " is pending"
	}

	r.Server = name
	r.Journal = request(r.Journal, name, now)
	entry = Find(r.Journal, name)
	entry.AcceptDataLoss = new(true)
	entry.VolumeUID = volumeUID(in.Cluster, in.Servers[i])
	return ""
}

// Acknowledgement returns the consent that gives up the server's current volume.
func Acknowledgement(cluster *v1beta1.NatsCluster, server observe.Server) consent.Consent {
	return consent.Consent{
		On:    cluster,
		Key:   v1beta1.AnnotationAcceptDataLoss,
		Token: server.Name + ":" + volumeUID(cluster, server),
		Loss:  Loss(cluster, server.Name),
	}
}

// volumeUID identifies the server's volume in a consent: its PVC, the last one seen, or else the cluster.
func volumeUID(cluster *v1beta1.NatsCluster, server observe.Server) string {
	if server.PVC != nil {
		return string(server.PVC.UID)
	}
	return cmp.Or(observe.LastSeen(cluster, server.Name).VolumeUID, string(cluster.UID))
}

// withdrawConsent clears the acknowledgements of servers that respond again or have another PVC, so that a later outage
// needs a new one. It keeps those of servers that have already been removed, and reports whether it cleared any.
func (v *view) withdrawConsent() bool {
	var cleared bool
	for i, entry := range v.journal {
		if entry.AcceptDataLoss == nil || v.isRemoved(entry) {
			continue
		}

		_, answers := v.Settled.Servers[entry.Name]
		pvc := v.Servers.Get(entry.Name).PVC
		hasOtherPVC := pvc != nil && string(pvc.UID) != entry.VolumeUID
		if answers || hasOtherPVC {
			v.journal[i].AcceptDataLoss = nil
			v.journal[i].VolumeUID = ""
			v.journal[i].LostStreams = nil
			cleared = true
		}
	}
	return cleared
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

// CauseAcknowledged is the cause of a Loss.
const CauseAcknowledged = "the loss was acknowledged with " + v1beta1.AnnotationAcceptDataLoss

// Loss returns what removing the server without evacuation discards. A server that is down cannot count its messages,
// and may have received further streams since it last responded, so the result always includes its volume.
func Loss(cluster *v1beta1.NatsCluster, server string) loss.Loss {
	lost := loss.Loss{loss.Whole("the volume of server", server)}
	for _, stream := range observe.LastSeen(cluster, server).UnreplicatedStreams {
		lost = append(lost, loss.Unknown("stream", stream, "message"))
	}
	return append(lost, damage.RestartLoss(cluster, server)...)
}
