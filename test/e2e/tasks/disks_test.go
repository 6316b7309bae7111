//go:build linux && e2e

package tasks_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const nodeOfDeadDisk = "node-1"

// NATS fills up and refuses writes. Garage does not, because the local cluster enforces no size of a volume.
func TestGuideExpandsFullVolumes(t *testing.T) {
	f := start(t, "how-to/expand-volumes.md")
	manifests := f.page.Section("Before you begin").Blocks("yaml")
	f.WriteFile("demo.yaml", manifests[0])
	f.WriteFile("garage.yaml", manifests[1])
	f.follow("Before you begin")
	data := f.newArchive()
	const listContainers = "kubectl get pods -l apps.kubernetes.io/pod-index " +
		"-o 'jsonpath={.items[*].status.containerStatuses[*].containerID}'"
	containers := f.Run(listContainers)
	f.Expect(containers).NotTo(gomega.BeEmpty())

	js := f.connect()
	filler := must.Return(js.CreateStream(f.Context(), jetstream.StreamConfig{Name: "FILLER", Replicas: 3}))(f)
	acknowledged := 0
	publish := func() error {
		_, err := js.Publish(f.Context(), "FILLER", make([]byte, 100_000))
		if err == nil {
			acknowledged++
		}
		return err
	}
	f.Eventually(publish, 5*time.Minute, time.Millisecond).Should(gomega.MatchError(gomega.ContainSubstring("10023")))
	f.awaitStatus("natscluster/demo", "Full")
	f.Expect(f.follow("Find the full volume")).To(gomega.ContainSubstring("writes are refused by"))

	f.WriteFile("demo.yaml", strings.Replace(manifests[0], "storage: 64Mi", "storage: 2Gi", 1))
	f.Expect(f.follow("Expand the volumes of NATS")).To(gomega.ContainSubstring("3 of the PVCs grow in place"))
	f.WriteFile("garage.yaml", strings.Replace(manifests[1], "size: 10Gi", "size: 20Gi", 1))
	f.Expect(f.follow("Expand the volumes of Garage")).To(gomega.ContainSubstring("10Gi -> 20Gi"))
	f.Expect(f.follow("Check the result")).To(gomega.MatchRegexp(`data-demo-2-0 +Bound +\S+ +2Gi`))

	f.awaitStatus("garagecluster/garage", `(?s)( 20Gi .*){3}`)
	data.expectIntact()
	for range acknowledged { // as much again
		f.Must(publish())
	}
	f.Expect(must.Return(filler.Info(f.Context()))(f).State.Msgs).To(gomega.BeNumerically(">=", acknowledged))
	f.Expect(f.Run(listContainers)).To(gomega.Equal(containers), "no server has restarted")
}

// The disk dies under the running servers of both systems, and the reader mounts a new one in the same Node. Package
// garagetasks follows the page's steps for a pool.
func TestGuideReplacesADeadDisk(t *testing.T) {
	f := startAlone(t, "how-to/replace-disk.md")
	f.createSampleClusters()
	data := f.newArchive()
	server := f.memberOnDeadDisk(natscluster.LabelServer)
	member := f.memberOnDeadDisk(v1beta2.LabelNode)
	f.replace("NODE", nodeOfDeadDisk, "SERVER", server, "MEMBER", member)

	for _, pvc := range []string{"data-" + server + "-0", "data-" + member + "-0", "metadata-" + member + "-0"} {
		f.destroyVolume(pvc)
	}

	f.follow("Find the members on the dead disk", "Stop the members", "Mount a new disk")
	data.useApplications()

	// The page says to answer no while the operator cannot tell what exists only on a member.
	f.Input = "n"
	for _, lost := range []string{server, member} {
		f.Eventually(func() string {
			prompt, _ := f.Try("kubectl holdfast replace --lost " + lost)
			return strings.Join(strings.Fields(prompt), " ")
		}, 5*time.Minute, 10*time.Second).Should(gomega.And(
			gomega.ContainSubstring("Only there nothing"), gomega.ContainSubstring("on Node "+nodeOfDeadDisk+" again")))
	}
	f.Input = "y"
	f.Expect(f.follow("Replace the members")).To(gomega.And(
		gomega.ContainSubstring(server+" is replaced."), gomega.ContainSubstring(member+" is replaced, and its replicas")))
	f.follow("Check the result")

	data.expectIntact()
	f.Expect(f.Run("kubectl get pv")).To(gomega.MatchRegexp("Released +%s/data-%s-0", f.Namespace, member))
	f.Expect(f.memberOnDeadDisk(natscluster.LabelServer)).To(gomega.Equal(server))
	f.Expect(f.memberOnDeadDisk(v1beta2.LabelNode)).To(gomega.Equal(member))

	f.Log("Only the new members can complete a quorum")
	f.Run("kubectl cordon node-2; kubectl delete pod --field-selector spec.nodeName=node-2")
	data.useApplications()
	f.Expect(data.list()).To(gomega.Equal(data.before))
	f.Run("kubectl uncordon node-2")
}

// memberOnDeadDisk returns the name of the only server on nodeOfDeadDisk that has the label.
func (f *fixture) memberOnDeadDisk(label string) string {
	f.Helper()
	pods := strings.Fields(f.Run("kubectl get pods -o name --field-selector spec.nodeName=" + nodeOfDeadDisk +
		" -l apps.kubernetes.io/pod-index," + label))
	f.Expect(pods).To(gomega.HaveLen(1))
	return strings.TrimSuffix(strings.TrimPrefix(pods[0], "pod/"), "-0")
}

// destroyVolume deletes the files under a running Pod, and makes every later mount of the volume fail.
func (f *fixture) destroyVolume(pvc string) {
	f.Helper()
	dead := f.VolumeDir(pvc) + ".dead"
	f.Must(os.Rename(f.VolumeDir(pvc), dead))
	for _, entry := range must.Return(os.ReadDir(dead))(f) {
		_ = os.RemoveAll(filepath.Join(dead, entry.Name())) // it fails if the server creates a file meanwhile
	}
}
