package adminapi

import (
	"encoding/json"
	"fmt"
	"slices"
)

// minCapacity is the smallest capacity of a storage node that Garage accepts, in bytes.
const minCapacity = 1024

// Capacity is either a size in bytes or the explicit marker for a gateway. The zero value is invalid, because Garage
// treats a role without a capacity as a gateway and would drain the node.
type Capacity struct {
	bytes   uint64
	gateway bool
}

// Bytes returns the capacity of a storage node. Garage requires at least 1024.
func Bytes(n uint64) Capacity { return Capacity{bytes: n} }

// Gateway returns the capacity of a node that stores no data.
func Gateway() Capacity { return Capacity{gateway: true} }

// Storage returns the bytes of a storage node, and false for a gateway.
func (c Capacity) Storage() (uint64, bool) { return c.bytes, !c.gateway }

// Role is the role of a node in a layout.
type Role struct {
	// Zone is the failure domain that the node is in.
	Zone string
	// Tags are free-form labels. Nil and empty are equivalent.
	Tags []string
	// Capacity is the storage size, or Gateway().
	Capacity Capacity
}

// Equal reports whether the roles have the same zone, tags and capacity.
func (r Role) Equal(other Role) bool {
	return r.Zone == other.Zone && slices.Equal(r.Tags, other.Tags) && r.Capacity == other.Capacity
}

// Stores reports whether the role is that of a storage node, and not of a gateway.
func (r Role) Stores() bool { return !r.Capacity.gateway }

func readRole(o *object) Role {
	role := Role{Zone: required[string](o, "zone"), Tags: stringList(o, "tags"), Capacity: Gateway()}
	if bytes := orNull[uint64](o, "capacity"); bytes != nil {
		role.Capacity = Bytes(*bytes)
	}
	return role
}

// RoleChange assigns or removes a node's role. Create one with Assign or Remove.
type RoleChange struct {
	node   NodeID
	role   Role
	remove bool
}

// Assign returns a change that sets or replaces the node's role.
func Assign(node NodeID, role Role) RoleChange { return RoleChange{node: node, role: role} }

// Remove returns a change that removes the node's role. Applying it drains a storage node.
func Remove(node NodeID) RoleChange { return RoleChange{node: node, remove: true} }

// Node returns the node whose role changes.
func (c RoleChange) Node() NodeID { return c.node }

// Role returns the assigned role, or false for a removal.
func (c RoleChange) Role() (Role, bool) { return c.role, !c.remove }

// Equal reports whether two changes are identical. Use it to verify staged changes before applying them.
func (c RoleChange) Equal(other RoleChange) bool {
	return c.node == other.node && c.remove == other.remove && c.role.Equal(other.role)
}

// check returns an error for a change that Garage would reject or misinterpret.
func (c RoleChange) check() error {
	if _, err := ParseNodeID(string(c.node)); err != nil {
		return err
	}
	if c.remove {
		return nil
	}

	bytes, storage := c.role.Capacity.Storage()
	switch {
	case c.role.Zone == "":
		return fmt.Errorf("the role for node %s has no zone", c.node)
	case storage && bytes < minCapacity:
		return fmt.Errorf("the role for node %s has a capacity of %d bytes: want at least %d, or Gateway()",
			c.node, bytes, minCapacity)
	}
	return nil
}

// MarshalJSON encodes the change. An assignment always includes id, zone, tags and capacity.
func (c RoleChange) MarshalJSON() ([]byte, error) {
	if c.remove {
		return json.Marshal(map[string]any{"id": c.node, "remove": true})
	}

	change := struct {
		ID       NodeID   `json:"id"`
		Zone     string   `json:"zone"`
		Tags     []string `json:"tags"`
		Capacity *uint64  `json:"capacity"`
	}{ID: c.node, Zone: c.role.Zone, Tags: append([]string{}, c.role.Tags...)}
	if bytes, storage := c.role.Capacity.Storage(); storage {
		change.Capacity = &bytes
	}
	return json.Marshal(change)
}

func readRoleChange(o *object) RoleChange {
	if _, present := o.fields.get("remove"); !present {
		return Assign(nodeID(o, "id"), readRole(o))
	}
	if !required[bool](o, "remove") {
		o.errorf("a staged change has remove false")
	}
	return Remove(nodeID(o, "id"))
}

// ZoneRedundancy is the number of zones across which each partition must be replicated.
type ZoneRedundancy struct {
	// AtLeast is the minimum number of zones, up to the replication factor. Zero means as many as possible.
	AtLeast uint64
}

const maximum = "maximum"

// MarshalJSON writes "maximum", or {"atLeast": n}.
func (z ZoneRedundancy) MarshalJSON() ([]byte, error) {
	if z.AtLeast == 0 {
		return json.Marshal(maximum)
	}
	return json.Marshal(map[string]uint64{"atLeast": z.AtLeast})
}

// readParameters decodes the layout parameters, which consist only of the zone redundancy.
func readParameters(o *object) ZoneRedundancy {
	text := required[json.RawMessage](o, "zoneRedundancy")
	var word string
	if err := json.Unmarshal(text, &word); err == nil {
		if word != maximum {
			o.errorf("unknown zone redundancy %.40q", word)
		}
		return ZoneRedundancy{}
	}

	z := ZoneRedundancy{AtLeast: required[uint64](o.inner(text, "zoneRedundancy"), "atLeast")}
	if z.AtLeast == 0 {
		o.errorf("zoneRedundancy.atLeast must be positive")
	}
	return z
}
