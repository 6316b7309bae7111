//go:build integration

package garagecluster

import (
	"crypto/rand"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func oneNode(cluster *v1beta2.GarageCluster) {
	cluster.Spec.Storage.Replicas = new(int32(1))
	cluster.Spec.Replication.Factor = 1
}

// storeObject writes an object through the Pod, and returns the function that reads it back.
func (l *fixture) storeObject(pod string) (expectReadable func()) {
	l.Helper()
	server := func() *realgarage.Server {
		address := "http://" + l.kubelet.Addr(pod)
		return &realgarage.Server{Admin: address + ":3903", S3: address + ":3900"}
	}
	content := []byte(strings.Repeat("a block of its own ", 1000))

	bucket, err := realgarage.NewBucket(l.Context(), server(), "bucket")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Eventually(func() error { return bucket.Put(l.Context(), server(), "object", content) }).Should(gomega.Succeed())
	return func() {
		l.Helper()
		l.Expect(bucket.Get(l.Context(), server(), "object")).To(gomega.Equal(content))
	}
}

// labelled returns the cluster's objects of the given kinds, in that order.
func (l *fixture) labelled(lists ...client.ObjectList) (objects []client.Object) {
	l.Helper()
	for _, list := range lists {
		l.Expect(l.Client.List(l.Context(), list, client.InNamespace(l.Namespace),
			client.HasLabels{v1beta2.LabelCluster})).To(gomega.Succeed())
		l.Expect(meta.EachListItem(list, func(item runtime.Object) error {
			objects = append(objects, item.(client.Object))
			return nil
		})).To(gomega.Succeed())
	}
	return objects
}

// children returns what the operator creates for a cluster.
func (l *fixture) children() []client.Object {
	return l.labelled(&corev1.SecretList{}, &corev1.ConfigMapList{}, &corev1.ServiceList{},
		&v1beta1.GarageNodeList{}, &policyv1.PodDisruptionBudgetList{}, &appsv1.StatefulSetList{})
}

// restore creates the objects as a backup tool does: without UID, owner references and status, and only if they do not
// exist.
func (l *fixture) restore(objects ...client.Object) {
	l.Helper()
	for _, object := range objects {
		object.SetUID("")
		object.SetResourceVersion("")
		object.SetOwnerReferences(nil)
		object.SetManagedFields(nil)

		switch object := object.(type) {
		case *corev1.Pod:
			object.Spec.NodeName = ""
		case *corev1.Service:
			if object.Spec.ClusterIP != corev1.ClusterIPNone {
				object.Spec.ClusterIP = ""
				object.Spec.ClusterIPs = nil
			}
		}

		l.Expect(client.IgnoreAlreadyExists(l.Client.Create(l.Context(), object))).To(gomega.Succeed())
	}
}

func (l *fixture) deleteAndWait(object client.Object) {
	l.Helper()
	l.Expect(l.Client.Delete(l.Context(), object)).To(gomega.Succeed())
	l.Eventually(func() error {
		return l.Client.Get(l.Context(), client.ObjectKeyFromObject(object), object.DeepCopyObject().(client.Object))
	}).Should(gomega.Satisfy(apierrors.IsNotFound))
}

// deleteOrphaning deletes the cluster and leaves its objects as the garbage collector does for --cascade=orphan.
func (l *fixture) deleteOrphaning(cluster *v1beta2.GarageCluster, stop func()) {
	l.Helper()
	stop()
	for _, child := range l.children() {
		if metav1.IsControlledBy(child, cluster) {
			l.Expect(l.mergePatch(child, "metadata: {ownerReferences: null}")).To(gomega.Succeed())
		}
	}

	l.Expect(l.Client.Delete(l.Context(), cluster)).To(gomega.Succeed())
	defer l.startController(controllerOptions{})()
	l.Eventually(func() error {
		return l.Client.Get(l.Context(), client.ObjectKeyFromObject(cluster), &v1beta2.GarageCluster{})
	}).Should(gomega.Satisfy(apierrors.IsNotFound))
}

// waitTakenBack waits until the cluster is Ready, and every child has a controller and this installation's marker.
func (l *fixture) waitTakenBack(cluster *v1beta2.GarageCluster, id owner.ID) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		for _, child := range append(l.children(), l.labelled(&corev1.PersistentVolumeClaimList{})...) {
			_, isPVC := child.(*corev1.PersistentVolumeClaim)
			g.Expect(isPVC || metav1.GetControllerOf(child) != nil).To(gomega.BeTrue(), "%T %s", child, child.GetName())
			g.Expect(child.GetAnnotations()).To(gomega.And(
				gomega.HaveKeyWithValue(owner.Annotation, gomega.HavePrefix(id.String()+"/")),
				gomega.Not(gomega.HaveKey(owner.AnnotationAdopt))), "%T %s", child, child.GetName())
		}
	}).Should(gomega.Succeed())

	l.awaitReady(cluster)
}

