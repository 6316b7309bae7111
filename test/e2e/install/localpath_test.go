//go:build e2e && linux

package install

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/cluster/provisioner"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// installLocalPath makes local-path-provisioner the only storage of the cluster, from the manifest of its own module.
// Unlike the cluster's provisioner it creates hostPath volumes, to which the kubelet applies no fsGroup.
func installLocalPath(t *testing.T, env *framework.Env) {
	t.Helper()
	ctx := t.Context()
	must.Succeed(t, env.LoadImages(ctx, images.LocalPath))
	shell, err := images.Shell(t.TempDir(), "docker.io/library/busybox:latest")
	must.Succeed(t, err)
	must.Succeed(t, env.Cluster.LoadImage(ctx, shell))

	download, err := exec.CommandContext(ctx, "go", "-C", filepath.Join(env.Box.Root, "tools", toolbox.LocalPath),
		"mod", "download", "-json", "github.com/rancher/local-path-provisioner").Output()
	must.Succeed(t, err)
	var module struct{ Dir string }
	must.Succeed(t, json.Unmarshal(download, &module))

	// The nodes share the host's /opt, and each has its own /var/lib.
	upstream := readFile(t, module.Dir, "deploy", "local-path-storage.yaml")
	manifest := strings.ReplaceAll(upstream, "/opt/local-path-provisioner", "/var/lib/"+provisioner.VolumesDir)
	file := filepath.Join(t.TempDir(), "local-path.yaml")
	must.Succeed(t, os.WriteFile(file, []byte(manifest), 0o600))

	for _, line := range []string{
		"delete storageclass local",
		"apply -f " + file,
		"annotate storageclass local-path storageclass.kubernetes.io/is-default-class=true",
	} {
		_, err := env.Kubectl(ctx, strings.Fields(line)...)
		must.Succeed(t, err)
	}
}

// clientNode runs the operators, the provisioner and the load generators. It is the spare once a Node is lost.
const clientNode = "node-0"

var serverNodes = []string{"node-1", "node-2", "node-3"}

// quickstarts are the two clusters of the getting started page, each in its own namespace.
type quickstarts struct {
	*framework.Test // of NATS
	garage          *garageenv.Test
	plugin          func(context.Context, ...string) *exec.Cmd
}

// TestClustersOnLocalPathProvisioner takes both quickstarts through a restart, a replacement and a lost Node, under
// load. It does not share the rehearsal's images, because an unmodified Garage takes a quarter of an hour per drain.
func TestClustersOnLocalPathProvisioner(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	q := startQuickstarts(t)
	var messages, objects *ledger.Client
	q.Without(serverNodes, func() {
		messages = q.StartLoad(q.UpToDate(3 * time.Minute))
		objects = q.garage.StartLoad(q.garage.Until(3*time.Minute, "ready", garageenv.Ready), "--rate=1")
	})
	must.Return(q.Kubectl(q.Context(), "cordon", clientNode))(t)

	before := q.members()
	q.holdfast("restart", "demo", "-n", q.Namespace, "--yes", "--wait=false")
	q.holdfast("restart", "garage", "-n", q.garage.Namespace, "--yes", "--wait=false")
	q.untilHealthyWithout(before)
	g.Expect(q.volumesOf(q.members())).To(gomega.ConsistOf(q.volumesOf(before)))

	replaced := slices.DeleteFunc(q.members(), func(pod corev1.Pod) bool {
		return pod.Name != "demo-1-0" && pod.Name != "garage-storage-1-0"
	})
	g.Expect(replaced).To(gomega.HaveLen(2))

	oldVolumes := q.volumesOf(replaced)
	q.holdfast("replace", "demo-1", "-n", q.Namespace, "--yes", "--wait=false")
	q.holdfast("replace", "garage-storage-1", "-n", q.garage.Namespace, "--yes", "--wait=false")
	q.untilHealthyWithout(replaced)
	g.Expect(q.volumesOf(q.members())).NotTo(gomega.ContainElement(gomega.BeElementOf(oldVolumes)))

	for _, node := range serverNodes {
		g.Expect(q.membersOn(node)).To(gomega.HaveLen(2), "one member of each cluster on %s", node)
	}

	lost := q.membersOn(serverNodes[0])
	lostVolumes := q.volumesOf(lost)
	must.Return(q.Kubectl(q.Context(), "uncordon", clientNode))(t)
	q.Must(q.Cluster.DestroyNode(q.Context(), serverNodes[0]))
	q.followLostNodeAdvice(q.Namespace)
	q.followLostNodeAdvice(q.garage.Namespace)
	q.untilHealthyWithout(lost)

	for _, name := range lostVolumes {
		var volume corev1.PersistentVolume
		q.Must(q.Client.Get(q.Context(), client.ObjectKey{Name: name}, &volume))
		g.Expect(volume.Status.Phase).To(gomega.Equal(corev1.VolumeReleased))
		g.Expect(volume.Spec.HostPath).NotTo(gomega.BeNil())
	}

	q.ExpectLoadIntact(messages)
	q.garage.ExpectLoadIntact(objects)
}

