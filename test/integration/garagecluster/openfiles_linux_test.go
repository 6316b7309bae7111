//go:build integration

package garagecluster

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startOnGarage22 returns a ready cluster on the version whose listeners close when it runs out of file descriptors.
func startOnGarage22(t *testing.T, changes ...func(*v1beta2.GarageCluster)) (*fixture, *v1beta2.GarageCluster) {
	t.Helper()
	program := os.Getenv("HOLDFAST_GARAGE_PREBUILT")
	tier.Needs(t, program != "", "the prebuilt Garage 2.2")
	f := startServers(t, map[string]string{"garage:v2.2.0": program})
	f.startController(controllerOptions{defaultImage: "dxflrs/garage:v2.2.0"})
	cluster := f.cluster(changes...)
	f.awaitReady(cluster)
	return f, cluster
}

// exhaustFiles gives the Pod's process the limit that it would have without the launcher, and opens connections until
// its S3 port closes.
func (l *fixture) exhaustFiles(pod string) {
	l.Helper()
	const softLimit = 1024
	var pid int
	for _, event := range l.kubelet.History() {
		if event.Kind == kubelet.Started && event.Pod == pod {
			pid = event.PID
		}
	}
	l.Must(unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: softLimit, Max: softLimit}, nil))

	dial := func() (net.Conn, error) { return net.DialTimeout("tcp", l.kubelet.Addr(pod)+":3900", 10*time.Second) }
	for range 2 * softLimit {
		conn, err := dial()
		if err != nil {
			break
		}
		l.Cleanup(func() { _ = conn.Close() })
	}
	l.Eventually(func() error {
		_, err := dial()
		return err
	}).Should(gomega.MatchError(unix.ECONNREFUSED))
}

func TestNodeThatHasClosedItsS3PortIsRestarted(t *testing.T) {
	for name, closed := range map[string][]string{
		"one node":  {"garage-storage-1"},
		"all nodes": {"garage-storage-0", "garage-storage-1", "garage-storage-2"},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Exhaustive(t)
			if len(closed) > 1 {
				tier.FullOnly(t)
			}
			t.Parallel()

			f, cluster := startOnGarage22(t)
			before := f.uids()

			for _, node := range closed {
				f.exhaustFiles(render.PodName(node))
			}

			for _, node := range closed {
				f.Eventually(f.uids).ShouldNot(gomega.HaveKeyWithValue(node, before[node]))
				delete(before, node)
			}
			f.Eventually(func() string { return f.rolloutCondition(cluster) }).Should(gomega.HavePrefix("True"))
			f.awaitReady(cluster)
			for node, uid := range before {
				f.Expect(f.uids()).To(gomega.HaveKeyWithValue(node, uid))
			}
		})
	}
}

func TestNodeOnAnEmptyDirWithAClosedS3PortIsOnlyReported(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f, cluster := startOnGarage22(t, func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(1))
		cluster.Spec.Replication.Factor = 1
		cluster.Spec.Storage.Metadata.Type = v1beta2.VolumeTypeEmptyDir
		cluster.Spec.Storage.Data.Type = v1beta2.VolumeTypeEmptyDir
	})
	before := f.uids()

	f.exhaustFiles("garage-storage-0-0")

	f.Eventually(func() any { return env.Get(f, clusterName, cluster).Status.Waits }).Should(gomega.ContainElement(
		gomega.HaveField("Cause", gomega.MatchRegexp("closed its S3 port.*kubectl debug"))))
	f.Expect(cluster.Status.Waits).NotTo(gomega.ContainElement(gomega.HaveField("Operation", "RollingRestart")))
	f.Expect(f.uids()).To(gomega.Equal(before))
}

func TestGarageStartsWithoutALauncherThatDoesNotRun(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	f := newFixture(t)
	f.startKubelet(kubelet.Options{
		Servers: kubelet.DefaultGarageFromEnv(t),
		Init:    func(corev1.Container, string) error { return unix.ENOEXEC },
	})
	f.startController(controllerOptions{})

	cluster := f.cluster(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(1))
		cluster.Spec.Replication.Factor = 1
	})

	f.awaitReady(cluster)
	f.Expect(env.Get(f, "garage-storage-0-0", &corev1.Pod{}).Spec.InitContainers).To(gomega.BeEmpty())
	f.Expect(cluster.Status.Warnings).To(gomega.ContainElement(gomega.ContainSubstring("limit of open files")))
}

func TestGarageStartsWithoutALauncherThatAPolicyRefuses(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	f := newFixture(t)
	f.startKubelet(kubelet.Options{Servers: kubelet.DefaultGarageFromEnv(t)})
	f.startController(controllerOptions{})
	cluster := f.cluster(singleNode)
	f.awaitReady(cluster)

	f.RefuseInitContainers(firstNode)

	f.Eventually(func() []string { return env.Get(f, cluster.Name, cluster).Status.Warnings }, 3*time.Minute).
		Should(gomega.ContainElement(gomega.ContainSubstring("limit of open files")))
	f.awaitReady(cluster)
}