// runAdoptionCommand waits for the command in Ready, and does what kubectl would. It returns the command's objects.
func (l *fixture) runAdoptionCommand(cluster *v1beta2.GarageCluster) []string {
	l.Helper()
	l.waitForAdvice(cluster, owner.AnnotationAdopt)
	message := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady).Message
	l.Expect(strings.ToLower(message)).NotTo(gomega.ContainSubstring("delete"))

	command := regexp.MustCompile(`kubectl annotate -n ` + l.Namespace + ` --overwrite (.+) (\S+=\S+)`).
		FindStringSubmatch(message)
	l.Expect(command).NotTo(gomega.BeEmpty(), message)

	kinds := map[string]client.Object{
		"pvc": &corev1.PersistentVolumeClaim{}, "secret": &corev1.Secret{},
		"configmap": &corev1.ConfigMap{}, "service": &corev1.Service{}, "statefulset": &appsv1.StatefulSet{},
		"poddisruptionbudget": &policyv1.PodDisruptionBudget{}, "garagenode": &v1beta1.GarageNode{},
	}
	for argument := range strings.FieldsSeq(command[1]) {
		kind, name, _ := strings.Cut(argument, "/")
		l.Expect(l.annotate(kinds[kind].DeepCopyObject().(client.Object), name, command[2])).To(gomega.Succeed())
	}
	return strings.Fields(command[1])
}

func (l *fixture) rpcSecret() string {
	l.Helper()
	var secret corev1.Secret
	l.Expect(l.Client.Get(l.Context(), l.objectKey(render.RPCSecretName(clusterName)), &secret)).To(gomega.Succeed())
	return string(secret.Data[render.KeyRPCSecret])
}

func TestRunningPodsAreTakenBackWithoutRestart(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startServers(t, kubelet.DefaultGarageFromEnv(t))
	stop := l.startController(controllerOptions{})
	cluster := l.cluster(oneNode, l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Gateway = &v1beta2.GatewaySpec{Replicas: new(int32(1))}
	})
	manifest := cluster.DeepCopy()

	l.awaitReady(cluster)
	expectReadable := l.storeObject(render.PodName(onlyNode))
	l.Eventually(l.podUIDs).Should(gomega.HaveLen(2))
	l.Eventually(l.pvcs).Should(gomega.HaveEach(gomega.HaveField("Finalizers", gomega.ContainElement(
		v1beta2.FinalizerClaim))))

	pods := l.podUIDs()
	secret := l.rpcSecret()

	t.Log("objects whose marker was removed gain it again")
	stop()
	for _, object := range append(l.children(), l.labelled(&corev1.PersistentVolumeClaimList{})...) {
		l.Expect(l.mergePatch(object, "metadata: {annotations: {"+owner.Annotation+": null}}")).To(gomega.Succeed())
	}
	stop = l.startController(controllerOptions{})
	l.waitTakenBack(cluster, owner.DefaultID)

	t.Log("an orphan deletion, followed by the same manifest")
	l.deleteOrphaning(cluster, stop)
	stop = l.startController(controllerOptions{})
	cluster = manifest.DeepCopy()
	l.restore(cluster)
	l.waitTakenBack(cluster, owner.DefaultID)

	t.Log("another installation takes nothing until a user hands everything over with one command")
	l.deleteOrphaning(cluster, stop)

	versions := func() (all []string) {
		for _, object := range append(l.children(), l.labelled(&corev1.PersistentVolumeClaimList{})...) {
			all = append(all, object.GetName()+" "+object.GetResourceVersion())
		}
		return all
	}

	before := versions()
	cluster = manifest.DeepCopy()
	l.restore(cluster)
	l.startController(controllerOptions{ownerID: "other"})

	l.waitForAdvice(cluster, owner.AnnotationAdopt)
	l.Expect(versions()).To(gomega.Equal(before))

	l.runAdoptionCommand(cluster)
	l.waitTakenBack(cluster, "other")

	l.Eventually(func() string { return l.rolloutCondition(cluster) }).Should(gomega.HavePrefix("True"))
	l.Expect(l.podUIDs()).To(gomega.Equal(pods))
	l.Expect(l.rpcSecret()).To(gomega.Equal(secret))
	expectReadable()
}

