// Package backupenv builds the backup controller. It is separate from env so that the tests of other systems do not
// compile it.
package backupenv

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/controller"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// NewProgram returns backup-controller with the given resync period.
func NewProgram(tb testing.TB, resync time.Duration) *controller.Program {
	tb.Helper()
	program := must.Return(controller.NewProgram([]string{"--agent-image=agent"}))(tb)
	program.ResyncPeriod = resync
	return program
}
