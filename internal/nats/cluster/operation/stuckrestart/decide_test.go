package stuckrestart

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// state has two servers that have not loaded a stream.
type state struct {
	cluster   v1beta1.NatsCluster
	servers   [2]observe.Server
	processes [2]settled.ServerFacts
	verdict   settled.Verdict
	volumes   Volumes
}

const gibibyte = 1 << 30

// afterFullDisk makes the first server report a write error, on a volume with the given space. The other is healthy.
func afterFullDisk(size, free uint64, changes ...func(*state)) func(*state) {
	return func(s *state) {
		s.processes[0].Health = settled.Health{WriteFailed: true, Problem: "write error: no space left on device"}
		s.processes[1].Health = settled.Health{}
		for _, server := range s.servers {
			server.Pod.Status.ContainerStatuses[0].Ready = true
		}
		s.verdict = settled.Verdict{Known: true, WriteFailed: []string{"a"}}
		s.volumes = Volumes{"a": {Size: size, Free: free}}
		for _, change := range changes {
			change(s)
		}
	}
}

func withRoom(change func(*state)) func(*state) { return afterFullDisk(gibibyte, gibibyte, change) }

// withMemoryReplica gives the server that has had a full disk a replica in memory, and sets both servers' readiness.
func withMemoryReplica(isReady, isPeerReady bool) func(*state) {
	return withRoom(func(s *state) {
		s.processes[0].Memory.Used = 1
		s.servers[0].Pod.Status.ContainerStatuses[0].Ready = isReady
		s.servers[1].Pod.Status.ContainerStatuses[0].Ready = isPeerReady
	})
}

func inSupercluster(offline ...string) func(*state) {
	return func(s *state) {
		s.verdict.MetaMembers = []string{"a", "b", "c", "d", "e"}
		s.verdict.MetaOffline = offline
	}
}

func followingADamagedLeader(s *state) {
	stream := v1beta1.GroupReference{Account: "A", Stream: "S"}
	s.verdict.Replicas = map[settled.Group]replicas.Group{stream: {Leader: "b"}}
	s.cluster.Status.DamagedStreams = []v1beta1.DamagedStream{{
		GroupReference: stream, Reason: v1beta1.ReasonFilesDamaged, Damaged: []string{"b"}, Intact: []string{"a", "c"},
	}}
}

func startedOn(space agent.Space) func(*state) {
	return func(s *state) {
		s.processes[0].Health.Problem = "JetStream not enabled (10076)"
		s.volumes = Volumes{"a": space}
	}
}

// onErasedDisk makes both servers healthy. The status has noticed a change of the first one's disk, whose previous
// container started at the offset from the check of its disk.
func onErasedDisk(offset time.Duration, changes ...func(*state)) func(*state) {
	return withRoom(func(s *state) {
		s.processes[0].Health = settled.Health{}
		s.verdict = settled.Verdict{Known: true, Settled: true}
		s.cluster.Spec.Replicas = 3
		s.cluster.Status.Servers = []v1beta1.ServerStatus{{Name: "a", Disk: v1beta1.DiskStatus{ChangedAt: &metav1.Time{}}}}

		checkedAt := time.Unix(1e9, 0)
		check := corev1.ContainerStatus{Name: storecheck.Command}
		check.State.Terminated = &corev1.ContainerStateTerminated{
			FinishedAt: metav1.NewTime(checkedAt), Message: "disk=AAAAAAAAAAAAAAAA",
		}
		status := &s.servers[0].Pod.Status
		status.InitContainerStatuses = []corev1.ContainerStatus{check}
		status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			StartedAt: metav1.NewTime(checkedAt.Add(offset)),
		}

		for _, change := range changes {
			change(s)
		}
	})
}

// afterExit leaves the first server in a crash loop with the last output, while its peer is stopping.
func afterExit(output string, changes ...func(*state)) func(*state) {
	return func(s *state) {
		check := corev1.ContainerStatus{Name: storecheck.Command}
		check.State.Terminated = &corev1.ContainerStateTerminated{}
		nats := corev1.ContainerStatus{Name: observe.Container}
		nats.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			Message: output, FinishedAt: metav1.NewTime(time.Time{}.Add(startTime)),
		}

		s.servers[0].Pod.Status.InitContainerStatuses = []corev1.ContainerStatus{check}
		s.servers[0].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{nats}
		s.servers[1].Pod.DeletionTimestamp = &metav1.Time{}
		for _, change := range changes {
			change(s)
		}
	}
}

