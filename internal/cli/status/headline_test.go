package status

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backup "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	nats "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// natsWith returns a healthy NatsCluster of three servers with 500 streams, after the edit.
func natsWith(t *testing.T, edit func(*nats.NatsClusterStatus)) []client.Object {
	t.Helper()
	return withLast(settledNATS(t, "Any", up, up, up), func(c *nats.NatsCluster) {
		c.Spec.JetStream = &nats.JetStream{VolumeClaimTemplate: &nats.VolumeClaimTemplate{}}
		c.Status.Endpoints.Client = "nats://demo.demo.svc:4222"
		c.Status.Verification.Members = []common.MemberVerification{{Name: "demo-0"}}
		c.Status.JetStream.StreamCount = 500
		for i := range nats.MaxStreamSummaries {
			c.Status.JetStream.Streams = append(c.Status.JetStream.Streams,
				nats.StreamSummary{Account: "$G", Name: fmt.Sprint("s", i), Bytes: 3 << 30, Replicas: 3, Leader: "demo-1"})
		}
		for i := range c.Status.Servers {
			c.Status.Servers[i].Storage = nats.StorageUsage{LimitBytes: 20 << 30, UsedPercent: 75}
		}
		edit(&c.Status)
	})
}

func TestHealthyClusterShowsItsDataIn25Lines(t *testing.T) {
	verified := new(metav1.NewTime(time.Now().Add(-6 * time.Hour)))
	schedule := objectWith(t, "HoldfastBackupSchedule demo/nightly", fmt.Sprintf(`status: {observedGeneration: 1,
		sources: [{kind: NatsConnection, name: app}], lastVerified: {name: r1, startedAt: %[1]q},
		copies: [{kind: Stream, source: app, name: s0, run: r1, startedAt: %[1]q}]}`, verified.Format(time.RFC3339)))
	connection := objectWith(t, "NatsConnection demo/app",
		"spec: {servers: ['nats://demo.demo.svc']}, status: {conditions: [{type: Ready, status: 'True'}]}")

	for want, more := range map[string][]client.Object{
		"Backup none: no " + backup.KindSchedule:                                       nil,
		"Backup verified 6h ago for 1 of 500 streams: run r1 of schedule demo/nightly": {schedule, connection},
	} {
		s := sessionWith(t, append(natsWith(t, func(*nats.NatsClusterStatus) {}), more...))
		report, err := Read(t.Context(), s, "nats/demo")
		if err := cmp.Or(err, report.AddBackups(t.Context(), s, false)); err != nil {
			t.Fatal(err)
		}

		var out strings.Builder
		report.Print(view.New(&out))

		expectText(t, report, want, "[#######---] 75% of 20.0 GiB", "s0 3.0 GiB 3 demo-1", "and 495 more")
		if lines := strings.Count(out.String(), "\n"); lines > 25 {
			t.Errorf("lines = %d, want at most 25:\n%s", lines, out.String())
		}
	}
}

func TestSuspicionChangesOnlyTheWording(t *testing.T) {
	objects := natsWith(t, func(s *nats.NatsClusterStatus) {
		for i := range 3 {
			s.SuspectedStreams = append(s.SuspectedStreams, nats.DamagedStream{
				GroupReference: nats.GroupReference{Account: "$G", Stream: fmt.Sprint("s", i+2)}, ID: "a", Suspected: new(true),
				Reason: nats.ReasonMessagesMissing, Damaged: []string{"demo-2"}, Intact: []string{"demo-0", "demo-1"},
			})
		}
	})

	report, err := Read(t.Context(), sessionWith(t, objects), "nats/demo")
	if err != nil {
		t.Fatal(err)
	}

	expectText(t, report, "Degraded 3 of 3 ready; clients can read and write; a replica on demo-2 lacks messages of 3",
		"PROBLEM s2 3.0 GiB 3 demo-1 messages are missing on demo-2", "repair demo/demo-2",
		"!Healthy", "!current", "!Warning")
	if report.NeedsUser() || report.IsInconclusive() {
		t.Error("the exit code is not 0")
	}
	if !report.Clusters[0].Idle() {
		t.Error("Idle = false, so that a restart would not end")
	}
}

