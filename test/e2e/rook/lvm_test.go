//go:build linux && e2e

package rook_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/rookenv"
	"github.com/holdfast-dev/holdfast/test/e2e/guest"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	// shellPort is where the guest runs the test's scripts. Only the cluster's network reaches it.
	shellPort = ":7000"
	// diskFunctions pull the disk with a serial number, and insert it again.
	diskFunctions = `driver=/sys/bus/virtio/drivers/virtio_blk
		pull() {
			basename $(realpath /sys/block/$(basename $(realpath /dev/disk/by-id/virtio-$1))/device) >/run/$1
			cat /run/$1 >$driver/unbind
		}
		insert() { cat /run/$1 >$driver/bind; }
		`
	addLVMNode = `[{"op": "add", "path": "/spec/storage/nodes/-", "value": {
		"name": "` + rookenv.SpareNode + `", "devicePathFilter": "^/dev/disk/by-id/virtio-data",
		"config": {"encryptedDevice": "%t", "metadataDevice": "vdb"}}}]`
)

// Two OSDs share a metadata device, and run from stand-ins for Rook's Deployments. Their node runs in a QEMU guest,
// because device-mapper cannot be confined to a container.
func TestGuideReplacesAnOSDThatSharesAMetadataDevice(t *testing.T) {
	tier.FullOnly(t)
	if guest.Inside() {
		runLVMNode(t)
		return
	}
	tier.Needs(t, os.Getenv("ROOK_DIR") == "", "an empty ROOK_DIR")

	f := startRook(t, rookenv.UpWithSpareNode)
	f.expectLVMOSDReplaced(f.addLVMNode())
}

// This is the same task, with encrypted OSDs that Rook itself creates.
func TestReplaceEncryptedLVMOSDBesideRook(t *testing.T) {
	tier.FullOnly(t)
	if guest.Inside() {
		runLVMNode(t)
		return
	}
	tier.Needs(t, os.Getenv("ROOK_DIR") != "" && !rookenv.HasOwnFlow(), "a Rook before 1.21 in ROOK_DIR")

	f := startRook(t, rookenv.UpWithSpareNode)
	f.expectLVMOSDReplaced(f.addLVMNode())
}

// encryptsLVM reports whether the guest's OSDs are encrypted. The stand-ins for Rook cannot unlock a volume.
func (f fixture) encryptsLVM() bool { return f.env.RookDir != "" }

func (f fixture) expectLVMOSDReplaced(onNode func(string) string) {
	finish := f.env.StartLoad(f.ctx)

	const id = rookenv.OSDs
	describe := fmt.Sprintf("lvs --noheadings --options %%s --select 'lv_tags={ceph.osd_id=%d,ceph.type=%%s}'", id)
	dbVolume := fmt.Sprintf(describe, "lv_uuid", "db")
	serial := "lsblk --nodeps --noheadings --output SERIAL $(" + fmt.Sprintf(describe, "devices", "block") +
		" | cut -d'(' -f1)"
	before := f.state(id)
	siblings := f.siblings(id)
	db := onNode(dbVolume)

	oldDisk := onNode(serial)
	if osd := f.describe(id); db == "" || osd.Mode != "lvm" {
		f.Fatalf("the OSD is %+v with the DB volume %q, want LVM with a DB volume", osd, db)
	}

	follow := f.openGuide(id)
	follow("Replace a disk", "Swap the disk now")
	f.expectReserved(id)

	onNode("pull " + oldDisk + "; insert data-new")
	f.expectReplaced(f.env.Watch(id, f.Logf), id, before)
	follow("Check the result", `"bluefs_dedicated_db": "1"`)
	f.expectIdle(id)

	f.reconcileRook()
	if f.encryptsLVM() {
		f.restartFromLockedVolumes(id, onNode)
	}
	if nowDB, disk := onNode(dbVolume), onNode(serial); nowDB != db || disk != "data-new" {
		f.Errorf("the OSD is on %s with the DB volume %s, want data-new and %s", disk, nowDB, db)
	}
	f.expectUndisturbed(id, siblings, finish)
}

