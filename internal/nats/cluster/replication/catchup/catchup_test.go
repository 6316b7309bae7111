package catchup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	orders = settled.Group{Account: "A", Stream: "orders"}
	start  = time.Unix(1e9, 0)
)

// A scene has a copy of orders to d, which a leads, and which b and c could lead.
type scene struct {
	cluster v1beta1.NatsCluster
	verdict settled.Verdict
}

func newScene() *scene {
	s := &scene{}
	s.verdict.Copies = settled.Copies{
		{Group: orders, Title: "orders", Server: "d", Leader: "a", Position: 627, Target: 1500, Sources: []string{"b", "c"}},
	}
	s.verdict.Replicas = map[settled.Group]replicas.Group{orders: {Size: 4, Replicas: make([]replicas.Replica, 4)}}
	return s
}

func dropsAReplica(s *scene) {
	s.verdict.Replicas[orders] = replicas.Group{Size: 3, Replicas: make([]replicas.Replica, 4)}
}

func evacuates(s *scene, verifiedAt time.Time) {
	dropsAReplica(s)
	s.cluster.Status.Removals = []v1beta1.RemovalStatus{
		{Name: "a", Phase: v1beta1.RemovalEvacuating, Since: metav1.NewTime(start)},
	}
	s.cluster.Status.Verification.Members = []common.MemberVerification{
		{Name: "c", Result: common.Verified, StartedAt: new(metav1.NewTime(verifiedAt))},
	}
}

func TestLeaderMovesOnlyWhenItIsSafeAndNothingAdvances(t *testing.T) {
	for name, c := range map[string]struct {
		// each changes the scene before every minute. want has the minute and the target of each move.
		each func(s *scene, minute uint64)
		want string
	}{
		"each server leads once": {each: func(*scene, uint64) {}, want: "2b 4c"},
		"clients write":          {each: func(s *scene, _ uint64) { s.verdict.Copies[0].Target += 99 }, want: "2b 4c"},
		"the copy advances":      {each: func(s *scene, _ uint64) { s.verdict.Copies[0].Position++ }, want: ""},
		"it is slower than the clients": {
			each: func(s *scene, _ uint64) {
				s.verdict.Copies[0].Position++
				s.verdict.Copies[0].Target += 99
			},
			want: "",
		},
		"it waits for another copy": {
			each: func(s *scene, minute uint64) {
				s.verdict.Copies = append(s.verdict.Copies[:1], settled.Copy{Server: "d", Position: minute, Target: 99})
			},
			want: "",
		},
		"short copies come first": {
			each: func(s *scene, minute uint64) {
				s.verdict.Copies = append(s.verdict.Copies[:1], settled.Copy{Title: fmt.Sprint(minute), Target: 99})
			},
			want: "",
		},
		"it begins long after another": {
			each: func(s *scene, minute uint64) {
				s.verdict.Copies = map[uint64]settled.Copies{0: {{Server: "b", Target: 1}}, 29: newScene().verdict.Copies}[minute]
			},
			want: "",
		},
		"no other replica is complete": {each: func(s *scene, _ uint64) { s.verdict.Copies[0].Sources = nil }, want: ""},
		"one is damaged": {
			each: func(s *scene, _ uint64) {
				s.cluster.Status.DamagedStreams = []v1beta1.DamagedStream{
					{GroupReference: orders, Reason: v1beta1.ReasonMessagesMissing, Intact: []string{"a", "c"}},
				}
			},
			want: "2c",
		},
		"a repair keeps the leader": {
			each: func(s *scene, _ uint64) {
				s.cluster.Status.Repair = &v1beta1.RepairStatus{
					Groups: []v1beta1.RepairedGroup{{GroupReference: orders, Keep: []string{"a"}}},
				}
			},
			want: "",
		},
		"a move drops a replica": {each: func(s *scene, _ uint64) { dropsAReplica(s) }, want: ""},
		"verified during the removal": {
			each: func(s *scene, _ uint64) { evacuates(s, start.Add(time.Second)) },
			want: "2c",
		},
		"verified before that removal ": {
			each: func(s *scene, _ uint64) { evacuates(s, start.Add(-time.Second)) },
			want: "",
		},
	} {
		var memory Memory
		var got []string
		s := newScene()
		for minute := range uint64(30) {
			c.each(s, minute)
			now := start.Add(time.Duration(minute) * time.Minute)
			for _, move := range memory.Decide(&s.cluster, s.verdict, now) {
				memory.record(move, now)
				got = append(got, fmt.Sprint(minute, move.To))
			}
		}

		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %q", name, got, c.want)
		}
	}
}
