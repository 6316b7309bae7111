package commands

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

var (
	before = metav1.NewTime(time.Date(2026, 11, 30, 11, 0, 0, 0, time.UTC))
	now    = time.Date(2026, 11, 30, 12, 0, 0, 500, time.UTC)
	peer   = strings.Repeat("ab", 32) + "@[fd00::1]:3901"
)

// begun returns the status of an operation that started earlier.
func begun(kind, value string, changes ...func(*v1beta2.LastOperation)) *v1beta2.LastOperation {
	last := &v1beta2.LastOperation{Type: kind, Value: &value, TriggeredAt: before}
	for _, change := range changes {
		change(last)
	}
	return last
}

func ended(why string) func(*v1beta2.LastOperation) {
	return func(l *v1beta2.LastOperation) {
		l.Succeeded = new(why == "")
		l.Error = why
	}
}

func consumed(l *v1beta2.LastOperation) { l.Consumed = new(true) }

func hashed(l *v1beta2.LastOperation) { l.Hash = "h1" }

// show summarizes a plan in one line.
func show(plan Plan) string {
	if plan.Last == nil {
		return string(plan.Step)
	}
	text := fmt.Sprintf("%s %s=%s", plan.Step, plan.Last.Type, *plan.Last.Value)
	if plan.Last.Hash != "" {
		text += " on " + plan.Last.Hash
	}
	if plan.Last.TriggeredAt.Time.Equal(now.Truncate(time.Second)) {
		text += " begins"
	}
	if plan.Last.Succeeded != nil {
		text += fmt.Sprintf(" ended %t", *plan.Last.Succeeded)
	}
	if plan.Last.Consumed != nil {
		text += " consumed"
	}
	if plan.Last.Error != "" {
		text += ": " + plan.Last.Error
	}
	return strings.TrimSpace(text)
}

