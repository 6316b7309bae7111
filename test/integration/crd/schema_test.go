//go:build integration

package crd

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/test/integration/env"
)

const (
	clusterFile = "cluster.nats.mikluko.io_natsclusters.yaml"
	trustFile   = "nats.mikluko.io_natsoperatortrusts.yaml"
	grantFile   = "nats.mikluko.io_natsreferencegrants.yaml"
	garageFile  = "garage.rajsingh.info_garageclusters.yaml"
	nodeFile    = "garage.rajsingh.info_garagenodes.yaml"
)

const connectionFile = "nats.mikluko.io_natsconnections.yaml"

const (
	bucketFile      = "garage.rajsingh.info_garagebuckets.yaml"
	keyFile         = "garage.rajsingh.info_garagekeys.yaml"
	adminTokenFile  = "garage.rajsingh.info_garageadmintokens.yaml"
	garageGrantFile = "garage.rajsingh.info_garagereferencegrants.yaml"
)

const (
	scheduleFile = "backup.holdfast.dev_holdfastbackupschedules.yaml"
	backupFile   = "backup.holdfast.dev_holdfastbackups.yaml"
	copyFile     = "backup.holdfast.dev_holdfastcopies.yaml"
	restoreFile  = "backup.holdfast.dev_holdfastrestores.yaml"
)

// maxSize is the size limit in bytes of the last-applied annotation that kubectl apply writes.
const maxSize = 262144

// maxGarageClusterSize leaves room for v1beta1, which the chart adds in place of some descriptions.
const maxGarageClusterSize = 225_000

const poolPath = ".spec.storage.nodeLocalPools[]"

// standardFields are defined by Kubernetes for every kind.
var standardFields = []string{".metadata", ".status.conditions[]", ".apiVersion", ".kind"}

// embedded lists the embedded Kubernetes types, which are exempt from the schema checks.
var embedded = map[string][]string{
	clusterFile: {
		".spec.resources.", ".spec.exporter.resources.", ".spec.exporter.from[]", ".spec.monitor.from[]",
		".spec.clientsFrom[]", ".spec.gateway.from[]", ".spec.leafnodes.from[]",
		".spec.mqtt.from[]", ".spec.websocket.from[]", ".spec.verification.resources.",
		".spec.jetstream.volumeClaimTemplate.spec.", ".spec.podTemplate.spec",
	},
	garageFile: append(slices.Concat(
		podFields(".spec.storage"), podFields(".spec.gateway"), podFields(poolPath+".podTemplate")),
		".spec.gateway.metadata.selector.", ".spec.gateway.readinessProbe.",
		poolPath+".selector.", ".spec.imagePullSecrets[]", ".spec.storage.metadata.selector.",
		".spec.storage.data.selector.", ".status.readyMembership.nodeLocalPools[].selector.",
		".spec.storage.data.paths[].volume.selector.", ".status.podDefaults.resources."),
	scheduleFile: {
		".spec.job.resources.", ".spec.job.tolerations[]", ".spec.job.imagePullSecrets[]",
		".spec.sources.nats[].connectionSelector.", ".spec.sources.garage[].bucketSelector.",
	},
	copyFile:        {".spec.job.resources.", ".spec.job.tolerations[]", ".spec.job.imagePullSecrets[]"},
	restoreFile:     {".spec.job.resources.", ".spec.job.tolerations[]", ".spec.job.imagePullSecrets[]"},
	garageGrantFile: {".spec.from[].namespaceSelector."},
	nodeFile: append(podFields(".spec"), ".spec.imagePullSecrets[]", ".spec.storage.metadata.selector.",
		".spec.storage.data.selector.",
		".spec.storage.dataPaths[].selector."),
}

// podFields returns the paths of the Kubernetes types in Garage's Pod template.
func podFields(at string) []string {
	fields := strings.Fields(".affinity. .containerSecurityContext. .env[] .envFrom[] .resources. " +
		".securityContext. .tolerations[] .topologySpreadConstraints[]")
	for i := range fields {
		fields[i] = at + fields[i]
	}
	return fields
}

