package render

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
)

const (
	maxNameLength = 40
	maxReplicas   = 64
	// minSize is the size below which a quantity is taken to lack its suffix: 1Mi.
	minSize = 1 << 20
	// defaultRepository is used if spec.image.repository is unset.
	defaultRepository = "nats"
)

var (
	imageRepository = regexp.MustCompile(`^[a-z0-9]+([._:/-]+[a-z0-9]+)*$`)
	imageTag        = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$`)
	imageDigest     = regexp.MustCompile(`^sha256:[a-f0-9]{64}$`)
	tagKey          = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,63}$`)
	tagValue        = regexp.MustCompile(`^[A-Za-z0-9_.-]{0,63}$`)
)

// check repeats the schema validation that rendering relies on and adds rules that the schema cannot express. It
// returns the first error.
func check(cluster *v1beta1.NatsCluster) error {
	spec := cluster.Spec
	results := []error{
		checkNames(cluster),
		checkImages(spec),
		checkTags(spec.ServerTags),
		checkResources("spec.resources", spec.Resources),
		checkMetadata("spec.podTemplate.metadata", spec.PodTemplate.Metadata),
		checkResources("spec.exporter.resources", ptr.Deref(spec.Exporter.Resources, corev1.ResourceRequirements{})),
		checkPeers(cluster),
		checkServices(cluster),
		checkPVCTemplate(spec.JetStream),
		checkUnits(spec),
		checkListeners(spec),
	}

	for _, err := range results {
		if err != nil {
			return err
		}
	}
	return nil
}

func checkNames(cluster *v1beta1.NatsCluster) error {
	// A Service's name had to begin with a letter until Kubernetes 1.36.
	if len(cluster.Name) > maxNameLength || len(validation.IsDNS1035Label(cluster.Name)) > 0 {
		return refuse("metadata.name", "must be at most %d of the characters a-z 0-9 -, "+
			"begin with a letter and end with a letter or digit: a Service is named after it", maxNameLength)
	}
	if replicas := cluster.Spec.Replicas; replicas < 1 || replicas > maxReplicas {
		return refuse("spec.replicas", "must be 1 to %d", maxReplicas)
	}
	return nil
}

func checkImages(spec v1beta1.NatsClusterSpec) error {
	exporter := spec.Exporter.Image
	parts := []struct {
		path, value string
		pattern     *regexp.Regexp
		optional    bool
	}{
		// Build metadata (+...) is valid semver but not a valid tag.
		{path: "spec.version", value: spec.Version, pattern: imageTag},
		{path: "spec.image.repository", value: spec.Image.Repository, pattern: imageRepository, optional: true},
		{path: "spec.image.digest", value: spec.Image.Digest, pattern: imageDigest, optional: true},
		{path: "spec.exporter.image.repository", value: exporter.Repository, pattern: imageRepository, optional: true},
		{path: "spec.exporter.image.tag", value: exporter.Tag, pattern: imageTag, optional: true},
		{path: "spec.exporter.image.digest", value: exporter.Digest, pattern: imageDigest, optional: true},
	}

	for _, part := range parts {
		if part.value == "" && part.optional {
			continue
		}
		if !part.pattern.MatchString(part.value) {
			return refuse(part.path, "%q is not valid in an image reference", part.value)
		}
	}
	return nil
}

func serverImage(spec v1beta1.NatsClusterSpec) string {
	return imageRef(cmp.Or(spec.Image.Repository, defaultRepository), spec.Version, spec.Image.Digest)
}

// checkTags rejects characters that the nats-server configuration parser could interpret.
func checkTags(tags map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if !tagKey.MatchString(key) || !tagValue.MatchString(tags[key]) {
			return refuse(fmt.Sprintf("spec.serverTags[%s]", key),
				"keys and values are at most 63 of the characters A-Z a-z 0-9 _ . -, and a key has at least one")
		}
	}
	return nil
}

func checkResources(path string, resources corev1.ResourceRequirements) error {
	if at, why := podspec.CheckResources(path, resources); why != "" {
		return refuse(at, "%s", why)
	}
	return nil
}

