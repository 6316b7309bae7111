package mistakes

import (
	"embed"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

//go:embed manifests
var files embed.FS

// A manifest is one object, and the file that has it.
type manifest struct {
	*unstructured.Unstructured
	file string
}

// id returns KIND/NAME, which is unique in the manifests.
func (m manifest) id() string { return m.GetKind() + "/" + m.GetName() }

func (m manifest) isNamespace() bool { return m.GetKind() == "Namespace" }

func (m manifest) isCluster() bool {
	return m.GetKind() == "NatsCluster" || m.GetKind() == "GarageCluster"
}

// hasStatus reports whether a controller reports on the object.
func (m manifest) hasStatus() bool {
	return m.GetAPIVersion() != "v1" && !strings.HasSuffix(m.GetKind(), "ReferenceGrant")
}

func (m manifest) clone() manifest { return manifest{Unstructured: m.DeepCopy(), file: m.file} }

type manifests []manifest

// readManifests returns the objects in the order of "kubectl apply -f DIRECTORY".
func readManifests(servers int) (all manifests, err error) {
	entries, err := files.ReadDir("manifests")
	if err != nil {
		return nil, err
	}

	for _, entry := range entries {
		content, err := files.ReadFile("manifests/" + entry.Name())
		if err != nil {
			return nil, err
		}

		text := strings.ReplaceAll(string(content), "SERVERS", strconv.Itoa(servers))
		for document := range strings.SplitSeq(text, "\n---\n") {
			object := &unstructured.Unstructured{}
			if err := yaml.Unmarshal([]byte(document), object); err != nil {
				return nil, err
			}
			all = append(all, manifest{Unstructured: object, file: entry.Name()})
		}
	}
	return all, nil
}

func (all manifests) where(matches func(manifest) bool) manifests {
	return slices.DeleteFunc(slices.Clone(all), func(m manifest) bool { return !matches(m) })
}

func (all manifests) ids() (ids []string) {
	for _, m := range all {
		ids = append(ids, m.id())
	}
	return ids
}

func (all manifests) text() string {
	var text strings.Builder
	for _, m := range all {
		document, _ := yaml.Marshal(m.Object) // it was decoded from YAML
		text.WriteString("---\n" + string(document))
	}
	return text.String()
}
