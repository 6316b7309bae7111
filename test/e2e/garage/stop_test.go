//go:build linux && e2e

package garage_test

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	// clientsPerStop leaves a margin over minInFlight in six stops, for clients that are between two requests.
	clientsPerStop = 64
	minInFlight    = 300
)

// TestStopsLoseNoOverwrittenObject stops each Pod in a rollout and in an eviction, on busy CPUs, while clients without
// retries overwrite objects through it. The rollout finds Pods with a long grace period, as after a takeover.
func TestStopsLoseNoOverwrittenObject(t *testing.T) {
	tier.FullOnly(t)
	f := stopFixture{Test: garageenv.Wrap(changes.Start(t, framework.GarageShortDelay()))}
	f.ApplyManifest("stop.yaml", "$IMAGE", images.ShortDelayGarage())
	f.kubelets = kubelets{TB: t, env: f.Garage(), ctx: f.Context(), namespace: f.Namespace}
	f.kubelets.untilReady()
	f.suspendWithLongGracePeriod()

	clients := f.rollOutUnderOverwrites()
	for _, node := range slices.Sorted(maps.Keys(f.Pods())) {
		clients = append(clients, f.evictUnderOverwrites(node)...)
	}
	f.Until(3*time.Minute, "ready", garageenv.Ready)
	f.RepairTables()

	inFlight := 0
	for _, client := range clients {
		if errors.Is(client.failure, errCut) {
			inFlight++
		}
	}
	t.Logf("%d of %d clients had an overwrite in flight", inFlight, len(clients))
	if inFlight < minInFlight {
		t.Errorf("overwrites in flight = %d, want at least %d", inFlight, minInFlight)
	}

	contents := f.expectIntactThroughEachPod(clients)
	f.verify()
	f.expectBlocksOnEachNode(contents)
}

type stopFixture struct {
	*garageenv.Test
	kubelets kubelets
}

func (f stopFixture) kubectl(args ...string) {
	f.Helper()
	_, err := f.Kubectl(f.Context(), append([]string{"--namespace", f.Namespace}, args...)...)
	f.Must(err)
}

// suspendWithLongGracePeriod leaves the cluster suspended, with running Pods whose grace period is a minute.
func (f stopFixture) suspendWithLongGracePeriod() {
	f.Helper()
	f.kubectl("patch", "garagecluster", garageenv.Name, "--type=merge", "-p",
		`{"spec":{"maintenance":{"suspended":true}}}`)
	f.Until(time.Minute, "suspended", func(cluster *v1beta2.GarageCluster) (bool, string) {
		return cluster.Status.ObservedGeneration == cluster.Generation, garageenv.Summary(cluster)
	})

	for node, old := range f.Pods() {
		f.kubectl("patch", "statefulset", node, "-p", `{"spec":{"template":{"spec":{"terminationGracePeriodSeconds":60}}}}`)
		f.Must(f.Client.Delete(f.Context(), &old))
		f.awaitSuccessor(node, old)
		if got := *f.Pods()[node].Spec.TerminationGracePeriodSeconds; got != 60 {
			f.Fatalf("%s: grace period = %d, want 60", node, got)
		}
	}
}

func (f stopFixture) awaitSuccessor(node string, old corev1.Pod) {
	f.Helper()
	f.Must(framework.Until(f.Context(), 3*time.Minute, "a new Pod of "+node+" in the S3 Service",
		func(context.Context) (bool, string) {
			pod, exists := f.Pods()[node]
			return exists && pod.UID != old.UID && pod.Labels[v1beta2.LabelS3Member] == "true", string(pod.Status.Phase)
		}))
}

func (f stopFixture) connect(pod corev1.Pod, credentials map[string][]byte) s3Conn {
	f.Helper()
	conn, err := f.Cluster.Dial(f.Context(), "tcp", net.JoinHostPort(pod.Status.PodIP, "3900"))
	f.Must(err)
	f.Cleanup(func() { _ = conn.Close() })
	return s3Conn{Conn: conn, reader: bufio.NewReader(conn), credentials: aws.Credentials{
		AccessKeyID: string(credentials["access-key-id"]), SecretAccessKey: string(credentials["secret-access-key"]),
	}}
}

// prepareClients connects clients to the Pod, and has each write the first version of its object.
func (f stopFixture) prepareClients(pod corev1.Pod) (clients []*overwriter) {
	f.Helper()
	credentials := f.kubelets.credentials()
	for i := range clientsPerStop {
		client := &overwriter{conn: f.connect(pod, credentials), key: fmt.Sprint(pod.UID, "-", i)}
		f.Must(client.writeNext(f.Context()))
		clients = append(clients, client)
	}
	return clients
}

