package render_test

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

func expectWarning(t *testing.T, spec string, warnings []string, want string) {
	t.Helper()
	got := strings.Join(warnings, "\n")
	if len(warnings) > 1 || !strings.HasPrefix(got, want) || want == "" && got != "" {
		t.Errorf("%s: got %q, want %q", spec, got, want)
	}
}

func TestWarnsAboutClusterSettingsWithoutEffect(t *testing.T) {
	const (
		pools    = "nodeLocalPools: [{name: ssd}], "
		settings = "securityContext: {runAsUser: 999}, env: [{name: A}]"
	)
	for _, c := range []struct {
		spec     string
		hasNodes bool
		want     string
	}{
		{"storage: {replicas: 0, " + pools + settings + "}", false, "spec.storage.env, spec.storage.securityContext have " +
			"no effect: Pod settings under spec.storage apply to no node here, and belong in the pool's podTemplate"},
		{"storage: {replicas: 0, " + pools + settings + "}", true, ""},
		{"storage: {replicas: 1, " + pools + settings + "}", false, ""},
		{"storage: {replicas: 0, " + settings + "}", false, ""},
		{"storage: {replicas: 0, " + pools + "data: {size: 1Gi}}", false, "spec.storage.data has"},
		{"layoutPolicy: Manual, storage: {replicas: 3}, gateway: {replicas: 2}", false, ""},
		{"layoutPolicy: Manual, storage: {replicas: 4}", true, "spec.storage.replicas has"},
		{"layoutPolicy: Manual, gateway: {replicas: 3}", true, "spec.gateway.replicas has"},
		{"storage: {metadata: {type: EmptyDir, size: 1Gi}}", true, "spec.storage.metadata.size has"},
		{"discovery: {kubernetes: {enabled: true}}", true, "spec.discovery has"},
		{"gateway: {}, connectTo: {bootstrapPeers: [a]}", false, "spec.connectTo.bootstrapPeers has"},
		{"gateway: {pvcRetentionPolicy: {whenScaled: Retain}}", true, "spec.gateway.pvcRetentionPolicy has"},
		{"remoteClusters: [{defaultCapacity: 1Gi}]", true, "spec.remoteClusters[].defaultCapacity has"},
		{"connectTo: {}, imagePullPolicy: IfNotPresent, s3Api: {region: a}", false, ""},
		{"connectTo: {}, image: a, workers: {resyncWorkerCount: 2}", false, "spec.image, spec.workers have"},
		{"storage: {rpcPublicAddr: 'a:1'}, network: {rpcPublicAddr: 'b:1'}", true, "spec.network.rpcPublicAddr has"},
		{"storage: {rpcPublicAddr: 'a{ordinal}:1'}, network: {rpcPublicAddr: 'b:1'}", true, ""},
		{"image: a, imageRepository: b", true, "spec.imageRepository has"},
		{"logging: {level: warn}, storage: {env: [{name: RUST_LOG}]}", true, "spec.logging.level has"},
		{"s3Api: {bindAddress: '[::]:80', bindPort: 3900}, admin: {bindAddress: '[::]:81', bindPort: 81}", true, ""},
		{"network: {rpcBindAddress: '[::]:80', rpcBindPort: 81}", true, "spec.network.rpcBindPort has"},
		{"webApi: {enabled: false, bindPort: 3902, rootDomain: a}", true, "spec.webApi.rootDomain has"},
		{"monitoring: {interval: 1m}, storage: {podDisruptionBudget: {minAvailable: 1}}", true, "spec.monitoring.interval"},
	} {
		var cluster v1beta2.GarageCluster
		if err := yaml.UnmarshalStrict([]byte("{"+c.spec+"}"), &cluster.Spec); err != nil {
			t.Fatal(err)
		}
		expectWarning(t, c.spec, render.IneffectiveSettings(&cluster, c.hasNodes), c.want)
	}
}

func TestWarnsAboutNodeSettingsWithoutEffect(t *testing.T) {
	for spec, want := range map[string]string{
		"image: a, podLabels: {a: b}, storage: {dataFsync: true}": "",
		"external: {address: a}, image: a, podLabels: {a: b}":     "spec.podLabels, spec.image have",
		"image: a, imageRepository: b":                            "spec.imageRepository has",
		"gateway: true, storage: {dataFsync: true}":               "spec.storage.dataFsync has",
	} {
		var node v1beta1.GarageNode
		if err := yaml.UnmarshalStrict([]byte("{"+spec+"}"), &node.Spec); err != nil {
			t.Fatal(err)
		}
		expectWarning(t, spec, render.IneffectiveNodeSettings(&node), want)
	}
}
