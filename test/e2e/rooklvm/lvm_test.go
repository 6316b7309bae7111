//go:build linux && e2e

// Package rooklvm_test replaces LVM and encrypted OSDs of a real Ceph cluster in a QEMU guest, because device-mapper
// cannot be confined to a container. It runs the agent, inspection and pairing code in the controller's order, without
// Kubernetes. It needs root and HOLDFAST_FULL=1.
package rooklvm_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/e2e/guest"
	"github.com/holdfast-dev/holdfast/test/e2e/realceph"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// osds is indexed by OSD ID. osd.N starts on the disk oldN, and moves to newN.
var osds = []struct {
	name                           string
	sharedDB, encrypted, failsOnce bool
	// pulledEarly removes the disk before the request, so that its LVM metadata cannot be read.
	pulledEarly bool
}{
	{name: "shared DB", sharedDB: true},
	{name: "shared DB, encrypted, first prepare fails", sharedDB: true, encrypted: true, failsOnce: true},
	{name: "single dead disk, encrypted", encrypted: true, pulledEarly: true},
	{sharedDB: true}, // never replaced
}

var cli = ceph.Client(func(ctx context.Context, args ...string) ([]byte, error) {
	return run(ctx, append([]string{agent.Ceph}, args...)...)
})

func TestMain(m *testing.M) {
	if !agent.Handles(os.Args) {
		m.Run()
	} else if err := agent.Main(context.Background(), os.Args); err != nil {
		log.Fatal(err)
	}
}

func TestReplaceLVMOSDs(t *testing.T) {
	tier.FullOnly(t)
	if !guest.Inside() {
		box, err := toolbox.New(".", t.Output())
		must.Succeed(t, err)
		rootfs, err := realceph.RootFS(t.Context(), box, realceph.Stable)
		must.Succeed(t, err)
		guest.Run(t, box, guest.Config{
			RootFS: rootfs, Files: realceph.Files(box),
			Disks: []string{"meta", "old0", "old1", "old2", "old3", "new0", "new1", "new2"},
		})
		return
	}

	sh(t, "modprobe --all xts dm-crypt")
	startCeph(t)
	verified := make(chan error, 1)
	go func() {
		out, err := run(t.Context(), realceph.Load, "3")
		log.Printf("objects verified: %s", out)
		verified <- err
	}()
	for id, osd := range osds[:3] {
		if !t.Run(osd.name, func(t *testing.T) { expectOSDReplaced(t, id) }) {
			t.FailNow()
		}
	}
	sh(t, "touch /tmp/stop")
	must.Succeed(t, <-verified)
}

func startCeph(t *testing.T) {
	t.Helper()
	sh(t, `bootstrap.sh 127.0.0.1 &>/dev/console
		mkdir %[1]s %[2]s; /test install
		cp /etc/ceph/ceph.client.admin.keyring %[2]s/keyring; cp %[3]s %[2]s/config; echo v2:127.0.0.1:3300 >%[2]s/mon_host
		vgcreate meta /dev/disk/by-id/virtio-meta`, agent.Dir, agent.ConfigDir, realceph.Config)

	for id, osd := range osds {
		flags := ""
		if osd.sharedDB {
			sh(t, "lvcreate --size 2G --name db%d meta", id)
			flags = fmt.Sprintf("--block.db meta/db%d", id)
		}
		if osd.encrypted {
			flags += " --dmcrypt"
		}
		sh(t, "ceph-volume lvm prepare --data $(realpath /dev/disk/by-id/virtio-old%d) %s", id, flags)
		startOSD(t, id)
	}

	// Rook deletes this key too.
	sh(t, "ceph auth rm client.bootstrap-osd; ceph osd pool create test 8")
	waitHealthy(t)
}

func startOSD(t *testing.T, id int) {
	t.Helper()
	sh(t, "ceph-osd -i %[1]d --pid-file /run/osd%[1]d.pid --public-addr 127.0.0.1 &>/dev/null", id)
	log.Printf("started osd.%d", id)
}

