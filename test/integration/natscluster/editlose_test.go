//go:build integration

package natscluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	// Each round has lossyTrials, which fit in the lists of the status, and controlTrials without a loss.
	lossyTrials   = 55
	controlTrials = 20
	// editPeriod is the time in which the edits are made. restartedServer restarts at its end.
	editPeriod      = 100 * time.Second
	restartedServer = "demo-1"
)

// planTrials chooses the streams of a round. Two thirds of the losses happen at the restart.
func planTrials(js jetstream.JetStream, random *rand.Rand) (trials []*trial) {
	for i := range lossyTrials + controlTrials {
		kind := streamKinds[i%len(streamKinds)]
		edits := kind.edits
		if random.IntN(3) == 0 {
			edits = commonEdits
		}

		s := &trial{js: js, name: fmt.Sprint(kind.name, i), kind: kind, edit: edits[random.IntN(len(edits))]}
		s.editIn = time.Duration(random.Int64N(int64(editPeriod)))
		s.dropIn = s.editIn + time.Duration(random.Int64N(int64(editPeriod-s.editIn)))
		s.isMissed = random.IntN(6) == 0
		s.blockShare = random.Float64()
		if i < lossyTrials {
			s.victim = []string{restartedServer, restartedServer, "demo-2"}[random.IntN(3)]
		}
		trials = append(trials, s)
	}
	return trials
}

