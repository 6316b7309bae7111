package takeover

import (
	"slices"
	"testing"
)

func TestRefusalThatNothingLiftsIsTheOnlyBlocker(t *testing.T) {
	var plan Plan

	plan.Block("Remove the route password")
	plan.Refuse("The release stores no streams")
	plan.Block("Install the operator")

	if want := []string{"The release stores no streams"}; !slices.Equal(plan.Blockers, want) {
		t.Errorf("got %q, want %q", plan.Blockers, want)
	}
}
