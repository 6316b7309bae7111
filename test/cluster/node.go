//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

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

// KillNode kills all processes of a node without closing a connection, and returns once they have exited. Unlike with
// CutPower, unflushed writes survive in the host's page cache.
func (c *Cluster) KillNode(ctx context.Context, node string) error {
	return c.callHub(ctx, "Kill", node, &initd.None{})
}

// CutPower is like KillNode for several nodes at once, and also discards the writes to their volumes that were not
// flushed. The cluster needs VolumeDisks.
func (c *Cluster) CutPower(ctx context.Context, nodes ...string) error {
	return c.callHub(ctx, "CutPower", nodes, &initd.None{})
}

// FlushVolumes writes the cached data of the nodes' volumes to disk, as the kernel does after about 30 seconds.
func (c *Cluster) FlushVolumes(nodes ...string) error {
	for _, node := range nodes {
		path, err := c.VolumeDir(node, "")
		if err != nil {
			return err
		}
		dir, err := os.Open(path)
		if err != nil {
			return err
		}
		if err := errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close()); err != nil {
			return err
		}
	}
	return nil
}

// StartNode boots a stopped or killed node with its existing disk. It does not wait for the node to be Ready.
func (c *Cluster) StartNode(ctx context.Context, node string) error {
	return c.callHub(ctx, "Boot", node, &initd.None{})
}

// SignalControlPlane sends a signal to a process such as kube-apiserver, which is started again if it exits.
func (c *Cluster) SignalControlPlane(ctx context.Context, process string, signal syscall.Signal) error {
	return c.callHub(ctx, "Signal", initd.SignalRequest{Process: process, Signal: signal}, &initd.None{})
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
	if c.state.VolumeDisks { // only the hub has them mounted
		return fmt.Sprintf("/proc/%d/root%s", c.state.HubPID, n.Dir("var-lib")), nil
	}
	return n.Dir("var-lib"), nil
}

// VolumeDir returns the host directory of a PersistentVolume. It is also accessible while the node is off.
func (c *Cluster) VolumeDir(node, volume string) (string, error) {
	dir, err := c.VarLib(node)
	return filepath.Join(dir, provisioner.VolumesDir, volume), err
}

// DestroyVolumes deletes the data of all PersistentVolumes on a node that is off, as when its disks are returned.
func (c *Cluster) DestroyVolumes(node string) error {
	dir, err := c.VolumeDir(node, "")
	if err != nil {
		return err
	}

	volumes, err := filepath.Glob(filepath.Join(dir, "*")) // with VolumeDisks, dir itself is a mount point
	for _, volume := range volumes {
		err = errors.Join(err, os.RemoveAll(volume))
	}
	return err
}

// DamageFile inverts length bytes of a file, starting at offset, and flushes the result.
func DamageFile(path string, offset int64, length int) error {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_SYNC, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	content := make([]byte, length)
	if _, err := file.ReadAt(content, offset); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	for i := range content {
		content[i] = ^content[i]
	}
	_, err = file.WriteAt(content, offset)
	return err
}

// SwapVolume replaces a volume with an empty directory, simulating a disk replacement. A second call restores the
// original. Stop the node first, because open files are unaffected.
func (c *Cluster) SwapVolume(node, volume string) error {
	place, err := c.VolumeDir(node, volume)
	if err != nil {
		return err
	}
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
