package helmchart

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// release has two nodes. Its comments mark where a test adds something.
const release = `
kind: StatefulSet
metadata: {name: s3-garage, namespace: ns, labels: {helm.sh/chart: garage-0.8.0}}
spec:
  replicas: 2
  selector: {matchLabels: {app.kubernetes.io/instance: s3}}
  volumeClaimTemplates: [{metadata: {name: meta}}, {metadata: {name: data}}]
  template:
    metadata: {labels: {app.kubernetes.io/instance: s3, team: a}, annotations: {checksum/config: x}}
    spec:
      #pod
      securityContext: {runAsUser: 1000}
      volumes: [{name: tokens, secret: {secretName: secrets, items: [{key: rpcSecret, path: admin}]}}]
      initContainers:
        - {name: garage-init, env: [{name: RPC_SECRET, valueFrom: {secretKeyRef: {name: secrets, key: rpcSecret}}}]}
      containers:
        - name: garage
          #container
          image: dxflrs/garage:v2.2.0
          ports: [{name: s3-api, containerPort: 3900}]
          volumeMounts:
            - {name: meta, mountPath: /mnt/meta}
            - {name: data, mountPath: /mnt/data}
            - {name: etc, mountPath: /etc/garage.toml, subPath: garage.toml}
            #mount
---
kind: ConfigMap
data:
  garage.toml: |
    metadata_dir = "/mnt/meta"
    data_dir = "/mnt/data"
    replication_factor = 2
    rpc_secret = "__PLACEHOLDER__"
    #toml
    [kubernetes_discovery]
    namespace = "ns"
    [s3_api]
    api_bind_addr = "[::]:3900"
    [admin]
    api_bind_addr = "[::]:3903"
    #admin
---
{kind: Secret, metadata: {name: secrets}, data: {rpcSecret: YWJj}}
---
kind: Service
metadata: {name: s3-garage, annotations: {meta.helm.sh/release-name: s3, lb: internal}}
spec: {type: NodePort, ports: [{name: s3-api, port: 80, targetPort: 3900, nodePort: 30900}]}
---
kind: Pod
metadata: {name: s3-garage-0}
status: {containerStatuses: [{name: garage, imageID: "docker.io/dxflrs/garage@sha256:abc"}]}
`

const claim = `---
kind: PersistentVolumeClaim
metadata: {name: %s}
spec: {storageClassName: fast, resources: {requests: {storage: 1Gi}}}
status: {phase: Bound}
`

func decode[T any](t *testing.T, text string) (into T) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &into); err != nil {
		t.Fatal(err)
	}
	return into
}

func converted(t *testing.T, from, to string, layout func(*adminapi.Layout)) *conversion {
	t.Helper()
	text := release
	for _, name := range []string{"meta-s3-garage-0", "data-s3-garage-0", "meta-s3-garage-1", "data-s3-garage-1"} {
		text += fmt.Sprintf(claim, name)
	}

	if !strings.Contains(text, from) {
		t.Fatalf("the release has no %q", from)
	}

	var all objects
	for document := range strings.SplitSeq(strings.Replace(text, from, to, 1), "---\n") {
		all = append(all, decode[unstructured.Unstructured](t, document))
	}

	garage := takeover.Garage{IDs: map[string]adminapi.NodeID{"s3-garage-0": "a", "s3-garage-1": "b"}}
	for _, id := range []adminapi.NodeID{"a", "b"} {
		garage.Layout.Roles = append(garage.Layout.Roles, adminapi.NodeRole{
			ID: id, StoredPartitions: fact.Known[uint64](partitions),
			Role: adminapi.Role{Zone: "dc1", Capacity: adminapi.Bytes(5e9), Tags: []string{"ssd", "only-" + string(id)}},
		})
	}

	if layout != nil {
		layout(&garage.Layout)
	}
	c := convert(newInstallation("s3", all), &takeover.Plan{})
	c.checkRelease()
	if len(c.plan.Blockers) == 0 {
		c.convertLayout(garage)
	}
	return c
}

