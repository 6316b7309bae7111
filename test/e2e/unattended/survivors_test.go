//go:build linux && e2e

package unattended_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"golang.org/x/crypto/blake2b"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

const (
	copiedStream   = "COPYING"
	copiedMessages = 20
	// requestDelay is longer than the NATS controller needs to plan and make a request that is due.
	requestDelay = 20 * time.Second
)

var natsServers = []string{"demo-0", "demo-1", "demo-2"}

// A Node is lost while a surviving NATS server is still copying a stream, and while no Garage node has the block of a
// multipart upload's part. The copy is worth waiting for, and the block can never arrive.
func TestRecoveryAwaitsACopyButNoBrokenPart(t *testing.T) {
	s := start(t, "e2e-survivors", 1, withAutomaticRecovery)
	s.addNode(spareNodes[0])
	hash := s.breakPart()
	leader, resumeCopy := s.startCopyThatStandsStill()

	server := lists.FirstOrZero(natsServers, func(name string) bool { return name != leader })
	node := s.podOf(server).Spec.NodeName
	lost := s.pvcsOn(node)
	garageNode := lists.FirstOrZero(lost, s.isGarageData).Labels[v1beta2.LabelNode]
	gomega.NewWithT(t).Expect(garageNode).NotTo(gomega.BeEmpty(), "%s has no Garage node", node)

	s.Must(s.Cluster.StopNode(s.Context(), node)) // after a shutdown, its peers need no timeout to notice
	s.kubectl("delete", "node", node)
	s.Must(s.Cluster.DestroyVolumes(node))
	s.logf("destroyed %s with %s and %s", node, server, garageNode)

	s.expectRecoveryAwaitsCopy()
	resumeCopy()
	s.untilNATS("the removal of "+server, func(status v1beta1.NatsClusterStatus) bool {
		return len(status.Removals) == 1 && status.Removals[0].Name == server
	})

	// Garage is checked first, because NATS has to wait for five minutes anyway.
	s.until(replacement, "the end of Garage's recovery", func(r report) bool { return r.isNATS || hasRecovered(r) })
	s.untilFetchFails(garageNode, hash)
	s.verifyS3Load()

	s.until(replacement, "the end of both recoveries", hasRecovered)
	s.untilHealthy(time.Minute)
	s.expectKept(lost)
	s.verifyNATSLoad()

	js := s.connect(leader)
	defer js.Conn().Close()
	s.Must(realnats.ReadReplicas(s.Context(), js, copiedStream, copiedMessages, natsServers...))
}

func hasRecovered(r report) bool {
	isFinished := func(action common.RecoveryRecord) bool { return action.FinishedAt != nil }
	return r.healthy && slices.ContainsFunc(r.recovery.Actions, isFinished)
}

func (s *site) isGarageData(pvc corev1.PersistentVolumeClaim) bool {
	return pvc.Namespace == s.garage.Namespace && isData(pvc)
}

// breakPart uploads a part with one block, deletes that block's file on every node, and returns its hash.
func (s *site) breakPart() (hash string) {
	s.Helper()
	content := make([]byte, 20_000)
	_, _ = rand.Read(content) // never fails
	hash = fmt.Sprintf("%.32x", blake2b.Sum512(content))
	s.uploadPart(content)

	var patterns []string
	for _, node := range serverNodes {
		for _, pvc := range lists.Filter(s.pvcsOn(node), s.isGarageData) {
			dir, err := s.Cluster.VolumeDir(node, pvc.Spec.VolumeName)
			s.Must(err)
			patterns = append(patterns, filepath.Join(dir, "??", "??", hash+"*"))
		}
	}

	var files []string
	s.Must(framework.Until(s.Context(), time.Minute, "three copies of the block", func(context.Context) (bool, string) {
		files = lists.FlatMap(patterns, blockFiles)
		return len(files) == 3, fmt.Sprintf("%v match %v", files, patterns)
	}))

	for _, file := range files {
		s.Must(os.Remove(file))
	}
	s.logf("deleted block %s", hash)
	return hash
}

// blockFiles returns the matching files that Garage has finished writing.
func blockFiles(pattern string) []string {
	files, _ := filepath.Glob(pattern) // the pattern is valid
	return slices.DeleteFunc(files, func(file string) bool { return strings.Contains(filepath.Base(file), ".tmp") })
}

// uploadPart starts a multipart upload in the load's bucket, and leaves it open after one part.
func (s *site) uploadPart(content []byte) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	user := &clients.Clients{Test: s.garage.Test, KeySecret: "ledger"}
	api, bucket, err := user.S3(ctx)
	s.Must(err)

	key := new("open-upload")
	upload, err := api.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: bucket, Key: key})
	s.Must(err)
	_, err = api.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: bucket, Key: key, UploadId: upload.UploadId, PartNumber: new(int32(1)), Body: bytes.NewReader(content),
	})
	s.Must(err)
}

// untilFetchFails waits until a Garage node reports that it cannot get the block. That shows that the part is still
// broken, and that the node knows of it.
func (s *site) untilFetchFails(node, hash string) {
	s.Helper()
	s.Must(
		framework.Until(s.Context(), time.Minute, node+" to lack block "+hash, func(ctx context.Context) (bool, string) {
			failed, err := s.garage.Garage().FailedBlocks(ctx, s.garage.Namespace, node)
			return slices.Contains(failed, hash), fmt.Sprint(failed, err)
		}),
	)
}