func TestDisconnectedLeafNodeIsNotHealthy(t *testing.T) {
	objects := natsWith(t, func(s *nats.NatsClusterStatus) {
		s.Conditions = append(s.Conditions, conditionOf(nats.ConditionLeafnodesConnected, metav1.ConditionFalse,
			nats.ReasonRemotesDisconnected+" Secret edge-creds does not exist"))
	})

	expectStatus(t, "nats", objects, "Degraded", "not connected to a hub", "Secret edge-creds does not exist",
		"!Healthy", "!No action is needed")
}

func TestRetiredSiteCanBeDeleted(t *testing.T) {
	expectStatus(t, "garage", withLast(garageIn(nil, up), func(c *v1beta2.GarageCluster) {
		c.Annotations = map[string]string{v1beta2.AnnotationDrain: "true"}
		c.Status.SiteRetirement = &v1beta2.SiteRetirement{CompletedAt: new(metav1.Now())}
	}), "Retired", "it can be deleted", "!Unknown", "!clients can")
}

func TestRetiringSiteIsDegradedOnlyByADisconnectedNode(t *testing.T) {
	for health, reason := range map[string]string{
		"Changing": v1beta1.ReasonNotInLayout, "Degraded": v1beta1.ReasonNodeDisconnected,
	} {
		objects := withLast(garageIn(nil, down), func(c *v1beta2.GarageCluster) {
			c.Annotations = map[string]string{v1beta2.AnnotationDrain: "true"}
			c.Status.SiteRetirement = &v1beta2.SiteRetirement{}
		})
		withLast(objects, func(node *v1beta1.GarageNode) { node.Status.Conditions[0].Reason = reason })

		expectStatus(t, "garage", objects, health, "the site is retiring")
	}
}

func TestUnreadyNodeOfARetiringSiteHasNotFailed(t *testing.T) {
	expectStatus(t, "garage", withLast(garageIn(nil, up, down), func(c *v1beta2.GarageCluster) {
		c.Annotations = map[string]string{v1beta2.AnnotationDrain: "true"}
		c.Status.SiteRetirement = &v1beta2.SiteRetirement{}
	}), "the site is retiring", "!To find out why")
}

func TestStreamWithoutItsOnlyServerIsUnavailable(t *testing.T) {
	for reason, message := range map[string]string{
		nats.ReasonServersSilent:  "demo-2 does not answer",
		nats.ReasonMembersOffline: "JetStream is not up on demo-2",
	} {
		objects := withLast(natsIn(t, message, nil, "", up, up, down), func(c *nats.NatsCluster) {
			c.Status.Conditions[0].Reason = reason
			c.Status.Servers[2].UnreplicatedStreams = []string{"$G/cache"}
		})

		expectStatus(t, "nats", objects, "some streams are unavailable", "its only replica is on demo-2", "!can read")
	}
}

func TestSilentLeaderIsNoOutage(t *testing.T) {
	objects := natsWith(t, func(s *nats.NatsClusterStatus) {
		s.Conditions[0] = conditionOf(nats.ConditionSettled, metav1.ConditionFalse, nats.ReasonServersSilent+" Why")
		s.Servers[1].Unsettled = new(true)
	})

	expectStatus(t, "nats", objects, "Degraded", "s0 3.0 GiB 3 demo-1 its leader does not answer", "!unavailable")
}

func TestUnreplicatedStreamsAreCounted(t *testing.T) {
	objects := natsWith(t, func(s *nats.NatsClusterStatus) {
		s.Servers[0].UnreplicatedStreams = []string{"$G/a"}
		s.Servers[2].UnreplicatedStreams = []string{"$G/b"}
	})

	expectStatus(t, "nats", objects, "Healthy", "all replicas are current; 2 streams have only one replica")
}

