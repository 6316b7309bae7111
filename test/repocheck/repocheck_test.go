package repocheck

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

// files returns the root-relative paths of the repository's files, without build output.
func files(t *testing.T) []string {
	t.Helper()
	var found []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && slices.Contains([]string{".git", "out"}, name):
			return fs.SkipDir
		case name == ".git": // a file, in a worktree
		case !e.IsDir():
			found = append(found, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// The package map in docs/architecture.md lists exactly the directories that have files. An entry "a/b/**" covers a/b
// and everything below it.
func TestPackageMapMatchesDirectories(t *testing.T) {
	entries := map[string]bool{}
	for line := range strings.SplitSeq(block(t, read(t, "docs/architecture.md"), "packages"), "\n") {
		folder, what, _ := strings.Cut(line, " ")
		if folder == "" {
			continue
		}
		if strings.TrimSpace(what) == "" {
			t.Errorf("the package map has no description of %s", folder)
		}

		entries[folder] = false
	}

	for _, folder := range folders(t) {
		entry := entryOf(entries, folder)
		if entry == "" {
			t.Errorf("%s is missing from the package map in docs/architecture.md", folder)
			continue
		}
		entries[entry] = true
	}

	for entry, seen := range entries {
		if !seen {
			t.Errorf("docs/architecture.md lists %s, which does not exist", entry)
		}
	}
}

// entryOf returns the package map entry that covers a directory.
func entryOf(entries map[string]bool, folder string) string {
	if _, ok := entries[folder]; ok {
		return folder
	}
	for at := folder; at != "."; at = path.Dir(at) {
		if _, ok := entries[at+"/**"]; ok {
			return at + "/**"
		}
	}
	return ""
}

// folders returns the directories that contain files. A testdata directory counts as its parent.
func folders(t *testing.T) []string {
	t.Helper()
	seen := map[string]bool{}
	for _, name := range files(t) {
		folder, _, _ := strings.Cut(path.Dir(name), "/testdata")
		if folder != "." {
			seen[folder] = true
		}
	}

	var all []string
	for folder := range seen {
		all = append(all, folder)
	}
	slices.Sort(all)
	return all
}

// block returns the content of the fenced code block with the given language.
func block(t *testing.T, page, language string) string {
	t.Helper()
	_, rest, found := strings.Cut(page, "```"+language+"\n")
	text, _, closed := strings.Cut(rest, "```")
	if !found || !closed {
		t.Fatalf("no block of ```%s", language)
	}
	return text
}

// The linter limits the size of product files. Test files have a higher limit.
func TestTestFileSizes(t *testing.T) {
	const limit = 1500
	for _, name := range files(t) {
		if lines := strings.Count(read(t, name), "\n"); strings.HasSuffix(name, "_test.go") && lines > limit {
			t.Errorf("%s has %d lines, at most %d are allowed", name, lines, limit)
		}
	}
}

func exists(name string) bool {
	_, err := os.Stat(filepath.Join(root, name))
	return err == nil
}

var required = regexp.MustCompile(`(?m)^(?:require )?\s*([^\s/]+\.[^\s]+) (v[0-9][^\s]*)(?: // indirect)?$`)

// A dependency with two versions would be compiled twice.
func TestModulesShareDependencyVersions(t *testing.T) {
	first := map[string][2]string{}
	for _, name := range files(t) {
		if path.Base(name) != "go.mod" || strings.Count(name, "/") > 2 { // tools pinned in several versions are exempt
			continue
		}
		for _, found := range required.FindAllStringSubmatch(read(t, name), -1) {
			module := found[1]
			version := found[2]
			if first[module] == [2]string{} {
				first[module] = [2]string{version, name}
			}

			if there := first[module]; there[0] != version {
				t.Errorf("%s has %s %s, and %s has %s: `make tidy` evens them out", name, module, version, there[1], there[0])
			}
		}
	}

	if len(first) < 100 {
		t.Errorf("%d modules were found, and the tools alone need hundreds", len(first))
	}
}

// workNotes match local paths, tracker references and notes about unfinished work, in lower case. Each starts with a
// literal, which is far faster to search for than the pattern.
var workNotes = []string{
	`/root/`, `/work/`, `/home/[a-z]+/`,
	`\bissue #?[0-9]`, `\bticket #?[0-9]`, `\btask #?[0-9]`,
	`\bthis session\b`, `\bthe last session\b`, `\ba previous session\b`, `\ban earlier session\b`,
	`\bfor now\b`, `\btodo\b`, `\bfixme\b`, `\bxxx\b`,
}

func TestNoLocalPathsOrWorkNotes(t *testing.T) {
	const here = "test/repocheck/repocheck_test.go" // has the words themselves
	patterns := map[*regexp.Regexp]string{}
	for _, note := range workNotes {
		literal, _ := regexp.MustCompile(strings.TrimPrefix(note, `\b`)).LiteralPrefix()
		patterns[regexp.MustCompile(note)] = literal
	}

	for _, name := range files(t) {
		if name == here || name == "LICENSE" || path.Ext(name) == ".sum" || strings.Contains(name, "/testdata/") {
			continue
		}
		text := strings.ToLower(read(t, name))
		for pattern, literal := range patterns {
			if !strings.Contains(text, literal) {
				continue
			}
			for _, at := range pattern.FindAllStringIndex(text, -1) {
				t.Errorf("%s:%d: %q", name, 1+strings.Count(text[:at[0]], "\n"), text[at[0]:at[1]])
			}
		}
	}
}

func TestADRsAreNumberedAndComplete(t *testing.T) {
	records, err := filepath.Glob(root + "/docs/adr/*.md")
	if err != nil || len(records) == 0 {
		t.Fatalf("no records: %v", err)
	}

	// Comments cite a record by its number, so merging two records leaves a gap.
	numbered := map[string]string{}
	for _, record := range records {
		name := filepath.Base(record)
		number, _, _ := strings.Cut(name, "-")
		if other, isTaken := numbered[number]; isTaken {
			t.Errorf("%s has the number of %s", name, other)
		}
		numbered[number] = name

		text := read(t, "docs/adr/"+name)
		if want := fmt.Sprintf("# %s. ", strings.TrimLeft(number, "0")); !strings.HasPrefix(text, want) {
			t.Errorf("%s: want a title that starts with %q", name, want)
		}
		for _, part := range []string{
			"\n## Context\n", "\n## Decision\n", "\n## Alternatives\n", "\n## Consequences\n",
		} {
			if !strings.Contains(text, part) {
				t.Errorf("%s has no part %q", name, strings.TrimSpace(part))
			}
		}
	}
}
