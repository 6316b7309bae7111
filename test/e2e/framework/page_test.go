//go:build linux

package framework

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
)

func TestCommandsLeaveOutOutputAndOtherSections(t *testing.T) {
	const text = `# Title
## First
1. A block without prompts is one script.

    ~~~console
    A=1 &&
      echo $A
    ~~~

~~~yaml
kind: Secret
~~~

~~~console
$ one \
  --flag
output with $G/ORDERS
$ cat <<EOF
$ no command
EOF
$ two |
  three
~~~
### Second
~~~sh
four
~~~
`
	page := Page{t: t, text: strings.ReplaceAll(text, "~~~", "```")}

	gomega.NewWithT(t).Expect(page.Section("First").Commands()).To(gomega.HaveExactElements(
		"A=1 &&\n  echo $A", "one \\\n  --flag", "cat <<EOF\n$ no command\nEOF", "two |\n  three"))
}
