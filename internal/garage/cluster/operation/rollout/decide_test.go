package rollout

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		// want is "<kind> <node>" (plus "over" if the step ends), the blocking gates, or the wait reason.
		want string
		// journal is the expected previousPodUID, or empty for no journal.
		journal string
	}{
		"up to date": {change: func(*Input) {}, want: ""},
		"first outdated node by name": {
			change:  func(in *Input) { in.outdate("b", "c") },
			want:    "Replace b",
			journal: "pod-b",
		},
		"workload drift": {
			change: func(in *Input) { in.node("b").Workload.Rendered = false },
			want:   "Correct b",
		},
		"workload drift on first node": {
			change: func(in *Input) { in.node("a").Workload.Rendered = false },
			want:   "Correct a",
		},
		"full peer": {
			change: func(in *Input) {
				in.outdate("a")
				in.node("b").Full = true
			},
			want: "PeersWritable",
		},
		"full node first": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.node("b").Full = true
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"all are full": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.node("a").Full = true
				in.node("b").Full = true
			},
			want:    "Replace a",
			journal: "pod-a",
		},
		"full peer of a gateway": {
			change: func(in *Input) {
				in.outdate("a")
				in.node("b").Full = true
				in.node("a").Gateway = true
			},
			want:    "Replace a",
			journal: "pod-a",
		},
		"full peer and an unready node": {
			change: func(in *Input) {
				in.outdate("a")
				in.node("a").Pod.Ready = false
				in.node("b").Full = true
			},
			want:    "Replace a",
			journal: "pod-a",
		},
		"peer fills up during a step": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.begun("a")
				in.node("b").Full = true
			},
			want:    "Replace a",
			journal: "pod-a",
		},
		"drift corrected before rollout": {
			change: func(in *Input) {
				in.outdate("a")
				in.node("b").Workload.Rendered = false
			},
			want: "Correct b",
		},
		"workload scaled to zero": {
			change: func(in *Input) {
				in.fail("b")
				in.node("b").Pod = nil
				in.node("b").Workload.Rendered = false
			},
			want: "Correct b",
		},
		"scaled to zero with missing PVC": {
			change: func(in *Input) {
				in.fail("b")
				in.node("b").Pod = nil
				in.node("b").Workload.Rendered = false
				in.node("b").PVCProblem = pvcGone
			},
			want: "",
		},
		"workload missing": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("b").Workload = nil
			},
			want: "its workload does not exist yet",
		},
		"no workload or Pod": {
			change: func(in *Input) {
				in.node("b").Workload = nil
				in.node("b").Pod = nil
			},
			want: "",
		},

		"node that could not return": {change: func(in *Input) { in.strand("b") }, want: "PodFitsNode"},
		"node that can return is first": {
			change: func(in *Input) {
				in.strand("a")
				in.outdate("b")
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"unschedulable during its step": {
			change: func(in *Input) {
				in.strand("a")
				in.begun("a")
			},
			want:    "Cancel a over",
			journal: "pod-a",
		},
		"unschedulable after its step": {
			change: func(in *Input) {
				in.replaced("a")
				in.strand("a")
			},
			want:    "Release a over",
			journal: "pod-a",
		},

		"pending layout change": {
			change: func(in *Input) {
				in.outdate("b")
				in.arbitrate(layoutPending)
			},
			want: "NoOtherOperation",
		},
		"foreign staged changes": {
			change: func(in *Input) {
				in.outdate("b")
				in.arbitrate(foreignStaging)
			},
			want: "NoOtherOperation",
		},
		"own PVC at risk": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("b").PVCProblem = pvcGone
			},
			want: GatePVCs.Name,
		},
		"peer PVC at risk": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("a").PVCProblem = pvcGone
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"peer identity conflict": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("c").IdentityConflict = "another"
			},
			want: "NodesIdentified",
		},
		"peer ID unconfirmed": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("c").Current = false
			},
			want: "NodesIdentified",
		},
		"own ID unconfirmed": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("b").Current = false
			},
			want: "NodesIdentified",
		},
		"peer Pod missing": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("c").Pod = nil
			},
			want: "PodsReady",
		},
		"ignored new node without Pod": {
			change: func(in *Input) {
				in.outdate("b")
				in.add(Node{Ignored: true})
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"failing node with proven revision is last": {
			change: func(in *Input) {
				in.outdate("b")
				in.add(Node{
					Ignored: true, RevisionProven: true, Workload: &Workload{Revision: before}, Pod: &Pod{Revision: before},
				})
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"ignored new node with Pod": {
			change: func(in *Input) {
				in.outdate("b")
				in.add(Node{Ignored: true, Pod: &Pod{Revision: after}})
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"scheduled new node blocks": {
			change: func(in *Input) {
				in.outdate("b")
				in.add(Node{Pod: &Pod{Revision: after}})
			},
			want: "NodesIdentified PodsReady",
		},
		"no layout, known node down": {
			change: func(in *Input) {
				in.outdate("b")
				in.clearLayout("a", "b", "c")
				in.arbitrate(layoutPending)
				in.fail("a")
			},
			want: "NoOtherOperation NodesIdentified PodsReady ClusterHealthy",
		},
		"no layout, new node down": {
			change: func(in *Input) {
				in.outdate("b")
				in.clearLayout("a", "b", "c")
				in.arbitrate(layoutPending)
				in.fail("a")
				in.node("a").ID = ""
				in.Members[0].ID = ""
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"no layout, PVC at risk": {
			change: func(in *Input) {
				in.outdate("b")
				in.clearLayout("a", "b", "c")
				in.node("b").PVCProblem = pvcGone
			},
			want: GatePVCs.Name,
		},
		"peer Pod terminating": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("c").Pod.Terminating = true
			},
			want: "PodsReady",
		},
		"peer Pod unready": {
			change: func(in *Input) {
				in.outdate("b")
				in.node("c").Pod.Ready = false
			},
			want: "PodsReady",
		},
		"peer health unknown": {
			change: func(in *Input) {
				in.outdate("b")
				in.Members[2].Report = fact.Unknown[health.Report]("no answer")
			},
			want: "ClusterHealthy",
		},
		"node ready but unresponsive": {
			change: func(in *Input) {
				in.outdate("b")
				in.hang("b")
			},
			want: "NodesIdentified ClusterHealthy",
		},
		"own health unknown": {
			change: func(in *Input) {
				in.outdate("b")
				in.Members[1].Report = fact.Unknown[health.Report]("no answer")
			},
			want: "ClusterHealthy",
		},
		"one healthy observation": {
			change: func(in *Input) {
				in.outdate("b")
				in.HealthySince = time.Time{}
			},
			want: "ClusterHealthy",
		},
		"healthy too briefly": {
			change: func(in *Input) {
				in.outdate("b")
				in.HealthySince = now.Add(time.Millisecond - health.StablePeriod)
			},
			want: "ClusterHealthy",
		},
		"up-to-date peer down": {
			change: func(in *Input) {
				in.outdate("b")
				in.fail("c")
			},
			want: "NodesIdentified PodsReady ClusterHealthy",
		},

		"down node first": {
			change: func(in *Input) {
				in.outdate("a", "b", "c")
				in.fail("c")
			},
			want:    "Replace c",
			journal: "pod-c",
		},
		"several nodes down": {
			change: func(in *Input) {
				in.outdate("a", "b", "c")
				in.fail("b")
				in.fail("c")
				in.arbitrate(layoutPending)
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"down node with PVC at risk": {
			change: func(in *Input) {
				in.outdate("c")
				in.fail("c")
				in.node("c").PVCProblem = pvcGone
			},
			want: GatePVCs.Name,
		},
		"node seen by peer is not down": {
			change: func(in *Input) {
				in.outdate("c")
				in.fail("c")
				in.node("c").Seen = true
				in.arbitrate(layoutPending)
			},
			want: "NoOtherOperation",
		},
		"reachable node is not down": {
			change: func(in *Input) {
				in.outdate("c")
				in.fail("c")
				in.node("c").Reachable = true
				in.arbitrate(layoutPending)
			},
			want: "NoOtherOperation",
		},
		"ready node is not down": {
			change: func(in *Input) {
				in.outdate("a", "c")
				in.fail("c")
				in.node("c").Pod.Ready = true
			},
			want: "NodesIdentified ClusterHealthy",
		},
		"down node replaced during drain": {
			change: func(in *Input) {
				in.outdate("a", "b", "c")
				in.fail("c")
				in.arbitrate(drainRunning)
			},
			want:    "Replace c",
			journal: "pod-c",
		},
		"drain blocks serving node": {
			change: func(in *Input) {
				in.outdate("b")
				in.arbitrate(drainRunning)
			},
			want: "NoOtherOperation",
		},
		"node without Pod is down": {
			change: func(in *Input) {
				in.outdate("c")
				in.fail("c")
				in.node("c").Pod = nil
			},
			want:    "Replace c",
			journal: NoPod,
		},
		"unready node first": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.node("b").Pod.Ready = false
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"unready node skips stable period": {
			change: func(in *Input) {
				in.outdate("a")
				in.node("a").Pod.Ready = false
				in.HealthySince = time.Time{}
			},
			want:    "Replace a",
			journal: "pod-a",
		},
		"unready node ignores own health": {
			change: func(in *Input) {
				in.outdate("a")
				in.fail("a")
				in.node("a").Seen = true
			},
			want:    "Replace a",
			journal: "pod-a",
		},
		"unready node waits for peers": {
			change: func(in *Input) {
				in.outdate("a")
				in.node("a").Pod.Ready = false
				in.fail("b")
			},
			want: "NodesIdentified PodsReady ClusterHealthy",
		},
		"new node first": {
			change: func(in *Input) {
				in.outdate("a", "b", "c")
				in.fail("a")
				in.fail("b")
				in.node("b").ID = ""
				in.node("b").PVCProblem = pvcGone
			},
			want: "Replace b",
		},
		"new node without Pod": {
			change: func(in *Input) {
				in.outdate("b")
				in.fail("b")
				in.node("b").ID = ""
				in.node("b").Pod = nil
			},
			want: "Correct b",
		},
		"reachable node without ID": {
			change: func(in *Input) {
				in.outdate("a")
				in.node("a").ID = ""
				in.node("a").Current = false
			},
			want: "NodesIdentified",
		},

		"suspended node": {
			change: func(in *Input) {
				in.outdate("b")
				in.suspend("b")
			},
			want: "NodeResumed",
		},
		"suspended peer skipped": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.suspend("a")
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"suspended peer down": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.suspend("a")
				in.fail("a")
			},
			want: "NodesIdentified PodsReady ClusterHealthy",
		},
		"suspended and down": {
			change: func(in *Input) {
				in.outdate("b")
				in.suspend("b")
				in.fail("b")
			},
			want: "NodeResumed",
		},
		"suspended new node": {
			change: func(in *Input) {
				in.outdate("b")
				in.suspend("b")
				in.fail("b")
				in.node("b").ID = ""
			},
			want: "NodeResumed",
		},
		"suspended with drift": {
			change: func(in *Input) {
				in.node("b").Workload.Rendered = false
				in.suspend("b")
			},
			want: "",
		},
		"suspended before Pod deletion": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.begun("b")
				in.suspend("b")
			},
			want:    "Cancel b over",
			journal: "pod-b",
		},
		"suspended after spec revert": {
			change: func(in *Input) {
				in.begun("b")
				in.node("b").Workload.Rendered = false
				in.suspend("b")
			},
			want:    "Cancel b over",
			journal: "pod-b",
		},
		"suspended after replacement": {
			change: func(in *Input) {
				in.replaced("b")
				in.suspend("b")
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"suspended with outdated new Pod": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
				in.suspend("b")
			},
			want:    "NodeResumed",
			journal: "pod-b",
		},
		"suspended, no Pod, old template": {
			change: func(in *Input) {
				in.outdate("b")
				in.begun("b")
				in.node("b").Pod = nil
				in.suspend("b")
			},
			want:    "suspended",
			journal: "pod-b",
		},
		"suspended, no Pod, new template": {
			change: func(in *Input) {
				in.begun("b")
				in.fail("b")
				in.node("b").Pod = nil
				in.suspend("b")
			},
			want:    "its new Pod has not been created yet",
			journal: "pod-b",
		},
		"no yield to suspended peer": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("c")
				in.fail("c")
				in.suspend("c")
			},
			want:    "c did not report its status: no answer",
			journal: "pod-b",
		},

		"journalled step resumes": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.begun("b")
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"resumed step checks gates": {
			change: func(in *Input) {
				in.outdate("b")
				in.begun("b")
				in.fail("c")
			},
			want:    "NodesIdentified PodsReady ClusterHealthy",
			journal: "pod-b",
		},
		"layout change waits for step": {
			change: func(in *Input) {
				in.outdate("b")
				in.begun("b")
				in.arbitrate(layoutPending)
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"foreign staging blocks step": {
			change: func(in *Input) {
				in.outdate("b")
				in.begun("b")
				in.arbitrate(foreignStaging)
			},
			want:    "NoOtherOperation",
			journal: "pod-b",
		},
		"old Pod terminating": {
			change: func(in *Input) {
				in.outdate("b")
				in.begun("b")
				in.node("b").Pod.Terminating = true
			},
			want:    "its Pod is stopping",
			journal: "pod-b",
		},
		"old Pod deleted": {
			change: func(in *Input) {
				in.begun("b")
				in.fail("b")
				in.node("b").Pod = nil
			},
			want:    "its new Pod has not been created yet",
			journal: "pod-b",
		},
		"Pod deleted before template write": {
			change: func(in *Input) {
				in.outdate("b")
				in.begun("b")
				in.node("b").Pod = nil
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"workload deleted during step": {
			change: func(in *Input) {
				in.begun("b")
				in.node("b").Workload = nil
			},
			want:    "its workload does not exist",
			journal: "pod-b",
		},
		"GarageNode deleted during step": {
			change: func(in *Input) {
				in.begun("b")
				in.node("b").UID = "other"
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"spec reverted": {change: func(in *Input) { in.begun("b") }, want: "Cancel b over", journal: "pod-b"},
		"spec reverted after template write": {
			change: func(in *Input) {
				in.begun("b")
				in.node("b").Workload.Rendered = false
			},
			want:    "Correct b",
			journal: "pod-b",
		},
		"drain waits for step": {
			change: func(in *Input) {
				in.begun("b")
				in.fail("b")
				in.arbitrate(drainRunning)
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"spec reverted, node down": {
			change: func(in *Input) {
				in.begun("b")
				in.fail("b")
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"new Pod healthy": {
			change:  func(in *Input) { in.replaced("b") },
			want:    "Release b over",
			journal: "pod-b",
		},
		"new Pod unready": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").Pod.Ready = false
				in.node("b").Pod.Why = "no image"
			},
			want:    "its new Pod is not ready: no image",
			journal: "pod-b",
		},
		"new Pod unreachable": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").Reachable = false
			},
			want:    "its new Pod has not reported its node ID",
			journal: "pod-b",
		},
		"new Pod ID unconfirmed": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").Current = false
			},
			want:    "its new Pod has not reported its node ID",
			journal: "pod-b",
		},
		"new Pod identity conflict": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").IdentityConflict = "its metadata volume has changed"
			},
			want:    "its metadata volume has changed",
			journal: "pod-b",
		},
		"unhealthy after replacement": {
			change: func(in *Input) {
				in.replaced("b")
				in.fail("c")
			},
			want:    "c did not report its status: no answer",
			journal: "pod-b",
		},
		"catch-up pending": {
			change: func(in *Input) {
				in.replaced("b")
				in.Missed = "a is syncing tables"
			},
			want:    "a is syncing tables",
			journal: "pod-b",
		},
		"outdated new Pod skips catch-up": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
				in.Missed = "a is sending"
			},
			want:    "Replace b",
			journal: "new",
		},
		"yielding skips catch-up": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("c")
				in.fail("c")
				in.Missed = "a is sending"
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"no layout skips catch-up": {
			change: func(in *Input) {
				in.replaced("b")
				in.clearLayout("a", "b", "c")
				in.Missed = "a is sending"
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"catch-up ignored outside step": {
			change: func(in *Input) {
				in.outdate("b")
				in.Missed = "a is sending"
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"step ends without layout": {
			change: func(in *Input) {
				in.replaced("b")
				in.clearLayout("a", "b", "c")
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"some nodes lack layout": {
			change: func(in *Input) {
				in.replaced("b")
				in.clearLayout("a", "b")
			},
			want:    "a has no layout",
			journal: "pod-b",
		},
		"yields to outdated down peer": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("c")
				in.fail("c")
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"step ends with outdated peers": {
			change: func(in *Input) {
				in.outdate("c")
				in.replaced("b")
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"workload edited during step": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").Workload.Rendered = false
			},
			want:    "Correct b",
			journal: "pod-b",
		},
		"suspended workload edited during step": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").Workload.Rendered = false
				in.suspend("b")
			},
			want:    "suspended",
			journal: "pod-b",
		},
		"peer scaled to zero during step": {
			change: func(in *Input) {
				in.replaced("b")
				in.scaleToZero("a")
			},
			want:    "Correct a",
			journal: "pod-b",
		},
		"peer scaled to zero before Pod deletion": {
			change: func(in *Input) {
				in.outdate("b")
				in.begun("b")
				in.scaleToZero("a")
			},
			want:    "Correct a",
			journal: "pod-b",
		},
		"step acts before a peer is corrected": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("a").Workload.Rendered = false
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"new peer without PVC stays stopped during step": {
			change: func(in *Input) {
				in.replaced("b")
				in.scaleToZero("a")
				in.node("a").ID = ""
				in.node("a").PVCProblem = pvcGone
			},
			want:    "a did not report",
			journal: "pod-b",
		},
		"stopping peer without PVC stays stopped during step": {
			change: func(in *Input) {
				in.replaced("b")
				in.fail("a")
				in.node("a").Pod.Terminating = true
				in.node("a").Workload.Rendered = false
				in.node("a").PVCProblem = pvcGone
			},
			want:    "a did not report",
			journal: "pod-b",
		},
		"outdated peer keeps its template during step": {
			change: func(in *Input) {
				in.replaced("b")
				in.fail("b")
				in.outdate("c")
				in.node("c").Ephemeral = true
			},
			want:    "its new Pod is not ready",
			journal: "pod-b",
		},
		"shared template waits for the gates": {
			change: func(in *Input) {
				in.outdate("b")
				in.begun("b")
				in.node("a").Workload = in.node("b").Workload
				in.HealthySince = time.Time{}
			},
			want:    "ClusterHealthy",
			journal: "pod-b",
		},
		"template reverted during step": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
				in.node("b").Pod.Revision = after
			},
			want:    "Correct b",
			journal: "pod-b",
		},
		"corrected spec, node down": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
				in.fail("b")
			},
			want:    "Replace b",
			journal: "new",
		},
		"corrected spec, node up": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
			},
			want:    "Replace b",
			journal: "new",
		},
		"corrected spec, peer down": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
				in.fail("a")
			},
			want:    "NodesIdentified PodsReady ClusterHealthy",
			journal: "pod-b",
		},
		"corrected spec, layout pending": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
				in.arbitrate(layoutPending)
			},
			want:    "Replace b",
			journal: "new",
		},
		"corrected spec, node unresponsive": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
				in.hang("b")
			},
			want:    "Replace b",
			journal: "new",
		},
		"resumed step, node unresponsive": {
			change: func(in *Input) {
				in.begun("b")
				in.outdate("b")
				in.hang("b")
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"node and peer unresponsive": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("b")
				in.hang("b")
				in.hang("c")
			},
			want:    "NodesIdentified ClusterHealthy",
			journal: "pod-b",
		},
		"blocked step yields": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("a", "b")
				in.fail("a")
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"blocked step yields before deletion": {
			change: func(in *Input) {
				in.begun("b")
				in.outdate("a", "b")
				in.fail("a")
			},
			want:    "Cancel b over",
			journal: "pod-b",
		},
		"down node does not yield": {
			change: func(in *Input) {
				in.replaced("b")
				in.outdate("a", "b")
				in.fail("a")
				in.fail("b")
			},
			want:    "Replace b",
			journal: "new",
		},
		"recovery requested": {
			change: func(in *Input) {
				in.replaced("b")
				in.fail("b")
				in.Recover = "1"
			},
			want:    "Replace b",
			journal: "new",
		},
		"recovery already handled": {
			change: func(in *Input) {
				in.replaced("b")
				in.fail("b")
				in.Recover = "1"
				in.Journal.RecoveryRequest = "1"
			},
			want:    "its new Pod is not ready",
			journal: "pod-b",
		},
		"recovery ignored for healthy node": {
			change: func(in *Input) {
				in.replaced("b")
				in.Recover = "1"
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"workload recreated": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").Workload.UID = "other"
				in.node("b").Pod.Owner = "other"
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"Pod of retired workload": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").Workload.UID = "other"
			},
			want:    "its Pod belongs to a deleted workload",
			journal: "pod-b",
		},
		"downgrade blocks step": {
			change: func(in *Input) {
				in.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1")
				in.replaced("b")
			},
			want:    "it runs Garage 2.3.0, after 2.4.1 (a runs 2.4.1, c runs 2.4.1): Garage cannot be downgraded",
			journal: "pod-b",
		},
		"downgraded node does not yield": {
			change: func(in *Input) {
				in.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1")
				in.replaced("b")
				in.outdate("c")
				in.fail("c")
			},
			want:    "it runs Garage 2.3.0, after 2.4.1",
			journal: "pod-b",
		},
		"downgrade corrected": {
			change: func(in *Input) {
				in.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1")
				in.replaced("b")
				in.outdate("b")
			},
			want:    "Replace b",
			journal: "new",
		},
		"minor upgrade": {
			change: func(in *Input) {
				in.runs("2.3.0 2.4.1 2.3.0", "2.3.0 2.3.0 2.3.0")
				in.replaced("b")
			},
			want:    "Release b over",
			journal: "pod-b",
		},
		"downgraded node first": {
			change: func(in *Input) {
				in.outdate("a", "b")
				in.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1")
			},
			want:    "Replace b",
			journal: "pod-b",
		},
		"workload recreated too often": {
			change: func(in *Input) {
				in.replaced("b")
				in.node("b").Workload.UID = "other"
				for i := range MaxRetired {
					in.Journal.RetiredWorkloadUIDs = append(in.Journal.RetiredWorkloadUIDs, fmt.Sprint(i))
				}
			},
			want:    "its workload was recreated more than 32 times in one step, which exceeds the tracking limit",
			journal: "pod-b",
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := three()
			c.change(in)
			plan := Decide(*in, now)
			got := plan.WaitingFor.Cause
			for _, gate := range plan.Gates {
				got = strings.TrimSpace(got + " " + gate.Gate.Name)
			}

			if plan.Action != nil {
				got = strings.TrimSpace(fmt.Sprintf("%s %s %s", plan.Action.Kind, plan.Action.Node,
					map[bool]string{true: "over"}[plan.EndsStep]))
			}
			if got != c.want && (c.want == "" || !strings.HasPrefix(got, c.want)) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			expectWaits(t, plan)
			if lags := c.want != "" && c.want == in.Missed; plan.CatchingUp != lags {
				t.Errorf("catching up = %t, want %t", plan.CatchingUp, lags)
			}

			journal := ""
			if plan.Journal != nil {
				journal = string(plan.Journal.PreviousPodUID)
			}
			if journal != c.journal {
				t.Errorf("the journal names Pod %q, want %q", journal, c.journal)
			}
		})
	}
}

