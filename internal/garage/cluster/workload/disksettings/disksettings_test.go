package disksettings

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const ownKey = v1beta2.AnnotationDiskSettings + "-own"

// recreated returns a Node that a previous cluster has recorded under key, and that is about to rejoin unchanged.
func recreated(key string) Holder {
	text, _ := json.Marshal(Settings{"old", "lmdb", 3, "/m", []string{"/a", "/b"}, History{
		NodeID: "id", NodeUID: "node", Version: "2.4.1",
	}})
	return Holder{
		Object: &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n", Annotations: map[string]string{key: string(text)}}},
		Kind:   "Node", Key: ownKey, Next: Settings{"new", "lmdb", 3, "/m", []string{"/a", "/b"}, History{}},
	}
}

func member() *v1beta1.GarageNode {
	return &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{UID: "node"},
		Status:     v1beta1.GarageNodeStatus{NodeID: "id", EverInLayout: new(true), NewestVersion: "2.4.1"},
	}
}

func TestCheck(t *testing.T) {
	const otherKey = v1beta2.AnnotationDiskSettings + "-other"
	elsewhere := func(h *Holder) { h.Next.Metadata, h.Next.Data = "/x", []string{"/y"} }
	for name, c := range map[string]struct {
		key    string
		change func(*Holder)
		want   string
	}{
		"unchanged":         {ownKey, func(*Holder) {}, ""},
		"another disk":      {ownKey, func(h *Holder) { h.Next.Data = []string{"/c", "/b", "/a"} }, ""},
		"engine":            {ownKey, func(h *Holder) { h.Next.Engine = "sqlite" }, "engine lmdb, and sqlite cannot"},
		"factor":            {ownKey, func(h *Holder) { h.Next.Factor = 2 }, "factor 3"},
		"metadata":          {ownKey, func(h *Holder) { h.Next.Metadata = "/x" }, "metadata on /m"},
		"omitted disk":      {ownKey, func(h *Holder) { h.Next.Data = []string{"/a"} }, "blocks on /b"},
		"other directories": {ownKey, elsewhere, "kubectl annotate node n " + ownKey + "-"},
		"renamed cluster":   {otherKey, func(h *Holder) { h.Next.Engine = "sqlite" }, otherKey + "-"},
		"unrelated cluster": {otherKey, elsewhere, ""},
		"surviving node":    {ownKey, func(h *Holder) { h.Node, h.Next.Factor = member(), 2 }, "factor 3"},
		"migrating member":  {ownKey, func(h *Holder) { h.Node, h.Next.Factor, h.Next.ClusterUID = member(), 2, "old" }, ""},
		"recreated node":    {ownKey, func(h *Holder) { h.Next.Data, h.Next.ClusterUID = nil, "old" }, "blocks on /a"},
		"older image":       {ownKey, func(h *Holder) { h.Image = "garage:v2.3.9" }, "Garage 2.4, and the image"},
		"older patch":       {ownKey, func(h *Holder) { h.Image = "garage:v2.4.0" }, ""},
		"recreated node that is running": {ownKey, func(h *Holder) {
			h.Node, h.Next.Data, h.Next.ClusterUID = member(), nil, "old"
			h.Node.UID = "next"
		}, "blocks on /a"},
		"node being deleted": {ownKey, func(h *Holder) {
			h.Node, h.Next.Factor = member(), 2
			h.Node.DeletionTimestamp = &metav1.Time{}
		}, ""},
	} {
		h := recreated(c.key)
		c.change(&h)
		if got := wait.Describe(Check([]Holder{h})); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestChanges(t *testing.T) {
	lost := v1beta2.GarageClusterStatus{LostNodes: []v1beta2.LostNode{{NodeID: "id"}}}
	for name, c := range map[string]struct {
		change func(*Holder, *v1beta2.GarageCluster)
		want   string
	}{
		"adopted":       {func(*Holder, *v1beta2.GarageCluster) {}, `"clusterUID":"new"`},
		"current":       {func(h *Holder, _ *v1beta2.GarageCluster) { h.Next.ClusterUID = "old" }, "map[]"},
		"no GarageNode": {func(h *Holder, _ *v1beta2.GarageCluster) { h.Node = nil }, "map[]"},
		"no role":       {func(h *Holder, _ *v1beta2.GarageCluster) { h.Node.Status.EverInLayout = nil }, "map[]"},
		"mismatch":      {func(h *Holder, _ *v1beta2.GarageCluster) { h.Next.Engine = "sqlite" }, "map[]"},
		"drained":       {func(h *Holder, _ *v1beta2.GarageCluster) { h.Node.Status.DrainProof.NodeID = "id" }, "<nil>"},
		"lost":          {func(_ *Holder, c *v1beta2.GarageCluster) { c.Status = lost }, "<nil>"},
	} {
		h, cluster := recreated(ownKey), &v1beta2.GarageCluster{}
		h.Node = member()
		c.change(&h, cluster)
		if got := fmt.Sprint(h.changes(cluster)); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
