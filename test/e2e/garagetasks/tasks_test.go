//go:build linux && e2e

package garagetasks_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
)

// TestPoolNodeIsReplacedUnderLoad labels a new Node and unlabels an old one, which is then drained.
func TestPoolNodeIsReplacedUnderLoad(t *testing.T) {
	f := newFixture(t)
	f.archiveAndStartLoad(f.createPool("node-0", "node-1", "node-2"))
	old := f.memberOn("node-0").Name

	f.Must(f.load.Mark(f.Context(), "replacement of a Node"))
	f.addToPool("node-3")
	f.kubectl("label", "node", "node-0", f.Namespace+"-")
	const blockDelays = 15 * time.Minute
	f.untilLogging(garageenv.TableSyncTimeout+blockDelays, "the old member to be gone",
		func(cluster *v1beta2.GarageCluster) (bool, string) {
			_, exists := f.Nodes()[old]
			ready, state := garageenv.Ready(cluster)
			return ready && !exists, state
		})

	f.expectNothingLost()
	if left := f.blockFiles("node-0"); len(left) > 0 {
		t.Errorf("the drained Node still has %d blocks", len(left))
	}
	f.expectEveryBlock("node-3", "node-1")
}

// TestFactorRisesFromOneToThreeUnderLoad migrates a cluster with PVCs.
func TestFactorRisesFromOneToThreeUnderLoad(t *testing.T) {
	f := newFixture(t)
	f.ApplyManifest("factor.yaml", "$FACTOR", "1")
	f.archiveAndStartLoad(f.Until(5*time.Minute, "ready", garageenv.Ready))

	f.Must(f.load.Mark(f.Context(), "factor 1 to 3"))
	f.ApplyManifest("factor.yaml", "$FACTOR", "3")
	f.untilLogging(25*time.Minute, "the migration to complete", func(cluster *v1beta2.GarageCluster) (bool, string) {
		ready, state := garageenv.Ready(cluster)
		return ready && cluster.Status.FactorMigration.Phase == v1beta2.FactorCompleted, state
	})

	f.expectNothingLost()
	const allPartitions = 256
	for name, node := range f.Nodes() {
		if partitions := node.Status.Partitions; partitions == nil || *partitions != allPartitions {
			t.Errorf("%s does not store every partition", name)
		}
	}
}

// TestPoolMemberReturnsFromServiceWithAnEmptyDisk stops one of three members, empties its data directory, and starts it
// again. No request fails, and the member fetches every block.
func TestPoolMemberReturnsFromServiceWithAnEmptyDisk(t *testing.T) {
	f := newFixture(t)
	f.archiveAndStartLoad(f.createPool("node-0", "node-1", "node-2"))
	member := f.memberOn("node-0")
	others := f.UIDs()
	delete(others, member.Name)

	f.Must(f.load.Mark(f.Context(), "service of a disk"))
	nextStep := f.followDiskGuide("If only the data directory is lost", "node-0")
	nextStep()
	f.Must(os.RemoveAll(f.hostDir("node-0", "data")))
	nextStep()
	f.expectCheckNodeRefuses("node-1")
	f.UntilWritesProgress(f.load)

	nextStep()
	f.untilLogging(3*time.Minute, "the empty disk to be reported",
		garageenv.HasReason(v1beta2.ConditionStorageRecoveryReady, v1beta2.ReasonDataVolumeLost))
	nextStep()
	f.untilLogging(time.Minute, "the recovery to end", func(cluster *v1beta2.GarageCluster) (bool, string) {
		_, isRecovering := f.memberOn("node-0").Annotations[v1beta2.AnnotationAcceptDataVolumeLoss]
		ready, state := garageenv.Ready(cluster)
		return ready && !isRecovering, state
	})

	if failed := f.expectNothingLost().Whole.Errors; failed > 0 {
		t.Errorf("%d requests failed, want none", failed)
	}
	f.expectEveryBlock("node-0", "node-1")
	if now := f.memberOn("node-0").Status; now.NodeID != member.Status.NodeID || *now.LayoutVersion != 1 {
		t.Errorf("the member is node %s in layout version %d, want its former ID and layout", now.NodeID, *now.LayoutVersion)
	}
	after := f.UIDs()
	delete(after, member.Name)
	if !maps.Equal(others, after) {
		t.Errorf("the Pods of the other members changed from %v to %v", others, after)
	}
}