// restartFromLockedVolumes makes the OSD fetch its key again, as after a reboot.
func (f fixture) restartFromLockedVolumes(id int, onNode func(string) string) {
	name := "deployment/" + rookapi.DeploymentName(id)
	f.kubectl("label " + name + " " + rookapi.LabelDoNotReconcile + "=true")
	f.kubectl("scale --replicas=0 " + name)
	f.kubectl(fmt.Sprintf("wait pods --for=delete --timeout=5m -l %s=%d", rookapi.LabelOSD, id))
	f.ceph("osd", "down", fmt.Sprint(id))
	onNode(fmt.Sprintf("dmsetup remove --retry $(lvs --noheadings --options lv_uuid @ceph.osd_id=%d)", id))
	f.kubectl("scale --replicas=1 " + name)
	must.Succeed(f, f.env.WaitHealthy(f.ctx))
	f.kubectl("label " + name + " " + rookapi.LabelDoNotReconcile + "-")
	f.Log("the new OSD restarted")

	if open := onNode("dmsetup ls --target crypt | wc -l"); open != "4" {
		f.Errorf("%s volumes are encrypted, want the data and DB of two OSDs", open)
	}
}

// addLVMNode waits until the guest's OSDs run. It returns a function that runs a script in the guest.
func (f fixture) addLVMNode() func(string) string {
	rootfs, err := f.env.Box.Debian(f.ctx, guest.Suite, "essential",
		"udev", "kmod", "mount", "iproute2", "nftables", "libseccomp2", "lvm2")
	must.Succeed(f, err)
	machine, err := f.env.Cluster.MoveToMachine(f.ctx, rookenv.SpareNode)
	must.Succeed(f, err)
	defer machine.Tap.Close()
	guest.Start(f.T, f.env.Box, guest.Config{
		RootFS: rootfs, Files: machine.Files, Tap: machine.Tap, MAC: machine.MAC,
		Disks: []string{"meta", "data-0", "data-1", "data-new"},
	})
	must.Succeed(f, framework.Until(f.ctx, 10*time.Minute, "the guest", func(ctx context.Context) (bool, string) {
		_, err := f.runScript(ctx, machine.IP, "true")
		return err == nil, fmt.Sprint(err)
	}))
	onNode := func(script string) string {
		out, err := f.runScript(f.ctx, machine.IP, script)
		must.Succeed(f, err)
		return out
	}
	onNode("pull data-new")
	must.Succeed(f, f.env.UncordonSpareNode(f.ctx))

	patch := fmt.Sprintf(addLVMNode, f.encryptsLVM())
	must.Succeed(f, f.env.Run(f.ctx, "patch", "cephcluster/test", "--type=json", "--patch", patch))
	if f.env.RookDir == "" {
		onNode("vgcreate meta /dev/disk/by-id/virtio-meta; for n in 0 1; do lvcreate --size 2G --name db$n meta; done")
		must.Succeed(f, f.env.AddLVMOSDs(f.ctx,
			rookenv.LVMOSD{Disk: "/dev/disk/by-id/virtio-data-0", DB: "meta/db0"},
			rookenv.LVMOSD{Disk: "/dev/disk/by-id/virtio-data-1", DB: "meta/db1"}))
	}

	f.env.ExtraOSDs = 2
	last := "deployment/" + rookapi.DeploymentName(rookenv.OSDs+1)
	f.kubectl("wait --for=create --timeout=30m " + last)
	f.kubectl("wait --for=condition=Available --timeout=20m " + last)
	must.Succeed(f, f.env.WaitHealthy(f.ctx))
	f.Log(onNode("lsblk"))
	return onNode
}

func (f fixture) runScript(ctx context.Context, ip, script string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+ip+shellPort,
		strings.NewReader(diskFunctions+script))
	if err != nil {
		return "", err
	}
	inCluster := &http.Transport{DialContext: f.env.Cluster.Dial, DisableKeepAlives: true}
	response, err := inCluster.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	out, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", script, out)
	}
	return strings.TrimSpace(string(out)), err
}

// runLVMNode is the guest's half of the test.
func runLVMNode(t *testing.T) {
	t.Helper()
	modprobe := exec.CommandContext(t.Context(), "modprobe", "--all",
		"virtio_net", "br_netfilter", "overlay", "xts", "dm-crypt")
	if out, err := modprobe.CombinedOutput(); err != nil {
		t.Fatalf("modprobe.CombinedOutput() error = %v, want nil; out = %s", err, out)
	}
	shell := &http.Server{Addr: shellPort, Handler: http.HandlerFunc(serveScript), ReadHeaderTimeout: time.Minute}
	go func() { log.Print(shell.ListenAndServe()) }()
	t.Fatal("the node ended:", cluster.RunMachine(t.Context(), rookenv.SpareNode))
}

func serveScript(w http.ResponseWriter, r *http.Request) {
	cmd := exec.CommandContext(r.Context(), "bash", "-e")
	cmd.Stdin = r.Body
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
	_, _ = w.Write(out)
}
