package adminapi

import (
	"context"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Layout is a member's current layout version, together with the changes staged for the next one.
type Layout struct {
	// Version is 0 before the first layout.
	Version uint64
	// Roles are the nodes of this version.
	Roles []NodeRole
	// Redundancy is the zone redundancy of this version.
	Redundancy ZoneRedundancy
	// PartitionSize is the size of one partition in bytes.
	PartitionSize uint64
	// Staged lists the role changes staged by any client, in no particular order.
	Staged []RoleChange
	// StagedRedundancy is the redundancy of the next version, nil when it does not change.
	StagedRedundancy *ZoneRedundancy
}

// StorageRoles returns the roles of this version without those of the gateways.
func (l Layout) StorageRoles() []NodeRole { return lists.Filter(l.Roles, NodeRole.Stores) }

// StagedChange returns everything that is staged for the next version.
func (l Layout) StagedChange() LayoutChange {
	return LayoutChange{Roles: l.Staged, Redundancy: l.StagedRedundancy}
}

// NodeRole is a node with its role.
type NodeRole struct {
	ID NodeID
	Role
	// StoredPartitions is how many partitions the node stores, and UsableCapacity their size in bytes.
	StoredPartitions, UsableCapacity fact.Fact[uint64]
}

// HasRole reports whether roles contains the node id.
func HasRole(roles []NodeRole, id NodeID) bool {
	return indexOf(len(roles), func(i int) NodeID { return roles[i].ID }, id) >= 0
}

func readNodeRole(o *object) NodeRole {
	return NodeRole{
		ID:               nodeID(o, "id"),
		Role:             readRole(o),
		StoredPartitions: maybe[uint64](o, "storedPartitions"),
		UsableCapacity:   maybe[uint64](o, "usableCapacity"),
	}
}

func readLayout(o *object) Layout {
	return Layout{
		Version:          required[uint64](o, "version"),
		Roles:            listOf(o, "roles", readNodeRole),
		Redundancy:       nested(o, "parameters", readParameters),
		PartitionSize:    required[uint64](o, "partitionSize"),
		Staged:           listOf(o, "stagedRoleChanges", readRoleChange),
		StagedRedundancy: nestedOrNull(o, "stagedParameters", readParameters),
	}
}

// GetClusterLayout returns the member's current layout and the staged changes.
func (c *Client) GetClusterLayout(ctx context.Context) (Layout, error) {
	op := readCall("GetClusterLayout", nil)
	op.uniform = true
	return invoke(ctx, c, op, nil, readLayout)
}

// LayoutStatus is the lifecycle state of a layout version.
type LayoutStatus string

const (
	// Current is the newest version.
	Current LayoutStatus = "Current"
	// Draining is an older version that stays active until its metadata has been synced.
	Draining LayoutStatus = "Draining"
	// Historical is a retired version. Garage keeps the last five.
	Historical LayoutStatus = "Historical"
)

// LayoutHistory lists the layout versions and each node's progress towards the current one.
type LayoutHistory struct {
	CurrentVersion uint64
	// MinAck is the highest version that every node has acknowledged.
	MinAck uint64
	// Versions is ordered newest first.
	Versions []LayoutVersion
	// Trackers has the progress of each node in the active versions. It is nil if and only if a single version is
	// active. Trackers cover metadata only: data blocks may still be moving.
	Trackers map[NodeID]Tracker
}

// Settled reports whether only one layout version is active.
func (h LayoutHistory) Settled() bool { return h.Trackers == nil }

// LayoutVersion is one version of the layout.
type LayoutVersion struct {
	Version                    uint64
	Status                     LayoutStatus
	StorageNodes, GatewayNodes uint64
}

// Tracker is one node's progress in a layout change. Each field is a layout version.
type Tracker struct {
	// Ack is the version that the node knows, with no older writes in flight. Sync is the version for which it has
	// synced its tables. SyncAck is the version for which it knows that the cluster has synced.
	Ack, Sync, SyncAck uint64
}

// GetClusterLayoutHistory returns the member's view of the layout versions and trackers.
func (c *Client) GetClusterLayoutHistory(ctx context.Context) (LayoutHistory, error) {
	return invoke(ctx, c, readCall("GetClusterLayoutHistory", nil), nil, func(o *object) LayoutHistory {
		history := LayoutHistory{
			CurrentVersion: required[uint64](o, "currentVersion"),
			MinAck:         required[uint64](o, "minAck"),
			Versions: listOf(o, "versions", func(o *object) LayoutVersion {
				return LayoutVersion{
					Version:      required[uint64](o, "version"),
					Status:       LayoutStatus(required[string](o, "status")),
					StorageNodes: required[uint64](o, "storageNodes"),
					GatewayNodes: required[uint64](o, "gatewayNodes"),
				}
			}),
		}

		history.Trackers = ptr.Deref(nestedOrNull(o, "updateTrackers", readTrackers), nil)
		history.check(o)
		return history
	})
}

func readTrackers(o *object) map[NodeID]Tracker {
	trackers := map[NodeID]Tracker{}
	if len(o.fields) == 0 {
		o.errorf("updateTrackers has no node")
	}

	for field, text := range o.fields.all {
		node, err := ParseNodeID(field)
		if err != nil {
			o.errorf("updateTrackers: %v", err)
		}

		t := o.inner(text, field)
		trackers[node] = Tracker{
			Ack:     required[uint64](t, "ack"),
			Sync:    required[uint64](t, "sync"),
			SyncAck: required[uint64](t, "syncAck"),
		}
		if *o.err != nil {
			break
		}
	}
	return trackers
}

// check rejects an inconsistent history, so that a draining layout is never mistaken for a settled one.
func (h LayoutHistory) check(o *object) {
	current := 0
	draining := 0
	for _, version := range h.Versions {
		switch version.Status {
		case Current:
			current++
			if version.Version != h.CurrentVersion {
				o.errorf("version %d is current, and currentVersion is %d", version.Version, h.CurrentVersion)
			}
		case Draining:
			draining++
		case Historical: // any number of them is consistent
		default:
			o.errorf("unknown status %.40q of layout version %d", version.Status, version.Version)
		}
	}
	if current != 1 || (draining == 0) != h.Settled() {
		o.errorf("%d versions are current and %d are draining, and updateTrackers is null: %t", current,
			draining, h.Settled())
	}
}

// LayoutChange is a set of changes to stage for the next layout version.
type LayoutChange struct {
	Roles []RoleChange
	// Redundancy is the new zone redundancy, or nil to keep the current one.
	Redundancy *ZoneRedundancy
}

// IsEmpty reports whether the change has neither a role nor a zone redundancy.
func (c LayoutChange) IsEmpty() bool { return len(c.Roles) == 0 && c.Redundancy == nil }

// UpdateClusterLayout stages a change and returns the resulting layout. An empty change or an invalid role is Refused
// without sending a request.
//
// Changes staged by other clients are kept and will be applied too. A concurrent apply or revert on another member
// silently discards staged changes. Use a single writer, and read the staged changes back before applying them.
func (c *Client) UpdateClusterLayout(ctx context.Context, change LayoutChange) (Layout, error) {
	op := writeCall("UpdateClusterLayout", nil)
	if change.IsEmpty() {
		return Layout{}, c.fail(op, Refused, "the change is empty")
	}

	for _, role := range change.Roles {
		if err := role.check(); err != nil {
			return Layout{}, c.fail(op, Refused, err.Error())
		}
	}

	body := map[string]any{"roles": append([]RoleChange{}, change.Roles...)}
	if change.Redundancy != nil {
		body["parameters"] = map[string]ZoneRedundancy{"zoneRedundancy": *change.Redundancy}
	}
	return invoke(ctx, c, op, body, readLayout)
}

// Computation is a layout version computed from the staged changes.
type Computation struct {
	// Message has the lines of Garage's human-readable report.
	Message []string
	// Layout is the new version.
	Layout Layout
	// MovedPartitions is the number of partition replicas that must move. It is unknown before Garage 2.4 and for the
	// first layout.
	MovedPartitions fact.Fact[uint64]
}

// readComputation returns a decoder for a response that has its layout in field.
func readComputation(field string) func(*object) Computation {
	return func(o *object) Computation {
		statistics := maybeNested(o, "statistics", func(o *object) fact.Fact[uint64] {
			return maybe[uint64](o, "totalMovedPartitions")
		})
		moved, known := statistics.Get()
		if !known {
			moved = fact.Unknown[uint64](statistics.Why())
		}
		return Computation{Message: stringList(o, "message"), Layout: nested(o, field, readLayout), MovedPartitions: moved}
	}
}

// PreviewClusterLayoutChanges returns the layout that ApplyClusterLayout would create, without changing anything. The
// error is Refused if the staged layout is invalid.
func (c *Client) PreviewClusterLayoutChanges(ctx context.Context) (Computation, error) {
	op := postedReadCall("PreviewClusterLayoutChanges").within(slowTimeout)
	var refused *string
	computed, err := invoke(ctx, c, op, nil, func(o *object) Computation {
		if _, present := o.fields.get("error"); present {
			refused = new(required[string](o, "error"))
			return Computation{}
		}
		return readComputation("newLayout")(o)
	})
	if err == nil && refused != nil {
		return Computation{}, c.fail(op, Refused, *refused)
	}
	return computed, err
}

// ApplyClusterLayout commits the member's staged changes as version, which must be the current version plus one. It
// creates a version even if nothing is staged. Success applies only to this member, so query the others to confirm that
// they received it. After an error that MayHaveHappened, read the layout version before retrying.
func (c *Client) ApplyClusterLayout(ctx context.Context, version uint64) (Computation, error) {
	op := writeCall("ApplyClusterLayout", nil).within(slowTimeout)
	body := map[string]uint64{"version": version}
	return invoke(ctx, c, op, body, readComputation("layout"))
}

// RevertClusterLayout discards all staged changes in the cluster, including those of other clients, and returns the
// resulting layout.
func (c *Client) RevertClusterLayout(ctx context.Context) (Layout, error) {
	return invoke(ctx, c, writeCall("RevertClusterLayout", nil), nil, readLayout)
}

// SkipDeadNodes is a request to treat disconnected nodes as having acknowledged Version.
type SkipDeadNodes struct {
	Version uint64 `json:"version"`
	// AllowMissingData also marks all nodes as synced, including live ones. Data that they have not synced can be lost,
	// so set it only on the user's explicit request.
	AllowMissingData bool `json:"allowMissingData"`
}

// SkippedNodes lists the nodes whose Ack and Sync trackers were advanced.
type SkippedNodes struct{ Ack, Sync []NodeID }

// ClusterLayoutSkipDeadNodes advances the trackers of nodes that are disconnected from the member, so that a layout
// change stops waiting for their acknowledgement.
func (c *Client) ClusterLayoutSkipDeadNodes(ctx context.Context, skip SkipDeadNodes) (SkippedNodes, error) {
	ids := func(o *object, field string) []NodeID {
		nodes := []NodeID{}
		for _, text := range stringList(o, field) {
			node, err := ParseNodeID(text)
			if err != nil {
				o.errorf("%s: %v", field, err)
			}
			nodes = append(nodes, node)
		}
		return nodes
	}

	return invoke(ctx, c, writeCall("ClusterLayoutSkipDeadNodes", nil), skip, func(o *object) SkippedNodes {
		return SkippedNodes{Ack: ids(o, "ackUpdated"), Sync: ids(o, "syncUpdated")}
	})
}