// TestPoolMemberIsReplacedAfterItsDiskDies removes both directories under a running member. A new member on the same
// Node fetches every block.
func TestPoolMemberIsReplacedAfterItsDiskDies(t *testing.T) {
	const node = "node-0"
	f := newFixture(t)
	f.archiveAndStartLoad(f.createPool(node, "node-1", "node-2"))
	lost := f.memberOn(node)
	nextStep := f.followDiskGuide("If the metadata directory is lost", node)

	f.Must(f.load.Mark(f.Context(), "a dead disk"))
	disk := f.hostDir(node, "")
	f.Must(os.Rename(disk, disk+".dead"))
	nextStep()
	f.untilLogging(3*time.Minute, "the member to be down", func(cluster *v1beta2.GarageCluster) (bool, string) {
		return !ptr.Deref(f.memberOn(node).Status.Connected, false), garageenv.Summary(cluster)
	})
	nextStep()

	// A real disk swap takes long enough for the operator to release the Node, so the test waits for that.
	f.Must(framework.Until(f.Context(), time.Minute, "the Node to be released", func(ctx context.Context) (bool, string) {
		annotations, err := f.Kubectl(ctx, "get", "node", node, "-o=jsonpath={.metadata.annotations}")
		return err == nil && !strings.Contains(annotations, f.Namespace), annotations
	}))
	nextStep()
	nextStep()

	f.expectNothingLost()
	f.expectEveryBlock(node, "node-1")
	if f.memberOn(node).Status.NodeID == lost.Status.NodeID {
		t.Error("the new member has the ID of the lost one")
	}
}

// followDiskGuide returns a function that runs the next block of commands in a section of the guide to a dead disk. The
// commands for the Node itself run in its directory on the host.
func (f *fixture) followDiskGuide(heading, node string) (nextStep func()) {
	f.Helper()
	commands := framework.ReadPage(f.T, "how-to/replace-disk.md").Section(heading).Commands()
	placeholders := strings.NewReplacer("NODE", node, "MEMBER", f.memberOn(node).Name,
		"storage.example.com/pool", f.Namespace, "/mnt/ssd/garage", f.hostDir(node, ""))
	terminal := f.OpenTerminal()
	terminal.Input = "y"
	f.Cleanup(func() {
		if len(commands) > 0 && !f.Failed() {
			f.Errorf("the test has left out these commands of the guide: %q", commands)
		}
	})

	return func() {
		f.Helper()
		terminal.Run(placeholders.Replace(commands[0]))
		commands = commands[1:]
	}
}

func (f *fixture) memberOn(node string) v1beta1.GarageNode {
	f.Helper()
	members := slices.Collect(maps.Values(f.Nodes()))
	i := slices.IndexFunc(members, func(m v1beta1.GarageNode) bool { return m.Spec.KubernetesNodeName == node })
	if i < 0 {
		f.Fatalf("Node %s has no member", node)
	}
	return members[i]
}

func (f *fixture) expectCheckNodeRefuses(node string) {
	f.Helper()
	plugin, err := f.BuildPlugin(f.Context(), f.TempDir())
	f.Must(err)

	output, err := plugin(f.Context(), "check-node", node).CombinedOutput()
	if err == nil || !strings.Contains(strings.Join(strings.Fields(string(output)), " "), "is out of service") {
		f.Errorf("check-node %s: error = %v, want a refusal that names the member:\n%s", node, err, output)
	}
}

var blockFile = regexp.MustCompile(`^([0-9a-f]{64})(\.zst)?$`)

// blockFiles returns the hashes of the blocks in a Node's data directory.
func (f *fixture) blockFiles(node string) sets.Set[string] {
	f.Helper()
	hashes := sets.New[string]()
	f.Must(filepath.WalkDir(f.hostDir(node, "data"), func(path string, _ fs.DirEntry, err error) error {
		if found := blockFile.FindStringSubmatch(filepath.Base(path)); found != nil {
			hashes.Insert(found[1])
		}
		return err
	}))
	return hashes
}

// expectEveryBlock checks that a Node has each block file that the peer has and still refers to. The cluster must have
// as many members as replicas.
func (f *fixture) expectEveryBlock(node, peer string) {
	f.Helper()
	wanted := f.blockFiles(peer)
	if len(wanted) < archivedObjects/2 {
		f.Fatalf("Node %s has only %d blocks", peer, len(wanted))
	}

	admin := podURL(f.Pods()[f.memberOn(peer).Name], adminPort)
	absent := wanted.Difference(f.blockFiles(node))
	f.Logf("Node %s lacks %d of the %d block files of Node %s", node, len(absent), len(wanted), peer)
	for hash := range absent {
		if references := f.countReferences(admin, hash); references > 0 {
			f.Errorf("Node %s lacks block %s, which has %d references", node, hash, references)
		}
	}
}

func (f *fixture) countReferences(admin, hash string) int {
	f.Helper()
	request, err := http.NewRequestWithContext(f.Context(), http.MethodPost, admin+"/v2/GetBlockInfo?node=self",
		strings.NewReader(fmt.Sprintf(`{"blockHash":%q}`, hash)))
	f.Must(err)
	request.Header.Set("Authorization", "Bearer "+adminToken)

	var reply struct {
		Success map[string]struct{ Refcount int }
		Error   map[string]string
	}
	f.Must(json.Unmarshal(f.send(request), &reply))
	for _, block := range reply.Success {
		return block.Refcount
	}
	if !strings.Contains(fmt.Sprint(reply.Error), "Block not found") {
		f.Fatalf("GetBlockInfo for %s: %v", hash, reply.Error)
	}
	return 0
}
