package main

import (
	"github.com/golangci/plugin-module-register/register"
	"golang.org/x/tools/go/analysis"
)

// statementsLinter is the name under which .golangci.yml enables checkStatements.
const statementsLinter = "plainstatements"

func init() {
	register.Plugin(statementsLinter, func(any) (register.LinterPlugin, error) { return statementsPlugin{}, nil })
}

type statementsPlugin struct{}

func (statementsPlugin) GetLoadMode() string { return register.LoadModeTypesInfo }

func (statementsPlugin) BuildAnalyzers() ([]*analysis.Analyzer, error) {
	run := func(pass *analysis.Pass) (any, error) {
		for _, file := range pass.Files {
			checkStatements(file, pass.TypesInfo, pass.Reportf)
		}
		return nil, nil
	}
	return []*analysis.Analyzer{{Name: statementsLinter, Doc: "checks that one statement does one thing", Run: run}}, nil
}