func TestDecide(t *testing.T) {
	const (
		broken = "the operator was interrupted, so the operation may have run on only some nodes; " +
			"check them and set the annotation again if needed"
		oneOf = "the value must be one of "
	)
	silent := []Member{{Name: "a"}, {Name: "b", Unavailable: "no answer"}}
	allDown := []Member{{Name: "b", Unavailable: "no answer"}}

	for name, c := range map[string]struct {
		annotations map[string]string
		last        *v1beta2.LastOperation
		members     []Member
		draining    []string
		mode        string
		verdict     layout.Verdict
		want        string
	}{
		"no request":            {annotations: map[string]string{"example.com/x": "true", "allow-missing-data": "3"}},
		"last request consumed": {last: begun("trigger-repair", "Blocks", ended(""), consumed)},
		"a repair": {
			annotations: map[string]string{"trigger-repair": "Blocks"}, want: "Execute trigger-repair=Blocks begins",
		},
		"repeated request": {
			annotations: map[string]string{"trigger-repair": "Blocks"},
			last:        begun("trigger-repair", "Blocks", ended(""), consumed), want: "Execute trigger-repair=Blocks begins",
		},
		"a snapshot": {
			annotations: map[string]string{"trigger-snapshot": "true"}, want: "Execute trigger-snapshot=true begins",
		},
		"a scrub": {annotations: map[string]string{"scrub-command": "pause"}, want: "Execute scrub-command=pause begins"},
		"a connection": {
			annotations: map[string]string{"connect-nodes": peer}, want: "Execute connect-nodes=" + peer + " begins",
		},
		"several requests": {
			annotations: map[string]string{"scrub-command": "pause", "trigger-repair": "Tables"},
			want:        "Execute trigger-repair=Tables begins",
		},
		"started request has priority": {
			annotations: map[string]string{"scrub-command": "pause", "trigger-repair": "Tables"},
			last:        begun("scrub-command", "pause"), want: "Execute scrub-command=pause",
		},

		"an unknown repair": {
			annotations: map[string]string{"trigger-repair": "ClearResyncQueue"},
			want: "Consume trigger-repair=ClearResyncQueue begins ended false: " + oneOf +
				"Tables, Blocks, Versions, MultipartUploads, BlockRefs, BlockRc, Rebalance, Aliases",
		},
		"an unknown scrub": {
			annotations: map[string]string{"scrub-command": "stop"},
			want:        "Consume scrub-command=stop begins ended false: " + oneOf + "start, pause, resume, cancel",
		},
		"invalid snapshot value": {
			annotations: map[string]string{"trigger-snapshot": "yes"},
			want:        "Consume trigger-snapshot=yes begins ended false: the value must be true",
		},
		"invalid revert value": {
			annotations: map[string]string{"revert-layout": ""},
			want:        "Consume revert-layout= begins ended false: the value must be true",
		},
		"invalid skip value": {
			annotations: map[string]string{"skip-dead-nodes": "no"},
			want:        "Consume skip-dead-nodes=no begins ended false: the value must be true",
		},
		"non-numeric version": {
			annotations: map[string]string{"skip-dead-nodes": "true", "allow-missing-data": "true"},
			want: "Consume skip-dead-nodes=true, allow-missing-data true begins ended false: " +
				"the value of allow-missing-data must be a layout version, such as 5",
		},
		"version zero": {
			annotations: map[string]string{"skip-dead-nodes": "true", "allow-missing-data": "0"},
			want: "Consume skip-dead-nodes=true, allow-missing-data 0 begins ended false: " +
				"the value of allow-missing-data must be a layout version, such as 5",
		},

		"repair with an unreachable node": {
			annotations: map[string]string{"trigger-repair": "Blocks"}, members: silent,
			want: "Consume trigger-repair=Blocks begins ended false: all nodes must be reachable: b: no answer",
		},
		"connect with an unreachable node": {
			annotations: map[string]string{"connect-nodes": peer}, members: silent,
			want: "Execute connect-nodes=" + peer + " begins",
		},
		"connect with no reachable node": {
			annotations: map[string]string{"connect-nodes": peer}, members: allDown,
			want: "Consume connect-nodes=" + peer + " begins ended false: no node is reachable",
		},
		"no repair during a drain": {
			annotations: map[string]string{"trigger-repair": "Blocks"}, draining: []string{"a"},
			want: "Consume trigger-repair=Blocks begins ended false: " +
				"a is draining, and a manual repair would interfere; retry after the drain completes",
		},
		"scrub during a drain": {
			annotations: map[string]string{"scrub-command": "pause"}, draining: []string{"a"},
			want: "Execute scrub-command=pause begins",
		},

		"deleting repair in degraded mode": {
			annotations: map[string]string{"trigger-repair": "BlockRefs"}, mode: "it is degraded",
			want: "Consume trigger-repair=BlockRefs begins ended false: this repair could delete data that has not " +
				"reached every node: it is degraded",
		},
		"safe repair in degraded mode": {
			annotations: map[string]string{"trigger-repair": "BlockRc"}, mode: "it is degraded",
			want: "Execute trigger-repair=BlockRc begins",
		},
		"deleting repair in consistent mode": {
			annotations: map[string]string{"trigger-repair": "Versions"}, want: "Execute trigger-repair=Versions begins",
		},

		"finished": {
			annotations: map[string]string{"trigger-repair": "Blocks"}, last: begun("trigger-repair", "Blocks", ended("no")),
			want: "Consume trigger-repair=Blocks ended false: no",
		},
		"annotation removed": {
			last: begun("trigger-repair", "Blocks", ended("no")), want: "Record trigger-repair=Blocks ended false consumed: no",
		},
		"annotation value changed": {
			annotations: map[string]string{"trigger-repair": "Tables"}, last: begun("trigger-repair", "Blocks", ended("")),
			want: "Record trigger-repair=Blocks ended true consumed",
		},
		"annotation replaced": {
			annotations: map[string]string{"scrub-command": "start"}, last: begun("trigger-repair", "start", ended("")),
			want: "Record trigger-repair=start ended true consumed",
		},
		"a repair was interrupted": {
			annotations: map[string]string{"trigger-repair": "Blocks"}, last: begun("trigger-repair", "Blocks"),
			want: "Execute trigger-repair=Blocks",
		},
		"interrupted with an unreachable node": {
			annotations: map[string]string{"trigger-repair": "Blocks"}, last: begun("trigger-repair", "Blocks"), members: silent,
			want: "Consume trigger-repair=Blocks ended false: the operator was interrupted and cannot resume the " +
				"operation: all nodes must be reachable: b: no answer",
		},
		"a snapshot was interrupted": {
			annotations: map[string]string{"trigger-snapshot": "true"}, last: begun("trigger-snapshot", "true"),
			want: "Consume trigger-snapshot=true ended false: " + broken,
		},
		"annotation removed early": {
			last: begun("trigger-repair", "Blocks"),
			want: "Record trigger-repair=Blocks ended false consumed: the annotation trigger-repair was removed or " +
				"changed before the operation finished",
		},

		"layout request accepted": {
			annotations: map[string]string{"revert-layout": "true"}, verdict: layout.Verdict{Hash: "h1"},
			want: "Record revert-layout=true on h1 begins",
		},
		"layout request ignores members": {
			annotations: map[string]string{"force-layout-apply": "true"}, members: allDown,
			verdict: layout.Verdict{Hash: "h1"}, want: "Record force-layout-apply=true on h1 begins",
		},
		"layout request refused": {
			annotations: map[string]string{"skip-dead-nodes": "true"}, verdict: layout.Verdict{Refused: "no"},
			want: "Consume skip-dead-nodes=true begins ended false: no",
		},
		"layout request already met": {
			annotations: map[string]string{"revert-layout": "true"}, verdict: layout.Verdict{Done: true},
			want: "Consume revert-layout=true begins ended true",
		},
		"layout request in progress": {
			annotations: map[string]string{"revert-layout": "true"}, last: begun("revert-layout", "true", hashed),
			verdict: layout.Verdict{Hash: "h1"}, want: "revert-layout=true on h1",
		},
		"layout request completed": {
			annotations: map[string]string{"revert-layout": "true"}, last: begun("revert-layout", "true", hashed),
			verdict: layout.Verdict{Done: true}, want: "Consume revert-layout=true on h1 ended true",
		},
		"layout request refused later": {
			annotations: map[string]string{"revert-layout": "true"}, last: begun("revert-layout", "true", hashed),
			verdict: layout.Verdict{Refused: "no"}, want: "Consume revert-layout=true on h1 ended false: no",
		},
		"skip with allow-missing-data": {
			annotations: map[string]string{"skip-dead-nodes": "true", "allow-missing-data": "5"},
			verdict:     layout.Verdict{Hash: "h1"},
			want:        "Record skip-dead-nodes=true, allow-missing-data 5 on h1 begins",
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := Input{
				Annotations: map[string]string{}, Last: c.last, Members: c.members, Draining: c.draining, Inconsistent: c.mode,
			}
			if in.Members == nil {
				in.Members = []Member{{Name: "a"}, {Name: "b"}}
			}
			for key, value := range c.annotations {
				in.Annotations[prefix+key] = value
			}

			in.Layout = func(request layout.Request) layout.Verdict {
				if c.last != nil && request.Hash != c.last.Hash {
					t.Errorf("evaluated with unexpected hash %q", request.Hash)
				}
				return c.verdict
			}

			was := c.last.DeepCopy()
			if got := show(Decide(in, now)); got != c.want {
				t.Errorf("%s\nwant\n%s", got, c.want)
			}
			if diff := cmp.Diff(was, c.last); diff != "" {
				t.Errorf("Decide modified its input (-before +after):\n%s", diff)
			}
		})
	}
}

