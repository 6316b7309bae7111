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
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

var (
	now           = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	before, after = Revision{"c1", "p1"}, Revision{"c2", "p2"}
)

func id(i int) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(fmt.Sprintf("%02x", i+1), 32)) }

// three are nodes a, b and c that all run what is rendered and see each other.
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

// outdate has nodes run what was rendered before.
func (w *World) outdate(names ...string) {
	for _, name := range names {
		node := w.node(name)
		node.Workload.Revision, node.Workload.Rendered, node.Pod.Revision = before, false, before
	}
}

// fail has a node's process end: nobody hears of it.
func (w *World) fail(name string) {
	node := w.node(name)
	node.Answers, node.Seen, node.Current = false, false, false
	if node.Pod != nil {
		node.Pod.Ready = false
	}
	w.Members[strings.Index("abc", name)].Says = fact.Unknown[health.Says]("no answer")
}

// suspend has a person keep a node as it is.
func (w *World) suspend(name string) { w.node(name).Suspended = "suspended" }

// add has one more node, which never was anybody.
func (w *World) add(node Node) {
	node.Name, node.Rendered, node.Workload = "d", after, &Workload{Revision: after, Rendered: true}
	w.Nodes = append(w.Nodes, node)
}

// unlay has nodes know of no layout.
func (w *World) unlay(names ...string) {
	for _, name := range names {
		w.Members[strings.Index("abc", name)].Says = fact.Known(health.Says{})
	}
}

// choke has a node's process say nothing, although its port is open.
func (w *World) choke(name string) {
	w.fail(name)
	w.node(name).Pod.Ready, w.WholeSince = true, time.Time{}
}

// begun has the step for a node be written down.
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

