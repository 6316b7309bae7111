package nodecheck

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// raft returns a group of the members a, b, ... on the Nodes. "down" stands for an unavailable member elsewhere.
func raft(nodes ...string) redundancy.Group {
	var members []redundancy.Member
	for i, node := range nodes {
		name := string(rune('a' + i))
		members = append(members, redundancy.Member{Name: name, ID: name, Node: node, Unavailable: node == "down"})
	}
	return redundancy.Majority("data", members)
}

func unknown(group redundancy.Group) redundancy.Group {
	group.Unknown = "no reply"
	return group
}

func TestVerdict(t *testing.T) {
	type groups = []redundancy.Group
	for name, tc := range map[string]struct {
		clusters groups
		want     Verdict
		message  string
	}{
		"spread":            {clusters: groups{raft("n", "x", "y")}, want: Safe, message: "2 of 3"},
		"shared":            {clusters: groups{raft("n", "n", "y")}, want: Unsafe, message: "Loses quorum with 1 of 3"},
		"two replicas":      {clusters: groups{raft("n", "x")}, want: Unsafe, message: "1 of 2"},
		"peer down":         {clusters: groups{raft("n", "down", "y")}, want: Unsafe, message: "down or behind: b"},
		"only replica":      {clusters: groups{raft("n")}, want: Unsafe, message: "only replica"},
		"problem elsewhere": {clusters: groups{raft("down"), unknown(raft("x"))}, want: Safe, message: "no replicas"},
		"unknown is not safe": {
			clusters: groups{unknown(raft("n", "x", "y")), raft("n", "x", "y")},
			want:     Unknown,
			message:  "no reply",
		},
		"refused whatever the count": {
			clusters: groups{{Members: raft("n", "x", "y").Members, Replicas: 3, Quorum: 2, Refusal: "b is out of service"}},
			want:     Unsafe,
			message:  "out of service",
		},
		"unsafe beats unknown":  {clusters: groups{raft("n"), unknown(raft("n"))}, want: Unsafe},
		"remote members":        {clusters: groups{raft("n", "", "")}, want: Safe, message: "2 of 3"},
		"two sites on one Node": {clusters: groups{raft("n", "", ""), raft("", "n", "")}, want: Unsafe, message: "1 of 3"},
	} {
		var clusters []Cluster
		for _, group := range tc.clusters {
			clusters = append(clusters, Cluster{groups: groups{group}})
		}

		got := decide("n", clusters)
		if got.Verdict != tc.want || !strings.Contains(got.Clusters[0].Findings[0].Message, tc.message) {
			t.Errorf("%s: got %+v, want %s with %q", name, got, tc.want, tc.message)
		}
	}
}

func TestCephChecksEveryQuorum(t *testing.T) {
	var onNode []corev1.Pod
	for _, daemon := range []string{"mon", "mds", "mgr", "crashcollector"} {
		pod := corev1.Pod{Spec: corev1.PodSpec{RestartPolicy: corev1.RestartPolicyAlways}}
		pod.Name = daemon
		pod.Labels = map[string]string{"app": "rook-ceph-" + daemon, daemon: "a"}
		onNode = append(onNode, pod)
	}

	c := clustersOf(onNode)[0]
	var commands [][]string
	c.askCeph(onNode, func(command []string) error {
		commands = append(commands, command)
		return nil
	})

	if got := fmt.Sprint(c.Pods, commands); got != "[mon mds mgr] [[ceph mds ok-to-stop a] [ceph mon ok-to-stop a]]" {
		t.Errorf("got %q, want %q", got, "[mon mds mgr] [[ceph mds ok-to-stop a] [ceph mon ok-to-stop a]]")
	}
}

func TestCephChecksAllOSDsOfTheNodeTogether(t *testing.T) {
	onNode := make([]corev1.Pod, 2)
	for i := range onNode {
		onNode[i].Labels = map[string]string{"app": "rook-ceph-osd", rookapi.LabelOSD: fmt.Sprint(i)}
	}

	for want, reply := range map[Verdict]error{
		Safe: nil, Unsafe: errors.New("Error EBUSY: unsafe to stop osd(s)"), Unknown: errors.New("timed out"),
	} {
		var c Cluster
		var commands []string
		c.askCeph(onNode, func(command []string) error {
			commands = append(commands, command...)
			return reply
		})

		if got := decide("n", []Cluster{c}).Verdict; got != want || fmt.Sprint(commands) != "[ceph osd ok-to-stop 0 1]" {
			t.Errorf("%v gave %s, want %s", commands, got, want)
		}
	}
}

func TestMemberThatOnlyLacksDataKeepsTheQuorum(t *testing.T) {
	var c Cluster
	members := []redundancy.Member{{Node: "n"}, {Name: "b", Unavailable: true, Serving: true}, {}}
	c.evaluate("n", redundancy.Majority("data", members))
	if got := c.Findings[0]; got.Verdict != Unsafe || !strings.HasPrefix(got.Message, "Keeps the quorum") {
		t.Errorf("got %+v", got)
	}
}
