package step

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestOnlyAClosedGateOrAnErrorStops(t *testing.T) {
	var open wait.Wait
	if Block().Stops() || Block(open).Stops() {
		t.Error("Block stops without a closed gate")
	}
	if out := Block(open, GateSpec.Closed("invalid")); !out.Stops() || len(out.Waits) != 1 {
		t.Errorf("Block of a closed gate returned %+v", out)
	}
	if Fail(nil, nil).Stops() {
		t.Error("Fail stops without an error")
	}
}