// unboundedMaps have values that CEL rules or the object's size bound.
var unboundedMaps = []string{
	".spec.service.annotations", ".spec.gateway.service.annotations", ".spec.leafnodes.service.annotations",
	".spec.websocket.service.annotations", ".spec.mqtt.service.annotations", ".spec.exporter.podMonitor.labels",
	".spec.serverTags", ".spec.podTemplate.metadata.labels", ".spec.podTemplate.metadata.annotations",
	".spec.jetstream.volumeClaimTemplate.metadata.labels", ".spec.jetstream.volumeClaimTemplate.metadata.annotations",
	".spec.storage.nodeSelector", ".spec.storage.podAnnotations", ".spec.storage.podLabels", ".spec.nodeSelector",
	".spec.podAnnotations", ".spec.podLabels",
	poolPath + ".podTemplate.nodeSelector", poolPath + ".podTemplate.podAnnotations", poolPath + ".podTemplate.podLabels",
	".spec.secretTemplate.labels", ".spec.secretTemplate.annotations", ".spec.secretTemplate.additionalData",
	".spec.monitoring.additionalLabels", ".spec.job.podLabels", ".spec.job.podAnnotations", ".spec.job.nodeSelector",
	".spec.s3Exposure.ingress.labels", ".spec.s3Exposure.ingress.annotations",
	".spec.s3Exposure.gateway.labels", ".spec.s3Exposure.gateway.annotations",
	".spec.websiteExposure.ingress.labels", ".spec.websiteExposure.ingress.annotations",
	".spec.websiteExposure.gateway.labels", ".spec.websiteExposure.gateway.annotations",
	".spec.publicEndpoint.loadBalancer.labels", ".spec.publicEndpoint.loadBalancer.annotations",
	".spec.publicEndpoint.nodePort.labels", ".spec.publicEndpoint.nodePort.annotations",
	".spec.gateway.nodeSelector", ".spec.gateway.podAnnotations", ".spec.gateway.podLabels",
	".spec.gateway.metadata.labels", ".spec.gateway.metadata.annotations",
	".spec.network.service.annotations", ".spec.network.service.labels", ".spec.storage.metadata.labels",
	".spec.storage.metadata.annotations",
	".spec.storage.data.labels", ".spec.storage.data.annotations", ".spec.storage.data.paths[].volume.labels",
	".spec.storage.data.paths[].volume.annotations",
	".spec.storage.dataPaths[].labels", ".spec.storage.dataPaths[].annotations",
}

// defaults lists every schema default, so that adding one is a deliberate API change.
var defaults = map[string]any{
	clusterFile + " .spec.auth.systemCredentials.secretKeyRef.key": "user.creds",
	connectionFile + " .spec.credentials.secretKeyRef.key":         "user.creds",
	connectionFile + " .spec.tls.ca.secretKeyRef.key":              "ca.crt",

	"auth.nats.mikluko.io_natsoperators.yaml .status":      map[string]any{"observedGeneration": float64(-1)},
	"auth.nats.mikluko.io_natssystemaccounts.yaml .status": map[string]any{"observedGeneration": float64(-1)},
	"auth.nats.mikluko.io_natsaccounts.yaml .status":       map[string]any{"observedGeneration": float64(-1)},
	"auth.nats.mikluko.io_natsusers.yaml .status":          map[string]any{"observedGeneration": float64(-1)},

	"auth.nats.mikluko.io_natsaccounts.yaml .spec.jwtTTL":                    "48h",
	"auth.nats.mikluko.io_natsusers.yaml .spec.credentials.secretKeyRef.key": "user.creds",

	scheduleFile + " .status": map[string]any{"observedGeneration": float64(0)},
	backupFile + " .status":   map[string]any{"observedGeneration": float64(0)},
	copyFile + " .status":     map[string]any{"observedGeneration": float64(0)},
	restoreFile + " .status":  map[string]any{"observedGeneration": float64(0)},

	bucketFile + " .spec.deletionPolicy": "Retain",
	keyFile + " .spec.deletionPolicy":    "Delete",
	bucketFile + " .status":              map[string]any{"observedGeneration": float64(0)},
	clusterFile + " .status":             map[string]any{"observedGeneration": float64(0)},
	garageFile + " .status":              map[string]any{"observedGeneration": float64(0)},
	nodeFile + " .status":                map[string]any{"observedGeneration": float64(0)},
	keyFile + " .status":                 map[string]any{"observedGeneration": float64(0)},
	adminTokenFile + " .status":          map[string]any{"observedGeneration": float64(0)},
	garageGrantFile + " .status":         map[string]any{"observedGeneration": float64(0)},

	clusterFile + " .spec.podDisruptionBudget.enabled": true,

	garageFile + " .spec.layoutPolicy":                                 "Auto",
	garageFile + " .spec.imagePullPolicy":                              "IfNotPresent",
	garageFile + " .spec.replication":                                  map[string]any{"factor": float64(3)},
	garageFile + " .spec.replication.factor":                           float64(3),
	garageFile + " .spec.replication.consistencyMode":                  "consistent",
	garageFile + " .spec.database.engine":                              "lmdb",
	garageFile + " .spec.s3Api.bindPort":                               float64(3900),
	garageFile + " .spec.s3Api.region":                                 "garage",
	garageFile + " .spec.k2vApi.bindPort":                              float64(3904),
	garageFile + " .spec.webApi.bindPort":                              float64(3902),
	garageFile + " .spec.webApi.enabled":                               true,
	garageFile + " .spec.admin.bindPort":                               float64(3903),
	garageFile + " .spec.network.rpcBindPort":                          float64(3901),
	garageFile + " .spec.network.service.type":                         "ClusterIP",
	garageFile + " .spec.layoutManagement.drain.unverifiedPeersPolicy": "Block",
	garageFile + " .spec.gateway.replicas":                             float64(2),
	garageFile + " .spec.gateway.podDisruptionBudget.enabled":          true,
	garageFile + " .spec.gateway.pvcRetentionPolicy.whenDeleted":       "Retain",
	garageFile + " .spec.gateway.pvcRetentionPolicy.whenScaled":        "Retain",
	garageFile + " .spec.storage.replicas":                             float64(3),
	garageFile + " .spec.storage.podDisruptionBudget.enabled":          true,
	garageFile + " .spec.storage.pvcRetentionPolicy.whenDeleted":       "Retain",
	garageFile + " .spec.storage.pvcRetentionPolicy.whenScaled":        "Retain",
	garageFile + " " + poolPath + ".metadata.hostPathType":             "Directory",
	garageFile + " " + poolPath + ".data.hostPathType":                 "Directory",
	garageFile + " " + poolPath + ".dataPaths[].hostPathType":          "Directory",
	nodeFile + " .spec.external.port":                                  float64(3901),
}

