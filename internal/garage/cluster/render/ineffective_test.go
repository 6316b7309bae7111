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
	if len(warnings) > 1 {
		t.Errorf("%s: len(warnings) = %v, want at most 1: %q", spec, len(warnings), warnings)
	}
	if !strings.HasPrefix(got, want) {
		t.Errorf("%s: got %q, want it to start with %q", spec, got, want)
	}
	if want == "" && got != "" {
		t.Errorf(`%s: got %q, want it empty when want == ""`, spec, got)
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
		{
			spec:     "storage: {replicas: 0, " + pools + settings + "}",
			hasNodes: false,
			want: "spec.storage.env, spec.storage.securityContext have " +
				"no effect: Pod settings under spec.storage apply to no node here, and belong in the pool's podTemplate",
		},
		{spec: "storage: {replicas: 0, " + pools + settings + "}", hasNodes: true, want: ""},
		{spec: "storage: {replicas: 1, " + pools + settings + "}", hasNodes: false, want: ""},
		{spec: "storage: {replicas: 0, " + settings + "}", hasNodes: false, want: ""},
		{spec: "storage: {replicas: 0, " + pools + "data: {size: 1Gi}}", hasNodes: false, want: "spec.storage.data has"},
		{spec: "layoutPolicy: Manual, storage: {replicas: 3}, gateway: {replicas: 2}", hasNodes: false, want: ""},
		{spec: "layoutPolicy: Manual, storage: {replicas: 4}", hasNodes: true, want: "spec.storage.replicas has"},
		{spec: "layoutPolicy: Manual, gateway: {replicas: 3}", hasNodes: true, want: "spec.gateway.replicas has"},
		{spec: "storage: {metadata: {type: EmptyDir, size: 1Gi}}", hasNodes: true, want: "spec.storage.metadata.size has"},
		{spec: "admin: {webUI: {hostname: a}}", want: "spec.admin.webUI has"},
		{spec: "k2vApi: {publicEndpoint: 'http://a'}", want: "spec.k2vApi.publicEndpoint has"},
		{spec: "layoutManagement: {redundancyVerification: {}}", want: "spec.layoutManagement.redundancyVerification has"},
		{spec: "image: 'a:v2.4.1', s3Api: {publicEndpoint: 'http://a'}", want: "spec.s3Api.publicEndpoint has"},
		{spec: "image: 'a:v2.5.0', s3Api: {publicEndpoint: 'http://a'}", want: ""},
		{spec: "webApi: {enabled: false, scheme: http}", want: ""},
		{spec: "discovery: {kubernetes: {enabled: true}}", hasNodes: true, want: "spec.discovery has"},
		{spec: "gateway: {}, connectTo: {bootstrapPeers: [a]}", hasNodes: false, want: "spec.connectTo.bootstrapPeers has"},
		{
			spec:     "gateway: {pvcRetentionPolicy: {whenScaled: Retain}}",
			hasNodes: true,
			want:     "spec.gateway.pvcRetentionPolicy has",
		},
		{
			spec:     "remoteClusters: [{defaultCapacity: 1Gi}]",
			hasNodes: true,
			want:     "spec.remoteClusters[].defaultCapacity has",
		},
		{spec: "connectTo: {}, imagePullPolicy: IfNotPresent, s3Api: {region: a}", hasNodes: false, want: ""},
		{
			spec:     "connectTo: {}, image: a, logging: {level: warn}",
			hasNodes: false,
			want:     "spec.image, spec.logging have",
		},
		{
			spec:     "storage: {rpcPublicAddr: 'a:1'}, network: {rpcPublicAddr: 'b:1'}",
			hasNodes: true,
			want:     "spec.network.rpcPublicAddr has",
		},
		{spec: "storage: {rpcPublicAddr: 'a{ordinal}:1'}, network: {rpcPublicAddr: 'b:1'}", hasNodes: true, want: ""},
		{spec: "image: a, imageRepository: b", hasNodes: true, want: "spec.imageRepository has"},
		{
			spec:     "logging: {level: warn}, storage: {env: [{name: RUST_LOG}]}",
			hasNodes: true,
			want:     "spec.logging.level has",
		},
		{
			spec:     "s3Api: {bindAddress: '[::]:80', bindPort: 3900}, admin: {bindAddress: '[::]:81', bindPort: 81}",
			hasNodes: true,
			want:     "",
		},
		{
			spec:     "network: {rpcBindAddress: '[::]:80', rpcBindPort: 81}",
			hasNodes: true,
			want:     "spec.network.rpcBindPort has",
		},
		{
			spec:     "webApi: {enabled: false, bindPort: 3902, rootDomain: a}",
			hasNodes: true,
			want:     "spec.webApi.rootDomain has",
		},
		{
			spec:     "monitoring: {interval: 1m}, storage: {podDisruptionBudget: {minAvailable: 1}}",
			hasNodes: true,
			want:     "spec.monitoring.interval",
		},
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
