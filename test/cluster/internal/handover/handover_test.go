//go:build linux

package handover

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"testing/fstest"
)

func TestOnlyTheUserWhoRanSudoGetsTheFiles(t *testing.T) {
	uid, gid := os.Geteuid(), os.Getegid()
	if uid == 0 { // only root can give a file to another user
		uid, gid = 4321, 8765
	}
	t.Setenv("SUDO_UID", strconv.Itoa(uid))
	t.Setenv("SUDO_GID", strconv.Itoa(gid))

	// A source build of kubectl is a link to a program that selects the component by its name.
	state := t.TempDir()
	if err := os.CopyFS(state, fstest.MapFS{
		"kubeconfig": {Data: []byte("credentials")},
		"kubernetes": {Data: []byte("program"), Mode: 0o755},
		"kubectl":    {Data: []byte("kubernetes"), Mode: fs.ModeSymlink},
	}); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(state, "user")
	if err := Copy(dir, filepath.Join(state, "kubeconfig"), filepath.Join(state, "kubectl")); err != nil {
		t.Fatal(err)
	}

	for name, mode := range map[string]fs.FileMode{".": fs.ModeDir | 0o700, "kubeconfig": 0o600, "kubectl": 0o700} {
		info, err := os.Lstat(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		owner := info.Sys().(*syscall.Stat_t)
		if info.Mode() != mode || int(owner.Uid) != uid || int(owner.Gid) != gid {
			t.Errorf("%s is %s %d:%d, want %s %d:%d", name, info.Mode(), owner.Uid, owner.Gid, mode, uid, gid)
		}
	}
	if got, err := os.ReadFile(filepath.Join(dir, "kubectl")); string(got) != "program" {
		t.Errorf("kubectl contains %q, %v, want the program", got, err)
	}
}

func TestRefusesADirectoryThatAlreadyExists(t *testing.T) {
	if err := Copy(t.TempDir()); !os.IsExist(err) {
		t.Errorf("Copy() = %v, want an error, because another user may control the directory", err)
	}
}