// checkUnits rejects sizes that are too small for a server to start. They result from a missing or wrong suffix.
func checkUnits(spec v1beta1.NatsClusterSpec) error {
	sizes := map[string]*resource.Quantity{
		"spec.resources.limits.memory":            spec.Resources.Limits.Memory(),
		"spec.resources.limits.ephemeral-storage": spec.Resources.Limits.StorageEphemeral(),
	}

	if resources := spec.Exporter.Resources; resources != nil {
		sizes["spec.exporter.resources.limits.memory"] = resources.Limits.Memory()
	}
	if spec.JetStream != nil && spec.JetStream.VolumeClaimTemplate != nil {
		sizes[pathStorage] = spec.JetStream.VolumeClaimTemplate.Spec.Resources.Requests.Storage()
	}

	for _, path := range slices.Sorted(maps.Keys(sizes)) {
		if size := sizes[path]; size.Sign() > 0 && size.CmpInt64(minSize) < 0 {
			return refuse(path, "%s is less than 1Mi; use a suffix such as Mi or Gi, "+
				"because a plain number means bytes and m means thousandths of a byte", size)
		}
	}
	return nil
}

func checkMetadata(path string, metadata v1beta1.EmbeddedObjectMetadata) error {
	at, why := podspec.CheckMetadata(path+".labels", path+".annotations", metadata.Labels, metadata.Annotations)
	if why != "" {
		return refuse(at, "%s", why)
	}
	return nil
}

func checkPeers(cluster *v1beta1.NatsCluster) error {
	lists := map[string][]networkingv1.NetworkPolicyPeer{
		"exporter.from": cluster.Spec.Exporter.From,
		"clientsFrom":   cluster.Spec.ClientsFrom,
		"monitor.from":  cluster.Spec.Monitor.From,
	}

	for _, l := range Listeners(cluster) {
		lists[l.Name+".from"] = l.From
	}

	for _, path := range slices.Sorted(maps.Keys(lists)) {
		for i, peer := range lists[path] {
			if err := checkPeer(fmt.Sprintf("spec.%s[%d]", path, i), peer); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkPeer(path string, peer networkingv1.NetworkPolicyPeer) error {
	selects := peer.PodSelector != nil || peer.NamespaceSelector != nil
	switch {
	case peer.IPBlock == nil && !selects:
		return refuse(path, "is empty: set podSelector, namespaceSelector or ipBlock")
	case peer.IPBlock != nil && selects:
		return refuse(path, "ipBlock cannot be combined with a selector")
	case peer.IPBlock != nil && !reach.IsRange(peer.IPBlock.CIDR):
		return refuse(path+".ipBlock.cidr", "%q is not a valid CIDR", peer.IPBlock.CIDR)
	}

	if err := reach.CheckPeer(peer); err != nil {
		return refuse(path, "%v", err)
	}
	return nil
}

// checkServices rejects the values that the API server would refuse in a Service.
func checkServices(cluster *v1beta1.NatsCluster) error {
	templates := map[string]*v1beta1.ServiceTemplate{"spec.service": cluster.Spec.Service}
	for _, l := range Listeners(cluster) {
		templates["spec."+l.Name+".service"] = l.Service
	}

	for _, path := range slices.Sorted(maps.Keys(templates)) {
		template := ptr.Deref(templates[path], v1beta1.ServiceTemplate{})
		if err := checkMetadata(path, v1beta1.EmbeddedObjectMetadata{Annotations: template.Annotations}); err != nil {
			return err
		}
		for i, text := range template.LoadBalancerSourceRanges {
			if !reach.IsRange(text) {
				return refuse(fmt.Sprintf("%s.loadBalancerSourceRanges[%d]", path, i),
					"%q is not a CIDR range, such as 203.0.113.5/32", text)
			}
		}
	}
	return nil
}

// checkPVCTemplate rejects templates that a StatefulSet accepts but cannot create usable PVCs from. Those failures
// would appear only in events.
func checkPVCTemplate(jetstream *v1beta1.JetStream) error {
	if jetstream == nil || jetstream.VolumeClaimTemplate == nil {
		return nil
	}

	const path = "spec.jetstream.volumeClaimTemplate"
	template := jetstream.VolumeClaimTemplate
	if err := checkMetadata(path+".metadata", template.Metadata); err != nil {
		return err
	}

	resources := corev1.ResourceRequirements{
		Requests: template.Spec.Resources.Requests, Limits: template.Spec.Resources.Limits,
	}

	if err := checkResources(path+".spec.resources", resources); err != nil {
		return err
	}
	if storage, ok := resources.Requests[corev1.ResourceStorage]; !ok || storage.IsZero() {
		return refuse(pathStorage, "is required and must be greater than zero")
	}
	if mode := template.Spec.VolumeMode; mode != nil && *mode == corev1.PersistentVolumeBlock {
		return refuse(path+".spec.volumeMode", "must be Filesystem: JetStream cannot use a raw block device")
	}
	return nil
}
