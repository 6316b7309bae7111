//go:build integration

package garagecluster

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// awaitArgument returns the last argument of the kubectl command that the status offers for the PVC.
func (l *drainFixture) awaitArgument(verb, pvc string) (argument string) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		waits := l.getCluster(g).Status.Waits
		command := lists.FirstOrZero(kitwait.Remedies(waits), func(r common.Remedy) bool {
			return slices.Contains(r.Command, verb) && slices.Contains(r.Command, pvc)
		}).Command
		g.Expect(command).NotTo(gomega.BeEmpty(), kitwait.Message(waits))
		l.Expect(kitwait.Message(waits)).NotTo(gomega.ContainSubstring("--lost"))
		argument = command[len(command)-1]
	}).Should(gomega.Succeed())
	return argument
}

func TestCopiedVolumesAreAdoptedAndVerified(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := &drainFixture{fixture: startServers(t, kubelet.DefaultGarageFromEnv(t))}
	l.startController(controllerOptions{})
	l.cluster, l.objects, l.bucket = l.clusterWithObjects(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(3))
		cluster.Spec.Network = &v1beta2.NetworkSpec{RPCTimeout: "10s"}
	})
	l.awaitReplication(v1beta2.ReasonReplicasVerified)
	l.Eventually(func() uint64 { return adminapi.ResyncQueue(l.workers(0)) }, wait, "2s").Should(gomega.BeZero())
	identities := l.identities()
	data := render.PVCName("data", firstNode)
	pvcs := []string{render.MetadataPVCName(firstNode), data}

	t.Log("One node is stopped, and its copy lacks a block")
	before := time.Now()
	l.edit(l.cluster, suspendCluster)
	l.waitForReason(l.cluster, v1beta2.ConditionSuspended, v1beta2.ReasonMaintenanceSuspended)
	l.ScaleStatefulSet(firstNode, 0)
	l.Eventually(l.serverPods).Should(gomega.HaveLen(2))
	for _, name := range pvcs {
		l.MovePVC(name, l.kubelet.ClaimDir, func() {
			patch := client.RawPatch(types.StrategicMergePatchType, []byte(l.awaitArgument("patch", name)))
			l.Expect(kitwait.Message(l.getCluster(l).Status.Waits)).To(gomega.ContainSubstring("work on the volumes"))
			l.Must(l.Client.Patch(t.Context(), env.Get(l, name, &corev1.PersistentVolumeClaim{}), patch))
		})
	}
	blocks, err := filepath.Glob(filepath.Join(l.kubelet.ClaimDir(data), "??", "??", "*"))
	l.Must(err)
	l.Expect(blocks).NotTo(gomega.BeEmpty())
	l.Must(os.Remove(blocks[0]))

	t.Log("It starts only once both PVCs are adopted")
	l.edit(l.cluster, resumeCluster)
	l.Eventually(l.getCluster).Should(gomega.Satisfy(func(c *v1beta2.GarageCluster) bool {
		return c.Status.ObservedGeneration == c.Generation
	}))
	for _, name := range pvcs {
		adoption := l.awaitArgument("annotate", name)
		l.Expect(l.serverPods()).To(gomega.HaveLen(2))
		l.Must(l.annotate(&corev1.PersistentVolumeClaim{}, name, adoption))
	}

	l.Eventually(l.verification, drainTimeout).Should(gomega.Satisfy(func(s verification.Status) bool {
		return verification.VerifiedAfter(s, firstNode, before)
	}))
	l.Eventually(l.recovered).Should(gomega.Succeed())
	l.Expect(l.blockFiles(0, filepath.Base(blocks[0]))).To(gomega.HaveLen(1))
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.Expect(l.pvcs()[data].Finalizers).To(gomega.ContainElement(v1beta2.FinalizerClaim))
	l.expectReadable(0, 1, 2)
}

func TestCopiedExistingClaimIsUsedOnlyOnceAdopted(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := &drainFixture{fixture: start(t)}
	l.userNode("mine", func(spec *v1beta1.GarageNodeSpec) {
		spec.Storage = &v1beta1.NodeStorage{Metadata: l.userPVC("metadata"), Data: new(l.userPVC("data"))}
	})
	l.cluster = l.fixture.cluster(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.LayoutPolicy = v1beta2.LayoutPolicyManual
		cluster.Spec.Replication.Factor = 1
	})
	l.awaitReady(l.cluster)
	identities := l.identities()
	annotations := func() map[string]string { return env.Get(l, "metadata", &corev1.PersistentVolumeClaim{}).Annotations }
	l.Eventually(annotations).Should(gomega.HaveKey(v1beta2.AnnotationDiskSettings))

	l.edit(l.cluster, suspendCluster)
	l.waitForReason(l.cluster, v1beta2.ConditionSuspended, v1beta2.ReasonMaintenanceSuspended)
	l.ScaleStatefulSet("mine", 0)
	l.Eventually(l.serverPods).Should(gomega.BeEmpty())
	l.MovePVC("metadata", l.kubelet.ClaimDir, func() {})
	l.edit(l.cluster, resumeCluster)
	l.Eventually(l.getCluster).Should(gomega.Satisfy(func(c *v1beta2.GarageCluster) bool {
		return c.Status.ObservedGeneration == c.Generation
	}))

	adoption := l.awaitArgument("annotate", "metadata")
	l.Consistently(l.serverPods, 5*time.Second).Should(gomega.BeEmpty())
	l.Expect(annotations()).NotTo(gomega.HaveKey(v1beta2.AnnotationDiskSettings))

	l.Must(l.annotate(&corev1.PersistentVolumeClaim{}, "metadata", adoption))
	l.Eventually(l.serverPods).Should(gomega.HaveLen(1))
	l.awaitReady(l.cluster)
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.Expect(annotations()).To(gomega.HaveKey(v1beta2.AnnotationDiskSettings))
}