func TestConvertsDefaultRelease(t *testing.T) {
	c := converted(t, "", "", nil)
	err := c.validate()
	if err != nil {
		t.Fatalf("c.validate() error = %v, want nil", err)
	}
	if len(c.plan.Blockers)+len(c.nodes) > 0 {
		t.Fatalf("len(c.plan.Blockers)+len(c.nodes) = %v, want 0", len(c.plan.Blockers)+len(c.nodes))
	}

	text, _ := yaml.Marshal(c.spec)
	if diff := cmp.Diff(decode[any](t, `
image: dxflrs/garage:v2.2.0
zone: dc1
defaultNodeTags: [ssd]
replication: {factor: 2}
admin: {}
webApi: {enabled: false}
network:
  rpcSecretRef: {name: secrets, key: rpcSecret}
  service:
    type: NodePort
    annotations: {lb: internal}
    ports: [{listener: s3, name: s3-api, port: 80, nodePort: 30900}]
storage:
  replicas: 2
  claimNames: {metadata: "meta-s3-garage-{ordinal}", data: "data-s3-garage-{ordinal}"}
  metadata: {size: 1Gi, storageClassName: fast}
  data: {size: 1Gi, storageClassName: fast}
  podLabels: {team: a}
  securityContext: {runAsUser: 1000}
  containerSecurityContext: {}
`), decode[any](t, string(text))); diff != "" {
		t.Errorf("spec (-want +got):\n%s", diff)
	}
	if notes := fmt.Sprint(c.plan.Notes); !strings.Contains(notes, "of the write throughput") {
		t.Errorf("notes: %s", notes)
	}

	dropped := fmt.Sprint(c.plan.Dropped)
	if !strings.Contains(dropped, "only-b") || !strings.Contains(dropped, "discovery") {
		t.Errorf("dropped %s", dropped)
	}
}

