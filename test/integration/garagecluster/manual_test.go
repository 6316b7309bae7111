//go:build integration

package garagecluster

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const rpcSecret = "5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed"

// startExternal starts a Garage server outside Kubernetes, with no peers.
func (l *fixture) startExternal() *realgarage.Server {
	l.Helper()
	programs, err := realgarage.Programs()
	l.Expect(err).NotTo(gomega.HaveOccurred())
	return l.startExternalWith(programs[len(programs)-1], map[string]any{
		"rpc_secret": rpcSecret, "bootstrap_peers": []string{},
	})
}

func (l *fixture) startExternalWith(program realgarage.Program, settings map[string]any) *realgarage.Server {
	l.Helper()
	servers, err := realgarage.New(program, l.TempDir(), realgarage.Options{
		Nodes: 1, Settings: func(int) map[string]any { return settings },
	})
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Cleanup(func() { l.Expect(servers.Close()).To(gomega.Succeed()) })
	l.Expect(servers[0].Start()).To(gomega.Succeed())
	l.Expect(servers[0].Await(l.Context())).To(gomega.Succeed())
	return servers[0]
}

// runsAt points a GarageNode at an external server.
func runsAt(outside *realgarage.Server, id string) func(*v1beta1.GarageNodeSpec) {
	return func(spec *v1beta1.GarageNodeSpec) {
		host, port, _ := net.SplitHostPort(outside.RPC)
		number, _ := strconv.ParseInt(port, 10, 32)
		spec.NodeID = id
		spec.External = &v1beta1.ExternalNode{Address: host, Port: int32(number)}
	}
}

// userNode creates a user-managed GarageNode.
func (l *fixture) userNode(name string, change func(*v1beta1.GarageNodeSpec)) {
	l.Helper()
	capacity := resource.MustParse("1Gi")
	node := &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: name},
		Spec: v1beta1.GarageNodeSpec{
			ClusterRef: v1beta1.ClusterReference{Name: clusterName}, Zone: "default", Capacity: &capacity,
		},
	}

	change(&node.Spec)
	l.Expect(l.Client.Create(l.Context(), node)).To(gomega.Succeed())
}

// userPVC creates a user-managed PVC and returns a volume that references it.
func (l *fixture) userPVC(name string) v1beta1.NodeVolume {
	l.Helper()
	l.Expect(l.Client.Create(l.Context(), &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: name},
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			},
		},
	})).To(gomega.Succeed())
	return v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{ExistingClaim: name}}
}

// The cluster has an operator-created node, a user-managed node with its own PVCs, and an external node. Switching to
// the Manual policy restarts nothing, recreating the cluster keeps the node IDs, and the user's PVCs only get the
// record of their settings.
func TestUserManagedNodes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Expect(l.Client.Create(t.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "known"},
		StringData: map[string]string{"admin-token": realgarage.Token, "rpc-secret": rpcSecret},
	})).To(gomega.Succeed())
	outside := l.startExternal()
	id, err := outside.ID()
	l.Expect(err).NotTo(gomega.HaveOccurred())
	mine := l.userPVC("mine-data")
	l.userNode("mine", func(spec *v1beta1.GarageNodeSpec) {
		spec.Storage = &v1beta1.NodeStorage{Metadata: l.userPVC("mine-metadata"), Data: &mine}
	})
	l.userNode("elsewhere", runsAt(outside, strings.ToUpper(id)))

	policy := v1beta2.LayoutPolicyAuto
	spec := func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.LayoutPolicy = policy
		cluster.Spec.Storage.Replicas = new(int32(1))
		cluster.Spec.Admin = &v1beta2.AdminSpec{AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "known"}}
		cluster.Spec.Network = &v1beta2.NetworkSpec{RPCSecretRef: &v1beta2.SecretKeyRef{Name: "known"}}
	}

	cluster := l.cluster(spec)
	l.awaitReady(cluster)

	l.expectProtected("garage-storage-0")
	roles := l.roles("mine-0")
	if len(roles) != 3 || *cluster.Status.LayoutVersion != 1 {
		t.Errorf("version %d of the layout is %+v", *cluster.Status.LayoutVersion, roles)
	}

	object := []byte(strings.Repeat("a block of its own ", 1000))
	bucket, err := realgarage.NewBucket(t.Context(), outside, "bucket")
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Eventually(func() error { return bucket.Put(t.Context(), outside, "object", object) }).Should(gomega.Succeed())

	before := l.identities()
	pods := l.podUIDs()
	left := cluster.DeepCopy()
	left.Spec.LayoutPolicy = v1beta2.LayoutPolicyManual

	l.Expect(l.Client.Patch(t.Context(), left, client.MergeFrom(cluster))).To(gomega.Succeed())
	l.Eventually(func() []metav1.OwnerReference { return l.nodes()["garage-storage-0"].OwnerReferences }).
		Should(gomega.BeEmpty())

	// Argo CD would prune a node with this label
	l.Expect(l.nodes()["garage-storage-0"].Labels).NotTo(gomega.HaveKey(render.LabelInstance))
	l.awaitReady(left)
	if diff := cmp.Diff(pods, l.podUIDs()); diff != "" {
		t.Errorf("switching to Manual restarted a Pod:\n%s", diff)
	}

	l.Expect(l.Client.Delete(t.Context(), left)).To(gomega.Succeed())
	l.waitDeleted("known", "elsewhere", "mine", "garage-storage-0")
	policy = v1beta2.LayoutPolicyManual
	again := l.cluster(spec)
	l.awaitReady(again)
	if diff := cmp.Diff(before, l.identities()); diff != "" {
		t.Errorf("identities (-before +after):\n%s", diff)
	}
	if got, err := bucket.Get(t.Context(), l.server(0), "object"); err != nil || string(got) != string(object) {
		t.Errorf("the object is not there: %v", err)
	}
	for _, role := range l.roles("mine-0") {
		l.Expect(role.Tags).To(gomega.ContainElement(v1beta2.TagClusterUID + string(again.UID)))
	}

	l.Expect(l.Client.Delete(t.Context(), again)).To(gomega.Succeed())
	l.waitDeleted("known", "elsewhere", "mine", "garage-storage-0")
	l.deleteUserNodes(outside)
}

