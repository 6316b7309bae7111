package render

import (
	"cmp"
	"fmt"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// ConfigKey is the ConfigMap key that holds a node's configuration.
const ConfigKey = "garage.toml"

// Default Secret keys, used when a reference does not name one.
const (
	KeyRPCSecret    = "rpc-secret"
	KeyAdminToken   = "admin-token"
	KeyMetricsToken = "metrics-token"
)

// Port names, shared by the Services and the container.
const (
	PortS3    = "s3"
	PortRPC   = "rpc"
	PortWeb   = "web"
	PortAdmin = "admin"
	PortK2V   = "k2v"
)

// Paths in a node's container.
const (
	dirConfig   = "/etc/garage"
	dirMetadata = hostpath.MetadataDir
	dirData     = hostpath.DataDir
)

// DefaultZone is the zone of nodes where spec.zone is unset.
const DefaultZone = "default"

const (
	managerOperator = "garage-operator"
	managerOfNodes  = "operator"
	hashLength      = 16
)

// NodeName returns the name of the operator-created GarageNode with the given ordinal. Its StatefulSet has the same
// name.
func NodeName(cluster string, ordinal int) string {
	return cluster + "-" + v1beta2.TierStorage + "-" + strconv.Itoa(ordinal)
}

// podSuffix is the ordinal that a single-replica StatefulSet appends to the name of its Pod.
const podSuffix = "-0"

// PodName returns the name of a node's Pod.
func PodName(node string) string { return node + podSuffix }

// ServiceName returns the name of the client-facing Service.
func ServiceName(cluster string) string { return cluster }

// HeadlessName returns the name of the headless Service, which includes unready Pods.
func HeadlessName(cluster string) string { return cluster + "-headless" }

// BudgetName returns the name of the PodDisruptionBudget.
func BudgetName(cluster string) string { return cluster }

// RPCSecretName returns the name of the Secret that the operator generates if the spec references no RPC secret.
func RPCSecretName(cluster string) string { return cluster + "-rpc-secret" }

// LabelInstance is the label that holds the GarageCluster's name.
const LabelInstance = "app.kubernetes.io/instance"

// Labels returns the labels of all objects of a GarageCluster except PVCs.
func Labels(cluster string) map[string]string {
	return podspec.Overlay(PVCLabels(), map[string]string{
		LabelInstance:                 cluster,
		"app.kubernetes.io/component": v1beta2.TierStorage,
		v1beta2.LabelCluster:          cluster,
	})
}

// PVCLabels returns the standard labels of a PVC, which the spec can override. They lack LabelInstance: Argo CD would
// treat an ownerless PVC with that label as a leftover of the Application of that name.
func PVCLabels() map[string]string {
	return map[string]string{podspec.LabelName: "garage", podspec.LabelManagedBy: managerOperator}
}

func nodeLabels(cluster, node string) map[string]string {
	return podspec.Overlay(Labels(cluster), map[string]string{
		v1beta2.LabelTier:         v1beta2.TierStorage,
		v1beta2.LabelStorageGroup: v1beta2.StorageGroupDefault,
		v1beta2.LabelNode:         node,
	})
}

// SelectNodes returns the label selector for all storage Pods of a cluster.
func SelectNodes(cluster string) map[string]string {
	return map[string]string{v1beta2.LabelCluster: cluster, v1beta2.LabelTier: v1beta2.TierStorage}
}

func selectNode(cluster, node string) map[string]string {
	return map[string]string{v1beta2.LabelCluster: cluster, v1beta2.LabelNode: node}
}

// ScaleSelector returns status.scaleSelector, which matches the Pods of operator-created nodes.
func ScaleSelector(cluster *v1beta2.GarageCluster) string {
	target := v1beta2.ScaleTargetStorage
	if Policy(cluster) == v1beta2.LayoutPolicyManual {
		target = v1beta2.ScaleTargetDisabled
	}
	return fmt.Sprintf("%s=%s,%s=%s", v1beta2.LabelCluster, cluster.Name, v1beta2.LabelScaleTarget, target)
}

// Policy returns the effective layout policy: Auto (the default) if the operator creates the GarageNodes, Manual if the
// user does.
func Policy(cluster *v1beta2.GarageCluster) v1beta2.LayoutPolicy {
	if cluster.Spec.ConnectTo != nil {
		return v1beta2.LayoutPolicyManual
	}
	storage := cluster.Spec.Storage
	return cmp.Or(storage.DefaultGroupLayoutPolicy, storage.LayoutPolicy, cluster.Spec.LayoutPolicy,
		v1beta2.LayoutPolicyAuto)
}

// Replicas returns how many GarageNodes the operator creates: 3 by default, and 0 with the Manual policy.
func Replicas(cluster *v1beta2.GarageCluster) int32 {
	if Policy(cluster) == v1beta2.LayoutPolicyManual {
		return 0
	}
	return ptr.Deref(cluster.Spec.Storage.Replicas, defaultReplicas)
}

// meta returns the metadata for an object that all nodes share.
func (p *Plan) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: p.cluster.Namespace, Labels: Labels(p.cluster.Name)}
}