// The restore has the Pods and generated objects. The PVCs stand for restored volumes.
func TestRestoreFromBackup(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ parentLast, withoutSecrets bool }{
		"in Velero's order": {}, "parent last": {parentLast: true}, "without Secrets": {withoutSecrets: true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.parentLast {
				tier.FullOnly(t)
			}
			t.Parallel()
			l := start(t)
			cluster := l.cluster(oneNode)

			l.awaitReady(cluster)
			identities := l.identities()
			secret := l.rpcSecret()
			bucket, err := l.admin(render.PodName(onlyNode)).CreateBucket(t.Context(), "bucket")
			l.Expect(err).NotTo(gomega.HaveOccurred())
			first := l.labelled(&corev1.ConfigMapList{}, &corev1.PodList{}, &corev1.ServiceList{})
			if !c.withoutSecrets {
				first = append(l.labelled(&corev1.SecretList{}), first...)
			}
			last := l.labelled(&v1beta1.GarageNodeList{}, &policyv1.PodDisruptionBudgetList{}, &appsv1.StatefulSetList{})
			l.deleteAndWait(cluster)
			l.waitDeleted()

			if c.parentLast {
				first = slices.Concat(first, last)
				last = nil
			}
			l.restore(first...)
			pods := l.podUIDs()

			l.restore(cluster)
			if !c.parentLast { // the operator is faster than the restore
				l.Eventually(l.nodes).Should(gomega.HaveLen(1))
			}

			l.restore(last...)
			l.waitTakenBack(cluster, owner.DefaultID)
			l.Expect(l.identities()).To(gomega.Equal(identities))
			l.Expect(meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionHistoryLost)).To(gomega.BeNil())
			l.Expect(l.admin(render.PodName(onlyNode)).ListBucketIDs(t.Context())).To(gomega.ConsistOf(bucket.ID))

			if c.withoutSecrets {
				l.waitForEventReason(corev1.EventTypeWarning, "RPCSecretReplaced")
				return
			}
			l.Expect(l.podUIDs()).To(gomega.Equal(pods))
			l.Expect(l.rpcSecret()).To(gomega.Equal(secret))
		})
	}
}

func TestRestoredPVCsAreAdoptedWithOneCommand(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(oneNode, l.withToken())
	l.awaitReady(cluster)

	expectReadable := l.storeObject(render.PodName(onlyNode))
	l.deleteAndWait(cluster)
	l.waitDeleted("token")
	for _, pvc := range l.pvcs() {
		l.Expect(l.mergePatch(&pvc, "metadata: {labels: null, annotations: null}")).To(gomega.Succeed())
	}

	l.Expect(l.Client.Create(t.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: credentials.RPCName(clusterName, false)},
		StringData: map[string]string{render.KeyRPCSecret: strings.Repeat("0a", 32)},
	})).To(gomega.Succeed())

	l.restore(cluster)
	l.Expect(l.runAdoptionCommand(cluster)).To(gomega.ConsistOf("secret/garage-rpc-secret",
		"pvc/data-garage-storage-0-0", "pvc/metadata-garage-storage-0-0"))

	l.waitTakenBack(cluster, owner.DefaultID)
	expectReadable()

	l.waitForReason(cluster, v1beta2.ConditionHistoryLost, v1beta2.ReasonRecordsMissing)
	command := strings.Fields(meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionHistoryLost).Message)
	l.Expect(l.annotate(&v1beta2.GarageCluster{}, clusterName, command[len(command)-1])).To(gomega.Succeed())
	l.Eventually(func(g gomega.Gomega) *metav1.Condition {
		g.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		return meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionHistoryLost)
	}).Should(gomega.BeNil())
}

func TestRecreatedClusterRefusesAnOlderImage(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(oneNode)
	l.awaitReady(cluster)
	l.Eventually(func() string {
		return l.pvcs()[render.MetadataPVCName(onlyNode)].Annotations[v1beta2.AnnotationDiskSettings]
	}).Should(gomega.ContainSubstring(`"version"`))

	l.deleteAndWait(cluster)
	l.waitDeleted()
	cluster.Spec.Image = "dxflrs/garage:v2.0.0"
	l.restore(cluster)

	l.waitForAdvice(cluster, "was written by Garage")
	l.Expect(l.podUIDs()).To(gomega.BeEmpty())
}