func TestUnavailableClusterHasNoLeaders(t *testing.T) {
	objects := natsIn(t, "no server answers", nil, "", down, down, down)
	withLast(objects, func(c *nats.NatsCluster) {
		c.Status.JetStream.Streams = []nats.StreamSummary{{Account: "$G", Name: "s", Replicas: 3, Leader: "demo-1"}}
		c.Status.Conditions = append(c.Status.Conditions,
			conditionOf(nats.ConditionReady, metav1.ConditionFalse, nats.ReasonQuorumUnavailable))
	})

	expectStatus(t, "nats", objects, "Unavailable 0 of 3 ready; clients cannot read or write", "!LEADER", "!leader")
}

func TestFullServerDoesNotHideAnOutage(t *testing.T) {
	fill := func(c *nats.NatsCluster) { c.Status.Servers[0].Storage.Full = new(true) }

	expectStatus(t, "nats", withLast(settledNATS(t, nats.ReasonQuorumUnavailable, down), fill),
		"Unavailable 0 of 1 ready; clients cannot read or write; no room for writes on demo-0")

	unobserved := withLast(natsIn(t, "", nil, "", up), func(c *nats.NatsCluster) { c.Status.Conditions = nil })
	expectStatus(t, "nats", withLast(unobserved, fill), "Unknown 1 of 1 ready; no room for writes on demo-0")

	leaderless := natsWith(t, func(s *nats.NatsClusterStatus) { s.JetStream.Streams[0].Leader = "" })
	expectStatus(t, "nats", withLast(leaderless, fill), "Full 3 of 3 ready; some streams are unavailable; writes are")
}

func TestFullServersSayWhichWritesFail(t *testing.T) {
	full := func(count int, waits common.Waits) []client.Object {
		return natsWith(t, func(s *nats.NatsClusterStatus) {
			s.Waits = waits
			for i := range count {
				s.Servers[i].Storage.Full = new(true)
			}
		})
	}
	memory := during(wait.Health, "", wait.Gate{Name: "MemoryBelowLimit"}.Closed("no room").On("demo-0", "demo-1"))

	expectStatus(t, "nats", full(1, nil), "Full", "writes are refused by demo-0, but replicated streams continue")
	expectStatus(t, "nats", full(2, nil), "Full", "writes are refused by demo-0, demo-1", "!continue")
	expectStatus(t, "nats", full(2, memory), "writes to memory streams are refused by demo-0, demo-1", "!volumes")
}

func TestMessagesUseTheStreamNamesOfTheTable(t *testing.T) {
	closed := refused.Closed("stream $G/orders has no leader").
		With(wait.Do("List jetstream/$G/streams", "ls", "$G/orders"))

	expectStatus(t, "nats", natsIn(t, "", during(wait.Health, "", closed), "", up, up, up),
		"stream orders has no leader", "List jetstream/$G/streams: ls '$G/orders'")
}

func TestMemberThatIsOutOfServiceSaysSo(t *testing.T) {
	objects := withLast(garageIn(nil, up, up, down), func(node *v1beta1.GarageNode) {
		node.Status.Conditions = append(node.Status.Conditions,
			conditionOf(v1beta1.ConditionOutOfService, metav1.ConditionTrue, v1beta1.ReasonStopped))
	})

	expectStatus(t, "garage", objects, "Degraded 2 of 3 ready", "garage-2 no OutOfService", "!Not ready")
}

func TestFailedVerificationIsNotHealthy(t *testing.T) {
	expectStatus(t, "garage", withLast(garageIn(nil, up, up, up), func(c *v1beta2.GarageCluster) {
		c.Status.Verification.Members = []common.MemberVerification{{Name: "garage-1", Result: common.Damaged}}
	}), "Degraded", "found missing or damaged data on garage-1", "kubectl holdfast verify garagecluster/garage")
}

