package main

import (
	"testing"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

func TestPurityCheckCoversEveryFileOfADecisionPackage(t *testing.T) {
	const gates = "internal/garage/cluster/operation/rollout/gates.go"
	for name, c := range map[string]struct {
		file, code string
		rejected   bool
	}{
		"clock in a gate":         {gates, "func f() { time.Now() }", true},
		"injected clock":          {gates, "func (s S) f() { s.Clock.Now() }", true},
		"clock in a table":        {gates, "var t = []func(){func() { time.Now() }}", true},
		"client call":             {gates, "func f() { c.Get(context.Background()) }", true},
		"time as an argument":     {gates, "func f(now time.Time) { now.Add(time.Second) }", false},
		"function with a context": {gates, "func f(ctx context.Context) { time.Now() }", false},
		"controller inputs":       {"internal/garage/cluster/controller/inputs.go", "func f() { time.Now() }", true},
		"controller wiring":       {"internal/garage/cluster/controller/a.go", "func f() { time.Now() }", false},
	} {
		t.Run(name, func(t *testing.T) {
			r := &repo{box: &toolbox.Box{Root: t.TempDir()}}
			write(t, r.path(c.file), "package a\n"+c.code)
			if err := r.checkPurity(); (err != nil) != c.rejected {
				t.Errorf("got %v, want an error: %v", err, c.rejected)
			}
		})
	}
}
