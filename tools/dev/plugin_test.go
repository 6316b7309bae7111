package main

import (
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// krew refuses an archive with anything but regular files and directories.
func TestPluginArchiveHasOnlyRegularFilesAndCompletes(t *testing.T) {
	r := &repo{box: &toolbox.Box{Root: t.TempDir()}, out: io.Discard}
	staged := t.TempDir()
	unpacked := t.TempDir()
	archive := r.path("plugin.tgz")
	must(t, os.WriteFile(r.path("LICENSE"), nil, 0o600))
	must(t, os.WriteFile(filepath.Join(staged, pluginName), []byte("#!/bin/sh\nprintf '%s,' \"$@\"\n"), 0o700))

	must(t, r.archivePlugin(t.Context(), staged, archive))
	must(t, r.run(t.Context(), ".", "tar", "-xzf", archive, "-C", unpacked))

	for _, name := range []string{"LICENSE", pluginName, completionName} {
		info, err := fs.Lstat(os.DirFS(unpacked), name)
		must(t, err)
		if !info.Mode().IsRegular() {
			t.Errorf("%s: mode = %s, want a regular file", name, info.Mode())
		}
	}

	complete := exec.CommandContext(t.Context(), filepath.Join(unpacked, completionName), "status", "")
	complete.Env = []string{"PATH=" + unpacked}
	got, err := complete.Output()
	must(t, err)
	if want := "__complete,status,,"; string(got) != want {
		t.Errorf("arguments of the plugin = %q, want %q", got, want)
	}
}