// A restored StatefulSet starts its Pod even though the operator changes nothing.
func TestSuspendedRestoreKeepsTheNodeID(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(oneNode)
	l.awaitReady(cluster)

	identities := l.identities()
	children := l.children()
	l.Eventually(func() string {
		return l.pvcs()[render.MetadataPVCName(onlyNode)].Annotations[v1beta2.AnnotationDiskSettings]
	}).Should(gomega.ContainSubstring(identities[onlyNode]))

	l.deleteAndWait(cluster)
	l.waitDeleted()
	for name := range l.pvcs() {
		l.kubelet.EmptyClaim(name)
	}
	cluster.Spec.Maintenance.Suspended = new(true)

	l.restore(append(children, cluster)...)
	l.Eventually(l.identities).Should(gomega.Equal(identities))
}

// A restore that brings back the PVCs without their content must not look like a new, empty cluster.
func TestRecreatedNodeKeepsItsID(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := l.cluster(oneNode)
	l.awaitReady(cluster)

	identities := l.identities()
	l.Eventually(func() string {
		return l.pvcs()[render.MetadataPVCName(onlyNode)].Annotations[v1beta2.AnnotationDiskSettings]
	}).Should(gomega.ContainSubstring(identities[onlyNode]))

	l.deleteAndWait(cluster)
	l.waitDeleted()
	for name := range l.pvcs() {
		l.kubelet.EmptyClaim(name)
	}
	l.restore(cluster)

	l.waitForReason(cluster, v1beta2.ConditionStorageRecoveryReady, v1beta2.ReasonMetadataVolumeLost)
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.Expect(cluster.Status.LayoutVersion).To(gomega.BeNil())
}

func TestManualClusterIsDeletedInAnyOrder(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(oneNode, l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.LayoutPolicy = v1beta2.LayoutPolicyManual
	})

	applyNode := func() {
		volume := v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{Size: new(resource.MustParse("1Gi"))}}
		l.userNode("first", func(spec *v1beta1.GarageNodeSpec) {
			spec.Storage = &v1beta1.NodeStorage{Metadata: volume, Data: &volume}
		})
		l.Eventually(func() v1beta2.Phase { return l.nodes()["first"].Status.Phase }).
			Should(gomega.Equal(v1beta2.PhaseReady))
		l.awaitReady(cluster)
	}

	applyNode()
	expectReadable := l.storeObject("first-0")
	pods := l.podUIDs()
	pvcs := l.pvcs()
	l.awaitRefusal(func() error {
		return l.deleteNode("first", client.DryRunAll, client.PropagationPolicy(metav1.DeletePropagationForeground))
	})

	deleteNodeAlone := func() {
		l.Expect(l.deleteNode("first")).To(gomega.Succeed())
		l.Eventually(func() []metav1.Condition { return l.nodes()["first"].Status.Conditions }).
			Should(gomega.ContainElement(gomega.HaveField("Message", gomega.ContainSubstring("--cascade=orphan"))))
		expectReadable()
	}

	t.Log("the node waits for its cluster, and there is a way back")
	deleteNodeAlone()
	l.Expect(l.deleteNode("first", orphan, client.DryRunAll)).To(gomega.Succeed())
	set := l.labelled(&appsv1.StatefulSetList{})[0] // as the garbage collector does
	l.Expect(l.mergePatch(set, "metadata: {ownerReferences: null}")).To(gomega.Succeed())

	l.Eventually(l.nodes).Should(gomega.BeEmpty())
	applyNode()
	l.waitTakenBack(cluster, owner.DefaultID)
	l.Expect(l.podUIDs()).To(gomega.Equal(pods))

	t.Log("the node comes first in the file")
	deleteNodeAlone()
	l.deleteAndWait(cluster)
	l.waitDeleted("token")
	l.restore(cluster)
	applyNode()
	expectReadable()

	t.Log("the cluster comes first")
	l.Expect(l.Client.Delete(t.Context(), cluster)).To(gomega.Succeed())
	l.Expect(l.deleteNode("first")).To(gomega.Succeed())
	l.waitDeleted("token")
	l.expectSamePVCs(pvcs)
}

// recreate deletes the cluster, waits for the end of its Pods and applies its manifest again.
func (l *drainFixture) recreate() {
	l.Helper()
	l.deleteAndWait(l.getCluster(l))
	l.waitDeleted("token")
	l.cluster.Finalizers = nil
	l.restore(l.cluster)
}

