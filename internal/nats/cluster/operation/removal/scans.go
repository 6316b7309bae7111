package removal

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// This file maintains status.removalScans, whose requests package verify carries out. The scans precede the spare and
// the evacuation, so the removal is not active yet: it can be cancelled, closes no budget and yields to a lost server.

// GateVerified waits for a verification of the servers that have replicas of the leaving server's streams.
var GateVerified = wait.Gate{Name: "ReplicasVerified", Patience: wait.Measured}

// digestLength is the schema's limit on the digests of a scan.
const digestLength = 16

// processOf returns RemovalScan.Process of a server that responds.
func (in Input) processOf(name string) string {
	volume := volumeUID(in.Cluster, in.Servers.Get(name))
	return digest.Of([]string{volume, in.Settled.Servers[name].ID})[:digestLength]
}

// replicasOf returns RemovalScan.Replicas of a server that responds. It includes the fields of the spec that request
// removals, because a new request needs new scans.
func (in Input) replicasOf(name string) string {
	var streams []string
	for _, stored := range in.Settled.Servers[name].Streams {
		if !stored.Memory {
			id := settled.Group{Account: stored.Account, Stream: stored.Name}
			streams = append(streams, digest.Of([]any{id, in.Settled.Replicas[id].On(name).Created}))
		}
	}

	spec := in.Cluster.Spec
	return digest.Of([]any{lists.Unique(streams), spec.Replicas, spec.JetStream})[:digestLength]
}

func (in Input) responds(name string) bool {
	_, answers := in.Settled.Servers[name]
	return answers
}

func (v *view) hasResult(scan v1beta1.RemovalScan) bool {
	return verify.HasResult(v.Cluster.Status.Verification, scan)
}

func (v *view) isEvacuating(name string) bool {
	entry := observe.FindRemoval(v.journal, name)
	return entry != nil && entry.Phase == v1beta1.RemovalEvacuating
}

// expireScans compares the scans with the servers. Clients create and delete streams all the time, so other replicas
// only rule out its reuse. Another process, or a long delay, ends any scan before its evacuation has begun.
func (v *view) expireScans() {
	hasBegun := v.isEvacuating(v.scans.Leaving)
	var kept []v1beta1.RemovalScan
	for _, scan := range v.scans.Servers {
		hasRestarted := v.responds(scan.Name) && v.processOf(scan.Name) != scan.Process
		hasOtherReplicas := v.responds(scan.Name) && v.replicasOf(scan.Name) != scan.Replicas
		if hasRestarted || hasOtherReplicas {
			scan.Replicas = ""
		}

		isValid := !hasRestarted && (scan.Reused == nil || v.isReusable(scan))
		if hasBegun || isValid {
			kept = append(kept, scan)
		}
	}

	// The delay counts from the last result, because one server's scan can outlast another's by any time.
	isOld := func(scan v1beta1.RemovalScan) bool {
		ended := verification.Of(v.Cluster.Status.Verification, scan.Name).VerifiedAt
		return v.hasResult(scan) && ended != nil && v.now.Sub(ended.Time) >= verify.MaxAge
	}
	if !hasBegun && lists.All(kept, isOld) {
		kept = nil
	}
	v.scans.Servers = kept
}

// isReusable reports whether a result can serve another removal than the one that requested it.
func (v *view) isReusable(scan v1beta1.RemovalScan) bool {
	isIntact := verification.VerifiedAfter(v.Cluster.Status.Verification, scan.Name, scan.Since.Time)
	return isIntact && scan.Replicas != "" && v.now.Sub(scan.Since.Time) < verify.MaxAge
}

// releaseScans keeps only the results that can serve another removal.
func (v *view) releaseScans() {
	v.scans.Leaving = ""
	v.scans.Servers = lists.Filter(v.scans.Servers, v.isReusable)
	for i := range v.scans.Servers {
		v.scans.Servers[i].Reused = new(true)
	}
}