// runs sets the running and recorded versions of the nodes; "-" means unknown.
func (in *Input) runs(now, record string) {
	of := func(words string, i int) fact.Fact[adminapi.Version] {
		return adminapi.ParseVersion(strings.Fields(words)[i])
	}
	for i := range in.Nodes {
		in.Nodes[i].Runs = of(now, i)
		in.Nodes[i].Ran = of(record, i)
	}
}

// A node counts as downgraded only if its version decreased, not if other nodes were upgraded first.
func TestDowngradeReason(t *testing.T) {
	for name, c := range map[string]struct{ now, record, want string }{
		"all versions unknown": {now: "- - -", record: "- - -", want: ""},
		"the same":             {now: "2.4.1 2.4.1 2.4.1", record: "2.4.1 2.4.1 2.4.1", want: ""},
		"patch downgrade":      {now: "2.4.0 2.4.1 2.4.1", record: "2.4.1 2.4.1 2.4.1", want: ""},
		"minor downgrade": {
			now:    "2.3.9 2.4.0 2.4.1",
			record: "2.4.0 2.4.0 2.4.1",
			want:   "it runs Garage 2.3.9, after 2.4.0 (b runs 2.4.0, c runs 2.4.1)",
		},
		"major downgrade": {
			now:    "2.9.0 3.0.0 3.0.0",
			record: "3.0.0 3.0.0 3.0.0",
			want:   "it runs Garage 2.9.0, after 3.0.0",
		},
		"major upgrade": {now: "3.0.0 2.4.1 2.4.1", record: "2.4.1 2.4.1 2.4.1", want: ""},
		"minor upgrade": {now: "2.4.0 2.3.0 2.3.0", record: "2.3.0 2.3.0 2.3.0", want: ""},
		"unknown version after a known one": {
			now:    "- 2.4.1 2.4.1",
			record: "2.4.1 2.4.1 2.4.1",
			want:   "it runs an unknown Garage version, because \"-\" has no version in it, after 2.4.1",
		},
		"peer runs a newer version": {now: "2.3.0 2.4.1 2.3.0", record: "2.3.0 2.3.0 2.3.0", want: ""},
		"no history, newer peer": {
			now:    "2.3.0 2.3.0 2.4.1",
			record: "- - -",
			want:   "it runs Garage 2.3.0, after 2.4.1",
		},
		"no history, peer versions unknown": {now: "2.3.0 - -", record: "- - -", want: ""},
		"no history, same minor as peer":    {now: "2.4.0 2.4.1 2.3.0", record: "- - -", want: ""},
		"only a peer's version is known":    {now: "- 2.4.1 -", record: "- - -", want: "it runs an unknown Garage version"},
	} {
		in := three()
		in.runs(c.now, c.record)
		got := wait.Describe(in.checkNoDowngrade(in.Nodes[0]))
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}

		in.Nodes[0].Reachable = false
		if got := wait.Describe(in.checkNoDowngrade(in.Nodes[0])); got != "" {
			t.Errorf("%s, node unreachable: got %q, want no reason", name, got)
		}
	}
}

