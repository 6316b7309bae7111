// Package realceph provides Ceph from Debian's x86-64 packages, and the scripts that tests run next to it.
package realceph

import (
	"context"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// The Debian suites. Stable has Ceph 18.2. Testing has a newer Ceph, which Rook 1.19 and later require.
const (
	Stable  = "trixie"
	Testing = "forky"
)

// The paths at which Files belong.
const (
	Bootstrap = "/usr/local/bin/bootstrap.sh"
	Load      = "/usr/local/bin/load.py"
	Config    = "/etc/ceph-test.conf"
)

// RootFS returns the directory of a Debian system with Ceph, LVM and cryptsetup.
func RootFS(ctx context.Context, box *toolbox.Box, suite string) (string, error) {
	return box.Debian(ctx, suite, "essential", "ceph-mon", "ceph-mgr", "ceph-osd", "ceph-volume", "lvm2",
		"cryptsetup-bin", "udev", "kmod", "mount", "iproute2", "procps", "python3-packaging")
}

// Files maps paths in the root file system to the files of this package.
func Files(box *toolbox.Box) map[string]string {
	dir := filepath.Join(box.Root, "test", "e2e", "realceph")
	return map[string]string{
		Bootstrap: dir + "/bootstrap.sh", Load: dir + "/load.py", Config: dir + "/ceph.conf",
		"/usr/local/bin/cryptsetup": dir + "/cryptsetup",
	}
}
