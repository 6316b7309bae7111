//go:build integration

package garagecluster

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"golang.org/x/crypto/blake2b"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startReplicated returns a FullyReplicated cluster with a replica on each node.
func startReplicated(t *testing.T, nodes int32) (l *drainFixture, stop func()) {
	t.Helper()
	l, stop = startRecoveries(t, nodes, nodes)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	return l, stop
}

// putBlocks writes objects of ten blocks each through a node, and returns the hashes of the blocks.
func (l *drainFixture) putBlocks(ordinal, blocks int) (hashes []string) {
	l.Helper()
	size := int(l.cluster.Spec.Blocks.Size.Value())
	for len(hashes) < blocks {
		content := make([]byte, 10*size)
		for block := range slices.Chunk(content, size) {
			copy(block, rand.Text())
			hashes = append(hashes, fmt.Sprintf("%.32x", blake2b.Sum512(block)))
		}
		l.Must(l.bucket.Put(l.Context(), l.server(ordinal), rand.Text(), content))
	}
	return hashes
}

func (l *fixture) workers(ordinal int) []adminapi.Worker {
	l.Helper()
	api, err := adminapi.New(l.server(ordinal).Admin, realgarage.Token, nil)
	l.Must(err)
	workers, err := api.ListWorkers(l.Context())
	l.Must(err)
	return workers.Value
}

// blockRepairs returns how many block repairs the current process of each node has started.
func (l *fixture) blockRepairs(nodes int) (counts []int) {
	l.Helper()
	name, _ := adminapi.RepairBlocks.Worker()
	for ordinal := range nodes {
		counts = append(counts, lists.Count(l.workers(ordinal), func(w adminapi.Worker) bool { return w.Name == name }))
	}
	return counts
}

func (l *drainFixture) verification(g gomega.Gomega) common.VerificationStatus {
	return l.getCluster(g).Status.Verification
}

func (l *drainFixture) requestVerification() {
	l.Helper()
	token := rand.Text()
	l.Must(l.annotate(&v1beta2.GarageCluster{}, clusterName, common.AnnotationVerify+"="+token))
	l.Eventually(l.verification).Should(gomega.HaveField("Request", token))
}

func (l *drainFixture) awaitVerification(want common.VerificationResult) {
	l.Helper()
	l.Eventually(l.verification, drainTimeout).Should(gomega.Satisfy(func(s verification.Status) bool {
		return s.Request != "" && len(verification.Pending(s)) == 0
	}))
	l.Expect(l.verification(l)).To(gomega.HaveField("Result", want))
}

// missBlocks stops the first node while 1,000 blocks are written, and starts it again.
func (l *drainFixture) missBlocks() (hashes []string) {
	l.Helper()
	l.stopForGood(firstNode)
	l.awaitReplication(v1beta2.ReasonNodesNotObserved)
	hashes = l.putBlocks(1, 1000)
	l.kubelet.MarkSchedulable(threePods[0])
	l.awaitReplication(v1beta2.ReasonRestoringReplicas)
	return hashes
}

func TestRestartFetchesOnlyTheMissedBlocks(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, _ := startReplicated(t, 3)
	hashes := l.missBlocks()
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Expect(l.countBlocks(3, hashes)).To(gomega.HaveEach(len(hashes)))
	l.Expect(l.blockRepairs(3)).To(gomega.HaveEach(0))
}

func TestSecondRestartDuringCatchUpVerifiesThatNode(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, _ := startReplicated(t, 3)
	forgotten := l.putBlocks(0, 10)
	l.Eventually(l.countBlocks).WithArguments(3, forgotten).Should(gomega.HaveEach(len(forgotten)))
	l.Eventually(func() uint64 { return adminapi.ResyncQueue(l.workers(0)) }, wait, "2s").Should(gomega.BeZero())

	hashes := l.missBlocks()
	l.Eventually(func() v1beta1.ReplicationState { return l.nodes()[firstNode].Status.Replication.State }).
		Should(gomega.Equal(v1beta1.ReplicationResyncing))
	l.Expect(len(l.blockFiles(0, hashes...))).To(gomega.BeNumerically("<", len(hashes)))

	for _, file := range l.blockFiles(0, forgotten...) { // whether the kill drops queue entries depends on its timing
		l.Must(os.Remove(file))
	}
	l.kubelet.Kill(threePods[0])

	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	hashes = append(hashes, forgotten...)
	l.Expect(l.countBlocks(3, hashes)).To(gomega.HaveEach(len(hashes)))
	l.Expect(l.blockRepairs(3)).To(gomega.Equal([]int{1, 0, 0}))
}

