package input

import (
	"fmt"
	"io"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

const (
	// maxBytes limits the input of one command. It is enough for tens of thousands of resources, with their CRDs.
	maxBytes = 32 << 20
	// nodeBytes is what a value counts besides its text, so that the aliases of empty values reach the limit too.
	nodeBytes = 8
)

var errTooLarge = fmt.Errorf("the input exceeds the limit of %d MiB, including what its YAML aliases repeat. Split it",
	maxBytes>>20)

// A budget counts the input of one command. Its zero value has read nothing.
type budget struct{ used int }

// ReadText returns the content of a file, or of stdin for the name "-". It has the same limit as Read.
func ReadText(name string, stdin io.Reader) (string, error) {
	if name == "-" {
		return new(budget).read("STDIN", stdin)
	}
	return new(budget).readFile(name)
}

func (b *budget) readFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return b.read(path, file)
}

// read accepts UTF-8, and UTF-16 with a byte order mark.
func (b *budget) read(name string, stream io.Reader) (string, error) {
	decoded := transform.NewReader(stream, unicode.BOMOverride(unicode.UTF8.NewDecoder()))
	var text strings.Builder
	size, err := io.Copy(&text, io.LimitReader(decoded, int64(maxBytes-b.used+1)))
	b.used += int(size)
	if err == nil && b.used <= maxBytes {
		b.countAliases(text.String())
	}

	if b.used > maxBytes {
		err = errTooLarge
	}
	if err != nil {
		return "", fmt.Errorf("reading %s: %w", name, err)
	}
	return text.String(), nil
}

// countAliases counts what the aliases of a file repeat, without expanding them. The decoder reports invalid YAML.
func (b *budget) countAliases(text string) {
	for _, part := range separator.Split(text, -1) {
		if !strings.Contains(part, "&") || !strings.Contains(part, "*") {
			continue
		}

		decoder := yaml.NewDecoder(strings.NewReader(part))
		var document yaml.Node
		for decoder.Decode(&document) == nil {
			b.measure(&document, map[*yaml.Node]int{})
		}
	}
}

// measure returns the expanded size of a node, up to the limit. anchors has the sizes of the earlier anchored nodes.
func (b *budget) measure(node *yaml.Node, anchors map[*yaml.Node]int) int {
	if node.Kind == yaml.AliasNode {
		size, isComplete := anchors[node.Alias]
		if !isComplete { // the alias is inside its own anchor
			size = maxBytes
		}
		b.used = min(b.used+size, maxBytes+1)
		return size
	}

	size := nodeBytes + len(node.Value)
	for _, child := range node.Content {
		size = min(size+b.measure(child, anchors), maxBytes)
	}
	if node.Anchor != "" {
		anchors[node] = size
	}
	return size
}

// limitedFiles applies a budget to the files of a kustomization.
type limitedFiles struct {
	filesys.FileSystem
	budget *budget
}

// ReadFile implements filesys.FileSystem. It returns the bytes unchanged, because a generator can embed any file.
func (f limitedFiles) ReadFile(path string) ([]byte, error) {
	if _, err := f.budget.readFile(path); err != nil {
		return nil, err
	}
	return f.FileSystem.ReadFile(path)
}
