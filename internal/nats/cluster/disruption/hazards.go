package disruption

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// This file has the check for the data that a server stores durably, and yet loses when it starts again.

// GateHarmless waits for a change of the streams that a server would lose data of when it starts again, or for the
// consent to that loss. It blocks restarts and evictions, but no revocation.
var GateHarmless = wait.Gate{Name: "RestartKeepsData"}

// maxNamed is the number of streams that one wait describes, and that its consent adds.
const maxNamed = 20

// hazardsOn returns the hazards of a server. One without a PVC has none, because it starts empty.
func hazardsOn(server observe.Server, verdict settled.Verdict) []settled.Hazard {
	if server.Ephemeral() {
		return nil
	}
	return verdict.Hazards(server.Name)
}

// allHazards returns the distinct hazards of all servers.
func allHazards(snap observe.Snapshot) []settled.Hazard {
	return distinct(lists.FlatMap(snap.Known(), func(server observe.Server) []settled.Hazard {
		return hazardsOn(server, snap.Settled)
	}))
}

// tokenOf returns the entry of a hazard in the consent's list, which can have no space or comma. A client chooses the
// name of a stream, so the token also escapes what the user could not copy into a manifest.
func tokenOf(h settled.Hazard) string {
	var token strings.Builder
	for _, r := range h.Stream.Account + "/" + h.Stream.Name {
		if r == ' ' || r == ',' || wait.IsHidden(r) {
			token.WriteString(url.PathEscape(string(r)))
		} else {
			token.WriteRune(r)
		}
	}
	return token.String() + ":" + string(h.Defect)
}

func acceptLoss(cluster *v1beta1.NatsCluster, hazards ...settled.Hazard) consent.Consent {
	token := strings.Join(lists.Unique(lists.Map(hazards, tokenOf)), ",")
	return consent.Consent{On: cluster, Key: v1beta1.AnnotationAcceptRestartLoss, Token: token, List: true}
}

// split separates the hazards that the user has accepted from those that block a restart.
func split(cluster *v1beta1.NatsCluster, hazards []settled.Hazard) (accepted, blocking []settled.Hazard) {
	for _, h := range hazards {
		if acceptLoss(cluster, h).Given() {
			accepted = append(accepted, h)
		} else {
			blocking = append(blocking, h)
		}
	}
	return accepted, blocking
}

// distinct sorts the hazards of several servers, and keeps one for each stream and defect.
func distinct(hazards []settled.Hazard) []settled.Hazard {
	compare := func(a, b settled.Hazard) int {
		return cmp.Or(cmp.Compare(a.Stream.Account, b.Stream.Account), cmp.Compare(a.Stream.Name, b.Stream.Name),
			cmp.Compare(a.Defect, b.Defect))
	}
	sorted := slices.SortedStableFunc(slices.Values(hazards), compare)
	return slices.CompactFunc(sorted, func(a, b settled.Hazard) bool { return compare(a, b) == 0 })
}

// CheckStart blocks if one of the named servers would lose data when it starts again, unless the user has accepted
// that. The wait's members are those servers.
func CheckStart(snap observe.Snapshot, names ...string) wait.Wait {
	var members []string
	var blocking []settled.Hazard
	for _, name := range lists.Unique(names) {
		if _, open := split(snap.Cluster, hazardsOn(snap.Known().Get(name), snap.Settled)); len(open) > 0 {
			members = append(members, name)
			blocking = append(blocking, open...)
		}
	}
	if len(blocking) == 0 {
		return wait.Wait{}
	}

	accepted, _ := split(snap.Cluster, allHazards(snap))
	blocking = distinct(blocking)
	named := blocking[:min(len(blocking), maxNamed)]
	accept := acceptLoss(snap.Cluster, slices.Concat(accepted, named)...) // the command replaces the annotation
	accept.Loss = lossOf(named)
	return describe(members, blocking).With(accept.Remedy("Or accept that restarts lose this data"))
}

// CheckForeignStart is CheckStart for all servers of a cluster that has no NatsCluster, and so no consent.
func CheckForeignStart(verdict settled.Verdict) wait.Wait {
	var members []string
	var hazards []settled.Hazard
	for server := range verdict.Servers {
		if found := verdict.Hazards(server); len(found) > 0 {
			members = append(members, server)
			hazards = append(hazards, found...)
		}
	}
	if len(hazards) == 0 {
		return wait.Wait{}
	}
	return describe(lists.Unique(members), distinct(hazards))
}

// describe returns the wait with one remedy for each way out that the streams have.
func describe(servers []string, hazards []settled.Hazard) wait.Wait {
	w := GateHarmless.Closed("a restart of " + msgfmt.Names(servers) + " would " +
		msgfmt.Reasons(lists.Map(hazards, effectOf))).On(servers...)

	streams := map[string][]string{}
	for _, h := range hazards {
		streams[remedyFor(h)] = append(streams[remedyFor(h)], h.Name)
	}
	for _, text := range lists.Unique(lists.Map(hazards, remedyFor)) {
		w = w.With(wait.Do("For stream " + msgfmt.Names(streams[text]) + ", " + text))
	}
	return w
}

func effectOf(h settled.Hazard) string {
	switch h.Defect {
	case settled.RefusesStream:
		return "not load stream " + h.Name + ", whose settings NATS accepts only while it runs"
	case settled.RefusesConsumers:
		return "not load consumer " + msgfmt.Names(h.Stream.InvalidConsumers) + " of stream " + h.Name
	default:
		return "delete the messages of stream " + h.Name + " that Nats-TTL: never keeps beyond maxAge"
	}
}

func remedyFor(h settled.Hazard) string {
	switch {
	case h.Defect == settled.RefusesStream:
		return "copy the messages that you need to another stream, and delete this one"
	case h.Defect == settled.RefusesConsumers:
		return "set consumerLimits.maxAckPending to 0, because it is invalid for a push consumer with ackPolicy None"
	case h.Stream.CanHaveMarkers:
		return "set subjectDeleteMarkerTTL, for example to 1s, which also allows rollups"
	default:
		return "remove maxAge by setting it to 0s. If it has no such messages, edit its description instead, which " +
			"makes the servers remove the expired ones"
	}
}

func lossOf(hazards []settled.Hazard) (lost loss.Loss) {
	for _, h := range hazards {
		switch h.Defect {
		case settled.RefusesStream:
			lost = append(lost, loss.Whole("stream", h.Name))
		case settled.RefusesConsumers:
			for _, consumer := range h.Stream.InvalidConsumers {
				lost = append(lost, loss.Whole("consumer", h.Name+"/"+consumer))
			}
			if h.Stream.Retention == "interest" {
				lost = append(lost, loss.Whole("their messages in Interest stream", h.Name))
			}
		default:
			lost = append(lost, loss.Whole("the never-expiring messages of stream", h.Name))
		}
	}
	return lost
}

// StartLoss returns what the server loses when it starts again, whether or not the user has accepted that.
func StartLoss(server observe.Server, verdict settled.Verdict) loss.Loss {
	return lossOf(hazardsOn(server, verdict))
}