// The journal must contain everything that another leader needs to resume the step.
func TestJournal(t *testing.T) {
	in := three()
	in.outdate("a", "b", "c")
	in.Recover = "0"
	plan := Decide(*in, now)

	want := &v1beta2.StorageRollout{
		GarageNodeName: "a", GarageNodeUID: "node-a", GarageNodeID: string(id(0)), PreviousPodUID: "pod-a",
		WorkloadUID:       "set-a",
		DesiredConfigHash: "c2", DesiredPodSpecHash: "p2", RecoveryRequest: "0",
		PersistentVolumeClaims: []v1beta2.KeptClaim{{Name: "data-a", UID: "claim-a"}},
	}

	if diff := cmp.Diff(want, plan.Journal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"a", "b", "c"}, plan.Behind); diff != "" || plan.Next != "a" {
		t.Errorf("next is %q, behind (-want +got):\n%s", plan.Next, diff)
	}

	// A corrected spec, a recreated workload and a recovery request are journalled with the Pod to be replaced.
	in.replaced("a")
	in.outdate("a")
	in.fail("a")
	in.node("a").Rendered = Revision{"c3", "p3"}
	in.node("a").Workload.UID = "other"
	in.Recover = "1"
	want.PreviousPodUID = "new"
	want.WorkloadUID = "other"
	want.RetiredWorkloadUIDs = []string{"set-a"}
	want.DesiredConfigHash = "c3"
	want.DesiredPodSpecHash = "p3"
	want.RecoveryRequest = "1"

	as := in.Journal.DeepCopy()
	if diff := cmp.Diff(want, Decide(*in, now).Journal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(as, in.Journal); diff != "" {
		t.Errorf("Decide modified its input: %s", diff)
	}
}

