package view_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestPrintedCommandPassesItsArgumentsUnchanged(t *testing.T) {
	for _, argument := range []string{"$G/a\x01b", "a\u202eb", "two  spaces", "it's\ta\nline!", "\u00a0", `a\x41 'é'`} {
		printed := view.Printable(wait.Quote([]string{"printf", "%s", argument}))

		got, err := exec.CommandContext(t.Context(), "bash", "-c", printed).Output()

		if err != nil || string(got) != argument {
			t.Errorf("%s: output = %q, %v, want %q", printed, got, err, argument)
		}
		if strings.ContainsFunc(printed, wait.IsHidden) {
			t.Errorf("%q cannot be copied from a terminal", printed)
		}
	}
}
