package render

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const (
	maxClusterName = 41 // maxNodeName minus len("-storage-49")
	maxNodeName    = 52 // the revision label adds 11 characters and is limited to 63
	maxReplicas    = 50
	maxPort        = 65535
)

var (
	imageName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._/:@+-]*$`)
	diskPath  = regexp.MustCompile(`^(/[A-Za-z0-9._@%+=,-]+)+$`)
	// reservedDirs are the container directories that data paths must not overlap.
	reservedDirs = []string{dirMetadata, dirConfig, "/secrets"}
)

// check validates the cluster-wide settings and returns the first error.
func (p *Plan) check() error {
	checks := []func() error{
		p.checkName, p.checkSecrets, p.checkNetwork, p.checkService, p.checkTraceSink, p.checkPathStyle,
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) checkName() error {
	name := p.cluster.Name
	if len(name) > maxClusterName || len(validation.IsDNS1035Label(name)) > 0 {
		return refuse("metadata.name",
			"must be at most %d of the characters a-z 0-9 -, begin with a letter and end with a letter or digit: "+
				"Services and nodes are named after it", maxClusterName)
	}
	if replicas := Replicas(p.cluster); replicas < 0 || replicas > maxReplicas {
		return refuse("spec.storage.replicas", "must be 0 to %d", maxReplicas)
	}

	if !imageName.MatchString(p.defaultImage) {
		return fmt.Errorf("the operator's default Garage image %q is not a valid image reference", p.defaultImage)
	}
	return nil
}

// checkSecrets prevents rendering nodes without an RPC secret or admin token.
func (p *Plan) checkSecrets() error {
	if p.rpc.Name == "" || p.rpc.Key == "" {
		return refuse("spec.network.rpcSecretRef", "there is no RPC secret yet")
	}
	if p.admin.Name == "" || p.admin.Key == "" {
		return refuse("spec.admin.adminTokenSecretRef", "there is no admin token yet")
	}
	return nil
}

func (p *Plan) checkNetwork() error {
	if address := p.cluster.Spec.Storage.RPCPublicAddr; address != "" {
		if err := checkAddress("spec.storage.rpcPublicAddr", strings.ReplaceAll(address, ordinalMark, "0")); err != nil {
			return err
		}
	}

	network := deref(p.cluster.Spec.Network)
	if network.RPCPublicAddr != "" {
		if err := checkAddress("spec.network.rpcPublicAddr", network.RPCPublicAddr); err != nil {
			return err
		}
	}

	if subnet := network.RPCPublicAddrSubnet; subnet != "" {
		// Garage fails to start with an invalid subnet.
		if _, err := netip.ParsePrefix(subnet); err != nil {
			return refuse("spec.network.rpcPublicAddrSubnet", "%q is not a CIDR range, such as 10.0.0.0/8", subnet)
		}
	}

	for i, peer := range network.BootstrapPeers {
		_, address, _ := strings.Cut(peer, "@")
		if err := checkAddress(fmt.Sprintf("spec.network.bootstrapPeers[%d]", i), address); err != nil {
			return err
		}
	}
	return nil
}

// ambiguousURL matches a URL in which a path or query cannot be told from a password.
var ambiguousURL = regexp.MustCompile(`://.*[/?#].*@`)

func (p *Plan) checkTraceSink() error {
	if ambiguousURL.MatchString(deref(p.cluster.Spec.Admin).TraceSink) {
		return refuse("spec.admin.traceSink", "must not have credentials or a query; use http://host:port")
	}
	return nil
}

// checkPathStyle rejects a combination with which Garage does not start.
func (p *Plan) checkPathStyle() error {
	s3 := deref(p.cluster.Spec.S3API)
	if s3.RootDomain == "" && s3.PublicEndpointPathStyle != nil && !*s3.PublicEndpointPathStyle {
		return refuse("spec.s3Api.publicEndpointPathStyle", "can be false only with spec.s3Api.rootDomain")
	}
	return nil
}

// splitAddress parses host:port, and reports whether the address has that form and a valid port number.
func splitAddress(address string) (host string, port int, valid bool) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, false
	}
	port, err = strconv.Atoi(portText)
	return host, port, err == nil && port >= 1 && port <= maxPort
}

