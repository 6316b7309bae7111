// Command fast-garage-operator is garage-operator with an accelerated clock that matches the short-delay Garage build.
// It is used only by e2e tests.
package main

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/test/sim/fastclock"
)

func main() {
	manager.Main("garage-operator", func(ctx context.Context, args []string) error {
		return operator.Run(ctx, args, fastclock.Clock{})
	})
}
