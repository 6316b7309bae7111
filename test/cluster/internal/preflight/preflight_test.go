//go:build linux

package preflight

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCountsOnlyTheInotifyInstancesOfOneUser(t *testing.T) {
	proc := t.TempDir()
	descriptors := filepath.Join(proc, "42", "fd")
	if err := os.MkdirAll(descriptors, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, target := range map[string]string{"0": "/dev/null", "3": "anon_inode:inotify", "4": "anon_inode:inotify"} {
		if err := os.Symlink(target, filepath.Join(descriptors, name)); err != nil {
			t.Fatal(err)
		}
	}

	owner := os.Geteuid()
	for uid, want := range map[int]int{owner: 2, owner + 1: 0} {
		if got, err := countInotify(proc, uid); err != nil || got != want {
			t.Errorf("countInotify(%d) = %d, %v, want %d", uid, got, err, want)
		}
	}
}
