// Package garageenv starts Garage and its controllers. It is separate from env so that the tests of other systems do
// not compile them.
package garageenv

import (
	"testing"

	garageoperator "github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// StartServer starts a cluster of one node outside Kubernetes, with additional settings for garage.toml.
func StartServer(t env.Test, settings map[string]any) *realgarage.Server {
	t.Helper()
	program, err := realgarage.Default()
	t.Must(err)
	return realgarage.StartSingle(t.TB, program, settings)
}

// NewProgram returns garage-operator with the given flags. By default, it checks a bucket or key once an hour.
func NewProgram(tb testing.TB, flags ...string) *garageoperator.Program {
	tb.Helper()
	// The stand-in kubelet has only the versions of Garage that the toolbox can build.
	const image = "--default-garage-image=dxflrs/garage:v2.5.0"
	flags = append([]string{image, "--operator-image=garage-operator", "--drift-period=1h"}, flags...)
	return must.Return(garageoperator.NewProgram(flags))(tb)
}

// Run runs garage-operator under its chart's role, until stop is called or the test ends. By default it watches all
// namespaces.
func Run(f *env.Fixture, program *garageoperator.Program, namespaces ...string) (stop func()) {
	f.Helper()
	return env.Run(f.TB, f.ChartUser("holdfast-garage", ""), program, env.Hooks{}, namespaces...)
}
