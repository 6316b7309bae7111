package render

import (
	"fmt"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// Input holds what the rendering of every node depends on.
type Input struct {
	// Cluster is the GarageCluster. Only its name, namespace, UID, spec and recorded replication factor are used.
	Cluster *v1beta2.GarageCluster
	// DefaultImage is the Garage image, with tag or digest, to use if the spec sets none.
	DefaultImage string
	// Defaults are those of the installation, with the Runtime that the cluster keeps.
	Defaults podspec.Defaults
	// SecurityContextsAsWritten is the field of status.podDefaults.
	SecurityContextsAsWritten bool
	// IsNew is true until a node has started. KeepsShortRPCTimeout is true if that node had ShortRPCTimeout as a default.
	IsNew, KeepsShortRPCTimeout bool
	// Nodes are the existing GarageNodes, whose images decide about that default.
	Nodes []*v1beta1.GarageNode
	// Started is keyed by GarageNode name.
	Started map[string]Started
	// Deployed has every node with a workload, by GarageNode name.
	Deployed map[string]Deployed
	// OperatorImage provides the launcher. Without it, new Pods start Garage directly.
	OperatorImage string
	// RPC, Admin and Metrics locate the RPC secret, the Admin API token and the metrics token. Metrics.Name is empty if
	// there is no metrics token.
	RPC, Admin, Metrics SecretKey
	// Pools are the node-local pools to render. They include removed pools that still have members.
	Pools []v1beta2.NodeLocalPoolSpec
	// HasMetadata is true if the metadata volume of a member exists, even if the status shows no layout.
	HasMetadata bool
	// Unstarted are the existing GarageNodes that have never started. They keep the data sources of a restore.
	Unstarted []*v1beta1.GarageNode
}

// SecretKey is a key of a Secret in the GarageCluster's namespace.
type SecretKey struct {
	// Name is the Secret's name and Key the key in it.
	Name, Key string
	// Digest is a hash of the value; changing it restarts the nodes. It may be empty if Name includes such a hash.
	Digest string
}

// UnsupportedError reports a spec field that is invalid or cannot be supported.
type UnsupportedError struct {
	// Node names the GarageNode that has the field. It is empty for a field of the GarageCluster.
	Node string
	// Path is the field path, such as spec.storage.replicas.
	Path string
	// Message describes the problem and how to fix it.
	Message string
}

// Error implements the error interface.
func (e *UnsupportedError) Error() string {
	if e.Node != "" {
		return fmt.Sprintf("GarageNode %s: %s: %s", e.Node, e.Path, e.Message)
	}
	return e.Path + ": " + e.Message
}

// refuse returns an UnsupportedError for a GarageCluster field.
func refuse(path, format string, args ...any) error { return refuseNode("", path, format, args...) }

func refuseNode(node, path, format string, args ...any) error {
	return &UnsupportedError{Node: node, Path: path, Message: fmt.Sprintf(format, args...)}
}

// Plan is a validated Input from which objects are rendered.
type Plan struct {
	cluster      *v1beta2.GarageCluster
	defaultImage string
	defaults     podspec.Defaults
	started      map[string]Started
	asWritten    bool
	rpc, admin   SecretKey
	metrics      SecretKey
	listeners    listeners
	settings     settings
	pools        map[string]Node
	hasMetadata  bool
	restoring    map[int][]bool

	hasShortRPCTimeout bool

	deployed      map[string]Deployed
	operatorImage string
}

// NewPlan validates the input without modifying it. It returns an *UnsupportedError for an invalid field.
func NewPlan(in Input) (*Plan, error) {
	listeners, err := listenersOf(in.Cluster)
	if err != nil {
		return nil, err
	}

	settings, err := settingsOf(in.Cluster)
	if err != nil {
		return nil, err
	}

	p := &Plan{
		cluster:      in.Cluster,
		defaultImage: in.DefaultImage,
		defaults:     in.Defaults,
		started:      in.Started,
		asWritten:    in.SecurityContextsAsWritten,
		rpc:          in.RPC,
		admin:        in.Admin,
		metrics:      in.Metrics,
		listeners:    listeners,
		settings:     settings,
		hasMetadata:  in.HasMetadata,
		restoring:    restoringVolumes(in.Unstarted),

		deployed:      in.Deployed,
		operatorImage: in.OperatorImage,
	}
	if p.suitsShortRPCTimeout(in) {
		p.hasShortRPCTimeout = true
		p.settings.rpcTimeout = ShortRPCTimeout
	}
	if err := p.check(); err != nil {
		return p, err
	}
	return p, p.renderPools(in.Pools)
}

// HandlePlan returns the partial Plan of a management handle. It provides roles and settings, but renders no objects.
func HandlePlan(cluster *v1beta2.GarageCluster) (*Plan, error) {
	settings, err := settingsOf(cluster)
	return &Plan{cluster: cluster, settings: settings}, err
}

func trueOrUnset(b *bool) bool { return b == nil || *b }
func isTrue(b *bool) bool      { return b != nil && *b }

// deref returns the value behind a pointer, or the zero value for nil.
func deref[T any](pointer *T) T {
	var zero T
	return ptr.Deref(pointer, zero)
}
