package render

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// publicEndpointVersion is the first version of Garage that reads public_endpoint.
var publicEndpointVersion = adminapi.Version{Major: 2, Minor: 5}

// IneffectiveSettings returns a warning for each group of accepted settings that has no effect. hasStatefulNodes is
// true if a storage GarageNode outside the pools exists. explicit has the paths that the user is known to have set,
// even if their value is the default.
func IneffectiveSettings(cluster *v1beta2.GarageCluster, hasStatefulNodes bool, explicit ...string) []string {
	spec := cluster.Spec
	s := newSettingsAudit(cluster.Spec)
	s.explicit = explicit
	s.flag("the operator connects its own nodes; list others in spec.network.bootstrapPeers", "discovery")
	s.flag("the operator finds the peers through the Admin API", "connectTo.bootstrapPeers")
	s.flag("a gateway stores no objects, so its PVC is always deleted with it", "gateway.pvcRetentionPolicy")
	s.flag("the operator does not expose the Admin API; use kubectl port-forward", "admin.webUI")
	s.flag("the operator gives Garage a public endpoint only for S3", "k2vApi.publicEndpoint")
	s.flag("drains and recoveries always verify the replicas", "layoutManagement.redundancyVerification")
	if slices.ContainsFunc(spec.RemoteClusters, func(r v1beta2.RemoteCluster) bool { return r.DefaultCapacity != nil }) {
		s.warn("each site sets the capacity of its own nodes", "remoteClusters[].defaultCapacity")
	}

	if cluster.IsHandle() {
		s.flag("a management handle runs no Pods", "image", "imageRepository", "imagePullPolicy", "imagePullSecrets",
			"serviceAccountName", "hostUsers", "zoneFrom", "blocks", "security", "logging", "network.service",
			"network.bootstrapPeers", "admin.traceSink", "connectTo.rpcSecretRef", "s3Api.publicEndpoint",
			"s3Api.publicEndpointPathStyle")
		return s.warnings
	}

	if IsOlder(cmp.Or(spec.Image, cluster.Status.DefaultImage), publicEndpointVersion) {
		s.flag("the image is older than Garage 2.5", "s3Api.publicEndpoint", "s3Api.publicEndpointPathStyle")
	}

	s.auditNodeGroups(cluster, hasStatefulNodes)
	s.auditOverridden(spec)
	s.auditDisabled()
	return s.warnings
}

// IsStatefulStorage reports whether the node is a storage node with a StatefulSet, and so inherits from spec.storage.
func IsStatefulStorage(node *v1beta1.GarageNode) bool {
	return node.Spec.Storage != nil && !node.IsGateway()
}

// IneffectiveNodeSettings is like IneffectiveSettings, for a GarageNode.
func IneffectiveNodeSettings(node *v1beta1.GarageNode) []string {
	s := newSettingsAudit(node.Spec)
	switch {
	case node.Spec.External != nil:
		podFields := append(fieldsOf("", node.Spec.PodTemplate),
			"image", "imageRepository", "imagePullPolicy", "imagePullSecrets", "serviceAccountName", "logging")
		s.flag("the operator does not run an external node", podFields...)
	case node.Spec.Image != "":
		s.flag("spec.image takes precedence", "imageRepository")
	}

	if node.IsGateway() {
		s.flag("a gateway stores no objects", "storage.metadataFsync", "storage.dataFsync",
			"storage.metadataAutoSnapshotInterval", "storage.metadataSnapshotsDir")
	}
	if setsLogFilter(node.Spec.Env) && node.Spec.External == nil {
		s.flag("the variable RUST_LOG in spec.env takes precedence", "logging.level")
	}
	return s.warnings
}

// auditNodeGroups warns about the settings for a kind of node that the cluster does not have.
func (s *settingsAudit) auditNodeGroups(cluster *v1beta2.GarageCluster, hasStatefulNodes bool) {
	storage := cluster.Spec.Storage
	onlyPools := len(storage.NodeLocalPools) > 0 && Replicas(cluster) == 0 && !hasStatefulNodes
	if onlyPools {
		s.flag("Pod settings under spec.storage apply to no node here, and belong in the pool's podTemplate",
			fieldsOf("storage.", storage.PodTemplate)...)
		s.flag("node-local pools use no PVCs", "storage.pvcRetentionPolicy")
		s.flag("node-local pools use network.rpcPublicAddrTemplate", "publicEndpoint")
	}

	templates := []string{"storage.metadata", "storage.data", "storage.capacityReservePercent"}
	switch {
	case Policy(cluster) == v1beta2.LayoutPolicyManual:
		s.flag("with the Manual layout policy, each GarageNode has its own settings",
			append(templates, "storage.replicas")...)
	case onlyPools:
		s.flag("each node-local pool has its own disks and capacity", templates...)
	case deref(storage.Metadata).Type == v1beta2.VolumeTypeEmptyDir:
		s.flag("an EmptyDir has no size limit", "storage.metadata.size")
	}

	if cluster.Spec.LayoutPolicy == v1beta2.LayoutPolicyManual {
		s.flag("with the Manual layout policy, the user creates the gateways",
			"gateway.replicas", "gateway.metadata", "gateway.rpcPublicAddr")
	}
}

