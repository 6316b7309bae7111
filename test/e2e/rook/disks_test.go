//go:build linux && e2e

package rook_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/rookenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestUsedDisksAndPartitionsBesideRook(t *testing.T) {
	tier.FullOnly(t)
	tier.Needs(t, os.Getenv("ROOK_DIR") != "" && !rookenv.HasOwnFlow(), "an older Rook in ROOK_DIR")
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	f := fixture{T: t, ctx: ctx}
	t.Cleanup(func() { must.Succeed(f, framework.Down(clusterName)) })
	env, err := rookenv.UpOnTwoNodes(ctx, clusterName, t.Output())
	must.Succeed(f, err)
	f.env = env
	t.Log(f.ceph("version"))

	monitors := f.ceph("mon", "dump")
	onHost := f.kubectl("get pods -l app=rook-ceph-osd -o=jsonpath={.items[0].spec.hostNetwork}")
	if strings.Contains(monitors, "v1:") || onHost != "true" {
		t.Errorf("want only msgr2 on the host's network, got hostNetwork=%s and:\n%s", onHost, monitors)
	}

	finish := env.StartLoad(ctx)
	for _, scenario := range []struct {
		name string
		run  func(fixture)
	}{
		{name: "dead disk, power off, used disk", run: fixture.swapDeadForUsedWithPowerOff},
		{name: "partition", run: fixture.replacePartition},
		{name: "shared disk", run: fixture.replaceSharedDisk},
	} {
		if !t.Run(scenario.name, func(t *testing.T) { scenario.run(fixture{T: t, env: env, ctx: ctx}) }) {
			t.Log(env.Diagnostics(ctx))
			break
		}
	}

	objects, err := finish()
	must.Succeed(f, err)
	t.Logf("verified %d objects", objects)
}

// Every OSD has a replica of each PG, so none can be drained, and the rule depends on the node's second OSD.
func (f fixture) swapDeadForUsedWithPowerOff() {
	f.setReplicas(4)
	id := f.osdsIn(rookenv.WholeBay)[0]
	before := f.state(id)
	label := f.firstBlock(f.env.Disks[before.Bay].Path)
	purgedLabel := bytes.ReplaceAll(label, []byte(before.UUID), []byte("0b5e55ed-0000-4000-8000-000000000001"))
	must.Succeed(f, f.env.FailDisk(f.ctx, id, before.Bay))
	f.allowDegraded(id)
	replacement := f.replace(id, "OSDReplaceReadyForSwap")

	must.Succeed(f, f.env.Cluster.KillNode(f.ctx, rookenv.SpareNode))
	f.expectIntact(id, before, "is off or cannot be reached", 0)
	f.kubectl("wait --for=condition=Ready=Unknown --timeout=3m node/" + rookenv.SpareNode)
	if osd := f.describe(id); !osd.ReadyForSwap || osd.Replicas != 0 {
		f.Errorf("the swap was withdrawn: %+v", osd)
	}

	// The new disk gets the name that the second OSD's disk had.
	oldPath := f.env.Disks[before.Bay].Path
	must.Succeed(f, f.env.Disks[before.Bay].Remove())
	f.env.Disks[before.Bay] = nil
	must.Succeed(f, f.env.Disks[rookenv.PartitionBay].Rename())
	must.Succeed(f, f.env.SwapPartitioned(before.Bay, "USED", 2))
	used := f.env.Disks[before.Bay]
	f.Logf("old disk: %s, new disk: %s, second disk: %s", oldPath, used.Path, f.env.Disks[rookenv.PartitionBay].Path)
	f.format(used.Partition(1))
	must.Succeed(f, os.WriteFile(used.Partition(2), purgedLabel, 0))
	inUse, err := os.OpenFile(used.Partition(1), os.O_RDONLY|os.O_EXCL, 0) // as a mount does
	must.Succeed(f, err)

	must.Succeed(f, f.env.Cluster.StartNode(f.ctx, rookenv.SpareNode))
	f.expectIntact(id, before, "because it is in use", 0)
	must.Succeed(f, inUse.Close())
	f.expectIntact(id, before, "because it has a label of this Ceph cluster", 0)
	must.Succeed(f, os.WriteFile(used.Partition(2), make([]byte, len(label)), 0))

	const consent = rookapi.AnnotationAcceptWipe + "=USED"
	f.expectIntact(id, before, consent, 0)
	f.kubectl("annotate deployment " + rookapi.DeploymentName(id) + " " + consent)
	f.expectReplaced(replacement, id, before)
	must.Succeed(f, f.env.WaitHealthy(f.ctx))
}