// replacePod replaces a Pod, after recording its start as a real kubelet does.
func (l *fixture) replacePod(name string) {
	l.Helper()
	old := env.Get(l, name, &corev1.Pod{})
	l.Must(l.Client.Create(l.Context(), &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: string(old.UID)},
		Reason:     "Started",
		InvolvedObject: corev1.ObjectReference{
			Kind: "Pod", Namespace: l.Namespace, Name: name, UID: old.UID, FieldPath: "spec.containers{garage}",
		},
	}))

	l.Must(l.Client.Delete(l.Context(), old))
	l.Eventually(l.podUIDs).Should(gomega.HaveKeyWithValue(name, gomega.Not(gomega.BeEquivalentTo(old.UID))))
	l.Consistently(l.podUIDs, time.Second).Should(gomega.HaveKey(name)) // events are ordered by whole seconds
}

func TestPodThatTheOperatorNeverSawVerifiesThatNode(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, stop := startReplicated(t, 2)
	l.Eventually(l.nodes).Should(gomega.HaveEach(gomega.HaveField("Status.Replication.Fetching", gomega.BeNil())))

	stop()
	for _, ordinal := range []int{0, 0, 1} {
		l.replacePod(threePods[ordinal])
	}

	l.startController(controllerOptions{clock: l.clock})
	l.awaitReplication(v1beta2.ReasonRestoringReplicas)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Expect(l.blockRepairs(2)).To(gomega.Equal([]int{1, 0}))
}

func TestLaterRestartWhileAPeerIsDownNeedsNoVerification(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startReplicated(t, 3)
	record := func() v1beta1.NodeReplication { return l.nodes()[firstNode].Status.Replication }
	hashes := l.missBlocks()
	l.Eventually(record).Should(gomega.HaveField("State", v1beta1.ReplicationResyncing))

	l.stopForGood("garage-storage-2")
	l.Eventually(record).Should(gomega.HaveField("Fetching", gomega.BeNil()))

	before := record().Process
	l.kubelet.Kill(threePods[0])
	l.Eventually(record).ShouldNot(gomega.HaveField("Process", before))
	l.Expect(record().NeedsBlockRepair).To(gomega.BeNil())
	l.Eventually(l.countBlocks).WithArguments(1, hashes).Should(gomega.HaveEach(len(hashes)))
}

// startWithRecentWrites returns a cluster with Garage's real delays, whose blocks stay queued for ten minutes.
func startWithRecentWrites(tb testing.TB, nodes int32) (l *drainFixture, stop func()) {
	tb.Helper()
	l = &drainFixture{fixture: startServers(tb, kubelet.DefaultGarageFromEnv(tb))}
	stop = l.startController(controllerOptions{})
	l.cluster, l.objects, l.bucket = l.createAndFill(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = &nodes
		cluster.Spec.Replication.Factor = nodes
	})
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	return l, stop
}

func TestNextNodeIsVerifiedWhileTheLastOneWaits(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, stop := startWithRecentWrites(t, 2)
	isWaiting := gomega.HaveField("Status.Replication.VerificationStartedAt", gomega.Not(gomega.BeNil()))

	l.requestVerification()
	l.Eventually(l.nodes, wait, "1s").Should(gomega.HaveKeyWithValue(firstNode, isWaiting))
	stop()
	l.startController(controllerOptions{})

	l.Eventually(l.nodes, wait, "1s").Should(gomega.HaveEach(isWaiting))
	l.Expect(l.blockRepairs(2)).To(gomega.Equal([]int{1, 1}))
	l.Expect(verification.Pending(l.verification(l))).To(gomega.HaveLen(2))
}

