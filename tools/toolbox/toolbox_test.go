package toolbox

import (
	"io"
	"strings"
	"testing"
)

func TestToolSelection(t *testing.T) {
	for name, c := range map[string]struct {
		conda, kubernetes, tool string
		want                    string
		prebuilt                bool
	}{
		"prebuilt Kubernetes by default": {"micromamba", "", Kubernetes, "kubernetes/1.34.3", true},
		"source without a conda client":  {"", "", Kubernetes, "kubernetes/1.37.2", false},
		"1.37 stays selectable":          {"micromamba", "1.37", Kubernetes, "kubernetes/1.37.2", false},
		"etcd follows Kubernetes":        {"micromamba", "1.37", "etcd", "etcd", false},
		"no conda-forge build":           {"micromamba", "", "containerd", "containerd", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("HOLDFAST_KUBERNETES", c.kubernetes)
			box, err := New(".", io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			box.Conda = c.conda
			tool, err := box.resolve(c.tool)
			if err != nil || tool.Name != c.want || (tool.Conda != nil) != c.prebuilt {
				t.Errorf("got %s, conda %v, error %v", tool.Name, tool.Conda, err)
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