// rollOutUnderOverwrites resumes the cluster with an edit. The clients of a Pod start when it leaves the S3 Service,
// which is two seconds before the operator deletes it.
func (f stopFixture) rollOutUnderOverwrites() (all []*overwriter) {
	f.Helper()
	before := f.Pods()
	waiting := map[string][]*overwriter{}
	for node, pod := range before {
		waiting[node] = f.prepareClients(pod)
		all = append(all, waiting[node]...)
	}

	f.kubectl("patch", "garagecluster", garageenv.Name, "--type=merge", "-p",
		`{"spec":{"maintenance":null,"logging":{"level":"garage=warn"}}}`)
	var stops sync.WaitGroup
	defer stops.Wait()
	f.Must(framework.Until(f.Context(), 6*time.Minute, "every Pod to be stopped", func(context.Context) (bool, string) {
		for node, pod := range f.Pods() {
			if clients, isWaiting := waiting[node]; isWaiting && pod.Labels[v1beta2.LabelS3Member] != "true" {
				delete(waiting, node)
				stops.Go(func() { overwriteUntilCut(f.Context(), clients) })
			}
		}
		return len(waiting) == 0, fmt.Sprint(slices.Sorted(maps.Keys(waiting)), " still serve")
	}))

	for node, old := range before {
		f.awaitSuccessor(node, old)
	}
	f.Until(3*time.Minute, "ready", garageenv.Ready)
	return all
}

func (f stopFixture) evictUnderOverwrites(node string) []*overwriter {
	f.Helper()
	old := f.Pods()[node]
	f.awaitEvictable(old.Name)
	clients := f.prepareClients(old)

	var stop sync.WaitGroup
	defer stop.Wait()
	stop.Go(func() { overwriteUntilCut(f.Context(), clients) })
	f.Must(framework.Until(f.Context(), 30*time.Second, "the eviction of "+old.Name, func(context.Context) (bool, string) {
		err := f.kubelets.evict(old.Name)
		return err == nil, fmt.Sprint(err)
	}))

	f.awaitSuccessor(node, old)
	return clients
}

// awaitEvictable waits until the budget has opened again after the previous stop.
func (f stopFixture) awaitEvictable(pod string) {
	f.Helper()
	f.Until(3*time.Minute, "ready", garageenv.Ready)
	f.kubelets.untilEvictable(pod)
}

// expectIntactThroughEachPod reads every object, and returns the contents.
func (f stopFixture) expectIntactThroughEachPod(clients []*overwriter) (contents [][]byte) {
	f.Helper()
	credentials := f.kubelets.credentials()
	for node, pod := range f.Pods() {
		conn := f.connect(pod, credentials)
		for _, client := range clients {
			body, err := conn.send(f.Context(), http.MethodGet, client.key, nil)
			if err != nil || !client.isIntact(body) {
				f.Errorf("%s through %s: %.64q, %v; want version %d or the next, which ended with: %v",
					client.key, node, body, err, client.acknowledged, client.failure)
				conn = f.connect(pod, credentials)
				continue
			}
			contents = append(contents, body)
		}
	}
	return contents
}

func (f stopFixture) verify() {
	f.Helper()
	const token = "after-stops"
	f.kubectl("annotate", "garagecluster", garageenv.Name, common.AnnotationVerify+"="+token)
	// Each member can wait a quarter of an hour for its most recent blocks.
	f.Until(45*time.Minute, "verified", func(cluster *v1beta2.GarageCluster) (bool, string) {
		v := cluster.Status.Verification
		isCurrent := v.Request == token && v.VerifiedAt != nil && !v.VerifiedAt.Before(v.RequestedAt)
		return isCurrent && v.Result == common.Verified, fmt.Sprintf("%+v", v)
	})
}

// expectBlocksOnEachNode looks for the blocks of the contents among the files of each data volume.
func (f stopFixture) expectBlocksOnEachNode(contents [][]byte) {
	f.Helper()
	for node := range f.Pods() {
		stored := map[[sha256.Size]byte]bool{}
		f.Must(filepath.WalkDir(f.VolumeDir("data-"+node+"-0"), func(path string, entry fs.DirEntry, err error) error {
			const hashDigits = 64
			if err == nil && len(entry.Name()) == hashDigits {
				block, _ := os.ReadFile(path) // Garage may be deleting the block of an earlier version
				stored[sha256.Sum256(block)] = true
			}
			return err
		}))

		for _, content := range contents {
			for block := range slices.Chunk(content, stopBlockSize) {
				if !stored[sha256.Sum256(block)] {
					f.Errorf("%s lacks the block %.64q", node, block)
				}
			}
		}
	}
}