func startQuickstarts(t *testing.T) quickstarts {
	t.Helper()
	nats := framework.NATS()
	garage := framework.GarageFastClock().WithValues("controller.garageImage=" + images.ShortDelayGarage())
	shard := &framework.Shard{Name: "e2e-local-path", Nodes: 1 + len(serverNodes), Bare: true}
	f := shard.Start(t, nats)
	q := quickstarts{Test: f, garage: garageenv.Wrap(f.Beside(garage))}

	f.Without(serverNodes, func() {
		installLocalPath(t, f.Env)
		f.Must(f.Use(f.Context(), nats))
		f.Must(f.Use(f.Context(), garage))
	})

	f.Without([]string{clientNode}, func() {
		samples := os.DirFS(filepath.Join(root, "config", "samples"))
		f.Must(f.Apply(f.Context(), f.Namespace, samples, "quickstart.yaml"))
		f.Must(f.Apply(f.Context(), q.garage.Namespace, samples, "garage-quickstart.yaml"))
		q.UpToDate(3 * time.Minute)
		q.garage.Until(3*time.Minute, "ready", garageenv.Ready)
	})

	plugin, err := f.BuildPlugin(f.Context(), t.TempDir())
	f.Must(err)
	q.plugin = plugin
	return q
}

func (q quickstarts) holdfast(args ...string) {
	q.Helper()
	out, err := q.plugin(q.Context(), args...).CombinedOutput()
	q.Logf("%s $ kubectl holdfast %s\n%s", time.Now().Format(time.TimeOnly), strings.Join(args, " "), out)
	q.Must(err)
}

func (q quickstarts) pods() []corev1.Pod {
	q.Helper()
	var pods corev1.PodList
	q.Must(q.Client.List(q.Context(), &pods))
	return pods.Items
}

// members returns the Pods of the NATS servers and Garage nodes.
func (q quickstarts) members() []corev1.Pod {
	q.Helper()
	return slices.DeleteFunc(q.pods(), func(pod corev1.Pod) bool {
		return pod.Labels[appsv1.StatefulSetPodNameLabel] == ""
	})
}

// volumesOf returns the names of the PersistentVolumes that the Pods' PVCs are bound to.
func (q quickstarts) volumesOf(pods []corev1.Pod) []string {
	q.Helper()
	var names []string
	for _, pod := range pods {
		for _, volume := range pod.Spec.Volumes {
			if volume.PersistentVolumeClaim == nil {
				continue
			}
			var pvc corev1.PersistentVolumeClaim
			key := client.ObjectKey{Namespace: pod.Namespace, Name: volume.PersistentVolumeClaim.ClaimName}
			q.Must(q.Client.Get(q.Context(), key, &pvc))
			names = append(names, pvc.Spec.VolumeName)
		}
	}
	return names
}

func (q quickstarts) membersOn(node string) []corev1.Pod {
	q.Helper()
	return slices.DeleteFunc(q.members(), func(pod corev1.Pod) bool { return pod.Spec.NodeName != node })
}

var lostNodeAdvice = regexp.MustCompile(`kubectl holdfast (replace .*--lost.*)`)

// followLostNodeAdvice runs the command that the status offers for a member whose Node is gone.
func (q quickstarts) followLostNodeAdvice(namespace string) {
	q.Helper()
	var advice []string
	q.Must(framework.Until(q.Context(), 3*time.Minute, "advice in "+namespace, func(ctx context.Context) (bool, string) {
		status, _ := q.plugin(ctx, "status", "-n", namespace).CombinedOutput()
		advice = lostNodeAdvice.FindStringSubmatch(string(status))
		return advice != nil, string(status)
	}))

	q.holdfast(append(strings.Fields(advice[1]), "--yes", "--wait=false")...)
}

// untilHealthyWithout waits until the old Pods are gone, and each cluster has three members and no running operation.
func (q quickstarts) untilHealthyWithout(old []corev1.Pod) {
	q.Helper()
	q.Must(framework.Until(q.Context(), 15*time.Minute, "the old Pods to be gone", func(context.Context) (bool, string) {
		for _, pod := range q.members() {
			if slices.ContainsFunc(old, func(other corev1.Pod) bool { return other.UID == pod.UID }) {
				return false, pod.Name
			}
		}
		return true, ""
	}))

	_, err := q.UntilCluster(q.Context(), 15*time.Minute, q.Namespace, "demo", "healthy",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			upToDate, state := framework.UpToDate(cluster)
			return upToDate && len(cluster.Status.Removals) == 0 && len(cluster.Status.Servers) == 3, state
		})
	q.Must(err)

	q.garage.Until(15*time.Minute, "healthy", func(cluster *v1beta2.GarageCluster) (bool, string) {
		ready, state := garageenv.Ready(cluster)
		nodes := len(q.garage.Nodes())
		return ready && nodes == 3, fmt.Sprintf("%d nodes, %s", nodes, state)
	})
}