// kinds lists each CRD's minimum number of checked fields and its printer columns.
var kinds = map[string]struct {
	fields  int
	columns []string
}{
	scheduleFile: {
		fields: 60,
		columns: []string{
			"Schedule .spec.schedule", "Last Verified .status.lastVerified.startedAt",
			`Ready .status.conditions[?(@.type=="Ready")].status`,
			`Reason .status.conditions[?(@.type=="Ready")].reason`, "Age .metadata.creationTimestamp",
		},
	},
	backupFile: {
		fields: 40,
		columns: []string{
			"Schedule .spec.scheduleName", "Phase .status.phase", "Run .status.run",
			`Reason .status.conditions[?(@.type=="Ready")].reason`, "Age .metadata.creationTimestamp",
		},
	},
	copyFile: {
		fields: 80,
		columns: []string{
			"Bucket .spec.bucketName", "Phase .status.phase", "Result .status.comparison.result",
			`Reason .status.conditions[?(@.type=="Ready")].reason`, "Age .metadata.creationTimestamp",
		},
	},
	restoreFile: {
		fields: 80,
		columns: []string{
			"Phase .status.phase", "Run .status.run",
			`Reason .status.conditions[?(@.type=="Ready")].reason`, "Age .metadata.creationTimestamp",
		},
	},
	connectionFile: {
		fields: 12,
		columns: []string{
			`Ready .status.conditions[?(@.type=="Ready")].status`, `Reason .status.conditions[?(@.type=="Ready")].reason`,
			"Age .metadata.creationTimestamp",
		},
	},
	"auth.nats.mikluko.io_natsoperators.yaml": {
		fields: 30,
		columns: []string{
			`Ready .status.conditions[?(@.type=="Ready")].status`,
			`Reason .status.conditions[?(@.type=="Ready")].reason`,
			`Connected .status.conditions[?(@.type=="Connected")].status`,
			"Public Key .status.publicKey (wide)",
			"Age .metadata.creationTimestamp",
		},
	},
	"auth.nats.mikluko.io_natssystemaccounts.yaml": {
		fields: 35,
		columns: []string{
			"Operator .spec.operatorRef.name",
			`Ready .status.conditions[?(@.type=="Ready")].status`,
			`Reason .status.conditions[?(@.type=="Ready")].reason`,
			"Current .status.distribution.current",
			"Servers .status.distribution.servers",
			"Public Key .status.publicKey (wide)",
			"Age .metadata.creationTimestamp",
		},
	},
	"auth.nats.mikluko.io_natsaccounts.yaml": {
		fields: 80,
		columns: []string{
			"Operator .spec.operatorRef.name",
			`Ready .status.conditions[?(@.type=="Ready")].status`,
			`Reason .status.conditions[?(@.type=="Ready")].reason`,
			"Current .status.distribution.current",
			"Servers .status.distribution.servers",
			"Public Key .status.publicKey (wide)",
			"Age .metadata.creationTimestamp",
		},
	},
	"auth.nats.mikluko.io_natsusers.yaml": {
		fields: 30,
		columns: []string{
			"Account .spec.accountRef.name",
			`Ready .status.conditions[?(@.type=="Ready")].status`,
			`Reason .status.conditions[?(@.type=="Ready")].reason`,
			"Secret .status.secretRef.name",
			"Expires .status.expiresAt (wide)",
			"Public Key .status.publicKey (wide)",
			"Age .metadata.creationTimestamp",
		},
	},
	"nats.mikluko.io_natsaccounttrusts.yaml": {
		fields: 11,
		columns: []string{
			`Ready .status.conditions[?(@.type=="Ready")].status`,
			`Reason .status.conditions[?(@.type=="Ready")].reason`,
			"Public Key .status.publicKey (wide)",
			"Age .metadata.creationTimestamp",
		},
	},
	clusterFile: {
		fields: 75,
		columns: []string{
			"Version .spec.version",
			"Replicas .spec.replicas",
			`Ready .status.conditions[?(@.type=="Ready")].status`,
			`Settled .status.conditions[?(@.type=="Settled")].status`,
			`Progress .status.conditions[?(@.type=="Progressing")].reason`,
			"Age .metadata.creationTimestamp",
			`Agree .status.conditions[?(@.type=="ReplicasAgree")].status (wide)`,
			`Doing .status.conditions[?(@.type=="Progressing")].message (wide)`,
		},
	},
	trustFile: {
		fields:  11,
		columns: []string{`Ready .status.conditions[?(@.type=="Ready")].status`, "Age .metadata.creationTimestamp"},
	},
	grantFile: {fields: 11, columns: []string{"Age .metadata.creationTimestamp"}},
	garageFile: {
		fields: 170,
		columns: []string{
			"Storage .status.storageReplicas", "Gateway .status.gatewayReplicas",
			"Ready .status.readyReplicas", "Zone .spec.zone", "Phase .status.phase",
			`Replicated .status.conditions[?(@.type=="FullyReplicated")].status (wide)`,
			"Diagnosis .status.layoutDiagnosis (wide)", "Age .metadata.creationTimestamp",
		},
	},
	bucketFile: {
		fields: 60,
		columns: []string{
			"Cluster .spec.clusterRef.name",
			"Alias .status.globalAlias",
			"Size .status.size",
			"Objects .status.quotaUsage.objectCount",
			"Quota% .status.quotaUsage.percent",
			"Website .status.websiteEnabled",
			"Phase .status.phase",
			`Reason .status.conditions[?(@.type=="Ready")].reason`,
			"Age .metadata.creationTimestamp",
		},
	},
	keyFile: {
		fields: 70,
		columns: []string{
			"Cluster .spec.clusterRef.name",
			"AccessKeyID .status.accessKeyId",
			"Secret .status.secretRef.name",
			"Phase .status.phase",
			`Reason .status.conditions[?(@.type=="Ready")].reason`,
			"Age .metadata.creationTimestamp",
		},
	},
	adminTokenFile: {
		fields: 18,
		columns: []string{
			"Cluster .spec.clusterRef.name",
			"Secret .status.secretRef.name",
			"TokenID .status.tokenId",
			"Phase .status.phase",
			`Reason .status.conditions[?(@.type=="Ready")].reason`,
			"Age .metadata.creationTimestamp",
		},
	},
	garageGrantFile: {
		fields: 18,
		columns: []string{
			`InUse .status.conditions[?(@.type=="InUse")].status`,
			"Phase .status.phase",
			"Age .metadata.creationTimestamp",
		},
	},
	nodeFile: {
		fields: 80,
		columns: []string{
			"Cluster .spec.clusterRef.name", "Zone .status.zone", "Capacity .spec.capacity", "Connected .status.connected",
			"InLayout .status.inLayout", "Replication .status.replication.state (wide)",
			"Backlog .status.replication.backlog (wide)", "Scrubbed .status.scrub.completedAt (wide)",
			"Pool .spec.nodeLocalPoolName (wide)", "Node .spec.kubernetesNodeName (wide)",
			"Age .metadata.creationTimestamp",
		},
	},
}

