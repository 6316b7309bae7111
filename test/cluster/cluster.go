//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/rpc"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/cluster/internal/handover"
	"github.com/holdfast-dev/holdfast/test/cluster/internal/initd"
	"github.com/holdfast-dev/holdfast/test/cluster/internal/layout"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// KubernetesVersion returns the version of the cluster's components, such as "1.34.3".
func (c *Cluster) KubernetesVersion() string { return c.state.Version }

// DefaultName is the default cluster name.
const DefaultName = "holdfast"

// DefaultNodes is the default number of nodes.
const DefaultNodes = 3

func init() { initd.Main() }

// Config configures a new cluster. The zero value is valid.
type Config struct {
	// Name is at most 30 lower-case letters, digits and dashes; by default DefaultName.
	Name string
	// Nodes is 1 to 50, by default DefaultNodes. They are called node-0, node-1 and so on.
	Nodes int
	// NodeMonitorGrace is how long a node may miss heartbeats before it becomes NotReady. The minimum is 4s. Zero
	// selects the Kubernetes default of 50s.
	NodeMonitorGrace time.Duration
	// Progress, if set, receives a line at the start of each phase.
	Progress io.Writer
	// Images are OCI archives that are loaded into every node before Up returns.
	Images []string
	// PrivateDevices hides the host's block devices from the nodes, and enables InsertDisk.
	PrivateDevices bool
	// VolumeDisks puts each node's volumes on a loop device, and enables CutPower. It needs mkfs.ext4.
	VolumeDisks bool
	// Hardened selects a profile like that of a regulated platform: another cluster domain, assigned UIDs, a quota that
	// demands limits, a registry that needs a password, and admission that changes workloads and PVCs.
	Hardened bool
	// Tools are the programs to run. By default, Up calls PrepareTools, which needs Go and the repository.
	Tools *Tools
}

// Cluster is a running local cluster.
type Cluster struct{ state *layout.Cluster }

// ErrNotFound is returned when the named cluster is not running.
var ErrNotFound = errors.New("no such cluster: start it with make up or holdfast-cluster up")

// Open returns the running cluster with the given name.
func Open(name string) (*Cluster, error) {
	wanted, err := layout.New(name, 1)
	if err != nil {
		return nil, err
	}
	c, err := layout.Load(wanted.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cluster %s: %w", name, ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	if !sameProcess(c.HubPID, c.HubStart) {
		return nil, fmt.Errorf("cluster %s has stopped: %w", name, ErrNotFound)
	}
	return &Cluster{c}, nil
}

// Started reports whether Up ran to completion.
func (c *Cluster) Started() bool { return c.state.Started }

// Kubeconfig returns the path of an administrator kubeconfig for use on the host.
func (c *Cluster) Kubeconfig() string { return c.state.Path("kubeconfig") }

// Kubectl returns the path of a kubectl that matches the cluster's version.
func (c *Cluster) Kubectl() string { return c.state.Program(toolbox.Kubernetes, "kubectl") }

// HandOver copies the kubeconfig, kubectl and further programs to UserDir, for the user who ran sudo. No other user
// except root can access them. Call it once.
func (c *Cluster) HandOver(programs ...string) error {
	return handover.Copy(c.UserDir(), append([]string{c.Kubeconfig(), c.Kubectl()}, programs...)...)
}

// UserDir returns the directory that HandOver creates. Down removes it.
func (c *Cluster) UserDir() string { return c.state.Path("user") }

// UserKubeconfig returns the path of the kubeconfig in UserDir.
func (c *Cluster) UserKubeconfig() string { return filepath.Join(c.UserDir(), "kubeconfig") }

// Logs returns the directory of the component logs.
func (c *Cluster) Logs() string { return c.state.Path("logs") }

// LoadImage loads an OCI archive into every running node, or pushes it to a hardened cluster's registry.
func (c *Cluster) LoadImage(ctx context.Context, archive string) error {
	archive, err := filepath.Abs(archive)
	if err != nil {
		return err
	}
	if _, err := os.Stat(archive); err != nil {
		return err
	}

	if c.Hardened() {
		ref, err := images.Name(archive)
		if err != nil {
			return err
		}
		return c.push(ctx, archive, InRegistry(ref))
	}

	nodes, err := c.nodes(ctx)
	if err != nil {
		return err
	}

	return eachNode(c.state, func(n layout.Node) error {
		if !nodes[n.Name].Running {
			return nil
		}
		return c.callHub(ctx, "Import", initd.ImportRequest{Node: n.Name, Archive: archive}, &initd.None{})
	})
}

// eachNode calls do for all nodes concurrently.
func eachNode(c *layout.Cluster, do func(n layout.Node) error) error {
	results := make(chan error)
	nodes := c.AllNodes()
	for _, n := range nodes {
		go func() { results <- do(n) }()
	}
	var all error
	for range nodes {
		all = errors.Join(all, <-results)
	}
	return all
}

// callHub makes an RPC to the hub process.
func (c *Cluster) callHub(ctx context.Context, method string, argument, reply any) error {
	folder, err := os.Open(c.state.Dir)
	if err != nil {
		return err
	}
	defer folder.Close()

	client, err := rpc.Dial("unix", initd.ControlSocket(folder))
	if err != nil {
		return fmt.Errorf("connecting to the hub of cluster %s: %w; see %s/hub.log", c.state.Name, err, c.Logs())
	}
	defer client.Close()
	select {
	case call := <-client.Go("Hub."+method, argument, reply, make(chan *rpc.Call, 1)).Done:
		return call.Error
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Cluster) nodes(ctx context.Context) (map[string]initd.NodeState, error) {
	var nodes map[string]initd.NodeState
	err := c.callHub(ctx, "Nodes", initd.None{}, &nodes)
	return nodes, err
}