func checkAddress(path, address string) error {
	if host, _, valid := splitAddress(address); !valid || host == "" {
		return refuse(path, "%q must be host:port with a port from 1 to 65535", address)
	}
	return nil
}

func (p *Plan) checkService() error {
	const path = "spec.network.service"
	service := deref(deref(p.cluster.Spec.Network).Service)
	if err := checkMetadata("", path+".labels", path+".annotations", service.Labels, service.Annotations); err != nil {
		return err
	}
	if address := service.LoadBalancerIP; address != "" {
		if _, err := netip.ParseAddr(address); err != nil {
			return refuse(path+".loadBalancerIP", "%q is not an IP address", address)
		}
	}

	for i, subnet := range service.LoadBalancerSourceRanges {
		if _, err := netip.ParsePrefix(subnet); err != nil {
			return refuse(fmt.Sprintf("%s.loadBalancerSourceRanges[%d]", path, i), "%q is not a CIDR range", subnet)
		}
	}
	return nil
}

// checkMetadata rejects labels and annotations that the API server would reject on the rendered object.
func checkMetadata(node, labelsAt, annotationsAt string, labels, annotations map[string]string) error {
	if at, why := podspec.CheckMetadata(labelsAt, annotationsAt, labels, annotations); why != "" {
		return refuseNode(node, at, "%s", why)
	}
	return nil
}

func (p *Plan) checkNode(node *v1beta1.GarageNode) error {
	spec := node.Spec
	switch {
	case IsPoolMember(p.cluster, node): // the operator has written its name and spec
	case node.InPool():
		return refuseNode(node.Name, "spec.backing", "only the GarageCluster creates pool members; delete this GarageNode")
	case len(node.Name) > maxNodeName || len(validation.IsDNS1123Label(node.Name)) > 0:
		return refuseNode(node.Name, "metadata.name",
			"must be at most %d of the characters a-z 0-9 -, and begin and end with a letter or digit", maxNodeName)
	case !refersTo(node, p.cluster):
		return refuseNode(node.Name, "spec.clusterRef",
			"must refer to GarageCluster %s in namespace %s", p.cluster.Name, p.cluster.Namespace)
	case spec.Zone == "":
		return refuseNode(node.Name, "spec.zone", "is required")
	case (spec.Storage == nil) == (spec.External == nil):
		return refuseNode(node.Name, "spec.storage", "exactly one of spec.storage and spec.external is required")
	}

	if address := node.Spec.Network.RPCPublicAddr; address != "" {
		if err := checkAddress("spec.network.rpcPublicAddr", address); err != nil {
			return refuseNode(node.Name, "spec.network.rpcPublicAddr",
				"%q must be host:port with a port from 1 to 65535", address)
		}
	}
	return nil
}

func refersTo(node *v1beta1.GarageNode, cluster *v1beta2.GarageCluster) bool {
	ref := node.Spec.ClusterRef
	inOwnNamespace := ref.Namespace == "" || ref.Namespace == node.Namespace
	return inOwnNamespace && node.Namespace == cluster.Namespace && ref.Name == cluster.Name
}

// checkVolumes rejects overlapping paths and invalid volume settings.
func checkVolumes(node *v1beta1.GarageNode, disks volumes) error {
	if !slices.ContainsFunc(disks.data, func(d disk) bool { return !d.readOnly }) {
		return refuseNode(node.Name, "spec.storage", "at least one writable data volume is required")
	}

	for i, disk := range disks.data {
		if !diskPath.MatchString(disk.mount) || path.Clean(disk.mount) != disk.mount {
			return refuseNode(node.Name, disk.field+".path", "%q must be an absolute path without . or .. segments", disk.mount)
		}
		others := slices.Clone(reservedDirs)
		for _, other := range disks.data[:i] {
			others = append(others, other.mount)
		}
		for _, other := range others {
			if within(disk.mount, other) || within(other, disk.mount) {
				return refuseNode(node.Name, disk.field+".path", "%s overlaps %s", disk.mount, other)
			}
		}
	}

	for _, disk := range disks.all() {
		if err := checkDisk(node.Name, disk); err != nil {
			return err
		}
	}
	return checkSubPaths(node.Name, disks.all())
}

