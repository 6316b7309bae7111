package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
)

const (
	cephCLI    = "/usr/bin/ceph"
	radosCLI   = "/usr/bin/rados"
	cephVolume = "ceph-volume"
	configFile = Dir + "/ceph.conf"
)

// execCeph replaces the process with the ceph CLI. It reads the mounted files on every call, because Rook moves
// monitors and rotates keys.
func execCeph(args []string) error {
	monitors, err := os.ReadFile(ConfigDir + "/mon_host")
	if err != nil {
		return err
	}
	argv, err := cephCommandLine(strings.TrimSpace(string(monitors)), args)
	if err != nil {
		return err
	}
	return syscall.Exec(argv[0], argv, os.Environ())
}

// cephCommandLine adds the connection settings to args, and changes two things for calls from ceph-volume.
//
// After a failed prepare, ceph-volume purges the OSD ID and then deletes its volumes, including the DB volume. Refusing
// the purge stops both. ceph-volume also authenticates as client.bootstrap-osd, whose key Rook deletes after every
// reconcile.
func cephCommandLine(monitors string, args []string) ([]string, error) {
	if slices.Contains(args, "purge-new") {
		return nil, errors.New("refusing purge-new, to keep the OSD ID and its DB volume")
	}

	argv := []string{
		cephCLI, "--conf=/dev/null", "--mon-host=" + monitors, "--name=client.admin",
		"--keyring=" + ConfigDir + "/keyring", "--rados-mon-op-timeout=60",
	}
	if len(args) > 0 && args[0] == ceph.Rados {
		return slices.Concat([]string{radosCLI}, argv[1:], args[1:]), nil
	}

	argv = append(argv, "--connect-timeout=60")
	for i := 0; i < len(args); i++ {
		if args[i] == "--name" || args[i] == "--keyring" {
			i++ // skip the flag's value too
			continue
		}
		argv = append(argv, args[i])
	}
	return argv, nil
}

func (h host) ceph() ceph.Client {
	return func(ctx context.Context, args ...string) ([]byte, error) {
		return h.exec(ctx, nil, append([]string{Ceph}, args...)...)
	}
}

// keepKey copies an OSD's passphrase to ceph.KeptKey. It runs in the agent, so that the passphrase passes through
// neither the controller nor a command line.
func (h host) keepKey(ctx context.Context, uuid string) error {
	key, err := h.ceph().LUKSKey(ctx, uuid)
	if err != nil {
		if strings.Contains(err.Error(), "ENOENT") {
			return nil // the destroy has no key to delete
		}
		return err
	}
	_, err = h.exec(ctx, key, Ceph, "config-key", "set", ceph.KeptKey(uuid), "-i", "-")
	return err
}

// writeConfig writes the ceph.conf for ceph-volume. It includes Rook's override, because some BlueStore settings apply
// only when an OSD is created.
func (h host) writeConfig(fsid string) error {
	monitors, err := os.ReadFile(h.path(ConfigDir, "mon_host"))
	if err != nil {
		return err
	}

	override, err := os.ReadFile(h.path(ConfigDir, "config"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	config := fmt.Appendf(nil, "[global]\nfsid = %s\nmon_host = %s\n%s\n", fsid, monitors, override)
	return os.WriteFile(h.path(configFile), config, 0o644)
}