func TestEveryCRDIsCovered(t *testing.T) {
	if diff := cmp.Diff(slices.Sorted(maps.Keys(kinds)), env.CRDs(t)); diff != "" {
		t.Errorf("CRDs (-tested +config):\n%s", diff)
	}
}

// version returns the only version of a CRD.
func version(t *testing.T, file string) map[string]any {
	t.Helper()
	crd, _ := env.CRD(t, file)
	versions, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
	if len(versions) != 1 {
		t.Fatalf("%s has %d versions, want 1", file, len(versions))
	}
	return versions[0].(map[string]any)
}

// BenchmarkCRD reports the size of each CRD as compact JSON.
func BenchmarkCRD(b *testing.B) {
	for file := range kinds {
		crd, size := env.CRD(b, file)
		kind, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "kind")
		b.Run(kind, func(b *testing.B) { b.ReportMetric(float64(size), "bytes") })
	}
}

// TestSchema checks each CRD's size, and that every field has a description, bounds and the expected default.
func TestSchema(t *testing.T) {
	for file, kind := range kinds {
		t.Run(file, func(t *testing.T) {
			_, size := env.CRD(t, file)
			t.Logf("%d of %d bytes", size, maxSize)
			if size > maxSize {
				t.Errorf("%d bytes; kubectl apply takes %d", size, maxSize)
			}
			if file == garageFile && size > maxGarageClusterSize {
				t.Errorf("%d bytes; the budget is %d", size, maxGarageClusterSize)
			}
			if fields := checkFields(t, file); fields < kind.fields {
				t.Errorf("only %d fields were checked", fields)
			}
		})
	}
}

