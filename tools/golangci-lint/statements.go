package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// maxParallelValues is how many values one assignment can list before a reader has to count to pair them.
const maxParallelValues = 2

// A reporter receives one finding.
type reporter func(at token.Pos, format string, args ...any)

// checkStatements reports the statements of a file that do more than they appear to.
func checkStatements(file *ast.File, info *types.Info, report reporter) {
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.IfStmt:
			checkIfHeader(node, report)
		case *ast.AssignStmt:
			if len(node.Rhs) > maxParallelValues {
				report(node.Pos(), "assign these %d values in separate statements", len(node.Rhs))
			}
		case *ast.CallExpr:
			if isBooleanOr(node, info) {
				report(node.Pos(), "use || instead of cmp.Or for booleans")
			}
		}
	}
}

// checkIfHeader reports a header that computes something other than what its condition tests. It accepts the Go idiom
// of declaring the results of one expression and testing one of them, as in "if v, ok := m[k]; ok".
func checkIfHeader(statement *ast.IfStmt, report reporter) {
	if statement.Init == nil {
		return
	}
	assignment, ok := statement.Init.(*ast.AssignStmt)
	if !ok {
		report(statement.Pos(), "move the statement out of this if header")
		return
	}

	isTested := func(target ast.Expr) bool { return mentions(statement.Cond, target) }
	declaresResults := assignment.Tok == token.DEFINE && len(assignment.Rhs) == 1
	if declaresResults && slices.ContainsFunc(assignment.Lhs, isTested) {
		return
	}
	for _, target := range assignment.Lhs {
		if name := types.ExprString(target); name != "_" && !isTested(target) {
			report(statement.Pos(), "the condition does not use %s: assign it before the if", name)
			return
		}
	}
}

// mentions reports whether part occurs in expression.
func mentions(expression, part ast.Expr) bool {
	text := types.ExprString(part)
	for node := range ast.Preorder(expression) {
		if inner, ok := node.(ast.Expr); ok && types.ExprString(inner) == text {
			return true
		}
	}
	return false
}

// isBooleanOr reports whether the call is cmp.Or with boolean arguments.
func isBooleanOr(call *ast.CallExpr, info *types.Info) bool {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	function, ok := info.Uses[selector.Sel].(*types.Func)
	if !ok || function.FullName() != "cmp.Or" {
		return false
	}
	result := info.TypeOf(call)
	return result != nil && types.Identical(result.Underlying(), types.Typ[types.Bool])
}