func expectOSDReplaced(t *testing.T, id int) {
	t.Helper()
	ctx := t.Context()
	osd := osds[id]
	others := siblings(t, id)
	before, err := cli.Usage(ctx, id)
	must.Succeed(t, err)
	stop := func() { sh(t, "pid=$(cat /run/osd%d.pid); kill $pid; tail --pid=$pid -f /dev/null", id) }
	pull := func() {
		sh(t, "echo 1 >/sys/block/$(basename $(realpath /dev/disk/by-id/virtio-old%d))/device/../remove", id)
	}
	if osd.pulledEarly {
		stop()
		pull()
	}
	record := inspect(t, id)
	record.Class = before.Class

	must.Succeed(t, cli.MarkOut(ctx, id))
	until(t, "safe to destroy", func() bool {
		safe, _ := cli.SafeToDestroy(ctx, id)
		return safe
	})

	if !osd.pulledEarly {
		stop()
	}
	destroy(t, record)

	release(t, agent.ReleaseRequest{OSDUUIDs: record.StaleUUIDs(), Deactivate: true})
	if left := sh(t, "dmsetup ls"); strings.Contains(left, record.UUID[:8]) {
		t.Fatalf("the old data volume is still active:\n%s", left)
	}

	if !osd.pulledEarly {
		if match := pair(t, record); match.Stale == nil {
			t.Fatalf("the old disk was not recognized: %+v", match)
		}
		pull()
	}

	if osd.failsOnce {
		failPrepare(t, record)
	}
	result, err := prepare(t, record)
	must.Succeed(t, err)

	// Activate from closed volumes, as after a reboot.
	release(t, agent.ReleaseRequest{OSDUUIDs: []string{result.UUID}, DB: record.Layout.DB})
	sh(t, "test -b %s; ceph-volume lvm activate --no-systemd %d %s", result.BlockPath, id, result.UUID)
	startOSD(t, id)
	waitHealthy(t)

	after, err := cli.Usage(ctx, id)
	must.Succeed(t, err)
	if after.Weight != before.Weight || after.Class != before.Class {
		t.Errorf("the OSD changed from %+v to %+v", before, after)
	}
	if now := inspect(t, id); now.Layout != record.Layout || now.Disk.Serial != fmt.Sprint("new", id) {
		t.Errorf("the OSD has layout %+v on %s, want %+v on the new disk", now.Layout, now.Disk, record.Layout)
	}
	if now := siblings(t, id); !slices.Equal(now, others) {
		t.Errorf("the other OSDs changed from %+v to %+v", others, now)
	}
}

type incarnation struct {
	OSD, Up int
	UpFrom  int `json:"up_from"`
}

// siblings returns the epoch in which each other OSD last started.
func siblings(t *testing.T, id int) []incarnation {
	t.Helper()
	var dump struct{ OSDs []incarnation }
	must.Succeed(t, json.Unmarshal([]byte(sh(t, "ceph osd dump --format json")), &dump))
	return slices.Delete(dump.OSDs, id, id+1)
}

func inspect(t *testing.T, id int) replace.Record {
	t.Helper()
	osdMap, err := cli.OSDMap(t.Context())
	must.Succeed(t, err)
	metadata, err := cli.Metadata(t.Context(), id)
	must.Succeed(t, err)

	// If a volume is readable, its tags must reveal the encryption.
	osd := rookapi.OSD{UUID: osdMap.Slots[id].UUID, Mode: "lvm", Encrypted: osds[id].encrypted && osds[id].pulledEarly}
	record, rejection := replace.Inspect(replace.Record{OSD: id, FSID: osdMap.FSID}, osd,
		replace.Hardware{Metadata: metadata, Inventory: scan(t), Selector: disks.Selector{All: true}})
	t.Logf("%s, %+v", record.Disk, record.Layout)

	if rejection != "" {
		t.Fatalf("unexpected layout: rejection = %q, want it empty", rejection)
	}
	if (metadata.DedicatedDB == 1) != osds[id].sharedDB {
		t.Fatalf("unexpected layout: metadata.DedicatedDB = %v, want 1: %t", metadata.DedicatedDB, osds[id].sharedDB)
	}
	if record.Layout.Encrypted != osds[id].encrypted {
		t.Fatalf("unexpected layout: record.Layout.Encrypted = %t, want %t", record.Layout.Encrypted, osds[id].encrypted)
	}

	return record
}