func TestFullGarageNodesSayWhetherWritesSucceed(t *testing.T) {
	gate := wait.Gate{Name: "StorageWritable", Reason: v1beta2.ReasonDiskFull}
	full := func(names ...string) []client.Object {
		return garageIn(during(wait.Health, "", gate.Closed("no room").On(names...)), up, up, up)
	}

	expectStatus(t, "garage", full("garage-0"), "Full", "can read and write, but new data gets no replica on garage-0")
	expectStatus(t, "garage", full("garage-0", "garage-1"), "Full", "writes are refused by garage-0, garage-1",
		"#expand-the-volumes-of-garage")

	unready := garageIn(during(wait.Health, "", gate.Closed("no room").On("garage-0")), down)
	expectStatus(t, "garage", unready, "Full 0 of 1 ready", "!cannot read")

	objects := garageIn(during(wait.Health, "", gate.Closed("no room").On("garage-0")), up, up, up, down)
	withLast(objects, func(node *v1beta1.GarageNode) { node.Spec.Gateway = new(true) })
	expectStatus(t, "garage", objects, "Full", "clients can read and write", "!refused")
}

func TestSingleGarageNodeLacksNoReplica(t *testing.T) {
	expectStatus(t, "garage", withLast(garageIn(nil, up), func(c *v1beta2.GarageCluster) {
		c.Spec.Replication.Factor = 1
		c.Status.Conditions = []metav1.Condition{
			conditionOf(v1beta2.ConditionFullyReplicated, metav1.ConditionFalse, v1beta2.ReasonRestoringReplicas+" Why"),
		}
	}), "Healthy", "the data has only one replica", "!Warning", "!synchronized")
}

func TestUnreadableBlocksAreNotHealthy(t *testing.T) {
	expectStatus(t, "garage", withLast(garageIn(nil, up), func(c *v1beta2.GarageCluster) {
		c.Spec.Replication.Factor = 1
		c.Status.Conditions = []metav1.Condition{
			conditionOf(v1beta2.ConditionFullyReplicated, metav1.ConditionFalse, v1beta2.ReasonBlockErrors+" Why"),
		}
	}), "Degraded", "some blocks could not be read or copied")
}

func TestNewClusterIsStarting(t *testing.T) {
	objects := natsIn(t, "demo-0 does not answer", during("Creation", "demo-0"), "", starting)

	expectStatus(t, "nats", objects, "Starting 0 of 1 ready; clients cannot connect yet", "!Unknown")
}

func TestOneRequestIsOneOperation(t *testing.T) {
	turn := wait.Gate{Name: "Turn", Patience: wait.Delegated}
	leaving := during("PoolChange", "", turn.Closed("Node a is leaving pool p"))
	for name, tc := range map[string]struct {
		waits common.Waits
		want  []string
	}{
		"a pool member restarts for its drain": {
			waits: slices.Concat(leaving, during("Drain", "garage-0 RemovingRole", turn.Closed("garage-0 restarts first")),
				during("RollingRestart", "garage-0", patient.Closed("its Pod is stopping"))),
			want: []string{
				"Running PoolChange Step Drain [####--------] 1/3 garage-0 RemovingRole Waiting Node a is leaving pool p " +
					"Waiting garage-0 restarts first Waiting its Pod is stopping Next", "!RollingRestart", "!Running Drain",
			},
		},
		"a rollout waits for a drain": {
			waits: slices.Concat(during("Drain", "garage-0 CopyingBlocks", patient.Closed("copying")),
				during("RollingRestart", "garage-1", turn.Closed("garage-0 is draining"))),
			want: []string{"Running Drain", "Queued RollingRestart Waiting garage-0 is draining", "!Running RollingRestart"},
		},
		"a part needs the user": {
			waits: slices.Concat(leaving, during("Drain", "garage-0 Preflight", refused.Closed("no room"))),
			want:  []string{"Action needed Drain", "Queued PoolChange", "!Running"},
		},
	} {
		t.Run(name, func(t *testing.T) { expectStatus(t, "garage", garageIn(tc.waits, up, up, up), tc.want...) })
	}
}

func TestOnlyTheDeletionOfAMemberIsPartOfARequest(t *testing.T) {
	objects := garageIn(slices.Concat(during("Scaling", ""), during("Deletion", "", patient.Closed("stopping"))), up)
	expectStatus(t, "garage", objects, "Running Scaling", "Waiting stopping", "!Deletion")

	expectStatus(t, "garage", withLast(objects, func(c *v1beta2.GarageCluster) {
		c.DeletionTimestamp = new(metav1.Now())
		c.Finalizers = []string{"example.com/test"}
	}), "Running Deletion")
}