func TestMigrationResumesAfterRecreation(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startRecoveries(t, 3, 1)
	blocks := len(l.replicaCounts())
	identities := l.identities()
	stuck := render.PodName("garage-storage-2")
	l.kubelet.MarkUnschedulable(stuck)

	l.Expect(l.requestFactor(3)).To(gomega.Succeed())
	l.Eventually(func() string {
		return l.pvcs()[render.MetadataPVCName("garage-storage-2")].Annotations[v1beta2.AnnotationDiskSettings]
	}).Should(gomega.ContainSubstring(string(v1beta2.FactorVerifying)))

	purge := l.getCluster(l).Status.FactorMigration.PurgeID
	l.recreate()
	l.Eventually(l.inPhase(v1beta2.FactorVerifying)).Should(gomega.Succeed())

	l.kubelet.MarkSchedulable(stuck)
	l.Eventually(l.inPhase(v1beta2.FactorCompleted), drainTimeout).Should(gomega.Succeed())
	l.Expect(l.cluster.Status.FactorMigration.PurgeID).To(gomega.Equal(purge))
	l.expectMigrated(3, blocks)
	l.Expect(l.identities()).To(gomega.Equal(identities))
}

func TestLostNodeStaysFencedAfterRecreation(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const node = "garage-storage-2"
	l, _ := startRecoveries(t, 3, 3)
	id := l.identities()[node]
	l.stopForGood(node)
	l.Eventually(func() *bool { return l.nodes()[node].Status.Connected }).Should(gomega.HaveValue(gomega.BeFalse()))

	l.Expect(l.acknowledgeLoss(node, id)).To(gomega.Succeed())
	l.Eventually(l.reportsLoss("WaitingForRoleRemoval")).Should(gomega.Succeed())

	l.recreate()
	l.kubelet.MarkSchedulable(render.PodName(node))
	l.Eventually(func(g gomega.Gomega) []v1beta2.LostNode { return l.getCluster(g).Status.LostNodes }).
		Should(gomega.ConsistOf(gomega.And(gomega.HaveField("NodeID", id),
			gomega.HaveField("Step", v1beta2.RecoveryWaitingForRoleRemoval))))
	l.Expect(l.podUIDs()).To(gomega.And(gomega.HaveLen(2), gomega.Not(gomega.HaveKey(render.PodName(node)))))
}

// The test knows nothing about the procedure. It runs each command that the status prints, once.
func TestRecreatedClusterReplacesAMissingNode(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const metadata, data = "metadata-garage-storage-2-0", "data-garage-storage-2-0"
	for name, c := range map[string]struct {
		missing       []string
		withoutRecord bool
	}{
		"both PVCs":               {missing: []string{metadata, data}},
		"metadata PVC":            {missing: []string{metadata}},
		"metadata PVC and record": {missing: []string{metadata}, withoutRecord: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, _ := startRecoveries(t, 3, 3)
			l.expectProtected("garage-storage-2")
			blocks := len(l.replicaCounts())
			before := l.identities()
			l.deleteAndWait(l.getCluster(l))
			l.waitDeleted("token")

			for _, pvc := range c.missing {
				l.deleteAndWait(new(l.pvcs()[pvc]))
			}
			if c.withoutRecord {
				l.Expect(l.mergePatch(new(l.pvcs()[data]),
					"metadata: {annotations: {"+v1beta2.AnnotationDiskSettings+": null}}")).To(gomega.Succeed())
			}

			l.cluster.Finalizers = nil
			l.restore(l.cluster)
			createBucket := func() error {
				_, err := realgarage.NewBucket(t.Context(), l.server(0), strings.ToLower(rand.Text()))
				return err
			}

			l.Eventually(createBucket).Should(gomega.Succeed())
			l.Eventually(l.reportsLoss(v1beta2.ReasonMetadataVolumeLost)).Should(gomega.Succeed())

			l.Expect(createBucket()).To(gomega.Succeed())

			l.followStatus()
			l.Expect(l.cluster.Status.LayoutHistory.Versions).To(gomega.HaveEach(
				gomega.HaveField("StorageNodes", gomega.HaveValue(gomega.BeEquivalentTo(3)))))
			l.Expect(l.cluster.Status.LostNodes).To(gomega.ConsistOf(gomega.HaveField("NodeID", before["garage-storage-2"])))
			l.Expect(l.replicaCounts()).To(gomega.And(gomega.HaveLen(blocks), gomega.HaveEach(3)))
			l.expectRebuilt()
		})
	}
}

