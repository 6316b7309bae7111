// Package gatecatalog finds every gate in the source code, for the reference page and the test that covers them.
//
// A gate is a literal of type wait.Gate, or comes from a call of resource.Waiting or resource.Stalled. There is no
// list to forget: a gate that the scan cannot evaluate, that has no doc comment, or that hides long work, is an error.
package gatecatalog

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	module          = "github.com/holdfast-dev/holdfast/"
	gateType        = module + "internal/kit/wait.Gate"
	resourcePackage = module + "internal/kit/resource"
)

// An Entry is one gate.
type Entry struct {
	wait.Gate
	// Section is the heading below which the reference lists the gate. Kind is one kind of that section.
	Section, Kind string
	// Meaning is the doc comment, without the identifier.
	Meaning string
}

// sections assigns directories below internal to headings. The first match applies.
var sections = []struct{ dir, kind, heading string }{
	{dir: "kit/", kind: "NatsOperatorTrust", heading: "All kinds"},
	{dir: "garage/cluster/", kind: "GarageCluster", heading: "GarageCluster"},
	{dir: "garage/", kind: "GarageBucket", heading: "Garage buckets, keys, tokens and grants"},
	{dir: "nats/cluster/", kind: "NatsCluster", heading: "NatsCluster"},
	{dir: "nats/health/settled/", kind: "NatsCluster", heading: "NatsCluster"},
	{dir: "nats/resources/auth/", kind: "NatsUser", heading: "NATS operators, accounts and users"},
	{dir: "nats/", kind: "NatsStream", heading: "JetStream resources and connections"},
	{dir: "backup/", kind: "HoldfastBackupSchedule", heading: "Backups and restores"},
	{dir: "rook/", kind: "CephCluster", heading: "OSD replacement"},
}

// Scan returns the gates in the repository at root, sorted by name.
func Scan(root string) ([]Entry, error) {
	s, err := load(root)
	if err != nil {
		return nil, err
	}
	var all []Entry
	var problems []error

	for _, file := range s.files {
		ast.Inspect(file.File, func(node ast.Node) bool {
			entry, err := s.gateAt(node, file.pkg)
			if err != nil {
				problems = append(problems, fmt.Errorf("%s: %w", s.positions.Position(node.Pos()), err))
			} else if entry.Name != "" && !slices.Contains(all, entry) {
				all = append(all, entry)
			}
			return true
		})
	}

	slices.SortFunc(all, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Patience, b.Patience), cmp.Compare(a.Meaning, b.Meaning))
	})
	return all, errors.Join(problems...)
}

// gateAt returns the gate that the node declares, or the zero Entry.
func (s *source) gateAt(node ast.Node, pkg string) (entry Entry, err error) {
	switch node := node.(type) {
	case *ast.CompositeLit:
		isDerived := pkg == resourcePackage && s.docs[node.Pos()] == "" // from a reason, which problem evaluates
		if !isDerived && fmt.Sprint(s.info.TypeOf(node)) == gateType {
			entry, err = s.literal(node)
		}
	case *ast.SelectorExpr:
		entry, err = s.problem(node)
	}

	if err != nil || entry.Name == "" {
		return entry, err
	}
	if entry.Meaning == "" {
		return entry, fmt.Errorf("gate %s needs a package-level declaration with a doc comment", entry.Name)
	}
	if err := checkPatience(entry.Gate); err != nil {
		return entry, err
	}

	for _, section := range sections {
		if strings.HasPrefix(pkg+"/", module+"internal/"+section.dir) {
			entry.Section = section.heading
			entry.Kind = section.kind
			return entry, nil
		}
	}
	return entry, fmt.Errorf("gate %s belongs to no system", entry.Name)
}

func (s *source) literal(node *ast.CompositeLit) (Entry, error) {
	entry := Entry{Meaning: s.docs[node.Pos()]}
	for _, element := range node.Elts {
		field, keyed := element.(*ast.KeyValueExpr)
		if !keyed || s.info.Types[field.Value].Value == nil {
			return entry, errors.New("the fields of a gate must be named and constant")
		}
		switch value := s.info.Types[field.Value].Value; types.ExprString(field.Key) {
		case "Name":
			entry.Name = constant.StringVal(value)
		case "Reason":
			entry.Reason = constant.StringVal(value)
		case "Patience":
			nanoseconds, _ := constant.Int64Val(constant.ToInt(value))
			entry.Patience = time.Duration(nanoseconds)
		}
	}
	return entry, nil
}

var constructors = map[string]func(reason, format string, args ...any) *resource.Problem{
	"Waiting": resource.Waiting, "Stalled": resource.Stalled,
}

func (s *source) problem(function *ast.SelectorExpr) (Entry, error) {
	construct := constructors[function.Sel.Name]
	used := s.info.Uses[function.Sel]
	if construct == nil || used == nil || used.Pkg().Path() != resourcePackage {
		return Entry{}, nil
	}
	argument := s.firstArguments[function]
	if qualified, is := argument.(*ast.SelectorExpr); is {
		argument = qualified.Sel
	}
	name, _ := argument.(*ast.Ident)
	reason, isConstant := s.info.Uses[name].(*types.Const)
	if !isConstant {
		return Entry{}, errors.New("call this with a named constant as the reason, or declare a wait.Gate")
	}

	entry := Entry{Gate: construct(constant.StringVal(reason.Val()), "").Wait.Gate}
	if entry.Name == entry.Reason {
		return Entry{}, fmt.Errorf("reason %s has no gate: add it to internal/kit/resource/gates.go", entry.Reason)
	}
	if problem := s.docs[reason.Pos()]; problem != "" {
		entry.Meaning = "Closed if: " + problem
	}
	return entry, nil
}