// checkSubPaths rejects disks on one PVC of which one contains another.
func checkSubPaths(node string, disks []disk) error {
	locate := func(d disk) string { return path.Join(d.shape.ExistingClaim, d.shape.SubPath) }
	for i, disk := range disks {
		for _, other := range disks[:i] {
			overlap := within(locate(disk), locate(other)) || within(locate(other), locate(disk))
			if disk.shape.ExistingClaim != "" && overlap {
				return refuseNode(node, disk.field, "overlaps %s on PVC %s; give each a subPath that is not inside the other",
					other.field, disk.shape.ExistingClaim)
			}
		}
	}
	return nil
}

func checkDisk(node string, disk disk) error {
	at := disk.field
	shape := disk.shape
	if shape.ExistingClaim == "" && shape.Size == nil && shape.Type != v1beta2.VolumeTypeEmptyDir {
		return refuseNode(node, at, "must set existingClaim, size or type EmptyDir")
	}
	if _, ok := bytesOf(shape.Size); shape.Size != nil && !ok {
		return refuseNode(node, at+".size", "must be from 1 byte to 64Pi")
	}
	if _, err := metav1.LabelSelectorAsSelector(shape.Selector); err != nil {
		return refuseNode(node, at+".selector", "%s", err.Error())
	}
	return checkMetadata(node, at+".labels", at+".annotations", shape.Labels, shape.Annotations)
}

// within reports whether inner is outer or a path below it.
func within(inner, outer string) bool { return strings.HasPrefix(inner+"/", outer+"/") }

// checkSnapshots requires the snapshot directory to be on a volume, because the root filesystem is read-only.
func (p *Plan) checkSnapshots(node *v1beta1.GarageNode, disks volumes) error {
	own := node.Spec.Storage.MetadataSnapshotsDir
	dir := cmp.Or(own, p.cluster.Spec.Storage.MetadataSnapshotsDir)
	if dir == "" || node.IsGateway() {
		return nil
	}

	for _, disk := range disks.all() {
		if path.Clean(dir) == dir && dir != disk.mount && within(dir, disk.mount) {
			return nil
		}
	}

	refusal := &UnsupportedError{
		Path:    "spec.storage.metadataSnapshotsDir",
		Message: fmt.Sprintf("%q is not inside a volume of %s; remove it to use the data volume", dir, node.Name),
	}
	if own != "" {
		refusal.Node = node.Name
	}
	return refusal
}

// checkTemplate reports invalid Pod settings early, rather than as an easily missed StatefulSet or Pod failure.
func checkTemplate(node string, t template) error {
	if !imageName.MatchString(t.image) {
		return refuseNode(node, "spec.image", "%q is not a valid image reference", t.image)
	}

	if isTrue(t.logging.Journald) {
		return refuseNode(node, "spec.logging.journald", "cannot be true, because Garage would find no journal and exit")
	}

	for _, variable := range t.Env {
		if reserved[variable.Name] {
			return refuseNode(node, "spec.env["+variable.Name+"]", "is reserved for the operator")
		}
	}

	for i, from := range t.EnvFrom {
		if from.Prefix == "" || strings.HasPrefix("GARAGE_", from.Prefix) || strings.HasPrefix(from.Prefix, "GARAGE_") {
			return refuseNode(node, fmt.Sprintf("spec.envFrom[%d].prefix", i),
				"is required and must not allow variable names that start with GARAGE_")
		}
	}

	if err := checkPodMetadata(node, t); err != nil {
		return err
	}
	if at, why := podspec.CheckResources("spec.resources", deref(t.Resources)); why != "" {
		return refuseNode(node, at, "%s", why)
	}
	return nil
}

func checkPodMetadata(node string, t template) error {
	for _, key := range slices.Sorted(maps.Keys(podspec.Overlay(t.PodLabels, t.PodAnnotations))) {
		if strings.HasPrefix(key, "garage.rajsingh.info/") {
			return refuseNode(node, "spec.podLabels["+key+"]",
				"labels and annotations with this prefix are reserved for the operator")
		}
	}
	if err := checkMetadata(node, "spec.podLabels", "spec.podAnnotations", t.PodLabels, t.PodAnnotations); err != nil {
		return err
	}
	return checkMetadata(node, "spec.nodeSelector", "", t.NodeSelector, nil)
}