// followStatus runs the commands in StorageRecoveryReady until the cluster has recovered.
func (l *drainFixture) followStatus() {
	l.Helper()
	var done []string
	l.Eventually(func(g gomega.Gomega) {
		if found := meta.FindStatusCondition(l.getCluster(g).Status.Conditions,
			v1beta2.ConditionStorageRecoveryReady); found != nil {
			command := strings.Join(advice(l.getCluster(g), found.Reason), " ")
			// The operator's clock runs ahead of the API server's, so every terminating Pod looks overdue.
			if command != "" && !slices.Contains(done, command) && !strings.HasPrefix(command, "delete pod ") {
				l.Logf("%s: %s", found.Reason, found.Message)
				l.kubectl(strings.Fields(command))
				done = append(done, command)
			}
		}
		l.recovered(g)
	}).Should(gomega.Succeed())
}

// The new source has no cycle annotation, so the replacement is drained. It has a role, and may have data of its own.
func TestInterruptedCycleIsCancelledAfterRecreation(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const source, sibling = "garage-storage-2", "garage-r1-storage-2"
	l, _ := startRecoveries(t, 3, 3)
	identities := l.identities()
	l.Expect(l.annotate(&v1beta1.GarageNode{}, source, v1beta2.AnnotationCycle+"=true")).To(gomega.Succeed())
	l.Eventually(func() *bool { return l.nodes()[source].Status.InLayout }, drainTimeout).
		Should(gomega.HaveValue(gomega.BeFalse()))

	l.recreate()
	l.Eventually(l.identities).Should(gomega.HaveKey(sibling))
	l.Eventually(l.identities, drainTimeout).Should(gomega.Equal(identities))
	l.awaitReady(l.cluster)
	l.expectReadable(0, 1, 2)
}

func TestAdoptedPVCsAreCheckedBeforeTheFirstStart(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(oneNode, l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Database = &v1beta2.DatabaseSpec{Engine: v1beta2.DatabaseSQLite}
	})
	l.awaitReady(cluster)
	expectReadable := l.storeObject(render.PodName(onlyNode))
	l.deleteAndWait(cluster)
	l.waitDeleted("token")
	for _, pvc := range l.pvcs() {
		l.Must(l.mergePatch(&pvc, "metadata: {labels: null, annotations: null}"))
	}

	cluster.Spec.Database = nil
	l.restore(cluster)
	l.runAdoptionCommand(cluster)
	l.waitForAdvice(cluster, "spec.database.engine of the GarageCluster to sqlite")
	l.Expect(l.labelled(&appsv1.StatefulSetList{})).To(gomega.BeEmpty())

	l.Must(l.mergePatch(cluster, "spec: {database: {engine: sqlite}}"))
	l.awaitReady(cluster)
	expectReadable()
}

// The user confirms the conversion too early, and then makes it.
func TestConvertedDatabaseStartsOnlyAfterItsCheck(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(oneNode, l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Database = &v1beta2.DatabaseSpec{Engine: v1beta2.DatabaseSQLite}
	})
	l.awaitReady(cluster)
	identities := l.identities()
	expectReadable := l.storeObject(render.PodName(onlyNode))
	pvc := render.MetadataPVCName(onlyNode)
	l.deleteAndWait(cluster)
	l.waitDeleted("token")

	cluster.Spec.Database = nil
	l.restore(cluster)
	const confirmation = v1beta2.AnnotationDatabaseEngine + "=lmdb"
	l.expectNoStart("--overwrite pvc/" + pvc + " " + confirmation)
	l.Must(l.annotate(&corev1.PersistentVolumeClaim{}, pvc, confirmation))
	l.expectNoStart("has no db.lmdb")

	program := must.Return(realgarage.Default())(t)
	l.Must(program.ConvertToLMDB(t.Context(), l.kubelet.ClaimDir(pvc)))
	for _, check := range l.labelled(&corev1.PodList{}) {
		l.Must(l.Client.Delete(t.Context(), check))
	}

	l.awaitReady(cluster)
	expectReadable()
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.Expect(cluster.Status.Warnings).NotTo(gomega.ContainElement(gomega.ContainSubstring("sqlite")))
	l.Expect(meta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta2.ConditionHistoryLost)).To(gomega.BeFalse())
	l.Expect(l.pvcs()[pvc].Annotations[v1beta2.AnnotationDiskSettings]).To(gomega.ContainSubstring(`"engine":"lmdb"`))
}
