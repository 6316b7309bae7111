//go:build linux

package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

//go:embed pool.yaml
var manifests embed.FS

// The names in pool.yaml.
const (
	poolLabel   = "storage.example.com/pool"
	poolName    = "ssd"
	poolDir     = "pool"
	sidecarName = "sidecar"
)

// The pool starts on the first three server nodes. The fourth joins it, and the tour then drains the first.
var (
	firstPoolNodes = serverNodes[:3]
	joiningNode    = serverNodes[3]
	drainedNode    = serverNodes[0]
)

// A pool is the GarageCluster of pool.yaml under load.
type pool struct {
	garageenv.Env
	load    *ledger.Client
	changes []*garageChange
}

// growGarage is the Garage part of the default demo.
func (s *summary) growGarage(ctx context.Context, e *framework.Env) error {
	// At a higher rate, the load competes with the catch-up of a new member on a host with two cores.
	p, err := startPool(ctx, e, "--rate=2")
	if err != nil {
		return err
	}
	if err := p.join(ctx); err != nil {
		return err
	}
	report, err := p.cutPowerAndVerify(ctx)
	if err != nil {
		return err
	}
	s.results = append(s.results, result{"Garage", "a Node joining the pool and a power cut", report})
	return p.report(io.Discard, report)
}

// tourGarage adds a Node to the pool, and drains another.
func tourGarage(ctx context.Context, e *framework.Env) error {
	// The load runs for the whole drain, and every key is read back through each member.
	p, err := startPool(ctx, e, "--rate=1", "--keys=200")
	if err != nil {
		return err
	}
	if err := p.join(ctx); err != nil {
		return err
	}
	if err := p.drain(ctx); err != nil {
		return err
	}
	report, err := p.cutPowerAndVerify(ctx)
	if err != nil {
		return err
	}
	return p.report(os.Stdout, report)
}

// startPool creates the pool, and starts the load generator with the given flags.
func startPool(ctx context.Context, e *framework.Env, flags ...string) (*pool, error) {
	p := &pool{Env: garageenv.Env{Env: e}}
	if err := p.LoadImages(ctx, images.Testbox); err != nil {
		return nil, err
	}
	if err := p.prepareDisks(); err != nil {
		return nil, err
	}
	if err := p.label(ctx, poolLabel+"="+poolName, firstPoolNodes...); err != nil {
		return nil, err
	}

	image := images.QuickGarage(p.Box)
	logf("creating a node-local pool with image %s and a sidecar", image)
	if err := p.Apply(ctx, garageNamespace, manifests, "pool.yaml", "$IMAGE", image); err != nil {
		return nil, err
	}
	cluster, err := watchGarage(ctx, p.Env, garageNamespace, 4*time.Minute, readyWith(len(firstPoolNodes)))
	if err != nil {
		return nil, err
	}

	logf("starting S3 clients that use a GarageKey and record every acknowledged write")
	p.load, err = startClients(ctx, e, func() (*ledger.Client, error) {
		return p.StartLedger(ctx, cluster, append(flags, "--sdk-defaults")...)
	})
	return p, err
}

// prepareDisks creates the pool's directories and their marker files on every server node, and flushes them.
func (p *pool) prepareDisks() error {
	const garageUser = 1000
	for _, node := range serverNodes {
		for _, disk := range []string{"metadata", "data"} {
			dir, err := p.Cluster.VolumeDir(node, filepath.Join(poolDir, disk))
			if err != nil {
				return err
			}
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			if err := os.Chown(dir, garageUser, garageUser); err != nil {
				return err
			}
			if err := os.WriteFile(filepath.Join(dir, v1beta2.VolumeMarker), nil, 0o644); err != nil {
				return err
			}
		}
	}
	return p.Cluster.FlushVolumes(serverNodes...)
}

// label shows and runs "kubectl label node".
func (p *pool) label(ctx context.Context, label string, nodes ...string) error {
	args := slices.Concat([]string{"label", "node"}, nodes, []string{label})
	logf("kubectl %s", strings.Join(args, " "))
	_, err := p.Kubectl(ctx, args...)
	return err
}

// join labels another Node, and shows its member.
func (p *pool) join(ctx context.Context) error {
	change := &garageChange{name: joiningNode + " joins", joins: joiningNode}
	if err := p.change(ctx, change, poolLabel+"="+poolName, joiningNode); err != nil {
		return err
	}
	logf("%s stores new objects now; Garage starts to copy the existing blocks to it after ten minutes", joiningNode)
	return nil
}

