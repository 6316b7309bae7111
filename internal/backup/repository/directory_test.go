package repository

import (
	"os"
	"path"
	"strconv"
	"testing"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestLargeDirectoryIsSweptInOneWalk(t *testing.T) {
	root := t.TempDir()
	must.Do(os.MkdirAll(path.Join(root, "run/bucket/objects"), 0o700))
	must.Do(os.WriteFile(path.Join(root, "run/kept"), nil, 0o600))
	for i := range 2*entriesPerRead + 1 {
		must.Do(os.WriteFile(path.Join(root, "run/bucket/objects", strconv.Itoa(i)), nil, 0o600))
	}

	must.Do(walkDirectory(root, "run/bucket", func(name string, _ int64) { must.Do(os.Remove(path.Join(root, name))) }))
	must.Do(removeEmptyDirectories(path.Join(root, "run")))

	if got := path.Join(must.Get(listDirectory(path.Join(root, "run")))...); got != "kept" {
		t.Errorf("remaining entries = %q, want only the kept file", got)
	}
}