func TestConvertsOrBlocks(t *testing.T) {
	type layout = *adminapi.Layout
	for name, tc := range map[string]struct {
		from, to      string
		layout        func(layout)
		want, blocker string
	}{
		"size in bytes":   {from: "#toml", to: "block_size = 1048576", want: "size: 1Mi"},
		"decimal size":    {from: "#toml", to: `block_size = "512 KB"`, want: "size: 512k"},
		"binary size":     {from: "#toml", to: `block_size = "512KiB"`, want: "size: 512Ki"},
		"engine alias":    {from: "#toml", to: `db_engine = "sqlite3"`, want: "engine: sqlite\n"},
		"timeout":         {from: "#toml", to: "rpc_timeout_msec = 5000", want: "rpcTimeout: 5000ms"},
		"snapshots":       {from: "#toml", to: `metadata_snapshots_dir = "/mnt/data/s"`, want: "Dir: /data/data/s"},
		"token in config": {from: "#admin", to: `admin_token = "hunter2"`, want: "name: s3-garage-helm-secrets"},
		"token in env": {
			from: "#container", to: "env: [{name: GARAGE_METRICS_TOKEN, value: hunter2}]", want: "key: metrics-token",
		},
		"token in a file": {
			from: "#mount", want: "adminTokenSecretRef:\n      key: rpcSecret",
			to: "- {name: tokens, mountPath: /t}\n          env: [{name: GARAGE_ADMIN_TOKEN_FILE, value: /t/admin}]",
		},
		"moving tag": {from: "v2.2.0", to: "latest", want: "garage:latest@sha256:abc"},
		"moving tag that ends in a version": {
			from: "v2.2.0", to: "nightly-2.2.0", want: "garage:nightly-2.2.0@sha256:abc",
		},
		"anti-affinity": {
			from: "#pod", want: "garage.rajsingh.info/cluster: s3-garage",
			to: "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
				"[{labelSelector: {matchLabels: {app.kubernetes.io/instance: s3}}}]}}",
		},
		"zone redundancy": {layout: func(l layout) { l.Redundancy.AtLeast = 1 }, want: "zoneRedundancyMinZones: 1"},
		"several zones":   {layout: func(l layout) { l.Roles[1].Zone = "dc2" }, want: "zone: dc2"},
		"other capacity":  {layout: func(l layout) { l.Roles[1].Capacity = adminapi.Bytes(7e9) }, want: "capacity: 7G"},
		"expanded PVC":    {from: "storage: 1Gi", to: "storage: 2Gi", want: "layoutPolicy: Manual"},

		"unknown chart":   {from: "garage-0.8.0", to: "garage-1.0.0", blocker: `"garage-1.0.0" is unknown`},
		"Garage 1":        {from: "v2.2.0", to: "v1.3.0", blocker: "older than Garage 2.0"},
		"unknown setting": {from: "#admin", to: "[consul_discovery]\n    a = 1", blocker: "consul_discovery.a in"},
		"no admin API":    {from: `api_bind_addr = "[::]:3903"`, blocker: "does not set admin.api_bind_addr"},
		"no persistence":  {from: "{metadata: {name: data}}", blocker: "not each the root of one PVC"},
		"subdirectory":    {from: `"/mnt/data"`, to: `"/mnt/data/blocks"`, blocker: "not each the root of one PVC"},
		"extra mount":     {from: "#mount", to: "- {name: ca, mountPath: /ca}", blocker: "mount at /ca"},
		"Pod field":       {from: "#pod", to: "hostNetwork: true", blocker: "has hostNetwork"},
		"container field": {from: "#container", to: "args: [a]", blocker: "has args"},
		"other container": {from: "garage-init", to: "vault", blocker: "has container vault"},
		"missing secret":  {from: "{rpcSecret: YWJj}", to: "{}", blocker: "rpcSecret of Secret secrets is missing"},
		"admin port":      {from: "targetPort: 3900", to: "targetPort: 3903", blocker: "Port 80 of Service"},
		"unbound PVC":     {from: "Bound", to: "Pending", blocker: "meta-s3-garage-0 is not bound"},
		"no record": {
			from: "namespace: ns,", to: "annotations: {meta.helm.sh/release-name: s3},", blocker: "no Secret or ConfigMap",
		},
		"gateway": {layout: func(l layout) { l.Roles[1].Capacity = adminapi.Gateway() }, blocker: "stores no data"},
		"other node": {
			layout: func(l layout) { l.Roles = append(l.Roles, adminapi.NodeRole{}) }, blocker: "not Pods of the release",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := converted(t, tc.from, tc.to, tc.layout)
			blockers := strings.Join(c.plan.Blockers, "\n")
			if !strings.Contains(blockers, tc.blocker) || tc.blocker == "" && blockers != "" {
				t.Fatalf("want blocker %q, got %q", tc.blocker, blockers)
			}

			text, _ := yaml.Marshal([]any{c.spec, c.nodes})
			if !strings.Contains(string(text), tc.want) || strings.Contains(string(text), "hunter2") {
				t.Errorf("want %q and no token in:\n%s", tc.want, text)
			}
		})
	}
}

func TestBlocksOnObjectsThatWouldMissThePods(t *testing.T) {
	const changes, stays = "{app.kubernetes.io/instance: s3}", "{team: a}"
	for spec, blocks := range map[string]bool{
		"selector: " + changes: true,
		"selector: " + stays:   false,
		"selector: " + stays + ", ports: [{targetPort: s3-api}]": true,
		"ingress: [{ports: [{port: s3-api}]}]":                   true,
	} {
		c := converted(t, "", "", nil)
		text := "{metadata: {name: other}, spec: {" + spec + "}}"
		c.checkService(decode[corev1.Service](t, text))
		c.checkPolicy(decode[networkingv1.NetworkPolicy](t, text))
		if len(c.plan.Blockers) > 0 != blocks {
			t.Errorf("%s: got %v", spec, c.plan.Blockers)
		}
	}
}