func TestPeers(t *testing.T) {
	for value, bad := range map[string]bool{
		peer: false, peer + ", " + strings.Repeat("0", 64) + "@host:1": false,
		"": true, peer + ",": true, "host:3901": true, strings.Repeat("A", 64) + "@host:1": true,
		strings.Repeat("a", 64) + "@host": true,
		strings.Repeat("a", 64) + "@:1":   true, strings.Repeat("a", 64) + "@host:0": true,
		strings.Repeat("a", 64) + "@host:65536": true, strings.Repeat("a", 64) + "@host:x": true,
		strings.Repeat(peer+",", maxPeers-1) + peer: false, strings.Repeat(peer+",", maxPeers) + peer: true,
	} {
		if request := parseConnect(value, nil); (request.Invalid != "") != bad {
			t.Errorf("%.100q: %s", value, request.Invalid)
		}
	}
	request := parseConnect(peer+" , x", nil)
	if request.Peers[0] != peer {
		t.Errorf("request.Peers[0] = %q, want %q", request.Peers[0], peer)
	}
	if request.Invalid != `"x" is not id@host:port, with 64 lower-case hexadecimal digits before the @` {
		t.Errorf("request.Invalid = %q, want %q",
			request.Invalid, `"x" is not id@host:port, with 64 lower-case hexadecimal digits before the @`)
	}
}

