package toolbox

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestFindsMicromambaOutsidePath(t *testing.T) {
	home := t.TempDir()
	program := &fstest.MapFile{Mode: 0o755}
	if err := os.CopyFS(home, fstest.MapFS{".local/bin/micromamba": program, "opt/micromamba": program}); err != nil {
		t.Fatal(err)
	}
	standard := filepath.Join(home, ".local/bin/micromamba")
	custom := filepath.Join(home, "opt/micromamba")

	for name, c := range map[string]struct {
		variable, prebuilt string
		homes              []string
		want               string
	}{
		"in the user's shell": {variable: custom, homes: []string{home}, want: custom},
		"under sudo":          {homes: []string{t.TempDir(), home}, want: standard},
		"not installed":       {variable: filepath.Join(home, "removed"), homes: []string{t.TempDir()}, want: ""},
		"disabled":            {variable: custom, prebuilt: "0", homes: []string{home}, want: ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("PATH", t.TempDir())
			t.Setenv("MAMBA_EXE", c.variable)
			t.Setenv("HOLDFAST_PREBUILT", c.prebuilt)
			if got := findConda(c.homes...); got != c.want {
				t.Errorf("findConda() = %q, want %q", got, c.want)
			}
		})
	}
}

func TestHomeDirsIncludeTheUserWhoRanSudo(t *testing.T) {
	invoker, err := user.Lookup("root") // the only account that every host has
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("SUDO_USER", invoker.Username)
	if got, want := homeDirs(), []string{home, invoker.HomeDir}; !slices.Equal(got, want) {
		t.Errorf("homeDirs() = %q, want %q", got, want)
	}
}

func TestARMLinuxBuildsTheClusterFromSource(t *testing.T) {
	box := &Box{Conda: "micromamba", preferSource: lacksPrebuilt("linux", "arm64")}
	if box.Prebuilt() {
		t.Error("Prebuilt() = true, which selects a Garage version without a source build")
	}
	for name, wantConda := range map[string]bool{
		Kubernetes: false, "etcd": false, "coredns": false, "runc": false, "cni": false, "helm": false, rust: true,
	} {
		if tool, err := box.resolve(name); err != nil || (tool.Conda != nil) != wantConda {
			t.Errorf("resolve(%q) = %+v, %v, want a conda build: %t", name, tool.Conda, err, wantConda)
		}
	}
	if tool, err := box.resolve(GarageShortDelay); err != nil || len(tool.Needs) > 0 {
		t.Errorf("Garage needs %v, %v, want Rust from conda-forge", tool.Needs, err)
	}

	var advice strings.Builder
	box.SuggestConda(&advice)
	if got := advice.String(); got == "" || strings.Contains(got, InstallMicromamba) {
		t.Errorf("advice = %q, want a notice that does not ask for micromamba", got)
	}
}
