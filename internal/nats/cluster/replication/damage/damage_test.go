package damage

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// snapshot has a stream that ends at 100, with a message count for each server, or 0 if that is silent.
func snapshot(cluster *v1beta1.NatsCluster, position uint64, counts ...uint64) observe.Snapshot {
	o := settled.Observation{JetStream: true}
	names := []string{"a", "b", "c"}
	var servers observe.Servers
	for i, name := range names {
		meta := settled.Report{
			Raft: true, Leader: "a", Replicas: 3, AccountName: "shop",
			Members: []settled.Member{{Name: "b", Current: true}, {Name: "c", Current: true}},
		}
		stream := meta
		consumer := meta
		stream.Group = settled.Group{Stream: "o"}
		stream.Contents = new(replicas.Sample(1, 100, counts[i]))
		consumer.Group = settled.Group{Stream: "o", Consumer: "c"}
		consumer.Position = position
		answer := fact.Known(settled.Answer{JetStreamUp: true, Reports: []settled.Report{meta, stream, consumer}})
		if counts[i] == 0 {
			answer = fact.Unknown[settled.Answer]("silent")
		}
		o.Servers = append(o.Servers, settled.Server{Name: name, Answer: answer})
		servers = append(servers, observe.Server{Name: name, StatefulSet: &appsv1.StatefulSet{}})
	}
	return observe.Snapshot{Cluster: cluster, Servers: fact.Known(servers), Settled: settled.Judge(o)}
}

func TestOnlyLastingDamageIsReportedAndOnlyEvidenceClearsIt(t *testing.T) {
	g := gomega.NewWithT(t)
	cluster := &v1beta1.NatsCluster{}
	tracker := &Tracker{}
	now := time.Unix(1, 0)
	poll := func(position uint64, counts ...uint64) []v1beta1.DamagedStream {
		now = now.Add(confirmTime)
		cluster.Status.DamagedStreams = tracker.Observe(snapshot(cluster, position, counts...), now).Streams
		return cluster.Status.DamagedStreams
	}

	for _, count := range []uint64{80, 100, 80, 90, 80} {
		g.Expect(poll(100, 100, count, 100)).To(gomega.BeEmpty())
	}
	g.Expect(CheckRemoval(cluster, snapshot(cluster, 0, 100, 80, 100).Settled, "a").Gate).To(gomega.Equal(GateCompared))

	reported := poll(100, 100, 80, 100)
	g.Expect(reported).To(gomega.ConsistOf(gomega.HaveField("Message", gomega.ContainSubstring("b had 80 messages"))))
	for _, counts := range [][]uint64{{100, 70, 100}, {100, 0, 100}, {100, 80, 0}, {100, 80, 0}, {0, 80, 0}, {0, 0, 0}} {
		g.Expect(poll(100, counts...)).To(gomega.Equal(reported), "%v", counts)
	}

	burst := snapshot(cluster, 0, 100, 80, 100)
	stream := burst.Settled.Replicas[reported[0].GroupReference]
	for i, r := range stream.Replicas {
		stream.Replicas[i].Contents = replicas.Sample(1, 100, r.Messages.Max-50).Join(r.Contents)
	}
	stream.Finding = stream.Compare()

	burst.Settled.Replicas[reported[0].GroupReference] = stream
	g.Expect(stream.Agrees()).To(gomega.BeTrue())
	g.Expect(tracker.Observe(burst, now).Streams).To(gomega.Equal(reported))
	g.Expect(poll(101, 100, 100, 100)).To(gomega.BeEmpty())
	g.Expect(poll(101, 100, 100, 100)).To(gomega.ConsistOf(gomega.HaveField("Reason", v1beta1.ReasonConsumerAhead)))
	g.Expect(poll(100, 100, 100, 100)).To(gomega.BeEmpty())
}

func TestChoiceAllowsReplacingOnlyTheOtherSide(t *testing.T) {
	g := gomega.NewWithT(t)
	cluster := &v1beta1.NatsCluster{}
	verdict := snapshot(cluster, 0, 50, 40, 50).Settled
	id := settled.Group{Stream: "o"}
	d := entry(id, verdict.Replicas[id], time.Time{})
	d.Suspected = nil

	cluster.Status.DamagedStreams = []v1beta1.DamagedStream{d}
	g.Expect(CheckRemoval(cluster, verdict, "b").Gate).To(gomega.Equal(GateRepaired))

	cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptKeptReplica: d.ID + ":a"}
	g.Expect(CheckRemoval(cluster, verdict, "b").Blocks()).To(gomega.BeFalse())
	g.Expect(CheckRemoval(cluster, verdict, "c").Blocks()).To(gomega.BeTrue())

	misled := Result{Streams: cluster.Status.DamagedStreams, Misled: []settled.Group{{Stream: "o", Consumer: "x"}}}
	g.Expect(misled.Waits(observe.Snapshot{Cluster: cluster}, nil)[0].Remedies).
		To(gomega.ContainElement(gomega.HaveField("Command", gomega.ContainElements("consumer", "step-down", "x"))))
}

func TestOnlyGroupsThatDamageKeepsLeaderlessAreExcused(t *testing.T) {
	for name, tc := range map[string]struct {
		group, reason string
		damaged       []string
		want          bool
	}{
		"no majority": {
			group:   "stream shop/o",
			reason:  v1beta1.ReasonReplicasDiverged,
			damaged: []string{"a", "b"},
			want:    true,
		},
		"its consumer": {
			group:   "consumer shop/o/c",
			reason:  v1beta1.ReasonReplicasDiverged,
			damaged: []string{"a", "b"},
			want:    true,
		},
		"another stream": {
			group:   "stream shop/oo",
			reason:  v1beta1.ReasonReplicasDiverged,
			damaged: []string{"a", "b"},
			want:    false,
		},
		"a majority elects": {
			group:   "stream shop/o",
			reason:  v1beta1.ReasonReplicasDiverged,
			damaged: []string{"a"},
			want:    false,
		},
		"holes still vote": {
			group:   "stream shop/o",
			reason:  v1beta1.ReasonReplicasDiffer,
			damaged: []string{"a", "b"},
			want:    false,
		},
	} {
		verdict := snapshot(nil, 0, 100, 100, 100).Settled
		verdict.Groups = []settled.Unsettled{
			{Group: tc.group, Reason: v1beta1.ReasonGroupsLeaderless, Servers: []string{"a", "b", "c"}},
		}

		d := v1beta1.DamagedStream{GroupReference: settled.Group{Stream: "o"}, Reason: tc.reason, Damaged: tc.damaged}
		if verdict.Excusing([]v1beta1.DamagedStream{d}).SettledExcept(func(string) bool { return false }) != tc.want {
			t.Errorf("%s: want %t", name, tc.want)
		}
	}
}

func TestDamagedConsumerBlocksOnlyTheLastReadyServer(t *testing.T) {
	g := gomega.NewWithT(t)
	snap := snapshot(&v1beta1.NatsCluster{}, 0, 100, 100, 100)
	snap.Cluster.Status.DamagedStreams = []v1beta1.DamagedStream{{
		GroupReference: settled.Group{Stream: "o", Consumer: "c"}, Reason: v1beta1.ReasonReplicasDiverged,
		Damaged: []string{"b", "c"}, Intact: []string{"a"},
	}}
	servers := snap.Known()
	pod := &corev1.Pod{}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	servers[0].Pod = pod
	for i, want := range []wait.Gate{observe.GateReady, {}, {}} {
		servers[i].StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		g.Expect(CheckStop(snap, servers[i]).Gate).To(gomega.Equal(want))
	}
}