func (f fixture) replacePartition() {
	f.setReplicas(3)
	id := f.osdsIn(rookenv.PartitionBay)[0]
	before := f.state(id)
	replacement := f.replace(id, "OSDReplaceReadyForSwap")
	f.waitForStatus(id, "with a blank partition")

	must.Succeed(f, f.env.SwapPartitioned(before.Bay, "PARTITIONED", 2))
	disk := f.env.Disks[before.Bay]
	f.format(disk.Partition(1))
	rest := func() []byte { return append(f.firstBlock(disk.Path), f.firstBlock(disk.Partition(1))...) }
	prepared := rest()

	f.expectReplaced(replacement, id, before)
	must.Succeed(f, f.env.WaitHealthy(f.ctx))
	if !bytes.Equal(rest(), prepared) {
		f.Error("the partition table or the other partition changed")
	}
}

// replaceSharedDisk follows docs/troubleshooting/rook.md, in a cluster that has no room for the disk's data.
func (f fixture) replaceSharedDisk() {
	f.setReplicas(4) // leaves two replicas of each PG on the other disks
	ids := f.osdsIn(rookenv.SharedBay)
	first := ceph.Name(ids[0])
	second := ceph.Name(ids[1])
	f.replace(ids[0], "OSDReplaceRejected")

	d, err := f.env.Deployment(f.ctx, ids[0])
	must.Succeed(f, err)
	if reason, _ := rookapi.Rejection(d); !strings.Contains(reason, second) || !strings.Contains(reason, "shared-disk") {
		f.Errorf("the rejection does not lead to the procedure: %s", reason)
	}

	deployments := "deployment " + rookapi.DeploymentName(ids[0]) + " " + rookapi.DeploymentName(ids[1])
	f.untilCephAccepts("osd", "ok-to-stop", first, second)

	f.ceph("osd", "add-noout", first, second)
	f.kubectl("label " + deployments + " " + rookapi.LabelDoNotReconcile + "=true")
	f.kubectl("scale --replicas=0 " + deployments)
	f.kubectl(fmt.Sprintf("wait pods --for=delete --timeout=3m -l ceph-osd-id=%d", ids[0]))

	f.kubectl(fmt.Sprintf("wait pods --for=delete --timeout=3m -l ceph-osd-id=%d", ids[1]))
	if _, err := f.env.Ceph()(f.ctx, "osd", "purge", first); err == nil {
		f.Fatal("Ceph purged an OSD whose data has no other place")
	}

	must.Succeed(f, f.env.SwapPartitioned(rookenv.SharedBay, "SHARED", 2))
	f.kubectl("rollout restart deployment rook-ceph-operator")
	must.Succeed(f, framework.Until(f.ctx, 10*time.Minute, "the new OSDs", func(ctx context.Context) (bool, string) {
		osdMap, err := f.env.Ceph().OSDMap(ctx)
		next := rookenv.OSDs + f.env.ExtraOSDs
		return osdMap.Slots[next].Up && osdMap.Slots[next+1].Up, fmt.Sprint(osdMap.Slots, err)
	}))

	f.ceph("osd", "out", first, second)
	f.untilCephAccepts("osd", "purge", first)
	f.untilCephAccepts("osd", "purge", second)
	f.kubectl("delete " + deployments)

	f.waitForThreeReplicas()
	if now := f.osdsIn(rookenv.SharedBay); len(now) != len(ids) {
		f.Errorf("the new disk has the OSDs %v", now)
	}
}

func (f fixture) untilCephAccepts(args ...string) {
	must.Succeed(
		f,
		framework.Until(f.ctx, 10*time.Minute, strings.Join(args, " "), func(ctx context.Context) (bool, string) {
			_, err := f.env.Ceph()(ctx, args...)
			return err == nil, fmt.Sprint(err)
		}),
	)
}

func (f fixture) setReplicas(size int) {
	_, err := f.env.Exec(f.ctx, "client", "bash", "-ec",
		`for pool in $(ceph osd pool ls); do ceph osd pool set $pool size $0; ceph osd pool set $pool min_size 2; done`,
		fmt.Sprint(size))
	must.Succeed(f, err)
	f.waitForPGs("the new number of replicas", func(pgs []ceph.PG) bool {
		return lists.All(pgs, func(pg ceph.PG) bool { return len(pg.Complete) == size && pg.Is("clean") })
	})
}

func (f fixture) osdsIn(bay int) (ids []int) {
	all, err := f.env.Ceph().AllMetadata(f.ctx)
	must.Succeed(f, err)
	for _, metadata := range all {
		if "/dev/"+metadata.Disk == f.env.Disks[bay].Path {
			f.Logf("%+v", metadata)
			ids = append(ids, metadata.ID)
		}
	}

	if len(ids) == 0 {
		f.Fatalf("no OSD in bay %d: %+v", bay, all)
	}
	return ids
}

func (f fixture) format(device string) {
	if out, err := exec.CommandContext(f.ctx, "mkfs.ext4", "-q", device).CombinedOutput(); err != nil {
		f.Fatalf("err = %v, want nil; out = %s", err, out)
	}
}

func (f fixture) firstBlock(device string) []byte {
	file, err := os.Open(device)
	must.Succeed(f, err)
	defer file.Close()

	block := make([]byte, 4096)
	_, err = io.ReadFull(file, block)
	must.Succeed(f, err)
	return block
}