const otherDisk = "[FTL] Could not write pidfile: open /var/run/nats/nats.pid: no such file or directory"

func justChecked(s *state) {
	s.servers[0].Pod.Status.InitContainerStatuses[0].State.Terminated.FinishedAt.Time = time.Time{}.Add(time.Second)
}

func runningAgain(s *state) {
	s.servers[0].Pod.Status.ContainerStatuses[0].State.Running = &corev1.ContainerStateRunning{}
}

func newState() *state {
	s := &state{}
	for i, server := range []string{"a", "b"} {
		s.servers[i] = observe.Server{
			Name: server, PVC: &corev1.PersistentVolumeClaim{},
			StatefulSet: &appsv1.StatefulSet{
				Spec: appsv1.StatefulSetSpec{VolumeClaimTemplates: make([]corev1.PersistentVolumeClaim, 1)},
			},
			Pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "pod"}, Status: corev1.PodStatus{
				ContainerStatuses: []corev1.ContainerStatus{
					{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
				},
			}},
		}
		s.processes[i] = settled.ServerFacts{Uptime: time.Hour, Health: settled.Health{Problem: "group node missing"}}
	}
	return s
}

func (s *state) snapshot() observe.Snapshot {
	s.verdict.Servers = map[string]settled.ServerFacts{"a": s.processes[0], "b": s.processes[1]}
	return observe.Snapshot{
		Cluster: &s.cluster, Servers: fact.Known(observe.Servers(s.servers[:])), Settled: s.verdict,
		Disks: observe.JournalledDisks(&s.cluster),
	}
}

func recorded(uid string) func(*state) {
	return func(s *state) {
		s.servers[0].StatefulSet.Annotations = map[string]string{v1beta1.AnnotationRecoveryRestart: uid}
	}
}

