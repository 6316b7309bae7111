//go:build linux

package framework

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^( *)```(\\w*)[^\n]*\n(.*?)^ *```$")
	// prompted matches a command after "$ ", with its here-document or its continuation lines.
	prompted = regexp.MustCompile(`(?m)^\$ (.*<<'?EOF'?\n(?s:.*?)^EOF$|(?:.*(?:\\|\||&&)\n)*.*)`)
)

// A Page is a page of the manual, or one of its sections. Its methods fail the test if the page lacks what they look
// for, so that an edit of the page cannot silently empty a test.
type Page struct {
	t          *testing.T
	name, text string
}

// ReadPage reads a page by its path below docs, such as "how-to/nats-scale.md". It is for the packages in test/e2e.
func ReadPage(t *testing.T, path string) Page {
	t.Helper()
	text := must.Return(os.ReadFile(filepath.Join("..", "..", "..", "docs", path)))(t)
	return Page{t: t, name: path, text: string(text)}
}

// Section returns the text from a heading to the next heading of any level.
func (p Page) Section(heading string) Page {
	p.t.Helper()
	start := regexp.MustCompile(`(?m)^##+ ` + regexp.QuoteMeta(heading) + `\n`).FindStringIndex(p.text)
	if start == nil {
		p.t.Fatalf("%s has no heading %q", p.name, heading)
	}
	text, _, _ := strings.Cut(p.text[start[1]:], "\n##")
	return Page{t: p.t, name: p.name + ", " + heading, text: text}
}

// Blocks returns the code blocks in any of the languages, without the indentation that they have in a list.
func (p Page) Blocks(languages ...string) (blocks []string) {
	p.t.Helper()
	for _, match := range codeBlock.FindAllStringSubmatch(p.text, -1) {
		if slices.Contains(languages, match[2]) {
			blocks = append(blocks, regexp.MustCompile("(?m)^"+match[1]).ReplaceAllString(match[3], ""))
		}
	}
	if len(blocks) == 0 {
		p.t.Fatalf("%s has no code block in %v", p.name, languages)
	}
	return blocks
}

// Commands returns the commands of the "console" and "sh" blocks. In a block that shows output, a command starts with
// "$ ". It continues after a line that ends with \, | or &&, and to the end of a here-document named EOF. A block
// without such a prompt counts as one command.
func (p Page) Commands() (commands []string) {
	p.t.Helper()
	for _, block := range p.Blocks("console", "sh") {
		matches := prompted.FindAllStringSubmatch(block, -1)
		if matches == nil {
			commands = append(commands, strings.TrimSpace(block))
		}
		for _, match := range matches {
			commands = append(commands, match[1])
		}
	}
	return commands
}