func destroy(t *testing.T, record replace.Record) {
	t.Helper()
	release(t, agent.ReleaseRequest{OSDUUIDs: record.StaleUUIDs(), DB: record.Layout.DB})
	until(t, "destroyed", func() bool { return cli.Destroy(t.Context(), record.OSD) == nil })
	sh(t, "umount --quiet /var/lib/ceph/osd/ceph-%d || true", record.OSD)
}

// failPrepare makes ceph-volume fail after it has claimed the OSD ID, which triggers its rollback.
func failPrepare(t *testing.T, record replace.Record) {
	t.Helper()
	must.Succeed(t, os.Symlink("/bin/false", "/usr/local/bin/ceph-osd"))
	result, err := prepare(t, record)
	if err == nil || !strings.Contains(err.Error(), "refusing purge-new") {
		t.Fatalf("ceph-volume did not attempt a rollback: %+v, %v", result, err)
	}
	t.Log(result.Error)

	must.Succeed(t, os.Remove("/usr/local/bin/ceph-osd"))
	destroy(t, record)
}

func pair(t *testing.T, record replace.Record) disks.Match {
	t.Helper()
	selector := disks.Selector{PathFilter: fmt.Sprint("virtio-new", record.OSD)}
	return disks.Pair([]disks.Vacancy{record.Vacancy(true, false)}, scan(t).Disks, selector)[record.OSD]
}

func prepare(t *testing.T, record replace.Record) (result agent.Result, err error) {
	t.Helper()
	match := pair(t, record)
	if match.Disk == nil {
		t.Fatalf("no disk: %+v", match)
	}

	record.Attempt = &replace.Attempt{Disk: *match.Disk}
	// Like a Pod, the agent gets its own mounts.
	argv := append([]string{"unshare", "--mount"}, agent.CommandLine(agent.CommandPrepare, record.PrepareRequest())...)
	_, err = run(t.Context(), argv...)
	must.Succeed(t, json.Unmarshal([]byte(sh(t, "cat %s", agent.ResultFile)), &result))
	return result, err
}

func scan(t *testing.T) (inventory disks.Inventory) {
	t.Helper()
	must.Succeed(t, json.Unmarshal([]byte(sh(t, "udevadm settle; %s %s", agent.Program, agent.CommandScan)), &inventory))
	return inventory
}

func release(t *testing.T, request agent.ReleaseRequest) {
	t.Helper()
	_, err := run(t.Context(), agent.CommandLine(agent.CommandRelease, request)...)
	must.Succeed(t, err)
}

func waitHealthy(t *testing.T) {
	t.Helper()
	until(t, "healthy", func() bool {
		var status struct {
			OSDMap struct {
				Up int `json:"num_up_osds"`
				In int `json:"num_in_osds"`
			}
		}

		must.Succeed(t, json.Unmarshal([]byte(sh(t, "ceph status --format json")), &status))
		if status.OSDMap.Up != len(osds) || status.OSDMap.In != len(osds) {
			return false
		}
		recovery, err := cli.Recovery(t.Context())
		return err == nil && recovery.Unclean == 0
	})
}

func until(t *testing.T, state string, reached func() bool) {
	t.Helper()
	check := func(context.Context) (bool, error) { return reached(), nil }
	if err := wait.PollUntilContextTimeout(t.Context(), 5*time.Second, 10*time.Minute, true, check); err != nil {
		t.Fatalf("not %s:\n%s", state, sh(t, "ceph status"))
	}
	log.Print(state)
}

func run(ctx context.Context, argv ...string) ([]byte, error) {
	out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return out, fmt.Errorf("%v: %w\n%s", argv, err, exit.Stderr)
	}
	return out, err
}

// sh runs a shell script and returns its trimmed standard output.
func sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	out, err := run(t.Context(), "bash", "-ec", fmt.Sprintf(format, args...))
	must.Succeed(t, err)
	return strings.TrimSpace(string(out))
}
