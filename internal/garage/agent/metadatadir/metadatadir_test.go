package metadatadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const snapshot = "2026-01-01T00:00:00Z"

// sqlite has the header of a database with four pages of 512 bytes.
var sqlite = "SQLite format 3\x00\x02\x00..........\x00\x00\x00\x04" + strings.Repeat(".", 2016)

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, content := range files {
		_ = os.MkdirAll(filepath.Dir(name), 0o700)
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// expect compares files. A missing one counts as empty.
func expect(t *testing.T, files map[string]string) {
	t.Helper()
	for name, want := range files {
		if got, _ := os.ReadFile(name); string(got) != want {
			t.Errorf("%s has %.20q, want %.20q", name, got, want)
		}
	}
}

func replace(t *testing.T, from string) {
	t.Helper()
	if _, err := Run([]string{TaskReplaceDatabase, "m", "s", "1", from, "sqlite"}); err != nil {
		t.Fatal(err)
	}
}

func TestReplacementResumesAndRunsOnce(t *testing.T) {
	for name, state := range map[string]map[string]string{
		"not started":      {"m/db.sqlite": "old", "m/db.sqlite-wal": "log"},
		"partly set aside": {"m/damaged-1.partial/db.sqlite": "old", "m/db.sqlite-wal": "log"},
		"partly moved":     {"m/damaged-1/db.sqlite": "old", "s/0-damaged-1/db.sqlite": "o"},
		"partly restored":  {"m/damaged-1/x": "", "s/0-damaged-1/db.sqlite": "old", "m/restoring": "SQL"},
	} {
		for from, want := range map[string]string{"": "", snapshot: sqlite} {
			t.Run(name, func(t *testing.T) {
				t.Chdir(t.TempDir())
				kept := map[string]string{"m/node_key": "key", "m/cluster_layout": "x", "s/" + snapshot + "/db.sqlite": sqlite}
				write(t, kept)
				write(t, state)

				replace(t, from)
				expect(t, map[string]string{"m/db.sqlite": want, "m/db.sqlite-wal": "", "s/0-damaged-1/db.sqlite": "old"})

				write(t, map[string]string{"m/db.sqlite": "newer"})
				replace(t, from)
				expect(t, map[string]string{"m/db.sqlite": "newer"})
				expect(t, kept)
			})
		}
	}
}

func TestOldDatabaseStaysIfItCannotMove(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, map[string]string{"m/node_key": "key", "m/db.lmdb/data.mdb": "old", "s": "not a directory"})
	replace(t, "")
	expect(t, map[string]string{"m/db.lmdb/data.mdb": "", "m/damaged-1/db.lmdb/data.mdb": "old"})
}

func TestIncompleteSnapshotChangesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, content := range []string{"", sqlite[:1024], sqlite[:1024] + string(make([]byte, 1024))} {
		write(t, map[string]string{"m/node_key": "key", "m/db.sqlite": "old", "s/" + snapshot + "/db.sqlite": content})
		if names, err := Run([]string{TaskCheckSnapshots, "m", "s", "1", "", "sqlite"}); names != "" || err != nil {
			t.Errorf("got %q, %v", names, err)
		}
		if _, err := Run([]string{TaskReplaceDatabase, "m", "s", "1", snapshot, "sqlite"}); err == nil {
			t.Error("the snapshot was restored")
		}
		expect(t, map[string]string{"m/db.sqlite": "old"})
	}
}

func TestOnlyAnEmptyKeyWithoutALayoutIsDiscarded(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ key, layout string }{{key: "key"}, {key: "", layout: "layout"}, {}} {
		write(t, map[string]string{"m/node_key": c.key, "m/cluster_layout": c.layout})
		_, _ = Run([]string{TaskDiscardKey, "m"})
		_, err := os.Stat("m/node_key")
		if failed := err != nil; failed != (c.key+c.layout == "") {
			t.Errorf("%+v: os.Stat() error = %v, want an error: %t", c, err, c.key+c.layout == "")
		}
	}
}

func TestSnapshotFromBeforeATakeoverIsRestored(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, map[string]string{"m/node_key": "key", "m/snapshots/" + snapshot + "/db.sqlite": sqlite})
	name, _ := Run([]string{TaskCheckSnapshots, "m", "s", "1", "", "sqlite"})
	replace(t, name)
	expect(t, map[string]string{"m/db.sqlite": sqlite})
}

func TestSQLiteSnapshotMayHaveTheLargestPageSize(t *testing.T) {
	const page = 64 << 10
	content := strings.Replace(sqlite, "\x02\x00", "\x00\x01", 1) + strings.Repeat(".", 4*page-len(sqlite))
	for size, want := range map[int64]bool{4 * page: true, 3 * page: false} {
		if isCompleteSQLite(strings.NewReader(content[:size]), size) != want {
			t.Errorf("%d bytes: want complete to be %t", size, want)
		}
	}
}

func TestSnapshotOfAnotherEngineChangesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, map[string]string{"m/node_key": "key", "m/db.lmdb/data.mdb": "old", "s/" + snapshot + "/db.sqlite": sqlite})
	if names, err := Run([]string{TaskCheckSnapshots, "m", "s", "1", "", "lmdb"}); names != "" || err != nil {
		t.Errorf("got %q, %v", names, err)
	}
	if _, err := Run([]string{TaskReplaceDatabase, "m", "s", "1", snapshot, "lmdb"}); err == nil {
		t.Error("the snapshot was restored")
	}
	expect(t, map[string]string{"m/db.lmdb/data.mdb": "old"})
}
