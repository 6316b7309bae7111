package removal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// Requests is the controller's response to the replace-server and accept-server-loss annotations.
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
	name, requested := in.Cluster.Annotations[v1beta1.AnnotationReplaceServer]
	token, acknowledged := in.Cluster.Annotations[v1beta1.AnnotationAcceptServerLoss]
	isLostRequest := requested && strings.HasPrefix(token, name+":") && !observe.HasPendingRemoval(r.Journal, name)

	// A failed observation does not show whether the server responds, so an acknowledgement waits for the next one.
	if isLostRequest && !in.Settled.Known {
		return r
	}

	if requested {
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

	if !acknowledged || !in.Settled.Known {
		return r
	}

	r.Consumed = append(r.Consumed, v1beta1.AnnotationAcceptServerLoss)
	why := r.acknowledge(in, now)
	if why != "" {
		r.Ignored["AcceptServerLossIgnored"] = fmt.Sprintf("Ignored and removed %s: %s.",
			v1beta1.AnnotationAcceptServerLoss, why)
	}

	if isLostRequest && why == "" {
		observe.FindRemoval(r.Journal, name).OnlyIfLost = new(true)
	} else if isLostRequest {
		r.Journal = slices.Clone(in.Cluster.Status.Removals)
		r.Server = ""
	}
	return r
}

func hasNotBegun(entry v1beta1.RemovalStatus) bool { return entry.Phase == v1beta1.RemovalRequested }

// request returns the journal with a request to replace server.
func request(journal []v1beta1.RemovalStatus, server string, now metav1.Time) []v1beta1.RemovalStatus {
	fresh := v1beta1.RemovalStatus{Name: server, Phase: v1beta1.RemovalRequested, Since: now}
	switch entry := observe.FindRemoval(journal, server); {
	case entry == nil:
		return append(journal, fresh)
	case entry.Phase == v1beta1.RemovalRejoining:
		*entry = fresh
	}
	return journal
}

// acknowledge records the consent in the journal, or returns why the annotation gives none.
func (r *Requests) acknowledge(in Input, now metav1.Time) string {
	value := consent.Value(in.Cluster, v1beta1.AnnotationAcceptServerLoss)
	i := slices.IndexFunc(in.Servers, func(s observe.Server) bool {
		whole := WholeVolume(in.Cluster, s).Token
		return value == whole || strings.HasPrefix(value, whole+":")
	})
	if i < 0 {
		return "its value does not name the current volume of a server; copy it from the Progressing condition"
	}

	name := in.Servers[i].Name
	if _, answers := in.Settled.Servers[name]; answers {
		return name + " responds, and only the data of a stopped server can be given up"
	}

	isDue := slices.Contains(in.Surplus, name) || slices.Contains(in.Outdated, name)
	if !observe.HasPendingRemoval(r.Journal, name) && !isDue {
		return "no replacement or removal of " + name + " is pending"
	}

	volume := volumeUID(in.Cluster, in.Servers[i])
	scope := strings.TrimPrefix(strings.TrimPrefix(value, name+":"+volume), ":")
	if !covers(in.WithInventories().Cluster, scope, name, volume) {
		return "more would be lost with " + name + " than was shown; check the status, and repeat the request"
	}

	r.Server = name
	r.Journal = request(r.Journal, name, now)
	entry := observe.FindRemoval(r.Journal, name)
	entry.AcceptServerLoss = new(true)
	entry.VolumeUID = volume
	entry.Scope = scope
	return ""
}

// Acknowledgement returns the consent that gives up what is known to exist only on the server, or its whole volume if
// that is not known.
func Acknowledgement(cluster *v1beta1.NatsCluster, server observe.Server) consent.Consent {
	volume := volumeUID(cluster, server)
	given := WholeVolume(cluster, server)
	given.Loss = Loss(cluster, server.Name, volume)
	if !slices.Contains(given.Loss, wholeVolume(server.Name)) {
		given.Token += ":" + scopeOf(Unreplicated(cluster, server.Name, volume))
	}
	return given
}

// WholeVolume returns the consent that gives up the server's current volume, whatever it stores.
func WholeVolume(cluster *v1beta1.NatsCluster, server observe.Server) consent.Consent {
	volume := volumeUID(cluster, server)
	known := Loss(cluster, server.Name, volume)
	return consent.Consent{
		On:    cluster,
		Key:   v1beta1.AnnotationAcceptServerLoss,
		Token: server.Name + ":" + volume,
		Loss:  append(loss.Loss{wholeVolume(server.Name)}.Without(known), known...),
	}
}

// volumeUID identifies the server's volume in a consent: its PVC, the last one seen, or else the cluster.
func volumeUID(cluster *v1beta1.NatsCluster, server observe.Server) string {
	if server.PVC != nil {
		return string(server.PVC.UID)
	}
	return cmp.Or(observe.LastSeen(cluster, server.Name).VolumeUID, string(cluster.UID))
}