// auditOverridden warns about the settings over which another one takes precedence.
func (s *settingsAudit) auditOverridden(spec v1beta2.GarageClusterSpec) {
	if spec.Image != "" {
		s.flag("spec.image takes precedence", "imageRepository")
	}
	// An address with an ordinal does not apply to user-created nodes.
	if address := spec.Storage.RPCPublicAddr; address != "" && !strings.Contains(address, ordinalMark) {
		s.flag("spec.storage.rpcPublicAddr takes precedence", "network.rpcPublicAddr")
	}
	if setsLogFilter(spec.Storage.Env) && spec.Gateway == nil && len(spec.Storage.NodeLocalPools) == 0 {
		s.flag("the variable RUST_LOG in spec.storage.env takes precedence", "logging.level")
	}

	for _, listener := range []string{"s3Api.bind", "k2vApi.bind", "webApi.bind", "admin.bind", "network.rpcBind"} {
		address, _ := s.get(listener + "Address").(string)
		port, _ := s.get(listener + "Port").(float64)
		if address != "" && !strings.HasSuffix(address, ":"+strconv.Itoa(int(port))) {
			s.flag("the port in spec."+listener+"Address takes precedence", listener+"Port")
		}
	}
}

// auditDisabled warns about the settings in a section that is not enabled.
func (s *settingsAudit) auditDisabled() {
	for _, section := range []struct{ path, fields string }{
		{"webApi", "bindAddress bindPort rootDomain scheme addHostToMetrics"},
		{"monitoring", "interval additionalLabels metricRelabelings"},
		{"storage.podDisruptionBudget", "minAvailable maxUnavailable"},
		{"gateway.podDisruptionBudget", "minAvailable maxUnavailable"},
	} {
		enabled, isSet := s.get(section.path + ".enabled").(bool)
		if !isSet {
			enabled = section.path != "monitoring" // only monitoring is disabled by default
		}
		if enabled {
			continue
		}
		var paths []string
		for field := range strings.FieldsSeq(section.fields) {
			paths = append(paths, section.path+"."+field)
		}
		s.flag("spec."+section.path+".enabled is not true", paths...)
	}
}

func setsLogFilter(env []corev1.EnvVar) bool {
	return slices.ContainsFunc(env, func(variable corev1.EnvVar) bool { return variable.Name == "RUST_LOG" })
}

// neutral lists the values that do not count as a setting: the CRD's defaults, and a request for no nodes.
var neutral = map[string][]any{
	"imagePullPolicy": {"IfNotPresent"}, "storage.replicas": {3.0, 0.0}, "gateway.replicas": {2.0, 0.0},
	"s3Api.bindPort": {3900.0}, "network.rpcBindPort": {3901.0}, "webApi.bindPort": {3902.0},
	"admin.bindPort": {3903.0}, "k2vApi.bindPort": {3904.0}, "webApi.scheme": {"http"},
}

// A settingsAudit collects warnings about the fields of a spec, which it addresses by their JSON paths.
type settingsAudit struct {
	spec     map[string]any
	explicit []string
	warnings []string
}

func newSettingsAudit(spec any) *settingsAudit {
	s := &settingsAudit{}
	encoded, _ := json.Marshal(spec) // a spec was decoded from JSON
	_ = json.Unmarshal(encoded, &s.spec)
	return s
}

// fieldsOf returns the paths of the fields that are set in a part of a spec.
func fieldsOf(prefix string, part any) (paths []string) {
	for name := range newSettingsAudit(part).spec {
		paths = append(paths, prefix+name)
	}
	slices.Sort(paths)
	return paths
}

func (s *settingsAudit) get(path string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(s.spec, strings.Split(path, ".")...)
	return value
}

// flag warns about those of the fields that are set.
func (s *settingsAudit) flag(why string, paths ...string) {
	isSet := func(path string) bool {
		value := s.get(path)
		isNeutral := slices.Contains(neutral[path], value) && !slices.Contains(s.explicit, path)
		return value != nil && !isNeutral
	}
	s.warn(why, lists.Filter(paths, isSet)...)
}

func (s *settingsAudit) warn(why string, paths ...string) {
	verb := " have"
	switch len(paths) {
	case 0:
		return
	case 1:
		verb = " has"
	}
	s.warnings = append(s.warnings, "spec."+strings.Join(paths, ", spec.")+verb+" no effect: "+why)
}
