package disksettings

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func holding(cluster *v1beta2.GarageCluster, recorded Settings) Holder {
	text, _ := json.Marshal(recorded)
	pvc := &corev1.PersistentVolumeClaim{}
	pvc.Annotations = map[string]string{ownKey: string(text)}
	return Holder{Object: pvc, Key: ownKey, Next: Of(cluster, "m", nil)}
}

func TestInherit(t *testing.T) {
	migrating := func(phase v1beta2.FactorMigrationPhase, second int64, factor int32) Settings {
		at := new(metav1.NewTime(time.Unix(second, 0)))
		return Settings{ClusterUID: "old", Engine: "lmdb", Factor: factor, History: History{
			Cluster: "g", Members: []string{"a"},
			Migration: v1beta2.FactorMigration{Phase: phase, PurgeID: "p", StartedAt: at, PhaseStartedAt: at},
		}}
	}

	stopping := migrating(v1beta2.FactorScalingDown, 1, 1)
	purging := migrating(v1beta2.FactorPurging, 2, 3)
	lost := Settings{ClusterUID: "old", Engine: "lmdb", Factor: 3, History: History{
		Cluster: "g", Lost: []v1beta2.LostNode{{NodeID: "x"}},
	}}
	own := lost
	renamed := purging
	own.ClusterUID = "new"
	renamed.Cluster = "other"

	for name, c := range map[string]struct {
		records []Settings
		want    string
	}{
		"lost node": {records: []Settings{lost, lost}, want: "1 lost,  at factor 0, missing []"},
		"migration": {
			records: []Settings{purging, purging},
			want:    "0 lost, Purging at factor 3, missing [a]",
		},
		"phase recorded on some disks": {
			records: []Settings{stopping, purging},
			want:    "0 lost, Purging at factor 3, missing [a]",
		},
		"end recorded on some disks":      {records: []Settings{purging, lost}, want: "1 lost,  at factor 0, missing []"},
		"disk added to a running cluster": {records: []Settings{purging, own}, want: "0 lost,  at factor 0, missing []"},
		"disk of another cluster":         {records: []Settings{renamed}, want: "0 lost,  at factor 0, missing []"},
	} {
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g", UID: "new"}}
		holders := func() (all []Holder) {
			for _, recorded := range c.records {
				all = append(all, holding(cluster, recorded))
			}
			return all
		}

		cluster.Status = Inherit(cluster, holders())
		got := fmt.Sprintf("%d lost, %s at factor %d, missing %v", len(cluster.Status.LostNodes),
			cluster.Status.FactorMigration.Phase, cluster.Status.ReplicationFactor,
			MissingMembers(observe.Snapshot{Cluster: cluster}, holders()))
		if got += Check(holders()).Cause; got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestFormerID(t *testing.T) {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g"}}
	for name, c := range map[string]struct {
		change func(h Holder, other *v1beta1.GarageNode)
		want   string
	}{
		"recreated node":      {change: func(Holder, *v1beta1.GarageNode) {}, want: "id"},
		"node with an ID":     {change: func(h Holder, _ *v1beta1.GarageNode) { h.Node.Status.NodeID = "x" }, want: ""},
		"PVC of another node": {change: func(h Holder, _ *v1beta1.GarageNode) { h.Node.Name = "b" }, want: ""},
		"ID in use":           {change: func(_ Holder, other *v1beta1.GarageNode) { other.Status.NodeID = "id" }, want: ""},
		"PVC of the lost node": {
			change: func(h Holder, _ *v1beta1.GarageNode) {
				h.Object.GetAnnotations()[v1beta2.AnnotationLostNodeID] = "id"
			},
			want: "",
		},
	} {
		h := holding(cluster, Settings{Metadata: "m", History: History{Cluster: "g", Node: "a", NodeID: "id"}})
		h.Node = &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
		other := &v1beta1.GarageNode{}
		c.change(h, other)
		if got := h.formerID(observe.Snapshot{Nodes: observe.Nodes{{GarageNode: other}}}); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestFormerVersion(t *testing.T) {
	for ran, want := range map[string]string{"": "2.4.1", "2.2.0": "2.4.1", "2.4.1": "", "2.10.0": ""} {
		h := holding(&v1beta2.GarageCluster{}, Settings{History: History{NodeUID: "old", Version: "2.4.1"}})
		h.Node = &v1beta1.GarageNode{Status: v1beta1.GarageNodeStatus{NewestVersion: ran}}
		if got := h.formerVersion(); got != want {
			t.Errorf("after %q: %q, want %q", ran, got, want)
		}
	}
}

func TestHistoryLost(t *testing.T) {
	complete := History{Cluster: "g"}
	incomplete := History{Cluster: "g", Incomplete: true}
	for name, c := range map[string]struct {
		history                   History
		writer, tag, acknowledged string
		want                      bool
	}{
		"new disk":                     {},
		"running before the records":   {writer: "new", tag: "new"},
		"adopted PVC":                  {writer: "unknown", want: true},
		"volume from a snapshot":       {writer: "new", tag: "old", want: true},
		"recreated with its record":    {history: complete, writer: "old", tag: "old"},
		"recreated again":              {history: incomplete, want: true},
		"acknowledged":                 {history: incomplete, acknowledged: "new"},
		"acknowledged for another UID": {writer: "unknown", acknowledged: "old", want: true},
	} {
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{
			Name: "g", UID: "new", Annotations: map[string]string{v1beta2.AnnotationDismissLostHistory: c.acknowledged},
		}}
		h := holding(cluster, Settings{History: c.history})
		h.Object.GetAnnotations()[v1beta2.AnnotationClusterUID] = c.writer
		h.Node = &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
		process := observe.Process{ID: "id"}
		if c.tag != "" {
			role := adminapi.NodeRole{ID: "id"}
			role.Tags = []string{v1beta2.TagClusterUID + c.tag}
			process.Layout.Roles = []adminapi.NodeRole{role}
		}

		snap := observe.Snapshot{Cluster: cluster, Processes: observe.Processes{"a": fact.Known(process)}}
		if got := HistoryLost(snap, []Holder{h}); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func TestWasMember(t *testing.T) {
	running := v1beta2.FactorMigration{Phase: v1beta2.FactorPurging, PurgeID: "p", StartedAt: new(metav1.Now())}
	for name, c := range map[string]struct {
		change func(surplus, other *Settings)
		want   bool
	}{
		"same cluster":        {change: func(_, _ *Settings) {}, want: true},
		"drained long ago":    {change: func(_, other *Settings) { other.Ordinals = 3 }},
		"recorded first":      {change: func(surplus, _ *Settings) { surplus.ClusterUID = "newer" }, want: true},
		"others start empty":  {change: func(_, other *Settings) { *other = Settings{} }},
		"already runs":        {change: func(_, other *Settings) { other.ClusterUID = "new" }},
		"lost":                {change: func(surplus, _ *Settings) { surplus.NodeID = "lost" }},
		"never had a node ID": {change: func(surplus, _ *Settings) { surplus.NodeID = "" }},
		"in a migration":      {change: func(surplus, _ *Settings) { surplus.Migration = running }},
	} {
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g", UID: "new"}}
		cluster.Status.LostNodes = []v1beta2.LostNode{{NodeID: "lost"}}
		surplus := Settings{ClusterUID: "old", History: History{Cluster: "g", NodeID: "id", Ordinals: 4}}
		other := surplus
		c.change(&surplus, &other)
		pvc := holding(cluster, surplus).Object.(*corev1.PersistentVolumeClaim)
		pvc.Annotations[v1beta2.AnnotationDiskSettings] = pvc.Annotations[ownKey]

		if got := WasMember(cluster, []Holder{holding(cluster, other)}, 3, pvc); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestUncheckedOutagesSurviveRecreation(t *testing.T) {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g"}}
	h := holding(cluster, Of(cluster, "m", nil))
	h.Node = &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Status: v1beta1.GarageNodeStatus{
		NodeID: "id", EverInLayout: new(true),
		Replication: v1beta1.NodeReplication{Process: "pod/0", UncheckedOutages: []string{"1-2"}},
	}}
	h.Object.GetAnnotations()[ownKey], _ = h.changes(cluster)[ownKey].(string)

	h.Node = nil
	if got := Replication([]Holder{h})["a"].UncheckedOutages; len(got) != 1 {
		t.Errorf("the disks record the outages %q", got)
	}
}
