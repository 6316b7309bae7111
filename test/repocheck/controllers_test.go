package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Limits that keep decisions out of the controller packages, which only wire steps together.
const (
	maxMethods         = 35
	maxControllerLines = 1800
)

func parseShipped(t *testing.T, fset *token.FileSet, dir string) (files []*ast.File) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

// measure returns the shipped lines of a package, and the number of methods of each type.
func measure(t *testing.T, dir string) (lines int, _ map[string]int) {
	t.Helper()
	fset, methods := token.NewFileSet(), map[string]int{}
	for _, file := range parseShipped(t, fset, dir) {
		lines += fset.File(file.Pos()).LineCount()
		for _, declaration := range file.Decls {
			if function, is := declaration.(*ast.FuncDecl); is && function.Recv != nil {
				name, _, _ := strings.Cut(types.ExprString(function.Recv.List[0].Type), "[")
				methods[strings.TrimPrefix(name, "*")]++
			}
		}
	}
	return lines, methods
}

func TestControllerPackagesStaySmall(t *testing.T) {
	var dirs []string
	err := filepath.WalkDir(filepath.Join(root, "internal"), func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == "controller" {
			dirs = append(dirs, path)
		}
		return err
	})
	if err != nil || len(dirs) == 0 {
		t.Fatalf("found no controller package: %v", err)
	}
	for _, dir := range dirs {
		lines, methods := measure(t, dir)
		for name, count := range methods {
			if count > maxMethods {
				t.Errorf("%s: %s has %d methods, want at most %d", dir, name, count, maxMethods)
			}
		}
		if strings.Contains(filepath.ToSlash(dir), "/nats/") && lines > maxControllerLines {
			t.Errorf("%s has %d lines, want at most %d", dir, lines, maxControllerLines)
		}
	}
}