// replaced has the step's old Pod be gone, and another one be there from the new template.
func (w *World) replaced(name string) {
	w.begun(name)
	w.node(name).Pod.UID = "new"
}

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		// want is "kind node", with "over" where that ends the step, or the names of gates, or what the new Pod has to show, or
		// nothing.
		want string
		// journal is what the status is to say of the Pod that goes; empty for no journal.
		journal string
	}{
		"all run it":                      {func(*World) {}, "", ""},
		"the first by name":               {func(w *World) { w.outdate("b", "c") }, "Replace b", "pod-b"},
		"a StatefulSet alone":             {func(w *World) { w.node("b").Workload.Rendered = false }, "Correct b", ""},
		"of the first node":               {func(w *World) { w.node("a").Workload.Rendered = false }, "Correct a", ""},
		"but not of one that is behind":   {func(w *World) { w.outdate("a"); w.node("b").Workload.Rendered = false }, "Correct b", ""},
		"one that was told to run no Pod": {func(w *World) { w.fail("b"); w.node("b").Pod, w.node("b").Workload.Rendered = nil, false }, "Correct b", ""},
		"and whose claim is gone": {func(w *World) {
			w.fail("b")
			w.node("b").Pod, w.node("b").Workload.Rendered, w.node("b").Claims = nil, false, "gone"
		}, "", ""},
		"a StatefulSet is missing": {func(w *World) { w.outdate("b"); w.node("b").Workload = nil }, "its StatefulSet does not exist yet", ""},
		"nothing runs it":          {func(w *World) { w.node("b").Workload, w.node("b").Pod = nil, nil }, "", ""},

		"a layout comes first":          {func(w *World) { w.outdate("b"); w.Layout = "first" }, GateLayout, ""},
		"or one that is not ours":       {func(w *World) { w.outdate("b"); w.Foreign = "staged" }, GateLayout, ""},
		"a claim would go":              {func(w *World) { w.outdate("b"); w.node("b").Claims = "gone" }, GateClaims, ""},
		"another one's claim":           {func(w *World) { w.outdate("b"); w.node("a").Claims = "gone" }, "Replace b", "pod-b"},
		"one is somebody else":          {func(w *World) { w.outdate("b"); w.node("c").Held = "another" }, GateIdentified, ""},
		"one has not said who it is":    {func(w *World) { w.outdate("b"); w.node("c").Current = false }, GateIdentified, ""},
		"nor the one itself":            {func(w *World) { w.outdate("b"); w.node("b").Current = false }, GateIdentified, ""},
		"a Pod is missing":              {func(w *World) { w.outdate("b"); w.node("c").Pod = nil }, GatePods, ""},
		"one that no machine has taken": {func(w *World) { w.outdate("b"); w.add(Node{Aside: true}) }, "Replace b", "pod-b"},
		"one that its machine cannot run goes last": {func(w *World) {
			w.outdate("b")
			w.add(Node{Aside: true, Blameless: true, Workload: &Workload{Revision: before}, Pod: &Pod{Revision: before}})
		}, "Replace b", "pod-b"},
		"or whose Pod waits for one": {func(w *World) { w.outdate("b"); w.add(Node{Aside: true, Pod: &Pod{Revision: after}}) }, "Replace b", "pod-b"},
		"but one that a machine has": {func(w *World) { w.outdate("b"); w.add(Node{Pod: &Pod{Revision: after}}) }, GateIdentified + " " + GatePods, ""},
		"before there is a layout":   {func(w *World) { w.outdate("b"); w.unlay("a", "b", "c"); w.Layout = "first"; w.fail("a") }, GateLayout + " " + GateIdentified + " " + GatePods + " " + GateWhole, ""},
		"and nobody else ever was anybody": {func(w *World) {
			w.outdate("b")
			w.unlay("a", "b", "c")
			w.Layout = "first"
			w.fail("a")
			w.node("a").ID, w.Members[0].ID = "", ""
		}, "Replace b", "pod-b"},
		"before there is a layout a claim would go": {func(w *World) { w.outdate("b"); w.unlay("a", "b", "c"); w.node("b").Claims = "gone" }, GateClaims, ""},
		"a Pod is leaving":                          {func(w *World) { w.outdate("b"); w.node("c").Pod.Leaving = true }, GatePods, ""},
		"a Pod is not ready":                        {func(w *World) { w.outdate("b"); w.node("c").Pod.Ready = false }, GatePods, ""},
		"one does not say":                          {func(w *World) { w.outdate("b"); w.Members[2].Says = fact.Unknown[health.Says]("no answer") }, GateWhole, ""},
		"nor one that only seems to run":            {func(w *World) { w.outdate("b"); w.choke("b") }, GateIdentified + " " + GateWhole, ""},
		"nor the one itself, of all":                {func(w *World) { w.outdate("b"); w.Members[1].Says = fact.Unknown[health.Says]("no answer") }, GateWhole, ""},
		"looked at once":                            {func(w *World) { w.outdate("b"); w.WholeSince = time.Time{} }, GateWhole, ""},
		"looked at twice, too soon":                 {func(w *World) { w.outdate("b"); w.WholeSince = now.Add(time.Millisecond - health.Apart) }, GateWhole, ""},
		"one is down, and not behind":               {func(w *World) { w.outdate("b"); w.fail("c") }, GateIdentified + " " + GatePods + " " + GateWhole, ""},

		"one that is down goes first":           {func(w *World) { w.outdate("a", "b", "c"); w.fail("c") }, "Replace c", "pod-c"},
		"however many are":                      {func(w *World) { w.outdate("a", "b", "c"); w.fail("b"); w.fail("c"); w.Layout = "first" }, "Replace b", "pod-b"},
		"if its claims stay":                    {func(w *World) { w.outdate("c"); w.fail("c"); w.node("c").Claims = "gone" }, GateClaims, ""},
		"one that another sees is not down":     {func(w *World) { w.outdate("c"); w.fail("c"); w.node("c").Seen, w.Layout = true, "first" }, GateLayout, ""},
		"nor one that answers":                  {func(w *World) { w.outdate("c"); w.fail("c"); w.node("c").Answers, w.Layout = true, "first" }, GateLayout, ""},
		"nor one that is ready":                 {func(w *World) { w.outdate("a", "c"); w.fail("c"); w.node("c").Pod.Ready = true }, GateIdentified + " " + GateWhole, ""},
		"also during a drain":                   {func(w *World) { w.outdate("a", "b", "c"); w.fail("c"); w.Drained = "one is being taken away" }, "Replace c", "pod-c"},
		"in which nobody that is up has a turn": {func(w *World) { w.outdate("b"); w.Drained = "one is being taken away" }, GateLayout, ""},
		"one without a Pod is down":             {func(w *World) { w.outdate("c"); w.fail("c"); w.node("c").Pod = nil }, "Replace c", NoPod},
		"one that is not ready goes first":      {func(w *World) { w.outdate("a", "b"); w.node("b").Pod.Ready = false }, "Replace b", "pod-b"},
		"one not ready waits for others":        {func(w *World) { w.outdate("a"); w.node("a").Pod.Ready = false; w.WholeSince = time.Time{} }, "Replace a", "pod-a"},
		"and not for itself":                    {func(w *World) { w.outdate("a"); w.fail("a"); w.node("a").Seen = true }, "Replace a", "pod-a"},
		"but for all others":                    {func(w *World) { w.outdate("a"); w.node("a").Pod.Ready = false; w.fail("b") }, GateIdentified + " " + GatePods + " " + GateWhole, ""},
		"one that never was anybody is first": {func(w *World) {
			w.outdate("a", "b", "c")
			w.fail("a")
			w.fail("b")
			w.node("b").ID = ""
			w.node("b").Claims = "gone"
		}, "Replace b", ""},
		"without a Pod it is written":  {func(w *World) { w.outdate("b"); w.fail("b"); w.node("b").ID = ""; w.node("b").Pod = nil }, "Correct b", ""},
		"one that just says who it is": {func(w *World) { w.outdate("a"); w.node("a").ID = ""; w.node("a").Current = false }, GateIdentified, ""},

		"the one is suspended":             {func(w *World) { w.outdate("b"); w.suspend("b") }, GateSuspended, ""},
		"which holds no other":             {func(w *World) { w.outdate("a", "b"); w.suspend("a") }, "Replace b", "pod-b"},
		"but by what it lacks":             {func(w *World) { w.outdate("a", "b"); w.suspend("a"); w.fail("a") }, GateIdentified + " " + GatePods + " " + GateWhole, ""},
		"nor is it new while it is down":   {func(w *World) { w.outdate("b"); w.suspend("b"); w.fail("b") }, GateSuspended, ""},
		"nor when it never was anybody":    {func(w *World) { w.outdate("b"); w.suspend("b"); w.fail("b"); w.node("b").ID = "" }, GateSuspended, ""},
		"nor is its StatefulSet written":   {func(w *World) { w.node("b").Workload.Rendered = false; w.suspend("b") }, "", ""},
		"suspended before its Pod is gone": {func(w *World) { w.outdate("a", "b"); w.begun("b"); w.suspend("b") }, "TakeBack b over", "pod-b"},
		"and after the spec was put back":  {func(w *World) { w.begun("b"); w.node("b").Workload.Rendered = false; w.suspend("b") }, "TakeBack b over", "pod-b"},
		"suspended when it is back":        {func(w *World) { w.replaced("b"); w.suspend("b") }, "Release b over", "pod-b"},
		"with a new Pod that is behind":    {func(w *World) { w.replaced("b"); w.outdate("b"); w.suspend("b") }, GateSuspended, "pod-b"},
		"with no Pod, and no template":     {func(w *World) { w.outdate("b"); w.begun("b"); w.node("b").Pod = nil; w.suspend("b") }, "suspended", "pod-b"},
		"with no Pod, and a template":      {func(w *World) { w.begun("b"); w.fail("b"); w.node("b").Pod = nil; w.suspend("b") }, "its StatefulSet has not made the new Pod yet", "pod-b"},
		"nobody waits for its turn":        {func(w *World) { w.replaced("b"); w.outdate("c"); w.fail("c"); w.suspend("c") }, "c does not say: no answer", "pod-b"},

		"it goes on with the one":               {func(w *World) { w.outdate("a", "b"); w.begun("b") }, "Replace b", "pod-b"},
		"when a gate is open":                   {func(w *World) { w.outdate("b"); w.begun("b"); w.fail("c") }, GateIdentified + " " + GatePods + " " + GateWhole, "pod-b"},
		"the layout waits for it":               {func(w *World) { w.outdate("b"); w.begun("b"); w.Layout = "first" }, "Replace b", "pod-b"},
		"but not what is staged already":        {func(w *World) { w.outdate("b"); w.begun("b"); w.Foreign = "staged" }, GateLayout, "pod-b"},
		"it stops":                              {func(w *World) { w.outdate("b"); w.begun("b"); w.node("b").Pod.Leaving = true }, "its Pod is stopping", "pod-b"},
		"it has stopped":                        {func(w *World) { w.begun("b"); w.fail("b"); w.node("b").Pod = nil }, "its StatefulSet has not made the new Pod yet", "pod-b"},
		"the template was not written":          {func(w *World) { w.outdate("b"); w.begun("b"); w.node("b").Pod = nil }, "Replace b", "pod-b"},
		"its StatefulSet is gone":               {func(w *World) { w.begun("b"); w.node("b").Workload = nil }, "its StatefulSet does not exist", "pod-b"},
		"the GarageNode is gone":                {func(w *World) { w.begun("b"); w.node("b").UID = "other" }, "Release b over", "pod-b"},
		"the spec was put back":                 {func(w *World) { w.begun("b") }, "TakeBack b over", "pod-b"},
		"after the template was written":        {func(w *World) { w.begun("b"); w.node("b").Workload.Rendered = false }, "Correct b", "pod-b"},
		"which a drain waits for":               {func(w *World) { w.begun("b"); w.fail("b"); w.Drained = "one is to be taken away" }, "Replace b", "pod-b"},
		"with a Pod that is down":               {func(w *World) { w.begun("b"); w.fail("b") }, "Replace b", "pod-b"},
		"it is back":                            {func(w *World) { w.replaced("b") }, "Release b over", "pod-b"},
		"it is not ready":                       {func(w *World) { w.replaced("b"); w.node("b").Pod.Ready, w.node("b").Pod.Why = false, "no image" }, "its new Pod is not ready: no image", "pod-b"},
		"it does not answer":                    {func(w *World) { w.replaced("b"); w.node("b").Answers = false }, "its new Pod has not said who it is", "pod-b"},
		"it has not said who it is":             {func(w *World) { w.replaced("b"); w.node("b").Current = false }, "its new Pod has not said who it is", "pod-b"},
		"it is somebody else":                   {func(w *World) { w.replaced("b"); w.node("b").Held = "its disk is another one" }, "its disk is another one", "pod-b"},
		"the store is not whole":                {func(w *World) { w.replaced("b"); w.fail("c") }, "c does not say: no answer", "pod-b"},
		"it was not sent what it missed":        {func(w *World) { w.replaced("b"); w.Missed = "a is sending what it missed" }, "a is sending what it missed", "pod-b"},
		"which is waited for by itself alone":   {func(w *World) { w.replaced("b"); w.outdate("b"); w.Missed = "a is sending" }, "Replace b", "new"},
		"and not while another has to come":     {func(w *World) { w.replaced("b"); w.outdate("c"); w.fail("c"); w.Missed = "a is sending" }, "Release b over", "pod-b"},
		"nor before there is a layout":          {func(w *World) { w.replaced("b"); w.unlay("a", "b", "c"); w.Missed = "a is sending" }, "Release b over", "pod-b"},
		"nor by the next one":                   {func(w *World) { w.outdate("b"); w.Missed = "a is sending" }, "Replace b", "pod-b"},
		"there is no layout yet":                {func(w *World) { w.replaced("b"); w.unlay("a", "b", "c") }, "Release b over", "pod-b"},
		"by the word of some":                   {func(w *World) { w.replaced("b"); w.unlay("a", "b") }, "a has no layout", "pod-b"},
		"others are down, and behind":           {func(w *World) { w.replaced("b"); w.outdate("c"); w.fail("c") }, "Release b over", "pod-b"},
		"others are behind":                     {func(w *World) { w.outdate("c"); w.replaced("b") }, "Release b over", "pod-b"},
		"its StatefulSet was edited":            {func(w *World) { w.replaced("b"); w.node("b").Workload.Rendered = false }, "its StatefulSet is not as it is to be", "pod-b"},
		"a corrected spec":                      {func(w *World) { w.replaced("b"); w.outdate("b"); w.fail("b") }, "Replace b", "new"},
		"while it runs":                         {func(w *World) { w.replaced("b"); w.outdate("b") }, "Replace b", "new"},
		"while it runs, and others do not":      {func(w *World) { w.replaced("b"); w.outdate("b"); w.fail("a") }, GateIdentified + " " + GatePods + " " + GateWhole, "pod-b"},
		"and the layout waits for it":           {func(w *World) { w.replaced("b"); w.outdate("b"); w.Layout = "first" }, "Replace b", "new"},
		"while it is ready and does not answer": {func(w *World) { w.replaced("b"); w.outdate("b"); w.choke("b") }, "Replace b", "new"},
		"as was written down":                   {func(w *World) { w.begun("b"); w.outdate("b"); w.choke("b") }, "Replace b", "pod-b"},
		"but not while another does not either": {func(w *World) { w.replaced("b"); w.outdate("b"); w.choke("b"); w.choke("c") }, GateIdentified + " " + GateWhole, "pod-b"},
		"and they wait for it":                  {func(w *World) { w.replaced("b"); w.outdate("a", "b"); w.fail("a") }, "Release b over", "pod-b"},
		"before its Pod is gone":                {func(w *World) { w.begun("b"); w.outdate("a", "b"); w.fail("a") }, "TakeBack b over", "pod-b"},
		"not while it is down itself":           {func(w *World) { w.replaced("b"); w.outdate("a", "b"); w.fail("a"); w.fail("b") }, "Replace b", "new"},
		"it is to be made once more":            {func(w *World) { w.replaced("b"); w.fail("b"); w.Recover = "1" }, "Replace b", "new"},
		"but not for the same order":            {func(w *World) { w.replaced("b"); w.fail("b"); w.Recover = "1"; w.Journal.RecoveryRequest = "1" }, "its new Pod is not ready", "pod-b"},
		"nor while it runs":                     {func(w *World) { w.replaced("b"); w.Recover = "1" }, "Release b over", "pod-b"},
		"its StatefulSet was replaced":          {func(w *World) { w.replaced("b"); w.node("b").Workload.UID, w.node("b").Pod.Owner = "other", "other" }, "Release b over", "pod-b"},
		"and its Pod is that of the one before": {func(w *World) { w.replaced("b"); w.node("b").Workload.UID = "other" }, "its Pod is that of a StatefulSet that is gone", "pod-b"},
		"it runs an earlier minor version": {func(w *World) { w.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1"); w.replaced("b") },
			"it runs Garage 2.3.0, after 2.4.1 (a runs 2.4.1, c runs 2.4.1): a store cannot go back", "pod-b"},
		"which nobody who is down makes good": {func(w *World) {
			w.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1")
			w.replaced("b")
			w.outdate("c")
			w.fail("c")
		}, "it runs Garage 2.3.0, after 2.4.1", "pod-b"},
		"and a corrected image does":     {func(w *World) { w.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1"); w.replaced("b"); w.outdate("b") }, "Replace b", "new"},
		"it runs a later minor version":  {func(w *World) { w.runs("2.3.0 2.4.1 2.3.0", "2.3.0 2.3.0 2.3.0"); w.replaced("b") }, "Release b over", "pod-b"},
		"it runs an earlier one at last": {func(w *World) { w.outdate("a", "b"); w.runs("2.4.1 2.3.0 2.4.1", "2.4.1 2.4.1 2.4.1") }, "Replace b", "pod-b"},
		"too often": {func(w *World) {
			w.replaced("b")
			w.node("b").Workload.UID = "other"
			for i := range MaxRetired {
				w.Journal.RetiredWorkloadUIDs = append(w.Journal.RetiredWorkloadUIDs, fmt.Sprint(i))
			}
		}, "its StatefulSet was replaced 32 times in one step, and more are not kept apart", "pod-b"},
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
				t.Errorf("lags %t, want %t", plan.Lags, lags)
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

// runs has the nodes run these versions, and have these on record; "-" is none.
func (w *World) runs(now, record string) {
	of := func(words string, i int) fact.Fact[adminapi.Version] {
		return adminapi.ParseVersion(strings.Fields(words)[i])
	}
	for i := range w.Nodes {
		w.Nodes[i].Runs, w.Nodes[i].Ran = of(now, i), of(record, i)
	}
}

// Only what goes back is older; what has always been so, or is new, is not.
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
			t.Errorf("%s, and it does not answer: %q", name, got)
		}
	}
}

// The journal says all that a person or a second controller has to know of the step.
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
	// A corrected spec, another StatefulSet and an order are written down with the Pod that goes for them.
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
		t.Errorf("the World was changed: %s", diff)
	}
}

