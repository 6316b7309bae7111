package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const annotationPage = "docs/reference/annotations.md"

const annotationIntro = "<!-- Generated from doc comments by `make generate`. Do not edit. -->\n" + `
# Annotations

You set an annotation to request an operation, to accept a loss or to override a check. When an operation needs one,
its [wait](waits.md) has the complete command. [Destructive actions](destructive-actions.md) lists the losses.
On Holdfast's own kinds, an admission policy warns about an annotation that has no effect, such as a typo.

* A name that starts with **accept** permits a loss.
* A name that starts with **dismiss** ends the report of a loss that has already happened.
* A name that starts with **force** overrides a check.
* Other names request an operation. Two of them, remove-lost-role and replace-lost-node, give up a lost Garage node.
* Names that other operators' manifests use are kept. Of those, force-delete, force-step, acknowledge-lost-source,
  allow-missing-data, skip-dead-nodes, revert-layout and purge-cluster-layout also permit a loss.
* **Only the values below permit a loss.** Any other value has no effect. It is reported in the wait for that consent,
  or when the request is rejected. In a list, each entry counts by itself.
* **To cancel, remove the annotation.** If the operator has already removed it and the operation is still pending,
  **set it to "cancel"**. That applies to replace-server, repair-server and scrub-command. Neither undoes what has
  happened. A replication factor migration keeps garage-operator's purge-cluster-layout-abort.

## Annotations that you set
`

const recordIntro = `
## Annotations that Holdfast records

These are [internal](stability.md), and can change in any release.
Change or remove one only if a status message tells you to. For node-local pools, the Garage operator
also records each member's node ID and HostPath claim on its Kubernetes Node, under keys that start with
` + "`garage.rajsingh.info/gc-`.\n"

var (
	// ownKey matches a string literal with a key under one of Holdfast's prefixes.
	ownKey = regexp.MustCompile(`^"([a-z.]*(?:rajsingh\.info|mikluko\.io|holdfast\.dev|osd\.rook\.io))/([\w.-]+)"$`)
	// annotationName matches the name of a constant that declares an annotation.
	annotationName = regexp.MustCompile(`\b(Annotation\w*|annotation[A-Z]\w*)`)
)

// A keyConstant declares the key of an annotation, a label or the like. The doc comment of an annotation that users set
// ends with a list of "On: KINDS", "Value: FORMAT" and, if there is more to say than to remove it, "Cancel: HOW".
type keyConstant struct {
	dir, constant string
	prefix, name  string
	// doc is the comment without the constant's name and the list, and usage has the list's items by their first word.
	doc   string
	usage map[string]string
}

func (k keyConstant) isAnnotation() bool { return annotationName.MatchString(k.constant) }

func (k keyConstant) isSetByUsers() bool { return len(k.usage) > 0 }

// generateAnnotationReference writes annotationPage.
func (r *repo) generateAnnotationReference() error {
	keys, err := scanKeys(r.path("."))
	if err != nil {
		return err
	}
	return os.WriteFile(r.path(annotationPage), []byte(renderAnnotations(keys)), 0o644)
}

// scanKeys returns the keys that the non-test code declares, sorted by prefix and name.
func scanKeys(root string) ([]keyConstant, error) {
	var keys []keyConstant
	scanFile := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if declaration, ok := node.(*ast.GenDecl); ok && declaration.Tok == token.CONST {
				keys = append(keys, keysIn(declaration, filepath.Dir(path))...)
			}
		}
		return nil
	}

	for _, dir := range []string{"api", "cmd", "internal"} {
		if err := filepath.WalkDir(filepath.Join(root, dir), scanFile); err != nil {
			return nil, err
		}
	}

	slices.SortStableFunc(keys, func(a, b keyConstant) int {
		return strings.Compare(a.prefix+"/"+a.name, b.prefix+"/"+b.name)
	})
	return keys, nil
}

func keysIn(declaration *ast.GenDecl, dir string) []keyConstant {
	var keys []keyConstant
	for _, spec := range declaration.Specs {
		constants := spec.(*ast.ValueSpec)
		comment := constants.Doc
		if !declaration.Lparen.IsValid() {
			comment = declaration.Doc
		}

		for i, value := range constants.Values {
			literal, ok := value.(*ast.BasicLit)
			if !ok {
				continue
			}
			if match := ownKey.FindStringSubmatch(literal.Value); match != nil {
				key := keyConstant{dir: dir, constant: constants.Names[i].Name, prefix: match[1], name: match[2]}
				key.doc, key.usage = splitComment(strings.TrimPrefix(comment.Text(), key.constant))
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// splitComment separates the text of a comment from the list at its end.
func splitComment(comment string) (doc string, usage map[string]string) {
	unwrap := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	parts := strings.Split(comment, "\n  - ")
	usage = map[string]string{}
	for _, item := range parts[1:] {
		label, text, _ := strings.Cut(item, ":")
		usage[label] = unwrap(text)
	}
	return unwrap(parts[0]), usage
}

func renderAnnotations(keys []keyConstant) string {
	requests := keyTables{columns: []string{"Name", "Kind", "Value", "Effect", "To cancel"}}
	records := keyTables{columns: []string{"Name", "Meaning"}}
	for _, key := range keys {
		if !key.isAnnotation() {
			continue
		}
		meaning := withKeyNames(asSentence(key.doc), key.dir, keys)
		if !key.isSetByUsers() {
			records.add(key, meaning)
			continue
		}
		cancel, ok := key.usage["Cancel"]
		if !ok {
			cancel = "Remove it before the operator acts"
		}
		requests.add(key, key.usage["On"], key.usage["Value"], meaning, withKeyNames(cancel, key.dir, keys))
	}
	return annotationIntro + requests.text.String() + recordIntro + records.text.String()
}

// asSentence turns "is the hash" into "The hash", and "marks a Pod" into "Marks a Pod".
func asSentence(predicate string) string {
	text := strings.TrimPrefix(predicate, "is ")
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// withKeyNames replaces the constants of the package in dir by the names that users know.
func withKeyNames(text, dir string, keys []keyConstant) string {
	return annotationName.ReplaceAllStringFunc(text, func(constant string) string {
		for _, key := range keys {
			if key.dir == dir && key.constant == constant {
				return "`" + key.name + "`"
			}
		}
		return constant
	})
}

// keyTables writes one Markdown table for each prefix. Keys must be added in sorted order.
type keyTables struct {
	columns []string
	prefix  string
	text    strings.Builder
}

func (t *keyTables) add(key keyConstant, cells ...string) {
	if key.prefix != t.prefix {
		t.prefix = key.prefix
		fmt.Fprintf(&t.text, "\n### %s\n\n", key.prefix)
		fmt.Fprintf(&t.text, "| %s |\n|%s\n", strings.Join(t.columns, " | "), strings.Repeat("---|", len(t.columns)))
	}
	fmt.Fprintf(&t.text, "| `%s/%s` | %s |\n", key.prefix, key.name, strings.Join(cells, " | "))
}
