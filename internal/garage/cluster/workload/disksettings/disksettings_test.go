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
	text, _ := json.Marshal(Settings{
		ClusterUID: "old",
		Engine:     "lmdb",
		Factor:     3,
		Metadata:   "/m",
		Data:       []string{"/a", "/b"},
		History: History{
			NodeID: "id", NodeUID: "node", Version: "2.4.1",
		},
	})
	return Holder{
		Object: &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n", Annotations: map[string]string{key: string(text)}}},
		Kind:   "Node",
		Key:    ownKey,
		Next: Settings{
			ClusterUID: "new",
			Engine:     "lmdb",
			Factor:     3,
			Metadata:   "/m",
			Data:       []string{"/a", "/b"},
			History:    History{},
		},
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
	elsewhere := func(h *Holder) {
		h.Next.Metadata = "/x"
		h.Next.Data = []string{"/y"}
	}

	for name, c := range map[string]struct {
		key    string
		change func(*Holder)
		want   string
	}{
		"unchanged":    {key: ownKey, change: func(*Holder) {}, want: ""},
		"another disk": {key: ownKey, change: func(h *Holder) { h.Next.Data = []string{"/c", "/b", "/a"} }, want: ""},
		"engine": {
			key:    ownKey,
			change: func(h *Holder) { h.Next.Engine = "sqlite" },
			want:   "engine lmdb, and sqlite cannot",
		},
		"factor":            {key: ownKey, change: func(h *Holder) { h.Next.Factor = 2 }, want: "factor 3"},
		"metadata":          {key: ownKey, change: func(h *Holder) { h.Next.Metadata = "/x" }, want: "metadata on /m"},
		"omitted disk":      {key: ownKey, change: func(h *Holder) { h.Next.Data = []string{"/a"} }, want: "blocks on /b"},
		"other directories": {key: ownKey, change: elsewhere, want: "kubectl annotate node n " + ownKey + "-"},
		"renamed cluster":   {key: otherKey, change: func(h *Holder) { h.Next.Engine = "sqlite" }, want: otherKey + "-"},
		"unrelated cluster": {key: otherKey, change: elsewhere, want: ""},
		"surviving node": {
			key: ownKey,
			change: func(h *Holder) {
				h.Node = member()
				h.Next.Factor = 2
			},
			want: "factor 3",
		},
		"migrating member": {
			key: ownKey,
			change: func(h *Holder) {
				h.Node = member()
				h.Next.Factor = 2
				h.Next.ClusterUID = "old"
			},
			want: "",
		},
		"recreated node": {
			key: ownKey,
			change: func(h *Holder) {
				h.Next.Data = nil
				h.Next.ClusterUID = "old"
			},
			want: "blocks on /a",
		},
		"older image": {
			key:    ownKey,
			change: func(h *Holder) { h.Image = "garage:v2.3.9" },
			want:   "Garage 2.4, and the image",
		},
		"older patch": {key: ownKey, change: func(h *Holder) { h.Image = "garage:v2.4.0" }, want: ""},
		"recreated node that is running": {
			key: ownKey,
			change: func(h *Holder) {
				h.Node = member()
				h.Next.Data = nil
				h.Next.ClusterUID = "old"
				h.Node.UID = "next"
			},
			want: "blocks on /a",
		},
		"node being deleted": {
			key: ownKey,
			change: func(h *Holder) {
				h.Node = member()
				h.Next.Factor = 2
				h.Node.DeletionTimestamp = &metav1.Time{}
			},
			want: "",
		},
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
		"adopted":       {change: func(*Holder, *v1beta2.GarageCluster) {}, want: `"clusterUID":"new"`},
		"current":       {change: func(h *Holder, _ *v1beta2.GarageCluster) { h.Next.ClusterUID = "old" }, want: "map[]"},
		"no GarageNode": {change: func(h *Holder, _ *v1beta2.GarageCluster) { h.Node = nil }, want: "map[]"},
		"no role": {
			change: func(h *Holder, _ *v1beta2.GarageCluster) { h.Node.Status.EverInLayout = nil },
			want:   "map[]",
		},
		"mismatch": {change: func(h *Holder, _ *v1beta2.GarageCluster) { h.Next.Engine = "sqlite" }, want: "map[]"},
		"drained": {
			change: func(h *Holder, _ *v1beta2.GarageCluster) { h.Node.Status.DrainProof.NodeID = "id" },
			want:   "<nil>",
		},
		"lost": {change: func(_ *Holder, c *v1beta2.GarageCluster) { c.Status = lost }, want: "<nil>"},
	} {
		h := recreated(ownKey)
		cluster := &v1beta2.GarageCluster{}
		h.Node = member()
		c.change(&h, cluster)
		if got := fmt.Sprint(h.changes(cluster)); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestRecordKeepsItsEngineUntilTheConvertedNodeStarts(t *testing.T) {
	for name, c := range map[string]struct {
		conversion                      Conversion
		blocked, awaitsCheck, rewritten bool
	}{
		"not confirmed": {conversion: NotConverted, blocked: true},
		"confirmed":     {conversion: Confirmed, awaitsCheck: true},
		"started":       {conversion: Started, rewritten: true},
	} {
		h := recreated(ownKey)
		h.Node = member()
		h.Next.Engine = "sqlite"
		h.Conversion = c.conversion

		if got := Check([]Holder{h}).Blocks(); got != c.blocked {
			t.Errorf("%s: blocked = %t, want %t", name, got, c.blocked)
		}
		if got := h.AwaitsCheck(); got != c.awaitsCheck {
			t.Errorf("%s: AwaitsCheck() = %t, want %t", name, got, c.awaitsCheck)
		}
		if got := len(h.changes(&v1beta2.GarageCluster{})) > 0; got != c.rewritten {
			t.Errorf("%s: rewritten = %t, want %t", name, got, c.rewritten)
		}
	}
}