// BenchmarkVerifyGarage times the verification of three small nodes whose resync queues are never empty.
func BenchmarkVerifyGarage(b *testing.B) {
	l, _ := startWithRecentWrites(b, 3)
	l.startTimedClients()
	begun := time.Now()

	l.requestVerification()
	l.Eventually(func() []common.MemberVerification { return verification.Pending(l.verification(l)) }, "45m", "5s").
		Should(gomega.BeEmpty())

	l.Expect(l.verification(l).Result).To(gomega.Equal(common.Verified))
	b.ReportMetric(time.Since(begun).Minutes(), "minutes")
}

func TestVerificationRefillsOneNodeAtATime(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, stop := startReplicated(t, 2)
	replicated := l.fullyReplicated(l)
	hashes := l.putBlocks(0, 200)
	l.Eventually(func() uint64 { return adminapi.ResyncQueue(l.workers(0)) }, wait, "2s").Should(gomega.BeZero())

	for _, file := range l.blockFiles(0, hashes...) {
		l.Must(os.Remove(file))
	}

	l.requestVerification()
	l.Eventually(l.verification).Should(gomega.HaveField("Current", gomega.Not(gomega.BeNil())))
	l.Expect(l.blockRepairs(2)[1]).To(gomega.BeZero())
	l.Eventually(func(g gomega.Gomega) common.VerificationResult {
		return verification.Of(l.verification(g), firstNode).Result
	}).Should(gomega.Equal(common.Verified))
	l.Expect(l.countBlocks(2, hashes)).To(gomega.HaveEach(len(hashes)))

	stop()
	l.startController(controllerOptions{clock: l.clock})
	l.awaitVerification(common.Verified)
	l.Expect(l.blockRepairs(2)[0]).To(gomega.Equal(1), "a finished node was verified again")
	l.Expect(l.fullyReplicated(l)).To(gomega.Equal(replicated))
}

func TestVerificationReportsALostBlock(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startReplicated(t, 1)
	file := l.blockFiles(0, l.putBlocks(0, 10)...)[0]
	content, err := os.ReadFile(file)
	l.Must(err)
	l.Must(os.Remove(file))

	l.requestVerification()
	l.awaitVerification(common.Damaged)
	l.awaitReplication(v1beta2.ReasonBlockErrors)

	l.Must(os.WriteFile(file, content, 0o600))
	l.requestVerification()
	l.awaitVerification(common.Verified)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
}

// manyErrors makes each node report a million block errors, in a list that is too large to read.
type manyErrors struct{}

func (manyErrors) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.Close = true

	return rewriteBody(func(body []byte) io.Reader {
		if path.Base(request.URL.Path) == "ListBlockErrors" {
			return bytes.NewReader(make([]byte, 11<<20))
		}
		return bytes.NewReader(noErrors.ReplaceAll(body, []byte(`"persistentErrors":1000000`)))
	})(request, new(http.Transport).RoundTrip, nil)
}

var noErrors = regexp.MustCompile(`"persistentErrors":\s*0`)

func TestNodeWithTooManyErrorsToListCatchesUp(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, stop := startReplicated(t, 2)
	record := func() v1beta1.NodeReplication { return l.nodes()[firstNode].Status.Replication }
	stop()
	before := record().Process
	l.kubelet.Kill(threePods[0])

	l.startController(controllerOptions{clock: l.clock, admin: manyErrors{}})
	l.Eventually(record).Should(gomega.And(
		gomega.HaveField("Process", gomega.Not(gomega.Equal(before))),
		gomega.HaveField("State", v1beta1.ReplicationResyncing),
		gomega.HaveField("BlockErrors", int64(1_000_000))))
	l.awaitReplication(v1beta2.ReasonBlockErrors)

	l.requestVerification()
	l.Eventually(l.verification).Should(gomega.HaveField("Result", common.Damaged))
}
