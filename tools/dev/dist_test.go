package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func decodeManifests(t *testing.T, file string) []map[string]any {
	t.Helper()
	content, err := os.Open(file)
	must(t, err)
	defer content.Close()

	var objects []map[string]any
	for decoder := yaml.NewDecoder(content); ; {
		var object map[string]any
		err := decoder.Decode(&object)
		if errors.Is(err, io.EOF) {
			return objects
		}
		must(t, err)
		objects = append(objects, object)
	}
}

// An API server that loses the guard's binding stops updating its list of PVCs.
func TestUninstallManifestKeepsTheNamespaceGuard(t *testing.T) {
	const other = "kind: Deployment"
	for _, group := range []string{"nats.mikluko.io", "garage.rajsingh.info"} {
		guard, err := os.ReadFile("../../config/admission/" + group + "_namespace-delete.yaml")
		must(t, err)

		if got := withoutKept(other + "\n---\n" + string(guard)); got != other {
			t.Errorf("%s: manifest = %q, want only the Deployment", group, got)
		}
	}
}

// The validator is the library that kubeconform uses.
func TestSchemasAcceptTheSamplesAndRejectATypo(t *testing.T) {
	box, err := toolbox.New(".", io.Discard)
	must(t, err)
	r := &repo{box: box}
	dir := t.TempDir()
	compiler := jsonschema.NewCompiler()
	must(t, r.writeSchemas(dir))
	samples, err := filepath.Glob(r.path("config", "samples", "*.yaml"))
	must(t, err)

	validated := 0
	for _, sample := range samples {
		for _, object := range decodeManifests(t, sample) {
			group, version, _ := strings.Cut(object["apiVersion"].(string), "/")
			if crds, _ := filepath.Glob(r.path(crdFolder, group+"_*")); len(crds) == 0 {
				continue // not one of our kinds
			}
			kind := strings.ToLower(object["kind"].(string))
			schema, err := compiler.Compile(filepath.Join(dir, group, kind+"_"+version+".json"))
			must(t, err)
			if err := schema.Validate(object); err != nil {
				t.Errorf("%s: schema.Validate() error = %v, want nil", sample, err)
			}

			if spec, ok := object["spec"].(map[string]any); ok {
				spec["replicaz"] = 3
				if schema.Validate(object) == nil {
					t.Errorf("%s: the schema of %s accepts an unknown field", sample, kind)
				}
			}

			validated++
		}
	}

	if validated < len(samples) {
		t.Errorf("validated only %d objects of %d samples", validated, len(samples))
	}
}

func TestKrewManifestLocatesTheReleaseAssets(t *testing.T) {
	dir := t.TempDir()
	archive := pluginArchive{goos: "darwin", goarch: "arm64", path: filepath.Join(dir, "a.tgz")}
	must(t, os.WriteFile(archive.path, []byte("abc"), 0o600))
	must(t, writeKrewManifest(dir, "https://example.com/holdfast/", "1.2.3", []pluginArchive{archive}))

	spec := decodeManifests(t, filepath.Join(dir, krewManifest))[0]["spec"].(map[string]any)
	platform := spec["platforms"].([]any)[0].(map[string]any)
	if spec["version"] != "v1.2.3" {
		t.Errorf(`spec["version"] = %+v, want "v1.2.3"`, spec["version"])
	}
	if platform["uri"] != "https://example.com/holdfast/releases/download/v1.2.3/a.tgz" {
		t.Errorf(`platform["uri"] = %+v, want %q`,
			platform["uri"], "https://example.com/holdfast/releases/download/v1.2.3/a.tgz")
	}
	if platform["sha256"] != "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" {
		t.Errorf(`platform["sha256"] = %+v, want %q`,
			platform["sha256"], "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad")
	}
}