// drain removes the label of a Node, and shows that no block is left on it.
func (p *pool) drain(ctx context.Context) error {
	dir, err := p.Cluster.VolumeDir(drainedNode, filepath.Join(poolDir, "data"))
	if err != nil {
		return err
	}
	before, err := countBlocks(dir)
	if err != nil {
		return err
	}

	logf("draining %s: that takes at least eleven minutes, because Garage deletes a block only after ten", drainedNode)
	change := &garageChange{name: drainedNode + " is drained", leaves: drainedNode}
	if err := p.change(ctx, change, poolLabel+"-", drainedNode); err != nil {
		return err
	}

	after, err := countBlocks(dir)
	if err != nil {
		return err
	}
	counts := fmt.Sprintf("%s had %d block files before the drain, and has %d now", drainedNode, before, after)
	if before == 0 || after > 0 {
		return errors.New(counts)
	}
	logf("%s", counts)
	return nil
}

// change sets or removes the label of a Node, waits for the result, and shows and checks the members.
func (p *pool) change(ctx context.Context, change *garageChange, label, node string) error {
	p.changes = append(p.changes, change)
	err := change.apply(ctx, p.Env, garageNamespace, p.load, func() error { return p.label(ctx, label, node) })
	if err != nil {
		return err
	}
	pods, err := p.PodsWith(ctx, garageNamespace, v1beta2.LabelCluster, garageenv.Name)
	if err != nil {
		return err
	}
	return reportMembers(os.Stdout, change, pods)
}

// cutPowerAndVerify returns the load generator's report after a power cut.
func (p *pool) cutPowerAndVerify(ctx context.Context) (ledger.Report, error) {
	before, err := p.Nodes(ctx, garageNamespace)
	if err != nil {
		return ledger.Report{}, err
	}
	if err := cutPower(ctx, p.Env.Env, garageSystem, garageNamespace, p.load); err != nil {
		return ledger.Report{}, err
	}
	if _, err := watchGarage(ctx, p.Env, garageNamespace, 4*time.Minute, readyAfterRestart(before)); err != nil {
		return ledger.Report{}, err
	}
	logf("verifying every acknowledged write through each of the %d members", len(before))
	return p.load.Finish(ctx)
}

// report is reportGarage, and also checks that the objects were read back through every member.
func (p *pool) report(out io.Writer, report ledger.Report) error {
	err := reportGarage(out, report, p.changes)
	members := len(p.changes[len(p.changes)-1].after)
	if !slices.Contains(report.Harmless, ledger.Count{Name: "members verified", Number: uint64(members)}) {
		return errors.Join(err, fmt.Errorf("the objects were not read through %d members: %v", members, report.Harmless))
	}
	return err
}

// reportMembers prints the role and the sidecar of each member after a change, and returns an error if any check
// failed.
func reportMembers(out io.Writer, change *garageChange, pods map[string]corev1.Pod) error {
	problems := change.check()
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "\nKUBERNETES NODE\tGARAGE NODE ID\tZONE\tPARTITIONS BEFORE\tPARTITIONS NOW\tSIDECAR\n")
	for _, name := range slices.Sorted(maps.Keys(change.after)) {
		member := change.after[name]
		sidecar := "running"
		if !runsSidecar(member, pods) {
			sidecar = "not running"
			problems = append(problems, fmt.Sprintf("%s: the sidecar of %s is not running", change.name, name))
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", member.Spec.KubernetesNodeName, brief(member.Status.NodeID),
			member.Status.Zone, partitions(change.before[name]), partitions(member), sidecar)
	}
	fmt.Fprintln(table)
	return errors.Join(table.Flush(), asError(problems))
}

func runsSidecar(member v1beta1.GarageNode, pods map[string]corev1.Pod) bool {
	for _, pod := range pods {
		if pod.UID == member.Status.ObservedPodUID {
			return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
				return c.Name == sidecarName && c.State.Running != nil
			})
		}
	}
	return false
}

var blockFile = regexp.MustCompile(`^[0-9a-f]{64}(\.zst)?$`)

// countBlocks returns the number of block files in a data directory.
func countBlocks(dir string) (count int, err error) {
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if blockFile.MatchString(filepath.Base(path)) {
			count++
		}
		return err
	})
	return count, err
}