// A timed requeue is requested only while the cluster is healthy but not yet stable.
func TestWake(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		want   time.Duration
	}{
		"up to date": {change: func(*Input) {}, want: 0},
		"not yet observed": {
			change: func(in *Input) {
				in.outdate("a")
				in.HealthySince = time.Time{}
			},
			want: health.StablePeriod,
		},
		"healthy for a second": {
			change: func(in *Input) {
				in.outdate("a")
				in.HealthySince = now.Add(-time.Second)
			},
			want: health.StablePeriod - time.Second,
		},
		"already stable": {
			change: func(in *Input) {
				in.outdate("a")
				in.arbitrate(layoutPending)
				in.HealthySince = now.Add(-time.Hour)
			},
			want: 0,
		},
		"unhealthy": {
			change: func(in *Input) {
				in.outdate("a")
				in.fail("b")
				in.HealthySince = time.Time{}
			},
			want: 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := three()
			c.change(in)
			if got := Decide(*in, now).Wake; got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
}

func TestNoLayoutReported(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		want   bool
	}{
		"all have a layout": {change: func(*Input) {}, want: false},
		"none has a layout": {change: func(in *Input) { in.clearLayout("a", "b", "c") }, want: true},
		"one has a layout":  {change: func(in *Input) { in.clearLayout("a", "b") }, want: false},
		"only reachable node has none": {
			change: func(in *Input) {
				in.clearLayout("a")
				in.fail("b")
				in.fail("c")
			},
			want: true,
		},
		"all unreachable": {
			change: func(in *Input) {
				in.fail("a")
				in.fail("b")
				in.fail("c")
			},
			want: false,
		},
	} {
		in := three()
		c.change(in)
		if got := in.noLayoutReported(); got != c.want {
			t.Errorf("%s: no layout yet is %t, want %t", name, got, c.want)
		}
	}
}