// Time alone is waited for only where nothing else has to come first.
func TestWake(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		want   time.Duration
	}{
		"nothing to do":     {func(*World) {}, 0},
		"not looked at yet": {func(w *World) { w.outdate("a"); w.WholeSince = time.Time{} }, health.Apart},
		"a second ago":      {func(w *World) { w.outdate("a"); w.WholeSince = now.Add(-time.Second) }, health.Apart - time.Second},
		"long ago":          {func(w *World) { w.outdate("a"); w.Layout = "first"; w.WholeSince = now.Add(-time.Hour) }, 0},
		"not whole":         {func(w *World) { w.outdate("a"); w.fail("b"); w.WholeSince = time.Time{} }, 0},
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

// TestUnmade holds when the first layout is known not to be there: somebody says so, and nobody says otherwise.
func TestUnmade(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		want   bool
	}{
		"there is one":                  {func(*World) {}, false},
		"nobody knows of one":           {func(w *World) { w.unlay("a", "b", "c") }, true},
		"one knows of one":              {func(w *World) { w.unlay("a", "b") }, false},
		"one says that, others nothing": {func(w *World) { w.unlay("a"); w.fail("b"); w.fail("c") }, true},
		"nobody says anything":          {func(w *World) { w.fail("a"); w.fail("b"); w.fail("c") }, false},
	} {
		w := three()
		c.change(w)
		if got := w.unmade(); got != c.want {
			t.Errorf("%s: no layout yet is %t, want %t", name, got, c.want)
		}
	}
}

// TestAhead holds for whom a step does not wait: one that is known, does not serve, and waits for its own.
func TestAhead(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		want   string
	}{
		"all serve": {func(*World) {}, ""},
		"one does not serve, with what is rendered": {func(w *World) { w.fail("b") }, ""},
		"one serves, with what was before":          {func(w *World) { w.outdate("b") }, ""},
		"one does not serve, with what was before":  {func(w *World) { w.outdate("b"); w.fail("b") }, "b"},
		"it never was anybody":                      {func(w *World) { w.outdate("b"); w.fail("b"); w.node("b").ID = "" }, ""},
		"it is the node itself":                     {func(w *World) { w.outdate("a"); w.fail("a") }, ""},
	} {
		w := three()
		c.change(w)
		if got := w.ahead(*w.node("a")); got != c.want {
			t.Errorf("%s: %q is ahead, want %q", name, got, c.want)
		}
	}
}