func TestLayoutRequest(t *testing.T) {
	annotations := map[string]string{
		v1beta2.AnnotationSkipDeadNodes: "true", v1beta2.AnnotationAllowMissingData: "5",
		v1beta2.AnnotationScrubCommand: "start",
	}
	const value = "true, allow-missing-data 5"

	for name, c := range map[string]struct {
		last *v1beta2.LastOperation
		want *layout.Request
	}{
		"begun": {
			last: begun("skip-dead-nodes", value, hashed),
			want: &layout.Request{Kind: layout.RequestSkip, AllowMissing: 5, Hash: "h1"},
		},
		"no operation":       {last: nil, want: nil},
		"no hash":            {last: begun("skip-dead-nodes", value), want: nil},
		"ended":              {last: begun("skip-dead-nodes", value, hashed, ended("")), want: nil},
		"consumed":           {last: begun("skip-dead-nodes", value, hashed, consumed), want: nil},
		"another version":    {last: begun("skip-dead-nodes", "true, allow-missing-data 4", hashed), want: nil},
		"other operation":    {last: begun("scrub-command", "start", hashed), want: nil},
		"annotation removed": {last: begun("revert-layout", "true", hashed), want: nil},
	} {
		if diff := cmp.Diff(c.want, LayoutRequest(annotations, c.last)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}

	if LayoutRequest(nil, begun("revert-layout", "true", hashed)) != nil {
		t.Error("got a request without an annotation")
	}
}

func TestMayReturn(t *testing.T) {
	id := adminapi.NodeID(strings.Repeat("ab", 32))
	node := func(changes ...func(*observe.Node)) observe.Node {
		n := observe.Node{
			GarageNode: &v1beta1.GarageNode{
				Spec: v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{}}, Status: v1beta1.GarageNodeStatus{NodeID: string(id)},
			},
		}
		for _, change := range changes {
			change(&n)
		}
		return n
	}

	pod := func(n *observe.Node) { n.Pod = &corev1.Pod{} }
	gone := fact.Unknown[observe.Process]("no answer")
	for name, c := range map[string]struct {
		node observe.Node
		said fact.Fact[observe.Process]
		want string
	}{
		"no Pod or PVC":        {node: node(), said: gone, want: ""},
		"with a Pod":           {node: node(pod), said: gone, want: "its Pod still exists"},
		"with its own process": {node: node(pod), said: fact.Known(observe.Process{ID: id}), want: "its Pod still exists"},
		"with another ID":      {node: node(pod), said: fact.Known(observe.Process{ID: "other"}), want: ""},
		"with PVCs": {
			node: node(func(n *observe.Node) { n.PVCs = make([]corev1.PersistentVolumeClaim, 1) }),
			said: gone,
			want: "its PVCs still exist",
		},
		"with existingClaim": {
			node: node(func(n *observe.Node) { n.GarageNode.Spec.Storage.Metadata.ExistingClaim = "x" }),
			said: gone,
			want: "its PVC is managed by the user",
		},
		"without storage spec": {
			node: node(func(n *observe.Node) { n.GarageNode.Spec.Storage = nil }),
			said: gone,
			want: "",
		},
		"external": {
			node: node(func(n *observe.Node) { n.GarageNode.Spec.External = &v1beta1.ExternalNode{} }),
			said: gone,
			want: "it is an external node",
		},
	} {
		if got := WhyMayReturn(c.node, c.said); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