// blocks returns the paths of the stream's blocks in a JetStream directory, oldest first.
func (s *trial) blocks(store string) []string {
	paths, _ := filepath.Glob(filepath.Join(store, "$G/streams", s.name, "msgs/*.blk")) // the pattern is valid
	slices.SortFunc(paths, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	return paths
}

func (s *trial) dropBlock(store string) error {
	paths := s.blocks(store)
	if len(paths) == 0 {
		return fmt.Errorf("%s has no block in %s", s.name, store)
	}

	i := int(s.blockShare * float64(len(paths)))
	s.block = fmt.Sprintf("block %d of %d", i+1, len(paths))
	s.droppedAt = time.Now()
	return os.RemoveAll(paths[i])
}

// lostOn returns the required messages of which the server's files have no record.
func (l *disks) lostOn(server string, s *trial) []sentMessage {
	const (
		headerSize = 12
		hasHeaders = 1 << 31
	)
	stored := map[uint64]bool{}
	for _, path := range s.blocks(l.file(server, "")) {
		data, _ := os.ReadFile(path) // its messages may just have expired
		for len(data) >= headerSize {
			stored[binary.LittleEndian.Uint64(data[4:])] = true
			length := int(binary.LittleEndian.Uint32(data) &^ hasHeaders)
			data = data[min(max(length, headerSize), len(data)):]
		}
	}
	return lists.Filter(s.required(), func(m sentMessage) bool { return !stored[m.sequence] })
}

// runTrial publishes for the editPeriod. It makes the edit, and any loss that needs no restart.
func (l *disks) runTrial(ctx context.Context, s *trial, isDown *atomic.Bool) error {
	start := time.Now()
	publishUntil := func(elapsed time.Duration) {
		for time.Since(start) < elapsed {
			s.publish(ctx, 1, time.Second)
		}
	}

	publishUntil(s.editIn)
	for s.isMissed && !isDown.Load() && ctx.Err() == nil {
		s.publish(ctx, 1, time.Second)
	}

	var surge sync.WaitGroup
	surge.Go(func() { s.publish(ctx, surgeSize, time.Millisecond) })

	// The server itself loses messages otherwise. See TestLoweringTheLimitPerSubjectDuringWritesRemovesTheLastValues.
	pauseIfLowering := func() {
		before, after := s.before.MaxMsgsPerSubject, s.after.MaxMsgsPerSubject
		if after > 0 && (before == 0 || after < before) {
			surge.Wait()
			<-time.After(applyDelay)
		}
	}
	pauseIfLowering()
	err := s.applyEdit(ctx)
	surge.Wait()
	s.editedAt = time.Now()
	pauseIfLowering()

	publishUntil(s.dropIn)
	if err == nil && s.victim != "" && s.victim != restartedServer {
		err = s.dropBlock(l.file(s.victim, ""))
	}
	publishUntil(editPeriod)
	return err
}

// editAndLose runs the trials, and restarts a server under their load.
func (l *disks) editAndLose(trials []*trial) {
	ctx, stopLoad := context.WithCancel(l.Context())
	var edits, missedEdits, load sync.WaitGroup
	var isDown atomic.Bool
	defer load.Wait()
	defer stopLoad()

	for _, s := range trials {
		pending := &edits
		if s.isMissed {
			pending = &missedEdits
		}
		pending.Add(1)
		load.Go(func() {
			if err := l.runTrial(ctx, s, &isDown); err != nil {
				l.Errorf("%s: %v", s, err)
			}
			pending.Done()
			for ctx.Err() == nil {
				s.publish(ctx, 1, time.Second)
			}
		})
	}
	edits.Wait()

	from := l.mark()
	l.stop(restartedServer)
	for _, s := range lists.Filter(trials, func(s *trial) bool { return s.isMissed }) {
		l.Eventually(s.js.Stream).WithArguments(ctx, s.name).
			Should(gomega.HaveField("CachedInfo().Cluster.Leader", gomega.BeElementOf("demo-0", "demo-2")))
	}
	isDown.Store(true)
	missedEdits.Wait()

	for _, s := range trials {
		if s.victim == restartedServer {
			l.Must(s.dropBlock(l.stores[restartedServer]))
		}
	}
	l.kubelet.MarkSchedulable(restartedServer + "-0")
	l.Eventually(func() bool { return l.readySince(from, restartedServer) }).Should(gomega.BeTrue())
	l.untilMeshed(trio...)
}

// untilVerified requests a verification, which can wait three minutes for the index of a stream.
func (l *disks) untilVerified(token string) v1beta1.NatsClusterStatus {
	l.Helper()
	l.annotate(common.AnnotationVerify, token)
	l.Eventually(func() bool { return hasVerified(token)(l.cluster("demo")) }).
		WithTimeout(2 * wait).WithPolling(time.Second).Should(gomega.BeTrue())

	status := l.cluster("demo").Status
	for _, m := range status.Verification.Members {
		l.Logf("verification %q: %s is %s: %s", token, m.Name, m.Result, m.Message)
	}
	return status
}

func TestEditAndLose(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	for round, interval := range []string{"always", "2m", "always", "2m"} { // the server recovers differently with each
		t.Run(strconv.Itoa(round), func(t *testing.T) {
			withInterval := func(spec *v1beta1.NatsClusterSpec) { spec.JetStream.SyncInterval = interval }
			l := startDisksUnder(t, 1, "", scrubbing, withInterval)
			js, end := connect(t, l.clientURL("demo-0"))
			defer end()
			trials := planTrials(js, rand.New(rand.NewPCG(tier.Seed(), uint64(round))))
			for _, s := range trials {
				l.Expect(s.create(t.Context())).To(gomega.Succeed(), s.name)
				s.publish(t.Context(), backlogSize, time.Microsecond)
			}

			l.editAndLose(trials)
			status := l.untilVerified("after the losses")

			stopped := lists.Filter(trials[:lossyTrials], l.hasWriteError)
			running := lists.Filter(trials, func(s *trial) bool { return !slices.Contains(stopped, s) })
			l.Expect(l.expectLossesReported(running, status)).To(gomega.HaveKey("reported"))
			l.expectLossesReportedAfterRestart(stopped)

			t.Log("The idle streams without a loss are all compared.")
			var intact []*trial
			for _, s := range trials {
				if s.victim != "" || l.lostThroughMissedEdit(s) {
					l.Must(js.DeleteStream(t.Context(), s.name))
				} else {
					intact = append(intact, s)
				}
			}
			l.Expect(l.untilVerified("without the losses").Verification.Members).To(gomega.HaveEach(gomega.Or(
				gomega.HaveField("Result", common.Verified),
				gomega.HaveField("Message", gomega.ContainSubstring("a changed subject transform")))))

			t.Log("Only a transform that was changed under a limit per subject leaves a difference undecided.")
			for _, s := range intact {
				if s.edit == "transform" && s.after.MaxMsgsPerSubject > 0 {
					l.Must(js.DeleteStream(t.Context(), s.name))
				}
			}
			l.Expect(l.untilVerified("without them").Verification.Result).To(gomega.Equal(common.Verified))
		})
	}
}

// expectLossesReported compares the status with the clients' records, and counts the outcomes.
func (l *disks) expectLossesReported(trials []*trial, status v1beta1.NatsClusterStatus) map[string]int {
	outcomes := map[string]int{}
	for _, s := range trials {
		id := v1beta1.GroupReference{Account: "$G", Stream: s.name}
		entry := replicas.EntryOf(replicas.Entries(status), id)
		lost := l.lostOn(cmp.Or(s.victim, restartedServer), s)
		tolerance := replicas.Tolerances(status.ToleratedDifferences)[id]
		l.Logf("%s: %d lost, tolerance %+v, damaged %v: %s", s, len(lost), tolerance, entry.Damaged, entry.Message)
		for _, server := range entry.Damaged {
			if server != s.victim && s.victim != "" {
				outcomes[l.explainBlame(s, entry, server)]++
			}
		}

		switch {
		case s.victim == "" && len(lost) == 0 && l.lostThroughMissedEdit(s):
			if !slices.Equal(entry.Damaged, []string{restartedServer}) {
				l.Errorf("%s: the report names %q, want only the server that missed the edit", s, entry.Damaged)
			}
			outcomes["a loss through a missed edit is reported"]++
		case s.victim == "" && (entry.ID != "" || len(lost) > 0):
			l.Errorf("%s: report = %q and %d lost messages, want neither", s, entry.Message, len(lost))
		case s.victim == "":
			outcomes["no fault and no report"]++
		case len(lost) == 0: // the block may still have had messages, so it can be reported
			outcomes["no lasting loss"]++
		case slices.Contains(entry.Damaged, s.victim):
			outcomes["reported"]++
		case lists.All(lost, s.isLikeALateEdit):
			outcomes["like a late edit"]++
		default:
			l.Errorf("%s: %d lost messages from sequence %d are not reported", s, len(lost), lost[0].sequence)
			l.logReplicas(s)
		}
	}

	l.Logf("outcomes: %v", outcomes)
	return outcomes
}

// lostThroughMissedEdit reports whether the restarted server was down during the edit, and has fewer messages than both
// other replicas. Its old settings have then removed messages that the others keep.
func (l *disks) lostThroughMissedEdit(s *trial) bool {
	count := func(server string) uint64 { return l.stateOf(server, s.name).Messages }
	return s.isMissed && count(restartedServer) < min(count("demo-0"), count("demo-2"))
}

// explainBlame fails the test if a report names a server without a fault, unless that lacks messages of another.
func (l *disks) explainBlame(s *trial, entry v1beta1.DamagedStream, server string) (outcome string) {
	third := lists.FirstOrZero(trio, func(other string) bool { return other != server && other != s.victim })
	switch {
	case len(l.lostOn(server, s)) > 0 || l.stateOf(server, s.name).Messages < l.stateOf(third, s.name).Messages:
		return "a second replica has copied the loss, or applied the edit later"
	case s.hasHadLimit() && replicas.NeedsChoice(entry.Reason): // see TestLostBlockRevivesWhatALimitHadRemoved
		return "the user chooses, because the loss can have revived messages"
	}

	l.Errorf("%s: the report blames the intact replica on %s, with the reason %s", s, server, entry.Reason)
	l.logReplicas(s)
	return "an intact replica is blamed"
}

func (l *disks) stateOf(server, stream string) monitorapi.StreamState {
	state, err := scrub.Query(l.Context(), "http://"+l.kubelet.Addr(server+"-0")+":8222")
	l.Must(err)
	return state.Streams[scrub.StreamID{Account: "$G", Name: stream}].State
}

// expectLossesReportedAfterRestart follows the remedy for replicas that have stopped because a limit met the missing
// block. Until then, their latest messages are only in the Raft log.
func (l *disks) expectLossesReportedAfterRestart(trials []*trial) {
	if len(trials) == 0 {
		return
	}
	l.Logf("stopped by a write error: %s", trials)
	l.until("demo", "unable to write", reason(v1beta1.ConditionStoragePressure, v1beta1.ReasonWriteFailed))

	for _, server := range lists.Unique(lists.Map(trials, func(s *trial) string { return s.victim })) {
		from := l.mark()
		l.stop(server)
		l.kubelet.MarkSchedulable(server + "-0")
		l.Eventually(func() bool { return l.readySince(from, server) }).Should(gomega.BeTrue())
		l.untilMeshed(trio...)
	}
	l.expectLossesReported(trials, l.untilVerified("after the restart"))
}

func (l *disks) hasWriteError(s *trial) bool {
	health, err := monitorapi.Client{}.Healthz(l.Context(), "http://"+l.kubelet.Addr(s.victim+"-0")+":8222")
	l.Must(err)
	return slices.ContainsFunc(health.Errors, func(check monitorapi.HealthError) bool {
		return check.Stream == s.name && strings.Contains(check.Error, "write error")
	})
}

// logReplicas logs what each server reports of the stream, and the sizes of its blocks.
func (l *disks) logReplicas(s *trial) {
	for _, server := range trio {
		monitor := "http://" + l.kubelet.Addr(server+"-0") + ":8222"
		health, err := monitorapi.Client{}.Healthz(l.Context(), monitor)
		l.Must(err)

		sizes := map[string]int64{}
		for _, path := range s.blocks(l.file(server, "")) {
			if info, err := os.Stat(path); err == nil {
				sizes[filepath.Base(path)] = info.Size()
			}
		}
		counts := l.stateOf(server, s.name)
		l.Logf("%s on %s: %+v, blocks %v, failed checks %+v", s.name, server, counts, sizes, health.Errors)
	}
}

// The server counts the old values again, so it has as many messages as the other replicas.
func TestLostOverwritesUnderATransformAreNotVerified(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	js, end := connect(t, l.clientURL("demo-0"))
	defer end()
	config := jetstream.StreamConfig{
		Name: "latest", Subjects: []string{"latest.>"}, Replicas: 3, MaxMsgsPerSubject: 1, MaxBytes: smallBlocks,
		SubjectTransform: &jetstream.SubjectTransformConfig{Source: "latest.>", Destination: "stored.>"},
	}
	l.ok(realnats.CreateStream(t.Context(), js, config))
	config.MaxBytes = -1
	l.ok(js.UpdateStream(t.Context(), config))

	// The first values fill nine blocks. Two thirds of each remain, so that the server does not compact them.
	const keys, blockOfOverwrites = 600, 10
	for _, stride := range []int{1, 3} {
		for key := 0; key < keys; key += stride {
			l.ok(js.Publish(t.Context(), fmt.Sprintf("latest.%03d", key), make([]byte, payloadSize)))
		}
	}
	l.Expect(l.untilVerified("intact").Verification.Result).To(gomega.Equal(common.Verified))

	l.dropBlock("demo-1", "latest", blockOfOverwrites)

	l.Expect(l.untilVerified("after the loss").Verification.Members).To(gomega.ContainElement(gomega.And(
		gomega.HaveField("Name", "demo-1"),
		gomega.HaveField("Result", gomega.BeElementOf(common.Differs, common.NotCompared)),
		gomega.HaveField("Message", gomega.ContainSubstring("$G/latest")))))
}

func TestLostKeysAfterARaisedHistoryFailAVerification(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	js, end := connect(t, l.clientURL("demo-0"))
	defer end()
	const keys = 1200
	config := jetstream.KeyValueConfig{Bucket: "b", Replicas: 3}
	bucket, err := js.CreateKeyValue(t.Context(), config)
	l.Must(err)
	for i := range keys {
		l.ok(bucket.Put(t.Context(), fmt.Sprint("key", i), realnats.Payload(i)))
	}
	l.ok(realnats.CreateStream(t.Context(), js,
		jetstream.StreamConfig{Name: "queue", Replicas: 3, Retention: jetstream.WorkQueuePolicy}))
	l.Must(realnats.Publish(t.Context(), js, "queue", 1, 500))
	l.Expect(l.plugin("verify demo --yes")).To(gomega.HavePrefix("exit 0"))

	ctx, stopLoad := context.WithCancel(t.Context())
	defer stopLoad()
	go publishUntil(ctx, js, "$KV.b")
	untilPublished := func(last int) {
		l.Eventually(js.Stream).WithArguments(ctx, "KV_b").
			Should(gomega.HaveField("CachedInfo().State.LastSeq", gomega.BeNumerically(">", last)))
	}
	untilPublished(keys + 300)
	config.History = 5
	l.ok(js.UpdateKeyValue(ctx, config))
	untilPublished(keys + 1000)
	stopLoad()

	l.dropBlock("demo-1", "KV_b", 2)
	l.dropBlock("demo-1", "queue", 2)

	t.Log("The loss in the work queue needs no request, and the verification nothing from the controller's memory.")
	l.Eventually(func() any { return l.cluster("demo").Status.SuspectedStreams }).WithTimeout(2 * wait).
		Should(gomega.ContainElement(gomega.HaveField("Stream", "queue")))
	l.stopControllers()
	l.stopControllers = l.startController(scrubbing)
	l.Expect(l.plugin("verify demo --yes")).
		To(gomega.MatchRegexp(`(?s)^exit 2.*demo-1 Differs.*lacks messages of KV_b, queue`))
	l.Expect(l.plugin("status demo")).To(gomega.ContainSubstring("demo-1 Differs"))

	t.Log("A repair restores the keys, and the result follows.")
	suspected := l.until("demo", "examined", func(c *v1beta1.NatsCluster) bool {
		return lists.All(c.Status.SuspectedStreams, func(d v1beta1.DamagedStream) bool { return d.Examination != "" })
	}).Status.SuspectedStreams
	repair := "repair demo/demo-1 --yes --accept-loss=demo --timeout=8m"
	for _, d := range suspected {
		if replicas.NeedsChoice(d.Reason) {
			repair += " --keep " + d.ID + ":demo-0"
		}
	}
	l.Expect(l.plugin(repair)).To(gomega.HavePrefix("exit 0"))
	l.until("demo", "verified", func(c *v1beta1.NatsCluster) bool {
		return c.Status.Verification.Result == common.Verified
	})
	l.untilMeshed(trio...)
	l.Expect(realnats.Lead(t.Context(), js, "KV_b", "demo-1")).
		To(gomega.HaveField("CachedInfo().State.NumSubjects", gomega.BeNumerically(">", keys)))
}
