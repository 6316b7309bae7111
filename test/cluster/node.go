//go:build linux

package cluster

import (
	"context"
	"errors"
	"os"

	"github.com/holdfast-dev/holdfast/test/cluster/internal/initd"
	"github.com/holdfast-dev/holdfast/test/cluster/provisioner"
)

// Direction selects the traffic to drop, from the node's point of view.
type Direction = initd.Direction

// Directions of a network partition: inbound, outbound or both.
const (
	CutIn   = initd.CutIn
	CutOut  = initd.CutOut
	CutBoth = initd.CutBoth
)

// StopNode shuts a node down cleanly and waits for it. Containers get SIGTERM and 30 seconds. The disk is kept.
func (c *Cluster) StopNode(ctx context.Context, node string) error {
	return c.callHub(ctx, "Stop", node, &initd.None{})
}

// KillNode simulates a power loss: all processes die and no connection is closed. Unlike in a real power loss, unsynced
// writes survive in the host's page cache. It returns once the processes have exited.
func (c *Cluster) KillNode(ctx context.Context, node string) error {
	return c.callHub(ctx, "Kill", node, &initd.None{})
}

// StartNode boots a stopped or killed node with its existing disk. It does not wait for the node to be Ready.
func (c *Cluster) StartNode(ctx context.Context, node string) error {
	return c.callHub(ctx, "Boot", node, &initd.None{})
}

// CutNode drops a node's traffic while its processes keep running. It replaces any earlier cut, and lasts until
// JoinNode or a reboot.
func (c *Cluster) CutNode(ctx context.Context, node string, direction Direction) error {
	return c.callHub(ctx, "Cut", initd.CutRequest{Node: node, Direction: direction}, &initd.None{})
}

// JoinNode undoes CutNode.
func (c *Cluster) JoinNode(ctx context.Context, node string) error {
	return c.callHub(ctx, "Join", node, &initd.None{})
}

// VarLib returns the host directory that a node sees as /var/lib.
func (c *Cluster) VarLib(node string) (string, error) {
	n, err := c.state.Node(node)
	if err != nil {
		return "", err
	}
	return n.Dir("var-lib"), nil
}

// SwapVolume replaces a volume with an empty directory, simulating a disk replacement. A second call restores the
// original. Stop the node first, because open files are unaffected.
func (c *Cluster) SwapVolume(node, volume string) error {
	n, err := c.state.Node(node)
	if err != nil {
		return err
	}
	place := n.Dir("var-lib", provisioner.VolumesDir, volume)
	aside := place + ".aside"
	about, err := os.Stat(place)
	if err != nil {
		return err
	}
	if _, err := os.Stat(aside); err == nil {
		return errors.Join(os.RemoveAll(place), os.Rename(aside, place))
	}
	if err := os.Rename(place, aside); err != nil {
		return err
	}
	return os.Mkdir(place, about.Mode().Perm())
}
