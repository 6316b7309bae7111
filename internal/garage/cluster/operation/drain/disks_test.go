package drain

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A scan finds blocks at any depth, survives encoding, and fails on an unreadable directory.
func TestScanDirectories(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	hash := strings.Repeat("0a", 32)
	for _, file := range []string{
		first + "/0a/0a/" + hash, first + "/0b/" + hash + ".zst", second + "/" + hash,
		second + "/ff/" + hash + ".zst.corrupted",
		first + "/0a/" + hash + ".tmp0", first + "/garage-marker", first + "/lost+found/" + hash, first + "/0a/" + hash[:62],
	} {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	found, err := ScanDirectories(t.Context(), []string{first, second})
	if err != nil {
		t.Fatal(err)
	}
	want := ScanResult{Token: "t", Blocks: 3, Corrupted: []string{hash + ".zst.corrupted"}}
	if diff := cmp.Diff(want, ParseScanResult("t", found.Encode())); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for _, directory := range []string{first + "/none", first + "/garage-marker"} {
		if _, err := ScanDirectories(t.Context(), []string{second, directory}); err == nil {
			t.Errorf("scan of %s succeeded, want an error", directory)
		}
	}
	if reported := ParseScanResult("t", "panic"); reported.Failed == "" {
		t.Errorf("invalid output parsed as %+v", reported)
	}
}
