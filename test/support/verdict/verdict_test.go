package verdict

import (
	"slices"
	"testing"
)

func TestEachOutcomeAcceptsOnlyItsExitCodes(t *testing.T) {
	for outcome, accepted := range map[Outcome][]int{
		{}:                            {Works, Unknown},
		{Refusal: "no"}:               {Refused, Unknown},
		{Loss: "a key"}:               {Loses},
		{Refusal: "no", Loss: "some"}: {Loses},
	} {
		for code := range Loses + 1 {
			if err := Compare(code, outcome); (err == nil) != slices.Contains(accepted, code) {
				t.Errorf("Compare(%d, %+v) = %v", code, outcome, err)
			}
		}
	}
}