// A cluster on user-managed PVCs is deleted with its GarageNodes and recreated from the same manifests. Only the layout
// on the disks still shows which cluster they belong to. With another engine or factor, no node starts.
func TestClusterOnUserPVCsCanBeRecreated(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	names := []string{"a", "b", "c"}
	disks := map[string]v1beta1.NodeVolume{}
	for _, name := range names {
		disks[name+"-metadata"] = l.userPVC(name + "-metadata")
		disks[name+"-data"] = l.userPVC(name + "-data")
	}

	var before map[string]string
	for _, time := range []string{"first", "second"} {
		for _, name := range names {
			data := disks[name+"-data"]
			l.userNode(name, func(spec *v1beta1.GarageNodeSpec) {
				spec.Storage = &v1beta1.NodeStorage{Metadata: disks[name+"-metadata"], Data: &data}
			})
		}

		cluster := l.cluster(func(cluster *v1beta2.GarageCluster) {
			cluster.Spec.LayoutPolicy = v1beta2.LayoutPolicyManual
			cluster.Spec.Storage.Replicas = nil
			if before != nil {
				cluster.Spec.Database = &v1beta2.DatabaseSpec{Engine: v1beta2.DatabaseSQLite}
				cluster.Spec.Replication.Factor = 2
			}
		})

		if before != nil {
			l.expectNoStart("PVC a-metadata was written with spec.database.engine lmdb")
			l.Expect(l.mergePatch(cluster, "spec: {database: null}")).To(gomega.Succeed())
			l.expectNoStart("was written with spec.replication.factor 3")
			l.Expect(l.mergePatch(cluster, "spec: {replication: {factor: 3}}")).To(gomega.Succeed())
		}

		l.awaitReady(cluster)
		if before == nil {
			before = l.identities()
		}
		if diff := cmp.Diff(before, l.identities()); diff != "" {
			t.Errorf("node IDs changed on the %s creation:\n%s", time, diff)
		}

		l.Expect(l.Client.Delete(t.Context(), cluster)).To(gomega.Succeed())
		l.waitDeleted(names...)
		for _, name := range names {
			l.Expect(l.deleteNode(name)).To(gomega.Succeed())
		}

		l.waitDeleted()
	}
}

// expectNoStart waits for the message in the Ready condition, and checks that no workload exists.
func (l *fixture) expectNoStart(message string) {
	l.Helper()
	l.Eventually(func() ([]metav1.Condition, error) {
		var cluster v1beta2.GarageCluster
		err := l.Client.Get(l.Context(), l.Key(clusterName), &cluster)
		return cluster.Status.Conditions, err
	}).Should(gomega.ContainElement(gomega.HaveField("Message", gomega.ContainSubstring(message))))

	var sets appsv1.StatefulSetList
	l.Expect(l.Client.List(l.Context(), &sets, client.InNamespace(l.Namespace))).To(gomega.Succeed())
	l.Expect(sets.Items).To(gomega.BeEmpty())
}

// deleteUserNodes deletes the remaining GarageNodes and checks that the PVCs and the external server survive.
func (l *fixture) deleteUserNodes(outside *realgarage.Server) {
	l.Helper()
	for _, name := range []string{"elsewhere", "mine", "garage-storage-0"} {
		l.Expect(l.deleteNode(name)).To(gomega.Succeed())
	}

	l.waitDeleted("known")
	for name, pvc := range l.pvcs() {
		delete(pvc.Annotations, v1beta2.AnnotationDiskSettings)
		if strings.HasPrefix(name, "mine-") && (len(pvc.Labels) > 0 || len(pvc.Annotations) > 0) {
			l.Errorf("the user's PVC %s was modified: %v %v", name, pvc.Labels, pvc.Annotations)
		}
	}

	if !outside.Running() || len(l.pvcs()) != 4 {
		l.Errorf("the external server stopped or a PVC is missing: %d PVCs", len(l.pvcs()))
	}
}

func (l *fixture) podUIDs() map[string]string {
	l.Helper()
	var list corev1.PodList
	l.Expect(l.Client.List(l.Context(), &list, client.InNamespace(l.Namespace),
		client.MatchingFields{"spec.restartPolicy": "Always"})).To(gomega.Succeed())
	found := map[string]string{}
	for _, pod := range list.Items {
		found[pod.Name] = string(pod.UID)
	}
	return found
}

// roles returns the layout roles that a Pod reports. The cluster must use the tests' admin token.
func (l *fixture) roles(pod string) []adminapi.NodeRole {
	l.Helper()
	api, err := adminapi.New("http://"+l.kubelet.Addr(pod)+":3903", realgarage.Token, nil)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	layout, err := api.GetClusterLayout(l.Context())
	l.Expect(err).NotTo(gomega.HaveOccurred())
	return layout.Roles
}