func TestYieldTarget(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		want   string
	}{
		"all healthy":              {change: func(*Input) {}, want: ""},
		"peer down and up to date": {change: func(in *Input) { in.fail("b") }, want: ""},
		"peer ready and outdated":  {change: func(in *Input) { in.outdate("b") }, want: ""},
		"peer down and outdated": {
			change: func(in *Input) {
				in.outdate("b")
				in.fail("b")
			},
			want: "b",
		},
		"peer without ID": {
			change: func(in *Input) {
				in.outdate("b")
				in.fail("b")
				in.node("b").ID = ""
			},
			want: "",
		},
		"only the node itself is down": {
			change: func(in *Input) {
				in.outdate("a")
				in.fail("a")
			},
			want: "",
		},
	} {
		in := three()
		c.change(in)
		if got := in.yieldTarget(*in.node("a")); got != c.want {
			t.Errorf("%s: yield target = %q, want %q", name, got, c.want)
		}
	}
}

var (
	layoutPending  = arbiter.State{Layout: arbiter.LayoutDemand{Pending: true}}
	foreignStaging = arbiter.State{Layout: arbiter.LayoutDemand{Foreign: true}}
	drainRunning   = arbiter.State{Draining: "d"}
)

// arbitrate applies the arbiter's verdict for the given state and the current journal.
func (in *Input) arbitrate(state arbiter.State) {
	if in.Journal != nil {
		state.Restarting = in.Journal.GarageNodeName
	}
	in.Blocked = arbiter.Decide(state).Rollout
}

