package render_test

import (
	"encoding/json"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

func withExtras(t *testing.T, extras string) render.Node {
	t.Helper()
	in := quickstart()
	if err := json.Unmarshal([]byte(extras), &in.Cluster.Spec.Storage.PodExtras); err != nil {
		t.Fatal(err)
	}
	return first(t, in)
}

func TestPodSpecHashCoversResolvedExtras(t *testing.T) {
	hash := func(container string) string {
		return withExtras(t, `{"extraContainers":[`+container+`]}`).PodSpecHash
	}
	base := hash(`{"name":"a","image":"i"}`)
	if hash(`{ "image": "i", "args": [], "name": "a" }`) != base {
		t.Error("an equivalent container changes the hash")
	}
	if hash(`{"name":"a","image":"j"}`) == base {
		t.Error("another image does not change the hash")
	}
	if hash("") != first(t, quickstart()).PodSpecHash {
		t.Error("an empty list changes the hash")
	}
}

func TestExtraVolumeIsNotADataVolume(t *testing.T) {
	node := withExtras(t, `{"extraVolumes":[{"name":"data-cache","emptyDir":{}}]}`)
	if volume := render.EphemeralVolume(pod(node)); volume != "" {
		t.Errorf("volume %s counts as ephemeral Garage storage", volume)
	}
}
