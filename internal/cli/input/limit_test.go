package input

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/cli-runtime/pkg/resource"
)

// withAliases returns a manifest that repeats a value.
func withAliases(value string, repeats int) string {
	return fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nx: &a %s\nz: [%s]\n", value,
		strings.Repeat("*a,", repeats))
}

func TestInputPastTheLimitIsRefused(t *testing.T) {
	nested := "a0: &a0 []\n"
	for level := range 70 {
		nested += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", level+1, level)
	}
	long := strings.Repeat("x", 1<<16)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"long.yaml":     withAliases(long, 1000),
		"half.yaml":     withAliases(long, 300) + "---\n" + withAliases(long, 300),
		"nested.yaml":   nested,
		"cycle.yaml":    "a: &a [*a]",
		"Kustomization": "resources: [long.yaml]",
	} {
		gomega.NewWithT(t).Expect(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)).To(gomega.Succeed())
	}

	for name, files := range map[string]resource.FilenameOptions{
		"an endless file":          {Filenames: []string{"/dev/zero"}},
		"aliases of a long value":  {Filenames: []string{dir + "/long.yaml"}},
		"several documents":        {Filenames: []string{dir + "/half.yaml"}},
		"aliases of aliases":       {Filenames: []string{dir + "/nested.yaml"}},
		"an alias of itself":       {Filenames: []string{dir + "/cycle.yaml"}},
		"aliases in kustomization": {Kustomize: dir},
	} {
		_, err := Read(t.Context(), files, nil, "")

		gomega.NewWithT(t).Expect(err).To(gomega.MatchError(errTooLarge), name)
	}
}

func TestOrdinaryAliasesAreExpanded(t *testing.T) {
	g := gomega.NewWithT(t)
	files := resource.FilenameOptions{Filenames: []string{"-"}}

	documents, err := Read(t.Context(), files, strings.NewReader(withAliases("b", 2)), "")

	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(documents[0].Object.Object["z"]).To(gomega.ConsistOf("b", "b"))
}
