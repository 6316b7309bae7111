// Command fast-garage-operator is garage-operator with a clock that is to a Garage with a short delay what time is to Garage. Only
// stories run it.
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
