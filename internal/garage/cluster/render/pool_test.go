package render_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/golden"
)

// The default group's disks, address and Pod settings must not appear in a pool.
func TestGoldenPool(t *testing.T) {
	in := paths()
	storage := &in.Cluster.Spec.Storage
	storage.RPCPublicAddr = "shared.example.com:3901"
	storage.NodeSelector = map[string]string{"default": "group"}
	if err := yaml.UnmarshalStrict([]byte(`
- name: single
  capacity: 1Gi
  selector: {matchLabels: {pool: single}}
  metadata: {hostPath: /m}
  data: {hostPath: /d}
- name: multi
  capacity: 1Gi
  selector: {matchLabels: {pool: multi}}
  metadata: {hostPath: /m}
  dataPaths:
  - {path: /data/old, hostPath: /old, readOnly: true}
  - {path: /data/new, hostPath: /new, hostPathType: DirectoryOrCreate, capacity: 2Gi}
  network: {rpcPublicAddrTemplate: "{nodeName}.example.com:3901"}
  podTemplate:
    extraContainers: [{name: sidecar, image: sidecar}]
`), &storage.NodeLocalPools); err != nil {
		t.Fatal(err)
	}

	in.Pools = storage.NodeLocalPools
	p := plan(t, in)
	single, _ := p.Pool("single")
	multi, _ := p.Pool("multi")
	member := p.Member(in.Pools[1], "worker-a")
	scan, err := render.DiskScanPod("demo", member, &corev1.Pod{Spec: multi.DaemonSet.Spec.Template.Spec},
		multi.PodMetadata, "operator", diskscan.Request{Kind: diskscan.Count, ID: "t"})
	if err != nil {
		t.Fatal(err)
	}

	golden.Expect(t, "pool.yaml", golden.Documents(t, single.ConfigMap, multi.ConfigMap, multi.DaemonSet, member, scan))
}

func TestMemberNamesAreValidAndDistinct(t *testing.T) {
	long := strings.Repeat("n", 100)
	seen := map[string]bool{}
	for _, node := range []string{"a-b", "a.b", long + "1", long + "2"} {
		labels := render.MemberLabels("demo", "pool", node)
		name := labels[v1beta2.LabelNode]
		value := labels[v1beta2.LabelKubernetesNode]
		if seen[name] {
			t.Errorf("%s: seen[name] = true, want false; labels = %v", node, labels)
		}
		if seen[value] {
			t.Errorf("%s: seen[value] = true, want false; labels = %v", node, labels)
		}
		if got := len(validation.IsDNS1123Label(name)) + len(validation.IsValidLabelValue(value)); got > 0 {
			t.Errorf(
				"%s: len(validation.IsDNS1123Label(name))+len(validation.IsValidLabelValue(value)) = %v, want 0; labels = %v",
				node,
				got,
				labels,
			)
		}

		seen[name] = true
		seen[value] = true
	}
}