func TestUnidentifiedPredecessorsAreNotReplaced(t *testing.T) {
	in := three()
	for i, name := range []string{"a", "b", "c"} {
		in.outdate(name)
		in.hang(name)
		in.Nodes[i].ID = ""
		in.Members[i].ID = ""
		in.Nodes[i].Predecessor = true
		in.Nodes[i].Workload.Rendered = true
	}

	if plan := Decide(*in, now); plan.Action != nil || len(plan.Gates) == 0 {
		t.Errorf("got action %v and gates %v, want closed gates", plan.Action, plan.Gates)
	}
}

// expectWaits checks that exactly an unfinished rollout has waits, and that those that can need the user say what to
// do.
func expectWaits(t *testing.T, plan Plan) {
	t.Helper()
	if unfinished := plan.Journal != nil || len(plan.Behind) > 0; unfinished != (len(plan.Waits()) > 0) {
		t.Errorf("waits: %+v", plan.Waits())
	}

	for _, w := range plan.Waits() {
		fromInput := w.Gate == GatePVCs
		needsRemedy := w.Gate.HasDeadline() && w.Gate != wait.GateProgress && !fromInput
		if needsRemedy && len(w.Remedies) == 0 {
			t.Errorf("no remedy: %+v", w)
		}
		if w.Operation.Done < 0 || w.Operation.Done >= w.Operation.Total {
			t.Errorf("progress: %+v", w.Operation)
		}
	}
}

var pvcGone = GatePVCs.Closed("gone")
