package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	// decisionPackages matches the files that may hold decision code, and wiringPackages the exceptions among them.
	decisionPackages = regexp.MustCompile(
		`^internal/(\w+/cluster|nats/health/(settled|replicas)|garage/resources/emptying` +
			`|rook/(replace|capacity|degraded|disks|rookapi)|kit/(autorecovery|fact)` +
			`|backup/(retention|overwrite|keyplan)|nats/agent/scrub/excuse|nats/shared/grants` +
			`|nats/resources/auth/revocation|nats/resources/jetstream/(config|discard|lifecycle|placement))/` +
			`|^internal/garage/clients/adminapi/statistics_text\.go$`,
	)
	// wiringPackages includes the files that run in an init container.
	wiringPackages = regexp.MustCompile(`/controller/|/storecheck/(disk|repair|trim)\.go`)
	// inputBuilders matches the files in wiringPackages that derive the inputs of decisions, and so are decision code.
	inputBuilders = regexp.MustCompile(`/controller/inputs\.go$`)

	// impure matches the functions that read the clock, use randomness, log, or start I/O. A client call needs
	// a context, so forbidding new contexts forbids client calls.
	impure = regexp.MustCompile(`^(time\.(Now|Since|Until|After|AfterFunc|Tick|NewTimer|NewTicker|Sleep)` +
		`|context\.(Background|T\w+)|(rand|os|log|slog|klog|logr|clock)\.\w+|net\.(Dial|Listen|Lookup)\w*` +
		`|http\.(Get|Post|NewRequest|DefaultClient\.\w+)|metav1\.Now|.*\.[cC]lock\.\w+)$`)
)

// A decisionFile holds the decision code of one file: every declaration except types and the functions that take a
// context. The purity check and mutation testing both use this definition.
type decisionFile struct {
	path      string
	positions *token.FileSet
	decls     []ast.Decl
}

func (f decisionFile) containsLine(line int) bool {
	return slices.ContainsFunc(f.decls, func(d ast.Decl) bool {
		return f.positions.Position(d.Pos()).Line <= line && line <= f.positions.Position(d.End()).Line
	})
}

// decisionFiles returns the files with decision code in dir, or in the whole repository if dir is empty.
func (r *repo) decisionFiles(dir string) ([]decisionFile, error) {
	var found []decisionFile
	err := r.goFiles(func(name string) error {
		isWiring := wiringPackages.MatchString(name) && !inputBuilders.MatchString(name)
		if !decisionPackages.MatchString(name) || isWiring ||
			strings.HasSuffix(name, "_test.go") || dir != "" && path.Dir(name) != dir {
			return nil
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, r.path(name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if decls := slices.DeleteFunc(file.Decls, isOutsideDecisionCode); len(decls) > 0 {
			found = append(found, decisionFile{path: name, positions: positions, decls: decls})
		}
		return nil
	})
	return found, err
}

func isOutsideDecisionCode(d ast.Decl) bool {
	if general, ok := d.(*ast.GenDecl); ok {
		return general.Tok == token.IMPORT || general.Tok == token.TYPE
	}
	function, ok := d.(*ast.FuncDecl)
	return !ok || takesContext(function.Type)
}

func takesContext(f *ast.FuncType) bool {
	return len(f.Params.List) > 0 && types.ExprString(f.Params.List[0].Type) == "context.Context"
}

// checkPurity returns an error for each use of a clock, randomness, a logger or I/O in decision code.
func (r *repo) checkPurity() error {
	files, err := r.decisionFiles("")
	problems := []error{err}
	for _, file := range files {
		for _, decl := range file.decls {
			ast.Inspect(decl, func(n ast.Node) bool {
				if call, ok := n.(*ast.CallExpr); ok && impure.MatchString(types.ExprString(call.Fun)) {
					problems = append(problems, fmt.Errorf(
						"%s:%d: %s in decision code: pass the value in, or move the call to a function with a context",
						file.path, file.positions.Position(n.Pos()).Line, types.ExprString(call.Fun)))
				}
				literal, ok := n.(*ast.FuncLit)
				return !ok || !takesContext(literal.Type)
			})
		}
	}
	return errors.Join(problems...)
}