func TestDecideUnchecked(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*state)
		want   string
	}{
		"another disk":                  {change: afterExit(otherDisk), want: "a"},
		"after another restart":         {change: afterExit(otherDisk, recorded("earlier")), want: "a"},
		"the Pod is new":                {change: afterExit(otherDisk, justChecked), want: ""},
		"the checked disk has returned": {change: afterExit(otherDisk, runningAgain), want: ""},
		"another crash":                 {change: afterExit("panic: out of memory"), want: ""},
		"no crash":                      {change: func(*state) {}, want: ""},
	} {
		s := newState()
		test.change(s)

		if got := DecideUnchecked(s.snapshot()); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestDecide(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*state)
		want   string
	}{
		"lowest ordinal":        {change: func(*state) {}, want: "a"},
		"interrupted":           {change: recorded("pod"), want: "a"},
		"already restarted":     {change: recorded("earlier"), want: "b"},
		"account still missing": {change: func(s *state) { s.processes[0].Health.AccountMissing = true }, want: "b"},
		"catching up":           {change: func(s *state) { s.processes[0].Health.Problem = "catching up" }, want: "b"},
		"out of space": {
			change: func(s *state) { s.processes[0].Health.Problem = "JetStream not enabled (10076)" },
			want:   "a",
		},
		"serves clients": {
			change: func(s *state) { s.servers[0].Pod.Status.ContainerStatuses[0].Ready = true },
			want:   "b",
		},
		"no PVC": {
			change: func(s *state) { s.servers[0].StatefulSet.Spec.VolumeClaimTemplates = nil },
			want:   "b",
		},
		"sole memory stream": {
			change: func(s *state) { s.processes[0].InMemory = loss.Loss{loss.Whole("stream", "S")} },
			want:   "b",
		},
		"last memory replica": {change: func(s *state) { s.processes[0].Memory.Used = 1 }, want: "b"},
		"peer is starting":    {change: func(s *state) { s.processes[1].Uptime = time.Second }, want: ""},
		"peer has no Pod":     {change: func(s *state) { s.servers[1].Pod = nil }, want: ""},
		"peer is stopping":    {change: func(s *state) { s.servers[1].Pod.DeletionTimestamp = &metav1.Time{} }, want: ""},
		"paused":              {change: func(s *state) { s.cluster.Spec.Rollout.Paused = new(true) }, want: ""},

		"memory replica beside a serving peer": {change: withMemoryReplica(true, true), want: "a"},
		"the same on an unready server":        {change: withMemoryReplica(false, true), want: "a"},
		"the same beside an unready peer":      {change: withMemoryReplica(true, false), want: ""},
		"peer has just started":                {change: func(s *state) { s.processes[1].Uptime = startTime }, want: "a"},

		"started on a disk that is still full": {change: startedOn(agent.Space{Size: gibibyte, Free: 1 << 20}), want: "b"},
		"started on a disk that has space now": {
			change: startedOn(agent.Space{Size: gibibyte, Free: gibibyte / 2}),
			want:   "a",
		},
		"started, and the sidecar is silent": {change: startedOn(agent.Space{}), want: "b"},

		"crash on an erased disk": {change: onErasedDisk(0), want: "a"},
		"reboot on one":           {change: onErasedDisk(-time.Second), want: ""},
		"standalone on one":       {change: onErasedDisk(0, func(s *state) { s.cluster.Spec.Replicas = 1 }), want: ""},
		"crash once it has an ID": {
			change: onErasedDisk(0, func(s *state) { s.cluster.Status.Servers[0].Disk.ID = "new" }), want: "",
		},
		"crash while a peer is silent": {
			change: onErasedDisk(0, func(s *state) { s.verdict = settled.Verdict{Known: true, Silent: []string{"b"}} }),
			want:   "",
		},

		"a tenth is free":    {change: afterFullDisk(1000, 100), want: "a"},
		"less is free":       {change: afterFullDisk(1000, 99), want: ""},
		"a gibibyte is free": {change: afterFullDisk(100*gibibyte, gibibyte), want: "a"},
		"space is unknown":   {change: withRoom(func(s *state) { s.volumes = nil }), want: ""},
		"another write error": {
			change: withRoom(func(s *state) { s.processes[0].Health.Problem = "write error: EIO" }),
			want:   "",
		},
		"peer cannot write":    {change: withRoom(func(s *state) { s.verdict.WriteFailed = []string{"a", "b"} }), want: ""},
		"peer is not a member": {change: withRoom(func(s *state) { s.verdict.OutsideMeta = []string{"b"} }), want: ""},
		"remote peer is down":  {change: withRoom(inSupercluster("d")), want: "a"},
		"two of them are down": {change: withRoom(inSupercluster("d", "e")), want: ""},
		"half would be online": {
			change: withRoom(func(s *state) {
				s.verdict.MetaMembers = []string{"a", "b", "c", "d"}
				s.verdict.MetaOffline = []string{"d"}
			}),
			want: "",
		},
		"damaged leader":       {change: withRoom(followingADamagedLeader), want: ""},
		"peer is silent":       {change: withRoom(func(s *state) { s.verdict.Silent = []string{"b"} }), want: ""},
		"full after a restart": {change: withRoom(recorded("earlier")), want: ""},
		"full without a PVC": {
			change: withRoom(func(s *state) { s.servers[0].StatefulSet.Spec.VolumeClaimTemplates = nil }),
			want:   "",
		},
	} {
		s := newState()
		test.change(s)
		got := Decide(s.snapshot(), s.volumes)
		if got != test.want {
			t.Errorf("%s: restarts %q, want %q", name, got, test.want)
		}
	}
}

func TestRecordStaysUntilTheRestartHasHelped(t *testing.T) {
	for name, test := range map[string]struct {
		process settled.ServerFacts
		serves  bool
		want    bool
	}{
		"recovered":         {process: settled.ServerFacts{Uptime: probation}, serves: true, want: true},
		"runs for a minute": {process: settled.ServerFacts{Uptime: time.Minute}, serves: true, want: false},
		"just started":      {process: settled.ServerFacts{Uptime: probation - time.Second}, serves: true, want: false},
		"not ready":         {process: settled.ServerFacts{Uptime: probation}, serves: false, want: false},
		"full again": {
			process: settled.ServerFacts{Uptime: probation, Health: settled.Health{WriteFailed: true}},
			serves:  true,
			want:    false,
		},
		"health unknown": {
			process: settled.ServerFacts{Uptime: probation, Health: settled.Health{Unknown: true}},
			serves:  true,
			want:    false,
		},
	} {
		s := newState()
		s.processes[0] = test.process
		s.servers[0].Pod.Status.ContainerStatuses[0].Ready = test.serves
		if got := hasRecovered(s.snapshot(), s.servers[0]); got != test.want {
			t.Errorf("%s: recovered is %t, want %t", name, got, test.want)
		}
	}
}
