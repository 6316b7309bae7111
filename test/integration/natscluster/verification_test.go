//go:build integration

package natscluster

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

var scrubbing = controllerOptions{storeCheckImage: "controller:1", scrubImage: "controller:1"}

// inPayload is a distance from the middle of a full block.
const inPayload = 9000

// sidecars runs each Pod's sidecar in the test's process, with the paths in the Pod's spec.
type sidecars struct{ *lab }

func (s sidecars) RoundTrip(request *http.Request) (*http.Response, error) {
	var all corev1.PodList
	if err := s.Client.List(request.Context(), &all, client.InNamespace(s.Namespace)); err != nil {
		return nil, err
	}
	pod, exists := lists.Lookup(all.Items, func(p corev1.Pod) bool { return p.Status.PodIP == request.URL.Hostname() })
	if !exists || pod.DeletionTimestamp != nil || pod.Status.Phase != corev1.PodRunning {
		return nil, errors.New("connection refused")
	}

	paths := map[string]string{}
	for _, variable := range podspec.Container(pod.Spec.Containers, agent.Command).Env {
		paths[variable.Name] = s.kubelet.Dir(pod.Name, variable.Value)
	}
	store := agent.OpenStore(paths[agent.EnvDir], paths[agent.EnvKeyFile], "http://"+pod.Status.PodIP+":8222")
	scan := s.scans.recording(pod.Labels[v1beta1.LabelServer], store.Scan)
	handler, _ := s.agents.LoadOrStore(pod.UID, agent.Handler(s.Context(), string(pod.UID), store.Dir, scan))
	response := httptest.NewRecorder()
	handler.(http.Handler).ServeHTTP(response, request)
	return response.Result(), nil
}

func hasVerified(token string) func(*v1beta1.NatsCluster) bool {
	return func(c *v1beta1.NatsCluster) bool {
		return c.Status.Verification.Request == token && len(verification.Pending(c.Status.Verification)) == 0
	}
}

// file returns the path of a file of a running server.
func (l *disks) file(server, name string) string {
	return l.kubelet.Dir(server+"-0", "/data/jetstream/jetstream/"+name)
}

// untilExamined waits for one entry with the reason for each list of damaged servers.
func (l *disks) untilExamined(why string, damaged ...[]string) []v1beta1.DamagedStream {
	l.Helper()
	return l.until("demo", "examined", func(c *v1beta1.NatsCluster) bool {
		return slices.EqualFunc(c.Status.DamagedStreams, damaged, func(d v1beta1.DamagedStream, want []string) bool {
			return d.Reason == why && d.Examination != "" && slices.Equal(d.Damaged, want)
		})
	}).Status.DamagedStreams
}

// drop makes a running server read a damaged block, and so drop messages. It has a recent block in memory for a while.
func (l *disks) drop(server, name string, sequence uint64) {
	l.use(func(js jetstream.JetStream) error {
		stream, err := realnats.Lead(l.Context(), js, name, server)
		l.ok(nil, err)
		l.Eventually(func() error {
			_, err := stream.GetMsg(l.Context(), sequence)
			return err
		}, wait, "15s").Should(gomega.HaveOccurred())
		return nil
	})
}

// expectMessages reads the sequences up to last from each replica in turn, except the absent ones.
func (l *disks) expectMessages(name string, last int, isAbsent func(int) bool) {
	l.until("demo", "repaired", isRepaired)
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	l.use(func(js jetstream.JetStream) error {
		for _, server := range trio {
			stream, err := realnats.Lead(l.Context(), js, name, server)
			l.ok(nil, err)
			for i := 1; i <= last; i++ {
				message, err := stream.GetMsg(l.Context(), uint64(i))
				isStored := err == nil && string(message.Data) == string(realnats.Payload(i))
				l.Expect(isStored).To(gomega.Equal(!isAbsent(i)), "message %d on %s: %v", i, server, err)
			}
		}
		return nil
	})
}

func TestChangedPayloadIsFoundAndRepaired(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	l.consume(700)
	l.ok(nil, realnats.FlipBitAfterMiddle(l.file("demo-0", secondBlock), inPayload))
	l.Expect(l.plugin("verify demo --yes --timeout=3m")).To(gomega.HavePrefix("exit 2"))
	l.Expect(l.untilExamined(v1beta1.ReasonMessagesMissing, trio[:1])[0].Message).To(gomega.Equal(
		"stream $G/orders: demo-0 has corrupt data in 2.blk (sequence 628), which consumer billing may have missed"))

	l.use(func(js jetstream.JetStream) error {
		hasMoved := gomega.HaveField("CachedInfo().Cluster.Leader", gomega.BeElementOf(trio[1:]))
		l.Eventually(js.Stream).WithArguments(t.Context(), "orders").Should(hasMoved)
		l.Eventually(js.Consumer).WithArguments(t.Context(), "orders", "billing").Should(hasMoved)
		return nil
	})

	l.Expect(l.plugin("repair demo-0 --yes --timeout=4m")).To(gomega.HavePrefix("exit 0"))
	l.expectRepaired(900)
	l.until("demo", "verified again", func(c *v1beta1.NatsCluster) bool {
		return c.Status.Verification.Result == common.Verified
	})
}