// requestScans gives the server's removal the results that it can reuse, and requests the others.
func (v *view) requestScans() {
	if v.scans.Leaving != v.server.Name {
		v.releaseScans()
		v.scans.Leaving = v.server.Name
		v.scans.Servers = lists.Filter(v.scans.Servers, func(s v1beta1.RemovalScan) bool { return v.responds(s.Name) })
	}
	if entry := observe.FindRemoval(v.journal, v.server.Name); entry != nil && entry.Phase == v1beta1.RemovalRequested {
		v.scans.Servers = lists.Filter(v.scans.Servers, func(s v1beta1.RemovalScan) bool {
			return !s.Since.Before(&entry.Since)
		})
	}
	if v.trustLeaders(v.server).Given() {
		v.scans.Servers = lists.Filter(v.scans.Servers, v.hasResult)
		return
	}

	need := v.need()
	for _, name := range need.Servers {
		isRequested := slices.ContainsFunc(v.scans.Servers, func(s v1beta1.RemovalScan) bool { return s.Name == name })
		canScan := v.Servers.Get(name).HasScrub() && v.responds(name)
		if isRequested || !canScan || !need.LacksResult(name) {
			continue
		}

		scan := v1beta1.RemovalScan{Name: name, Since: v.now, Process: v.processOf(name)}
		if !v.isEvacuating(v.server.Name) { // or it may be receiving a copy
			scan.Replicas = v.replicasOf(name)
		}
		v.scans.Servers = append(v.scans.Servers, scan)
	}
}

// need returns the need of the server's removal, with the scans of this plan.
func (v *view) need() verify.Need {
	status := v.Cluster.Status
	status.RemovalScans = v.scans
	return verify.BeforeRemoval(status, v.Settled, v.server.Name)
}

// awaitScans requests the scans, and blocks until they have ended.
func (v *view) awaitScans() wait.Wait {
	v.requestScans()
	w := v.checkVerified(v.server, v.need())
	if !w.Blocks() {
		return w
	}
	return w.With(v.cancelRemedy())
}

// cancelRemedy returns the way to keep a server whose removal has not begun.
func (v *view) cancelRemedy() wait.Remedy {
	name := v.server.Name
	switch {
	case !v.planned():
		return wait.EditSpec(fmt.Sprintf("Or keep %s, with spec.replicas %d", name, v.server.Ordinal+1))
	case slices.Contains(v.Outdated, name):
		return wait.EditSpec("Or keep the volume of " + name + ", with a spec.jetstream.volumeClaimTemplate that matches it")
	}
	return wait.Do("Or cancel the replacement",
		"kubectl", "holdfast", "replace", v.Cluster.Name+"/"+name, "-n", v.Cluster.Namespace, "--cancel")
}

// checkVerified blocks until the need has its results, unless the user trusts the leaders.
func (in Input) checkVerified(server observe.Server, need verify.Need) wait.Wait {
	pending := need.Pending(in.Servers)
	if len(pending) == 0 || in.trustLeaders(server).Given() {
		return wait.Wait{}
	}
	return GateVerified.Closed("verifying the files of "+msgfmt.Names(pending)).With(
		wait.EditSpec("To speed up the next scans, raise spec.verification.mebibytesPerSecond"), in.trustRemedy(server))
}

// nextScans returns Plan.Scans. next is the server that is being removed or is next, or "".
func (v *view) nextScans(next string) v1beta1.RemovalScans {
	entry := observe.FindRemoval(v.journal, next)
	mayNeedScans := entry == nil || entry.Phase == v1beta1.RemovalRequested || entry.Phase == v1beta1.RemovalEvacuating

	// A spare in the wrong zone leaves first, but is not the next server while a gate of that one is closed.
	isAwaited := next == v.scans.Leaving || slices.Contains(v.Surplus, v.scans.Leaving)
	if !isAwaited || !mayNeedScans {
		v.releaseScans()
	}

	if next == "" || len(v.scans.Servers) == 0 {
		return v1beta1.RemovalScans{}
	}
	return v.scans
}
