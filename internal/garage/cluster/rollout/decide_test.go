package rollout

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/arbiter"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

var (
	now           = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	before, after = Revision{"c1", "p1"}, Revision{"c2", "p2"}
)

func id(i int) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(fmt.Sprintf("%02x", i+1), 32)) }

// three returns a healthy, up-to-date cluster with nodes a, b and c.
func three() *World {
	w := &World{WholeSince: now.Add(-health.Apart)}
	says := health.Says{
		Health:  adminapi.ClusterHealth{Status: adminapi.Healthy, StorageNodes: 3, StorageNodesUp: 3, Partitions: 256, PartitionsQuorum: 256, PartitionsAllOK: 256},
		Layout:  adminapi.Layout{Version: 1},
		History: adminapi.LayoutHistory{CurrentVersion: 1, MinAck: 1},
	}
	for i := range 3 {
		says.Layout.Roles = append(says.Layout.Roles, adminapi.NodeRole{ID: id(i)})
		says.Status.Nodes = append(says.Status.Nodes, adminapi.NodeStatus{ID: id(i), Up: true})
	}
	for i, name := range []string{"a", "b", "c"} {
		w.Nodes = append(w.Nodes, Node{
			Name: name, UID: types.UID("node-" + name), ID: id(i), Rendered: after, Current: true, Answers: true, Seen: true,
			Workload: &Workload{UID: types.UID("set-" + name), Revision: after, Rendered: true},
			Pod:      &Pod{UID: types.UID("pod-" + name), Owner: types.UID("set-" + name), Revision: after, Ready: true},
			Kept:     []v1beta2.KeptClaim{{Name: "data-" + name, UID: types.UID("claim-" + name)}},
		})
		w.Members = append(w.Members, health.Member{Name: name, ID: id(i), Says: fact.Known(says)})
	}
	return w
}

func (w *World) node(name string) *Node { return &w.Nodes[strings.Index("abc", name)] }

// outdate puts the nodes on the previous revision.
func (w *World) outdate(names ...string) {
	for _, name := range names {
		node := w.node(name)
		node.Workload.Revision, node.Workload.Rendered, node.Pod.Revision = before, false, before
	}
}

// fail makes a node unready and unreachable.
func (w *World) fail(name string) {
	node := w.node(name)
	node.Answers, node.Seen, node.Current = false, false, false
	if node.Pod != nil {
		node.Pod.Ready = false
	}
	w.Members[strings.Index("abc", name)].Says = fact.Unknown[health.Says]("no answer")
}

func (w *World) suspend(name string) { w.node(name).Suspended = "suspended" }

// add appends node d, which has no ID.
func (w *World) add(node Node) {
	node.Name, node.Rendered, node.Workload = "d", after, &Workload{Revision: after, Rendered: true}
	w.Nodes = append(w.Nodes, node)
}

func (w *World) unlay(names ...string) {
	for _, name := range names {
		w.Members[strings.Index("abc", name)].Says = fact.Known(health.Says{})
	}
}

// hang makes a node unresponsive while its Pod stays ready.
func (w *World) choke(name string) {
	w.fail(name)
	w.node(name).Pod.Ready, w.WholeSince = true, time.Time{}
}

// begun journals a step for the node.
func (w *World) begun(name string) {
	node := w.node(name)
	w.Journal = &v1beta2.StorageRollout{
		GarageNodeName: name, GarageNodeUID: node.UID, GarageNodeID: string(node.ID), PreviousPodUID: NoPod, WorkloadUID: node.Workload.UID,
		DesiredConfigHash: after.Config, DesiredPodSpecHash: after.PodSpec, PersistentVolumeClaims: node.Kept,
	}
	if node.Pod != nil {
		w.Journal.PreviousPodUID = node.Pod.UID
	}
}

