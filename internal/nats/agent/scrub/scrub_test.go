package scrub

import (
	"strings"
	"testing"
)

func TestPositionIsNeverAWrongShare(t *testing.T) {
	for p, isShare := range map[Progress]bool{
		{}:                    false,
		{Done: 1, Total: 68}:  true,
		{Done: 70, Total: 68}: false,
	} {
		if got := p.Position(); strings.Contains(got, " of ") != isShare {
			t.Errorf("%+v: got %q", p, got)
		}
	}
}