// checkFields checks the fields defined by this project and returns their number.
func checkFields(t *testing.T, file string) int {
	t.Helper()
	schema, _, _ := unstructured.NestedMap(version(t, file), "schema", "openAPIV3Schema")
	fields := 0
	walk("", schema, func(path string, node map[string]any) {
		within := func(prefix string) bool { return strings.HasPrefix(path, prefix) }
		if slices.ContainsFunc(standardFields, within) || slices.ContainsFunc(embedded[file], within) {
			return
		}

		fields++
		if text, _ := node["description"].(string); text == "" && !strings.HasSuffix(path, "[]") &&
			!strings.HasSuffix(path, "{}") {
			t.Errorf("%s has no description", path)
		}
		if value := node["default"]; !cmp.Equal(value, defaults[file+" "+path]) {
			t.Errorf("%s has the default %v", path, value)
		}
		if missing := unbounded(path, node); missing != "" {
			t.Errorf("%s has no %s", path, missing)
		}
	})
	return fields
}

func walk(path string, node map[string]any, visit func(string, map[string]any)) {
	visit(path, node)
	properties, _ := node["properties"].(map[string]any)
	for name, child := range properties {
		walk(path+"."+name, child.(map[string]any), visit)
	}
	if items, ok := node["items"].(map[string]any); ok {
		walk(path+"[]", items, visit)
	}
	if values, ok := node["additionalProperties"].(map[string]any); ok {
		walk(path+"{}", values, visit)
	}
}

// unbounded names the bound that a field lacks.
func unbounded(path string, node map[string]any) string {
	has := func(keys ...string) bool {
		return slices.ContainsFunc(keys, func(key string) bool {
			_, there := node[key]
			return there
		})
	}

	switch node["type"] {
	case "string":
		if !has("maxLength", "enum", "format") && !slices.Contains(unboundedMaps, strings.TrimSuffix(path, "{}")) {
			return "maxLength"
		}
	case "integer":
		if !has("minimum", "x-kubernetes-validations") {
			return "minimum"
		}
	case "array":
		if !has("maxItems") {
			return "maxItems"
		}
		if !has("x-kubernetes-list-type") {
			return "x-kubernetes-list-type"
		}
	case "object":
		if has("additionalProperties") && !has("maxProperties") {
			return "maxProperties"
		}
	}
	return ""
}

func TestPrinterColumns(t *testing.T) {
	for file, kind := range kinds {
		t.Run(file, func(t *testing.T) {
			columns, _, _ := unstructured.NestedSlice(version(t, file), "additionalPrinterColumns")
			var got []string
			for _, column := range columns {
				c := column.(map[string]any)
				line := c["name"].(string) + " " + c["jsonPath"].(string)
				if _, wide := c["priority"]; wide {
					line += " (wide)"
				}
				got = append(got, line)
			}

			if diff := cmp.Diff(kind.columns, got); diff != "" {
				t.Errorf("columns (-want +got):\n%s", diff)
			}
		})
	}
}
