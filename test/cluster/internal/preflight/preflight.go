//go:build linux

// Package preflight checks the host prerequisites of the local cluster. It imports no Kubernetes package, so that
// it compiles quickly.
package preflight

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/cluster/internal/cgroups"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// CheckRoot returns an error unless the process runs as root.
func CheckRoot() error {
	if os.Geteuid() != 0 {
		return errors.New(`the local cluster requires root: put sudo env "PATH=$PATH" before the command`)
	}
	return nil
}

// Tools returns the names of the tools that a cluster runs.
func Tools() []string {
	return []string{toolbox.Kubernetes, "etcd", "runc", "cni", "coredns", "containerd"}
}

// Check returns an error that names the first missing prerequisite and how to provide it.
func Check(ctx context.Context, stateDir string, nodes int, progress io.Writer) error {
	if err := CheckRoot(); err != nil {
		return err
	}

	if err := toolbox.EnsureNeeds(ctx, progress,
		toolbox.Need{Command: "nft", Package: "nftables"},
		toolbox.Need{Command: "mount", Package: "mount"},
		toolbox.Need{Command: "nsenter", Package: "util-linux"},
		toolbox.Need{Command: "ip", Package: "iproute2"},
		toolbox.Need{Command: "mkfs.ext4", Package: "e2fsprogs"},
	); err != nil {
		return err
	}

	hierarchies, err := cgroups.Hierarchies()
	if err != nil {
		return err
	}
	if missing := cgroups.Missing(hierarchies); len(missing) > 0 {
		return fmt.Errorf("missing cgroup controllers %s: mount them, or cgroup v2, under /sys/fs/cgroup",
			strings.Join(missing, ", "))
	}
	for _, namespace := range []string{"net", "mnt", "pid", "uts", "ipc"} {
		if _, err := os.Stat("/proc/self/ns/" + namespace); err != nil {
			return fmt.Errorf("this kernel has no %s namespaces: use a kernel with container support", namespace)
		}
	}
	if err := ensureBridgeNetfilter(ctx, progress); err != nil {
		return err
	}
	if err := checkInotify(nodes); err != nil {
		return err
	}
	return checkDisk(stateDir)
}

// ensureBridgeNetfilter loads br_netfilter, which stays loaded. Without it, Service replies between Pods on the same
// node bypass NAT and are dropped.
func ensureBridgeNetfilter(ctx context.Context, progress io.Writer) error {
	const setting, module = "/proc/sys/net/bridge/bridge-nf-call-iptables", "br_netfilter"
	if _, err := os.Stat(setting); err == nil {
		return nil
	}
	if err := toolbox.EnsureNeeds(ctx, progress, toolbox.Need{Command: "modprobe", Package: "kmod"}); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "modprobe", module).CombinedOutput(); err != nil {
		return fmt.Errorf("loading the required kernel module %s: modprobe %s: %w: %s", module, module, err,
			bytes.TrimSpace(out))
	}
	return nil
}

// checkInotify checks that enough inotify instances remain. The limit is per user, so all clusters share it. When it is
// exhausted, containerd starts only partly and the kubelet not at all.
func checkInotify(nodes int) error {
	const (
		setting = "/proc/sys/fs/inotify/max_user_instances"
		hub     = 8
		perNode = 8
		spare   = 8
	)
	content, err := os.ReadFile(setting)
	if err != nil {
		return err
	}
	limit, err := strconv.Atoi(strings.TrimSpace(string(content)))
	if err != nil {
		return err
	}
	used, err := countInotify("/proc", os.Geteuid())
	if err != nil {
		return err
	}
	if need := hub + perNode*nodes + spare; used+need > limit {
		return fmt.Errorf("the inotify instance limit is %d, root uses %d and this cluster needs %d: remove "+
			"another cluster, or run sysctl fs.inotify.max_user_instances=%d",
			limit, used, need, used+need+limit)
	}
	return nil
}

// countInotify returns the number of inotify instances in the processes of one user.
func countInotify(proc string, uid int) (int, error) {
	descriptors, err := filepath.Glob(filepath.Join(proc, "[0-9]*", "fd", "*"))
	if err != nil {
		return 0, err
	}
	used := 0
	for _, descriptor := range descriptors {
		if target, err := os.Readlink(descriptor); err != nil || target != "anon_inode:inotify" {
			continue
		}
		// The process directory belongs to the effective user. Its entries can belong to root instead.
		process, err := os.Stat(filepath.Dir(filepath.Dir(descriptor)))
		if err == nil && int(process.Sys().(*syscall.Stat_t).Uid) == uid {
			used++
		}
	}
	return used, nil
}

func checkDisk(dir string) error {
	var fs syscall.Statfs_t
	err := syscall.Statfs(dir, &fs)
	for errors.Is(err, syscall.ENOENT) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir) // not created yet
		err = syscall.Statfs(dir, &fs)
	}
	if err != nil {
		return fmt.Errorf("checking the file system of %s: %w", dir, err)
	}
	if fs.Type == unix.OVERLAYFS_SUPER_MAGIC {
		return fmt.Errorf("%s is on overlayfs, which containerd cannot use: set HOLDFAST_STATE to a directory on "+
			"another file system", dir)
	}
	return nil
}
