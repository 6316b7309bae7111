package input

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

func secret(name string) string {
	return fmt.Sprintf(`{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": %q}}`+"\n", name)
}

func TestABadDocumentIsNamedAndTheOthersAreRead(t *testing.T) {
	g := gomega.NewWithT(t)
	text := strings.Join([]string{
		"# only a comment\n",
		secret("a"),
		"a: b\nCANARY: c: d\n",
		"password: CANARY\n",
		"apiVersion: v1\nkind: Secret\nmetadata: {name: b, labels: {a: 1}}\n",
		"apiVersion: v1\nkind: Secret\nmetadata: {name: c, namespace: other}\n",
		"{apiVersion: v1, kind: List, items: [CANARY, " + secret("d") + "]}\n",
		secret("e") + secret("f"),
	}, "--- # next\r\n")

	documents, err := Read(t.Context(), resource.FilenameOptions{Filenames: []string{"-"}}, strings.NewReader(text), "own")
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(lists.Map(documents, func(d Document) string {
		if d.Err != nil {
			return d.Wrap(d.Err).Error()
		}
		return d.Place() + " " + d.Object.GetName()
	})).To(gomega.Equal([]string{
		"STDIN:3 a",
		"STDIN:5: invalid YAML near line 6: mapping values are not allowed in this context",
		"STDIN:8: " + errNoManifest.Error(),
		"STDIN:10: Secret b: metadata.labels has a value of the wrong type (number)",
		"STDIN:14: Secret c: it is in namespace other, but --namespace is own",
		"STDIN:18: " + errNoManifest.Error(),
		"STDIN:18 d",
		"STDIN:21 e",
		"STDIN:21 f",
	}))
}

func TestReadSelectsFilesAsKubectlDoes(t *testing.T) {
	g := gomega.NewWithT(t)
	dir := t.TempDir()
	g.Expect(os.Mkdir(filepath.Join(dir, "sub"), 0o700)).To(gomega.Succeed())
	for name, text := range map[string]string{
		"a.yaml": "\ufeff" + secret("a"), "b.json": secret("b"), "c.txt": secret("c"), "sub/d.yml": secret("d"),
		"sub/Kustomization": "resources: [d.yml]\nnamePrefix: k-",
	} {
		g.Expect(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)).To(gomega.Succeed())
	}
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer server.Close()

	for want, files := range map[string]resource.FilenameOptions{
		"a b":   {Filenames: []string{dir}},
		"a b d": {Filenames: []string{dir}, Recursive: true},
		"c a":   {Filenames: []string{dir + "/c.txt", dir + "/*.yaml"}},
		"b":     {Filenames: []string{server.URL + "/b.json"}},
		"k-d":   {Kustomize: dir + "/sub"},
	} {
		documents, err := Read(t.Context(), files, nil, "")
		g.Expect(err).NotTo(gomega.HaveOccurred())
		names := lists.Map(documents, func(d Document) string { return d.Object.GetName() })
		g.Expect(strings.Join(names, " ")).To(gomega.Equal(want))
	}

	for _, missing := range []string{dir + "/absent.yaml", server.URL + "/absent.yaml"} {
		_, err := Read(t.Context(), resource.FilenameOptions{Filenames: []string{dir, missing}}, nil, "")
		g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("absent.yaml")))
	}
}
