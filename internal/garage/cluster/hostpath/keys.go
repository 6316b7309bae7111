package hostpath

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

const claimSuffix = "-hostpath-claim"

// Keys builds the keys of one GarageCluster's labels and annotations on Kubernetes Nodes.
type Keys struct{ byName, byUID string }

// KeysOf returns the keys of a GarageCluster.
func KeysOf(cluster *v1beta2.GarageCluster) Keys {
	return keysOf(cluster, cmp.Or(cluster.Status.PoolActivationUID, cluster.UID))
}

func keysOf(cluster metav1.Object, uid types.UID) Keys {
	name := cluster.GetNamespace() + "/" + cluster.GetName()
	return Keys{
		byName: v1beta2.NodeKeyPrefix + shortHash(name),
		byUID:  v1beta2.NodeKeyPrefix + shortHash(name+"/"+string(uid)),
	}
}

// IsActivated reports whether a Node still has an activation label of the cluster's incarnation with the given UID.
func IsActivated(node, cluster metav1.Object, uid types.UID) bool {
	prefix := keysOf(cluster, uid).byUID
	for key := range node.GetLabels() {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return false
}

// Activation returns the label that a pool's DaemonSet selects. It depends on the GarageCluster's UID, so a recreated
// GarageCluster inherits it only through status.poolActivationUid.
func (k Keys) Activation(pool string) string { return k.byUID + "-node-local-pool-" + shortHash(pool) }

// NodeID returns the annotation with a member's Garage node ID. A recreated GarageCluster inherits it.
func (k Keys) NodeID(pool string) string {
	return k.byName + "-node-local-pool-" + shortHash(pool) + "-node-id"
}

// Claim returns the annotation with a member's Claim. A recreated GarageCluster inherits it.
func (k Keys) Claim(pool string) string {
	return k.byName + "-node-local-" + shortHash(pool) + claimSuffix
}

// Settings returns the annotation with the settings of the member's disks. It outlives the GarageCluster.
func (k Keys) Settings() string {
	return v1beta2.AnnotationDiskSettings + "-" + strings.TrimPrefix(k.byName, v1beta2.NodeKeyPrefix)
}

// IsClaim reports whether key is the claim annotation of any GarageCluster.
func IsClaim(key string) bool {
	return strings.HasPrefix(key, v1beta2.NodeKeyPrefix) && strings.HasSuffix(key, claimSuffix)
}

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