func TestResourcesShowTheirData(t *testing.T) {
	const server = `status: {server: {created: x, messages: 40, bytes: 3Mi, leader: demo-1,
		replicas: [{name: demo-0, current: true}, {name: demo-2, current: false, lag: 7}]}}`
	const replicas = "Replicas demo-1 (leader), demo-0 (current), demo-2 (behind by 7)"
	for _, tc := range []struct {
		kind, fields string
		want         []string
	}{
		{
			kind: "NatsStream", fields: "spec: {maxBytes: 12Mi, maxMsgs: -1}, " + server,
			want: []string{"Messages 40 Size 3.0 MiB of 12.0 MiB [##--------] 25% " + replicas},
		},
		{kind: "NatsConsumer", fields: server, want: []string{replicas, "!Messages"}},
		{
			kind: "NatsConsumer",
			fields: `spec: {stream: ORDERS, filterSubject: orders.new},
				status: {name: billing, server: {created: "2001-01-01T00:00:00.5Z"}}`,
			want: []string{"Consumer billing of stream ORDERS Subjects orders.new Created"},
		},
		{
			kind: "GarageBucket", fields: "status: {quotaUsage: {objectCount: 9, objectLimit: 10, sizeBytes: 2048}}",
			want: []string{"Objects 9 of 10 [#########-] 90% Size 2.0 KiB"},
		},
	} {
		object := objectWith(t, tc.kind+" demo/a", tc.fields).(*unstructured.Unstructured)

		expectText(t, Report{Objects: []Object{describeObject(*object, nil)}}, tc.want...)
	}
}

func TestHelpPagesExist(t *testing.T) {
	punctuation := regexp.MustCompile(`[^\w\s#-]`)
	for _, pages := range helpPages {
		for _, page := range pages {
			file, anchor, hasAnchor := strings.Cut(page, "#")
			text, err := os.ReadFile("../../../docs/" + file)
			if err != nil {
				t.Error(err)
				continue
			}

			slugs := strings.ReplaceAll(strings.ToLower(punctuation.ReplaceAllString(string(text), "")), " ", "-")
			if hasAnchor && !strings.Contains(slugs, "#-"+anchor+"\n") {
				t.Errorf("%s has no heading #%s", file, anchor)
			}
		}
	}
}

func TestHeadlineNamesWhoIsShutOut(t *testing.T) {
	for name, c := range map[string]struct {
		gate, cause, want string
	}{
		"refused login": {
			gate:  reach.GateAdmitted.Name,
			cause: "the servers refuse user app",
			want:  "Degraded 3 of 3 ready; the servers refuse user app (since generation 7)",
		},
		"narrowing": {
			gate:  reach.GateApplied.Name,
			cause: "the waiting edit has removed user old",
			want:  "3 of 3 ready; the waiting edit has removed user old (since generation 7)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			objects := natsWith(t, func(s *nats.NatsClusterStatus) {
				s.Waits = common.Waits{{Operation: reach.Operation, Step: "generation 7", Gate: c.gate, Cause: c.cause}}
			})

			expectStatus(t, "nats", objects, c.want, "!clients can")
		})
	}
}

func TestHeadlineNamesARouteThatIsNotServed(t *testing.T) {
	for _, reason := range []string{v1beta2.ReasonExposureFailed, v1beta2.ReasonRouteNotAccepted} {
		objects := garageIn(nil, up, up, up)
		for _, object := range objects {
			if cluster, isCluster := object.(*v1beta2.GarageCluster); isCluster {
				cluster.Status.Conditions = append(cluster.Status.Conditions,
					conditionOf(v1beta2.ConditionS3Exposed, metav1.ConditionFalse, reason))
			}
		}

		expectStatus(t, "garage", objects, "so its clients may not connect", "!clients can")
	}
}
