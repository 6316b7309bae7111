package toolbox

import (
	"io"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestToolSelection(t *testing.T) {
	for name, c := range map[string]struct {
		conda, kubernetes, tool string
		want                    string
		prebuilt                bool
	}{
		"prebuilt Kubernetes by default": {
			conda:    "micromamba",
			tool:     Kubernetes,
			want:     "kubernetes/1.34.3",
			prebuilt: true,
		},
		"source without a conda client": {conda: "", tool: Kubernetes, want: "kubernetes/1.37.2", prebuilt: false},
		"1.37 stays selectable": {
			conda:      "micromamba",
			kubernetes: "1.37",
			tool:       Kubernetes,
			want:       "kubernetes/1.37.2",
			prebuilt:   false,
		},
		"etcd follows Kubernetes": {
			conda:      "micromamba",
			kubernetes: "1.37",
			tool:       "etcd",
			want:       "etcd",
			prebuilt:   false,
		},
		"no conda-forge build": {conda: "micromamba", tool: "containerd", want: "containerd", prebuilt: false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("HOLDFAST_KUBERNETES", c.kubernetes)
			box, err := New(".", io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			box.Conda = c.conda
			box.preferSource = lacksPrebuilt("linux", "amd64")

			tool, err := box.resolve(c.tool)
			if err != nil {
				t.Fatalf("err = %v, want nil", err)
			}
			if tool.Name != c.want {
				t.Errorf("tool.Name = %q, want %q", tool.Name, c.want)
			}
			if (tool.Conda != nil) != c.prebuilt {
				t.Errorf("tool.Conda = %+v, want a value: %t", tool.Conda, c.prebuilt)
			}
		})
	}
}

func TestMissingCondaClientNamesTheInstallCommand(t *testing.T) {
	err := (&Box{}).Check(t.Context(), GarageServer(PrebuiltGarage))
	if err == nil || !strings.Contains(err.Error(), InstallMicromamba) {
		t.Errorf("got %v", err)
	}
}

func TestHostWithoutCondaAndRustIsAdvisedToInstallMicromamba(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("CARGO_HOME", t.TempDir())
	tool, err := (&Box{}).resolve(GarageShortDelay)
	if err != nil {
		t.Fatal(err)
	}

	err = EnsureNeeds(t.Context(), io.Discard, tool.Needs...)

	if err == nil || !strings.Contains(err.Error(), InstallMicromamba) {
		t.Errorf("error = %v, want the command that installs micromamba", err)
	}
}

func TestNATSServerFallsBackWithoutItsToolchain(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	var warnings strings.Builder
	box := &Box{Root: t.TempDir(), Cache: t.TempDir(), Progress: io.Discard, Warnings: &warnings}
	pinned := Newest(NATSServers)
	pinnedDir := pinModule(t, box, NATSServer(pinned), "1.999.0")
	fallbackDir := pinModule(t, box, NATSServer(FallbackNATSServer), "1.26.0")

	expect := func(version, dir string) {
		t.Helper()
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if got, err := box.NATSVersion(t.Context(), pinned); got != version {
			t.Errorf("NATSVersion() = %q, %v, want %q", got, err, version)
		}
		if got, err := box.Bin(t.Context(), NATSServer(pinned)); !strings.HasSuffix(got, dir) {
			t.Errorf("Bin() = %q, %v, want %q", got, err, dir)
		}
	}

	expect(FallbackNATSServer, fallbackDir)
	box.replaced.Clear()
	expect(pinned, pinnedDir) // a cached build needs no toolchain
	if got := warnings.String(); strings.Count(got, "using "+NATSServer(FallbackNATSServer)) != 1 {
		t.Errorf("warnings = %q, want one about the fallback", got)
	}
}

// pinModule writes the go.mod of a tool, and returns the path of its cache entry.
func pinModule(t *testing.T, box *Box, name, goVersion string) string {
	t.Helper()
	tool := Tool{Name: name}
	source := fstest.MapFS{tool.SourceDir() + "/go.mod": {Data: []byte("module tool\ngo " + goVersion + "\n")}}
	if err := os.CopyFS(box.Root, source); err != nil {
		t.Fatal(err)
	}
	dir, err := box.dir(t.Context(), tool)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