// replaced journals a step for the node and gives it a new Pod.
func (w *World) replaced(name string) {
	w.begun(name)
	w.node(name).Pod.UID = "new"
}

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		// want is "<kind> <node>" (plus "over" if the step ends), the blocking gates, or the wait reason.
		want string
		// journal is the expected previousPodUID, or empty for no journal.
		journal string
	}{
		"up to date":                     {func(*World) {}, "", ""},
		"first outdated node by name":    {func(w *World) { w.outdate("b", "c") }, "Replace b", "pod-b"},
		"workload drift":                 {func(w *World) { w.node("b").Workload.Rendered = false }, "Correct b", ""},
		"workload drift on first node":   {func(w *World) { w.node("a").Workload.Rendered = false }, "Correct a", ""},
		"drift corrected before rollout": {func(w *World) { w.outdate("a"); w.node("b").Workload.Rendered = false }, "Correct b", ""},
		"workload scaled to zero":        {func(w *World) { w.fail("b"); w.node("b").Pod, w.node("b").Workload.Rendered = nil, false }, "Correct b", ""},
		"scaled to zero with missing PVC": {func(w *World) {
			w.fail("b")
			w.node("b").Pod, w.node("b").Workload.Rendered, w.node("b").Claims = nil, false, "gone"
		}, "", ""},
		"workload missing":   {func(w *World) { w.outdate("b"); w.node("b").Workload = nil }, "its workload does not exist yet", ""},
		"no workload or Pod": {func(w *World) { w.node("b").Workload, w.node("b").Pod = nil, nil }, "", ""},

		"pending layout change":        {func(w *World) { w.outdate("b"); w.arbitrate(layoutPending) }, GateLayout, ""},
		"foreign staged changes":       {func(w *World) { w.outdate("b"); w.arbitrate(foreignStaging) }, GateLayout, ""},
		"own PVC at risk":              {func(w *World) { w.outdate("b"); w.node("b").Claims = "gone" }, GateClaims, ""},
		"peer PVC at risk":             {func(w *World) { w.outdate("b"); w.node("a").Claims = "gone" }, "Replace b", "pod-b"},
		"peer identity conflict":       {func(w *World) { w.outdate("b"); w.node("c").Held = "another" }, GateIdentified, ""},
		"peer ID unconfirmed":          {func(w *World) { w.outdate("b"); w.node("c").Current = false }, GateIdentified, ""},
		"own ID unconfirmed":           {func(w *World) { w.outdate("b"); w.node("b").Current = false }, GateIdentified, ""},
		"peer Pod missing":             {func(w *World) { w.outdate("b"); w.node("c").Pod = nil }, GatePods, ""},
		"ignored new node without Pod": {func(w *World) { w.outdate("b"); w.add(Node{Aside: true}) }, "Replace b", "pod-b"},
		"failing node with proven revision is last": {func(w *World) {
			w.outdate("b")
			w.add(Node{Aside: true, Blameless: true, Workload: &Workload{Revision: before}, Pod: &Pod{Revision: before}})
		}, "Replace b", "pod-b"},
		"ignored new node with Pod":  {func(w *World) { w.outdate("b"); w.add(Node{Aside: true, Pod: &Pod{Revision: after}}) }, "Replace b", "pod-b"},
		"scheduled new node blocks":  {func(w *World) { w.outdate("b"); w.add(Node{Pod: &Pod{Revision: after}}) }, GateIdentified + " " + GatePods, ""},
		"no layout, known node down": {func(w *World) { w.outdate("b"); w.unlay("a", "b", "c"); w.arbitrate(layoutPending); w.fail("a") }, GateLayout + " " + GateIdentified + " " + GatePods + " " + GateWhole, ""},
		"no layout, new node down": {func(w *World) {
			w.outdate("b")
			w.unlay("a", "b", "c")
			w.arbitrate(layoutPending)
			w.fail("a")
			w.node("a").ID, w.Members[0].ID = "", ""
		}, "Replace b", "pod-b"},
		"no layout, PVC at risk":      {func(w *World) { w.outdate("b"); w.unlay("a", "b", "c"); w.node("b").Claims = "gone" }, GateClaims, ""},
		"peer Pod terminating":        {func(w *World) { w.outdate("b"); w.node("c").Pod.Leaving = true }, GatePods, ""},
		"peer Pod unready":            {func(w *World) { w.outdate("b"); w.node("c").Pod.Ready = false }, GatePods, ""},
		"peer health unknown":         {func(w *World) { w.outdate("b"); w.Members[2].Says = fact.Unknown[health.Says]("no answer") }, GateWhole, ""},
		"node ready but unresponsive": {func(w *World) { w.outdate("b"); w.choke("b") }, GateIdentified + " " + GateWhole, ""},
		"own health unknown":          {func(w *World) { w.outdate("b"); w.Members[1].Says = fact.Unknown[health.Says]("no answer") }, GateWhole, ""},
		"one healthy observation":     {func(w *World) { w.outdate("b"); w.WholeSince = time.Time{} }, GateWhole, ""},
		"healthy too briefly":         {func(w *World) { w.outdate("b"); w.WholeSince = now.Add(time.Millisecond - health.Apart) }, GateWhole, ""},
		"up-to-date peer down":        {func(w *World) { w.outdate("b"); w.fail("c") }, GateIdentified + " " + GatePods + " " + GateWhole, ""},

		"down node first":                  {func(w *World) { w.outdate("a", "b", "c"); w.fail("c") }, "Replace c", "pod-c"},
		"several nodes down":               {func(w *World) { w.outdate("a", "b", "c"); w.fail("b"); w.fail("c"); w.arbitrate(layoutPending) }, "Replace b", "pod-b"},
		"down node with PVC at risk":       {func(w *World) { w.outdate("c"); w.fail("c"); w.node("c").Claims = "gone" }, GateClaims, ""},
		"node seen by peer is not down":    {func(w *World) { w.outdate("c"); w.fail("c"); w.node("c").Seen = true; w.arbitrate(layoutPending) }, GateLayout, ""},
		"reachable node is not down":       {func(w *World) { w.outdate("c"); w.fail("c"); w.node("c").Answers = true; w.arbitrate(layoutPending) }, GateLayout, ""},
		"ready node is not down":           {func(w *World) { w.outdate("a", "c"); w.fail("c"); w.node("c").Pod.Ready = true }, GateIdentified + " " + GateWhole, ""},
		"down node replaced during drain":  {func(w *World) { w.outdate("a", "b", "c"); w.fail("c"); w.arbitrate(drainRunning) }, "Replace c", "pod-c"},
		"drain blocks serving node":        {func(w *World) { w.outdate("b"); w.arbitrate(drainRunning) }, GateLayout, ""},
		"node without Pod is down":         {func(w *World) { w.outdate("c"); w.fail("c"); w.node("c").Pod = nil }, "Replace c", NoPod},
		"unready node first":               {func(w *World) { w.outdate("a", "b"); w.node("b").Pod.Ready = false }, "Replace b", "pod-b"},
		"unready node skips stable period": {func(w *World) { w.outdate("a"); w.node("a").Pod.Ready = false; w.WholeSince = time.Time{} }, "Replace a", "pod-a"},
		"unready node ignores own health":  {func(w *World) { w.outdate("a"); w.fail("a"); w.node("a").Seen = true }, "Replace a", "pod-a"},
		"unready node waits for peers":     {func(w *World) { w.outdate("a"); w.node("a").Pod.Ready = false; w.fail("b") }, GateIdentified + " " + GatePods + " " + GateWhole, ""},
		"new node first": {func(w *World) {
			w.outdate("a", "b", "c")
			w.fail("a")
			w.fail("b")
			w.node("b").ID = ""
			w.node("b").Claims = "gone"
		}, "Replace b", ""},
		"new node without Pod":      {func(w *World) { w.outdate("b"); w.fail("b"); w.node("b").ID = ""; w.node("b").Pod = nil }, "Correct b", ""},
		"reachable node without ID": {func(w *World) { w.outdate("a"); w.node("a").ID = ""; w.node("a").Current = false }, GateIdentified, ""},

		"suspended node":                  {func(w *World) { w.outdate("b"); w.suspend("b") }, GateSuspended, ""},
		"suspended peer skipped":          {func(w *World) { w.outdate("a", "b"); w.suspend("a") }, "Replace b", "pod-b"},
		"suspended peer down":             {func(w *World) { w.outdate("a", "b"); w.suspend("a"); w.fail("a") }, GateIdentified + " " + GatePods + " " + GateWhole, ""},
		"suspended and down":              {func(w *World) { w.outdate("b"); w.suspend("b"); w.fail("b") }, GateSuspended, ""},
		"suspended new node":              {func(w *World) { w.outdate("b"); w.suspend("b"); w.fail("b"); w.node("b").ID = "" }, GateSuspended, ""},
		"suspended with drift":            {func(w *World) { w.node("b").Workload.Rendered = false; w.suspend("b") }, "", ""},
		"suspended before Pod deletion":   {func(w *World) { w.outdate("a", "b"); w.begun("b"); w.suspend("b") }, "Cancel b over", "pod-b"},
		"suspended after spec revert":     {func(w *World) { w.begun("b"); w.node("b").Workload.Rendered = false; w.suspend("b") }, "Cancel b over", "pod-b"},
		"suspended after replacement":     {func(w *World) { w.replaced("b"); w.suspend("b") }, "Release b over", "pod-b"},
		"suspended with outdated new Pod": {func(w *World) { w.replaced("b"); w.outdate("b"); w.suspend("b") }, GateSuspended, "pod-b"},
		"suspended, no Pod, old template": {func(w *World) { w.outdate("b"); w.begun("b"); w.node("b").Pod = nil; w.suspend("b") }, "suspended", "pod-b"},
		"suspended, no Pod, new template": {func(w *World) { w.begun("b"); w.fail("b"); w.node("b").Pod = nil; w.suspend("b") }, "its new Pod has not been created yet", "pod-b"},
		"no yield to suspended peer":      {func(w *World) { w.replaced("b"); w.outdate("c"); w.fail("c"); w.suspend("c") }, "c did not report its status: no answer", "pod-b"},

		"journalled step resumes":             {func(w *World) { w.outdate("a", "b"); w.begun("b") }, "Replace b", "pod-b"},
		"resumed step checks gates":           {func(w *World) { w.outdate("b"); w.begun("b"); w.fail("c") }, GateIdentified + " " + GatePods + " " + GateWhole, "pod-b"},
		"layout change waits for step":        {func(w *World) { w.outdate("b"); w.begun("b"); w.arbitrate(layoutPending) }, "Replace b", "pod-b"},
		"foreign staging blocks step":         {func(w *World) { w.outdate("b"); w.begun("b"); w.arbitrate(foreignStaging) }, GateLayout, "pod-b"},
		"old Pod terminating":                 {func(w *World) { w.outdate("b"); w.begun("b"); w.node("b").Pod.Leaving = true }, "its Pod is stopping", "pod-b"},
		"old Pod deleted":                     {func(w *World) { w.begun("b"); w.fail("b"); w.node("b").Pod = nil }, "its new Pod has not been created yet", "pod-b"},
		"Pod deleted before template write":   {func(w *World) { w.outdate("b"); w.begun("b"); w.node("b").Pod = nil }, "Replace b", "pod-b"},
		"workload deleted during step":        {func(w *World) { w.begun("b"); w.node("b").Workload = nil }, "its workload does not exist", "pod-b"},
		"GarageNode deleted during step":      {func(w *World) { w.begun("b"); w.node("b").UID = "other" }, "Release b over", "pod-b"},
		"spec reverted":                       {func(w *World) { w.begun("b") }, "Cancel b over", "pod-b"},
		"spec reverted after template write":  {func(w *World) { w.begun("b"); w.node("b").Workload.Rendered = false }, "Correct b", "pod-b"},
		"drain waits for step":                {func(w *World) { w.begun("b"); w.fail("b"); w.arbitrate(drainRunning) }, "Replace b", "pod-b"},
		"spec reverted, node down":            {func(w *World) { w.begun("b"); w.fail("b") }, "Replace b", "pod-b"},
		"new Pod healthy":                     {func(w *World) { w.replaced("b") }, "Release b over", "pod-b"},
		"new Pod unready":                     {func(w *World) { w.replaced("b"); w.node("b").Pod.Ready, w.node("b").Pod.Why = false, "no image" }, "its new Pod is not ready: no image", "pod-b"},
		"new Pod unreachable":                 {func(w *World) { w.replaced("b"); w.node("b").Answers = false }, "its new Pod has not reported its node ID", "pod-b"},
		"new Pod ID unconfirmed":              {func(w *World) { w.replaced("b"); w.node("b").Current = false }, "its new Pod has not reported its node ID", "pod-b"},
		"new Pod identity conflict":           {func(w *World) { w.replaced("b"); w.node("b").Held = "its metadata volume has changed" }, "its metadata volume has changed", "pod-b"},
		"unhealthy after replacement":         {func(w *World) { w.replaced("b"); w.fail("c") }, "c did not report its status: no answer", "pod-b"},
		"catch-up pending":                    {func(w *World) { w.replaced("b"); w.Missed = "a is syncing tables" }, "a is syncing tables", "pod-b"},
		"outdated new Pod skips catch-up":     {func(w *World) { w.replaced("b"); w.outdate("b"); w.Missed = "a is sending" }, "Replace b", "new"},
		"yielding skips catch-up":             {func(w *World) { w.replaced("b"); w.outdate("c"); w.fail("c"); w.Missed = "a is sending" }, "Release b over", "pod-b"},
		"no layout skips catch-up":            {func(w *World) { w.replaced("b"); w.unlay("a", "b", "c"); w.Missed = "a is sending" }, "Release b over", "pod-b"},
		"catch-up ignored outside step":       {func(w *World) { w.outdate("b"); w.Missed = "a is sending" }, "Replace b", "pod-b"},
		"step ends without layout":            {func(w *World) { w.replaced("b"); w.unlay("a", "b", "c") }, "Release b over", "pod-b"},
		"some nodes lack layout":              {func(w *World) { w.replaced("b"); w.unlay("a", "b") }, "a has no layout", "pod-b"},
		"yields to outdated down peer":        {func(w *World) { w.replaced("b"); w.outdate("c"); w.fail("c") }, "Release b over", "pod-b"},
		"step ends with outdated peers":       {func(w *World) { w.outdate("c"); w.replaced("b") }, "Release b over", "pod-b"},
		"workload edited during step":         {func(w *World) { w.replaced("b"); w.node("b").Workload.Rendered = false }, "its workload differs from the desired state", "pod-b"},
		"corrected spec, node down":           {func(w *World) { w.replaced("b"); w.outdate("b"); w.fail("b") }, "Replace b", "new"},
		"corrected spec, node up":             {func(w *World) { w.replaced("b"); w.outdate("b") }, "Replace b", "new"},
		"corrected spec, peer down":           {func(w *World) { w.replaced("b"); w.outdate("b"); w.fail("a") }, GateIdentified + " " + GatePods + " " + GateWhole, "pod-b"},
		"corrected spec, layout pending":      {func(w *World) { w.replaced("b"); w.outdate("b"); w.arbitrate(layoutPending) }, "Replace b", "new"},
		"corrected spec, node unresponsive":   {func(w *World) { w.replaced("b"); w.outdate("b"); w.choke("b") }, "Replace b", "new"},
		"resumed step, node unresponsive":     {func(w *World) { w.begun("b"); w.outdate("b"); w.choke("b") }, "Replace b", "pod-b"},
		"node and peer unresponsive":          {func(w *World) { w.replaced("b"); w.outdate("b"); w.choke("b"); w.choke("c") }, GateIdentified + " " + GateWhole, "pod-b"},
		"blocked step yields":                 {func(w *World) { w.replaced("b"); w.outdate("a", "b"); w.fail("a") }, "Release b over", "pod-b"},
		"blocked step yields before deletion": {func(w *World) { w.begun("b"); w.outdate("a", "b"); w.fail("a") }, "Cancel b over", "pod-b"},
		"down node does not yield":            {func(w *World) { w.replaced("b"); w.outdate("a", "b"); w.fail("a"); w.fail("b") }, "Replace b", "new"},
		"recovery requested":                  {func(w *World) { w.replaced("b"); w.fail("b"); w.Recover = "1" }, "Replace b", "new"},
		"recovery already handled":            {func(w *World) { w.replaced("b"); w.fail("b"); w.Recover = "1"; w.Journal.RecoveryRequest = "1" }, "its new Pod is not ready", "pod-b"},
		"recovery ignored for healthy node":   {func(w *World) { w.replaced("b"); w.Recover = "1" }, "Release b over", "pod-b"},
		"workload recreated":                  {func(w *World) { w.replaced("b"); w.node("b").Workload.UID, w.node("b").Pod.Owner = "other", "other" }, "Release b over", "pod-b"},
		"Pod of retired workload":             {func(w *World) { w.replaced("b"); w.node("b").Workload.UID = "other" }, "its Pod belongs to a deleted workload", "pod-b"},
		"downgrade blocks step": {func(w *World) { w.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1"); w.replaced("b") },
			"it runs Garage 2.3.0, after 2.4.1 (a runs 2.4.1, c runs 2.4.1): Garage cannot be downgraded", "pod-b"},
		"downgraded node does not yield": {func(w *World) {
			w.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1")
			w.replaced("b")
			w.outdate("c")
			w.fail("c")
		}, "it runs Garage 2.3.0, after 2.4.1", "pod-b"},
		"downgrade corrected":   {func(w *World) { w.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1"); w.replaced("b"); w.outdate("b") }, "Replace b", "new"},
		"minor upgrade":         {func(w *World) { w.runs("2.3.0 2.4.1 2.3.0", "2.3.0 2.3.0 2.3.0"); w.replaced("b") }, "Release b over", "pod-b"},
		"downgraded node first": {func(w *World) { w.outdate("a", "b"); w.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1") }, "Replace b", "pod-b"},
		"workload recreated too often": {func(w *World) {
			w.replaced("b")
			w.node("b").Workload.UID = "other"
			for i := range MaxRetired {
				w.Journal.RetiredWorkloadUIDs = append(w.Journal.RetiredWorkloadUIDs, fmt.Sprint(i))
			}
		}, "its workload was recreated more than 32 times in one step, which exceeds the tracking limit", "pod-b"},
	} {
		t.Run(name, func(t *testing.T) {
			w := three()
			c.change(w)
			plan := Decide(*w, now)
			got := plan.Back
			for _, gate := range plan.Gates {
				got = strings.TrimSpace(got + " " + gate.Name)
			}
			if plan.Action != nil {
				got = strings.TrimSpace(fmt.Sprintf("%s %s %s", plan.Action.Kind, plan.Action.Node, map[bool]string{true: "over"}[plan.Over]))
			}
			if got != c.want && (c.want == "" || !strings.HasPrefix(got, c.want)) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if lags := c.want != "" && c.want == w.Missed; plan.Lags != lags {
				t.Errorf("catching up = %t, want %t", plan.Lags, lags)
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
func (w *World) runs(now, record string) {
	of := func(words string, i int) fact.Fact[adminapi.Version] {
		return adminapi.ParseVersion(strings.Fields(words)[i])
	}
	for i := range w.Nodes {
		w.Nodes[i].Runs, w.Nodes[i].Ran = of(now, i), of(record, i)
	}
}

// A node counts as downgraded only if its version decreased, not if other nodes were upgraded first.
func TestOlder(t *testing.T) {
	for name, c := range map[string]struct{ now, record, want string }{
		"nothing is known":                 {"- - -", "- - -", ""},
		"the same":                         {"2.4.1 2.4.1 2.4.1", "2.4.1 2.4.1 2.4.1", ""},
		"a patch version back":             {"2.4.0 2.4.1 2.4.1", "2.4.1 2.4.1 2.4.1", ""},
		"a minor version back":             {"2.3.9 2.4.0 2.4.1", "2.4.0 2.4.0 2.4.1", "it runs Garage 2.3.9, after 2.4.0 (b runs 2.4.0, c runs 2.4.1)"},
		"a major version back":             {"2.9.0 3.0.0 3.0.0", "3.0.0 3.0.0 3.0.0", "it runs Garage 2.9.0, after 3.0.0"},
		"a major version on":               {"3.0.0 2.4.1 2.4.1", "2.4.1 2.4.1 2.4.1", ""},
		"a minor version on":               {"2.4.0 2.3.0 2.3.0", "2.3.0 2.3.0 2.3.0", ""},
		"no number after one":              {"- 2.4.1 2.4.1", "2.4.1 2.4.1 2.4.1", "it runs a version of Garage that is not known, since \"-\" has no version in it, after 2.4.1"},
		"others try a later one":           {"2.3.0 2.4.1 2.3.0", "2.3.0 2.3.0 2.3.0", ""},
		"nothing on record, and others go": {"2.3.0 2.3.0 2.4.1", "- - -", "it runs Garage 2.3.0, after 2.4.1"},
		"nor with the others":              {"2.3.0 - -", "- - -", ""},
		"nothing on record, and the same":  {"2.4.0 2.4.1 2.3.0", "- - -", ""},
		"the others are all there is":      {"- 2.4.1 -", "- - -", "it runs a version of Garage that is not known"},
	} {
		w := three()
		w.runs(c.now, c.record)
		if got := w.older(w.Nodes[0]); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
		w.Nodes[0].Answers = false
		if got := w.older(w.Nodes[0]); got != "" {
			t.Errorf("%s, node unreachable: got %q, want no reason", name, got)
		}
	}
}

// The journal must contain everything that another leader needs to resume the step.
func TestJournal(t *testing.T) {
	w := three()
	w.outdate("a", "b", "c")
	w.Recover = "0"
	plan := Decide(*w, now)
	want := &v1beta2.StorageRollout{
		GarageNodeName: "a", GarageNodeUID: "node-a", GarageNodeID: string(id(0)), PreviousPodUID: "pod-a", WorkloadUID: "set-a",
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
	w.replaced("a")
	w.outdate("a")
	w.fail("a")
	w.node("a").Rendered, w.node("a").Workload.UID, w.Recover = Revision{"c3", "p3"}, "other", "1"
	want.PreviousPodUID, want.WorkloadUID, want.RetiredWorkloadUIDs = "new", "other", []string{"set-a"}
	want.DesiredConfigHash, want.DesiredPodSpecHash, want.RecoveryRequest = "c3", "p3", "1"
	as := w.Journal.DeepCopy()
	if diff := cmp.Diff(want, Decide(*w, now).Journal); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(as, w.Journal); diff != "" {
		t.Errorf("Decide modified its input: %s", diff)
	}
}

// A timed requeue is requested only while the cluster is healthy but not yet stable.
func TestWake(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		want   time.Duration
	}{
		"up to date":           {func(*World) {}, 0},
		"not yet observed":     {func(w *World) { w.outdate("a"); w.WholeSince = time.Time{} }, health.Apart},
		"healthy for a second": {func(w *World) { w.outdate("a"); w.WholeSince = now.Add(-time.Second) }, health.Apart - time.Second},
		"already stable":       {func(w *World) { w.outdate("a"); w.arbitrate(layoutPending); w.WholeSince = now.Add(-time.Hour) }, 0},
		"unhealthy":            {func(w *World) { w.outdate("a"); w.fail("b"); w.WholeSince = time.Time{} }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := three()
			c.change(w)
			if got := Decide(*w, now).Wake; got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
}

func TestUnmade(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		want   bool
	}{
		"all have a layout":            {func(*World) {}, false},
		"none has a layout":            {func(w *World) { w.unlay("a", "b", "c") }, true},
		"one has a layout":             {func(w *World) { w.unlay("a", "b") }, false},
		"only reachable node has none": {func(w *World) { w.unlay("a"); w.fail("b"); w.fail("c") }, true},
		"all unreachable":              {func(w *World) { w.fail("a"); w.fail("b"); w.fail("c") }, false},
	} {
		w := three()
		c.change(w)
		if got := w.unmade(); got != c.want {
			t.Errorf("%s: no layout yet is %t, want %t", name, got, c.want)
		}
	}
}

func TestAhead(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		want   string
	}{
		"all healthy":                  {func(*World) {}, ""},
		"peer down and up to date":     {func(w *World) { w.fail("b") }, ""},
		"peer ready and outdated":      {func(w *World) { w.outdate("b") }, ""},
		"peer down and outdated":       {func(w *World) { w.outdate("b"); w.fail("b") }, "b"},
		"peer without ID":              {func(w *World) { w.outdate("b"); w.fail("b"); w.node("b").ID = "" }, ""},
		"only the node itself is down": {func(w *World) { w.outdate("a"); w.fail("a") }, ""},
	} {
		w := three()
		c.change(w)
		if got := w.ahead(*w.node("a")); got != c.want {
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
func (w *World) arbitrate(state arbiter.State) {
	if w.Journal != nil {
		state.Replacing = w.Journal.GarageNodeName
	}
	w.Blocked = arbiter.Decide(state).Rollout
}