func TestThreeCorruptReplicasAreKeptUntilOneIsChosen(t *testing.T) {
	l := startDisksUnder(t, 1300, "", scrubbing)
	from := l.mark()
	for i, block := range []string{"1.blk", "2.blk", "3.blk"} {
		l.ok(nil, realnats.FlipBit(l.file(trio[i], "$G/streams/orders/msgs/"+block)))
	}

	l.annotate(common.AnnotationVerify, "1")
	l.until("demo", "verified", hasVerified("1"))
	l.Expect(l.untilExamined(v1beta1.ReasonFilesDamaged, trio)[0].Message).
		To(gomega.MatchRegexp(`demo-0 .*sequence 210\).* demo-1 .*sequence 628\).* demo-2 .*sequence 1046\)`))

	l.annotate(v1beta1.AnnotationRepairServer, "demo-1")
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-2")
	l.untilGate("Replacement", "ReplicasRepaired")
	l.Expect(l.cluster("demo").Status.Repair).To(gomega.BeNil())
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.annotate(v1beta1.AnnotationReplaceServer, v1beta1.CancelRequest)
	l.until("demo", "cancelled", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Removals) == 0 })
	l.Expect(l.plugin("repair demo-0 --keep demo-1 --yes")).To(gomega.MatchRegexp(`(?s)^exit [^0].*up to 1 message`))

	l.follow("demo-1")
	_, token, _ := strings.Cut(l.command("ClientsStopped"), v1beta1.AnnotationAcceptRepairStep+"=")
	l.stopControllers()
	l.annotate(v1beta1.AnnotationAcceptRepairStep, token)

	l.repairThroughCrashes(scrubbing, func(*v1beta1.NatsCluster) {})
	l.expectMessages("orders", 1300, func(i int) bool { return i == 628 })
	l.Expect(l.stops(from)).To(gomega.HaveLen(6))
}

func TestScansChooseTheReplicaOfEachStream(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	damaged := map[string]string{"X": "demo-1", "Y": "demo-0"}
	for name, server := range damaged {
		l.addStream(name, 3, 900)
		l.use(func(js jetstream.JetStream) error {
			stream, err := realnats.Lead(t.Context(), js, name, server)
			l.ok(nil, err)
			return stream.DeleteMsg(t.Context(), 5)
		})
		l.ok(nil, realnats.FlipBit(l.file(server, "$G/streams/"+name+"/msgs/2.blk")))
	}

	for name, server := range damaged {
		l.drop(server, name, 800)
	}
	l.annotate(common.AnnotationVerify, "1")
	l.untilExamined(v1beta1.ReasonMessagesMissing, trio[1:2], trio[:1])

	l.Expect(l.plugin("repair demo-1 --keep demo-0 --yes --timeout=4m")).To(gomega.HavePrefix("exit 0"))
	l.until("demo", "ready", func(c *v1beta1.NatsCluster) bool { return *c.Status.ReadyReplicas == 3 })
	l.Expect(l.plugin("repair demo-0 --yes --timeout=4m")).To(gomega.HavePrefix("exit 0"))
	for name := range damaged {
		l.expectMessages(name, 900, func(i int) bool { return i == 5 })
	}
}

// startWithTwoTruncated returns a cluster in which demo-1 and demo-2 have dropped the sequences from 628 to 836.
func startWithTwoTruncated(t *testing.T) *disks {
	t.Helper()
	l := startDisksUnder(t, 900, "", scrubbing)
	for _, server := range trio[1:] {
		from := l.mark()
		l.stop(server) // this compacts its Raft log, from which a new replica would otherwise get the lost messages
		block := filepath.Join(l.stores[server], secondBlock)
		info, err := os.Stat(block)
		l.ok(nil, err)
		l.ok(nil, os.Truncate(block, info.Size()/2+inPayload))

		l.kubelet.MarkSchedulable(server + "-0")
		l.Eventually(func() bool { return l.readySince(from, server) }).Should(gomega.BeTrue())
	}

	l.untilMeshed(trio...)
	for _, server := range trio[1:] {
		l.drop(server, "orders", 800)
	}

	l.untilHolesAreProven(trio[1:])
	return l
}

