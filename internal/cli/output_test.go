package cli

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"sigs.k8s.io/yaml"
)

func TestStructuredOutputEscapesUnsafeCharactersAndKeepsTheValues(t *testing.T) {
	want := map[string][]string{
		"key\u202e": {"a\u202eb", "two\nlines\u2066\n", "a\u2028b", "tab\tand\nline\n", "\x1b[2J", `\u202e`, "true"},
	}

	for _, format := range []outputFormat{"json", "yaml"} {
		g := gomega.NewWithT(t)
		var out strings.Builder
		a := &app{IOStreams: genericiooptions.IOStreams{Out: &out}, output: format}

		g.Expect(a.encode(want)).To(gomega.Succeed())

		g.Expect(out.String()).To(gomega.MatchRegexp(`^[\n -~]*$`))
		var got map[string][]string
		g.Expect(yaml.Unmarshal([]byte(out.String()), &got)).To(gomega.Succeed())
		g.Expect(got).To(gomega.Equal(want))
	}
}
