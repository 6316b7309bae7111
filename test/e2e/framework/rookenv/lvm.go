//go:build linux

package rookenv

import (
	"context"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/test/support/rookfixture"
)

// preparePod is the Pod in which ceph-volume runs on SpareNode.
const preparePod = "prepare"

// An LVMOSD is the path of a blank disk on SpareNode, and the name of a DB volume there in the form GROUP/VOLUME.
type LVMOSD struct{ Disk, DB string }

// AddLVMOSDs takes Rook's place: it prepares OSDs with the IDs after the raw ones, and creates their Deployments.
func (e *Env) AddLVMOSDs(ctx context.Context, osds ...LVMOSD) error {
	owner, err := e.cephCluster(ctx)
	if err != nil {
		return err
	}
	if err := e.startPreparePod(ctx); err != nil {
		return err
	}

	for i, volumes := range osds {
		osd, err := e.prepareLVM(ctx, OSDs+i, volumes)
		if err != nil {
			return err
		}
		if err := e.Client.Create(ctx, osd.Deployment(owner)); err != nil {
			return err
		}
	}
	return e.Run(ctx, "delete", "pod", preparePod, "--timeout=10m")
}

// startPreparePod starts the Pod, and gives it the files with which the monitor's Pod has prepared the raw OSDs.
func (e *Env) startPreparePod(ctx context.Context) error {
	if err := e.startPod(ctx, preparePod); err != nil {
		return err
	}

	for _, path := range []string{"/etc/ceph/ceph.conf", "/var/lib/ceph/bootstrap-osd/ceph.keyring"} {
		content, err := e.Exec(ctx, "mon", "cat", path)
		if err != nil {
			return err
		}
		const write = `mkdir -p "${1%/*}"; echo "$2" >"$1"`
		if _, err := e.Exec(ctx, preparePod, "bash", "-ec", write, "write", path, content); err != nil {
			return err
		}
	}
	return nil
}

func (e *Env) prepareLVM(ctx context.Context, id int, volumes LVMOSD) (rookfixture.OSD, error) {
	out, err := e.Exec(ctx, preparePod, "bash", "-ec", fmt.Sprintf(
		`ceph-volume lvm prepare --bluestore --data "$(realpath %s)" --block.db %s >&2
		cd /var/lib/ceph/osd/ceph-%d; echo "$(cat fsid) $(readlink block)"`, volumes.Disk, volumes.DB, id))
	uuid, blockPath, _ := strings.Cut(strings.TrimSpace(out), " ")
	return rookfixture.OSD{
		ID: id, Namespace: Namespace, Node: SpareNode, Image: e.image,
		UUID: uuid, BlockPath: blockPath, DBPath: "/dev/" + volumes.DB, Mode: "lvm",
	}, err
}