// untilHolesAreProven requests a verification, and waits for the last examination that it causes. Each server's result
// causes one, and a server that differs is verified again once its damage is proven.
func (l *disks) untilHolesAreProven(damaged []string) {
	l.Helper()
	differs := func(m common.MemberVerification) bool { return m.Result == common.Differs }
	l.annotate(common.AnnotationVerify, "1")
	l.until("demo", "verified", func(c *v1beta1.NatsCluster) bool {
		return hasVerified("1")(c) && !slices.ContainsFunc(c.Status.Verification.Members, differs)
	})
	l.untilExamined(v1beta1.ReasonReplicasDiffer, damaged)
}

func TestOneProvenReplicaRepairsTwo(t *testing.T) {
	l := startDisksUnder(t, 900, "", scrubbing)
	for _, server := range trio[:2] {
		l.ok(nil, realnats.FlipBitAfterMiddle(l.file(server, secondBlock), inPayload))
	}

	l.annotate(common.AnnotationVerify, "1")
	l.untilExamined(v1beta1.ReasonMessagesMissing, trio[:2])

	l.follow("")
	l.expectRepaired(900)
}

func TestFlippedBitDoesNotLoseToTruncatedReplicas(t *testing.T) {
	l := startWithTwoTruncated(t)
	from := l.mark()
	l.ok(nil, realnats.FlipBitAfterMiddle(l.file("demo-0", "$G/streams/orders/msgs/1.blk"), inPayload))
	l.follow("demo-0")
	l.untilGate("Repair", "RepairConfirmed")
	l.Expect(l.plugin("repair demo-1 --cancel --timeout=2m")).To(gomega.HavePrefix("exit 0"))
	l.untilExamined(v1beta1.ReasonFilesDamaged, trio)

	l.Expect(l.plugin("repair demo-0 --yes")).To(gomega.MatchRegexp(`(?s)^exit [^0].*--keep`))
	l.Expect(l.plugin("repair demo-0 --keep demo-1 --yes")).To(gomega.MatchRegexp(`(?s)^exit [^0].*up to 209 messages`))
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
	l.follow("demo-1")
	l.expectMessages("orders", 900, func(i int) bool { return i >= 628 && i <= 836 })
}

func TestServersGainTheSidecarAtTheirNextRestart(t *testing.T) {
	l := startDisks(t, 20)
	upgrade := func(image string) {
		l.stopControllers()
		l.stopControllers = l.startController(controllerOptions{storeCheckImage: image, scrubImage: image})
	}

	expect := func(image string) {
		t.Helper()
		for _, server := range trio {
			l.Expect(render.ScrubImage(env.Get(l, server+"-0", &corev1.Pod{}).Spec)).To(gomega.Equal(image))
		}
	}

	from := l.mark()
	upgrade("controller:2")
	l.Expect(l.plugin("verify demo --yes --timeout=2m")).To(gomega.MatchRegexp(`(?s)^exit 3.*next rolling restart`))
	l.untilSteady("demo")
	expect("")

	l.Expect(l.plugin("restart demo --yes --accept-loss=demo --timeout=4m")).To(gomega.HavePrefix("exit 0"))
	upgrade("controller:3")
	l.Expect(l.plugin("verify demo --yes --timeout=2m")).To(gomega.HavePrefix("exit 0"))
	l.untilSteady("demo")
	expect("controller:2")
	l.Expect(l.stops(from)).To(gomega.HaveLen(3))

	t.Log("A sidecar that cannot start is dropped.")
	pod := env.Get(l, "demo-1-0", &corev1.Pod{})
	sidecar := pods.Container(pod, agent.Command)
	sidecar.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}
	for i := range pod.Status.Conditions {
		if pod.Status.Conditions[i].Type == corev1.PodReady {
			pod.Status.Conditions[i].Status = corev1.ConditionFalse
		}
	}

	l.ok(nil, l.Client.Status().Update(t.Context(), pod))
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.HaveLen(4))
	l.untilSteady("demo")
	l.Eventually(l.plugin).WithArguments("status demo").Should(gomega.ContainSubstring("spec.verification on demo-1"))

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Verification.Enabled = new(false) })
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.HaveLen(6))
	l.untilSteady("demo")
	expect("")
}

func TestQuotaOfPodsCostsNoSidecar(t *testing.T) {
	l := startDisksUnder(t, 20, "", scrubbing)
	generation := env.Get(l, "demo-1", &appsv1.StatefulSet{}).Generation

	lift := l.RefusePod("demo-1")
	l.AwaitRefusal(v1beta1.KindNatsCluster, "demo")
	report := l.plugin("status demo")
	t.Log(report)
	l.Expect(report).NotTo(gomega.ContainSubstring("RollingRestart"))
	l.Expect(strings.Count(report, "exceeded")).To(gomega.Equal(1))

	lift()
	l.untilSteady("demo")
	l.Expect(env.Get(l, "demo-1", &appsv1.StatefulSet{}).Generation).To(gomega.Equal(generation))
	l.Expect(l.plugin("verify demo --yes --timeout=2m")).To(gomega.HavePrefix("exit 0"))
}