// startCopyThatStandsStill gives a stream with one replica two more, which get none of its messages until resume is
// called. It returns the server that has them.
func (s *site) startCopyThatStandsStill() (leader string, resume func()) {
	s.Helper()
	js := s.connect(natsServers[0])
	defer js.Conn().Close()

	stream, err := realnats.CreateStream(s.Context(), js, jetstream.StreamConfig{Name: copiedStream})
	s.Must(err)
	s.Must(realnats.Publish(s.Context(), js, copiedStream, 1, copiedMessages))
	leader = stream.CachedInfo().Cluster.Leader

	resume = s.refuseCatchUps(leader)
	_, err = js.UpdateStream(s.Context(), jetstream.StreamConfig{Name: copiedStream, Replicas: len(natsServers)})
	s.Must(err)

	s.Must(framework.Until(s.Context(), time.Minute, "two new replicas", func(ctx context.Context) (bool, string) {
		info, err := stream.Info(ctx)
		if err != nil {
			return false, err.Error()
		}

		answers := func(peer *jetstream.PeerInfo) bool { return peer.Active > 0 }
		hasBoth := lists.Count(info.Cluster.Replicas, answers) == 2
		return hasBoth && info.Cluster.Leader == leader, fmt.Sprintf("%+v", info.Cluster)
	}))
	s.logf("%s is the only server with the messages of %s", leader, copiedStream)
	return leader, resume
}

// refuseCatchUps keeps a NATS server from receiving the requests for existing messages, while Raft keeps working.
//
// It edits the mounted configuration, because that change of the spec would need a restart of every server. The kubelet
// restores the file, but nothing makes the server read it again.
func (s *site) refuseCatchUps(server string) (allow func()) {
	s.Helper()
	pod := s.podOf(server)
	dir, err := s.Cluster.VarLib(pod.Spec.NodeName)
	s.Must(err)
	file := filepath.Join(dir, "kubelet/pods", string(pod.UID), "volumes/kubernetes.io~configmap/config/nats.conf")
	original, err := os.ReadFile(file)
	s.Must(err)

	const section = `"cluster": {`
	const permissions = `"permissions": {"import": {"deny": ["$JSC.SYNC.*"]}, "export": {"deny": ["$JSC.SYNC.*"]}},`
	edited := bytes.Replace(original, []byte(section), []byte(section+permissions), 1)
	if bytes.Equal(edited, original) {
		s.Fatalf("%s lacks %s:\n%s", file, section, original)
	}

	before, err := s.configDigest(s.Context(), pod)
	s.Must(err)
	s.reload(pod, file, edited, func(digest string) bool { return digest != before })
	return func() { s.reload(pod, file, original, func(digest string) bool { return digest == before }) }
}

// reload makes a NATS server load a configuration. Each attempt writes the file, because the kubelet may restore it.
func (s *site) reload(pod *corev1.Pod, file string, config []byte, isLoaded func(digest string) bool) {
	s.Helper()
	s.Must(framework.Until(s.Context(), time.Minute, pod.Name+" to reload", func(ctx context.Context) (bool, string) {
		digest, err := s.configDigest(ctx, pod)
		if err == nil && isLoaded(digest) {
			return true, ""
		}

		s.Must(os.WriteFile(file, config, 0o644))
		signalled := cluster.SignalContainer(pod, "nats", unix.SIGHUP)
		return false, fmt.Sprintf("%d processes were signalled, and the digest is %q: %v", signalled, digest, err)
	}))
	s.logf("%s has reloaded", pod.Name)
}

func (s *site) configDigest(ctx context.Context, pod *corev1.Pod) (string, error) {
	transport := &http.Transport{DialContext: s.Cluster.Dial, DisableKeepAlives: true}
	monitor := monitorapi.Client{HTTP: &http.Client{Transport: transport}}
	varz, err := monitor.Varz(ctx, "http://"+pod.Status.PodIP+":8222")
	return varz.ConfigDigest, err
}

// expectRecoveryAwaitsCopy checks that the status names the copy after the grace period, and that nothing is requested.
func (s *site) expectRecoveryAwaitsCopy() {
	s.Helper()
	isOverdue := func(w common.Wait) bool { return strings.Contains(w.Cause, "automatic recovery is blocked") }
	awaitsCopy := func(w common.Wait) bool {
		namesStream := strings.Contains(w.Cause, "/"+copiedStream) && strings.Contains(w.Cause, "is still catching up")
		return w.Gate == "SurvivorsCurrent" && namesStream
	}
	s.until(3*time.Minute, "NATS waiting for the copy, or acting", func(r report) bool {
		isBlocked := slices.ContainsFunc(r.waits, isOverdue) && slices.ContainsFunc(r.waits, awaitsCopy)
		return !r.isNATS || isBlocked || len(r.recovery.Actions) > 0
	})

	gomega.NewWithT(s).Consistently(func(g gomega.Gomega) {
		demo, err := s.Get(s.Context(), s.Namespace, "demo")
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(demo.Status.AutomaticRecovery.Actions).To(gomega.BeEmpty(), wait.Message(demo.Status.Waits))
		g.Expect(demo.Status.Removals).To(gomega.BeEmpty(), wait.Message(demo.Status.Waits))
	}, requestDelay, time.Second).Should(gomega.Succeed())
}
