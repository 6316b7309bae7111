package housekeeping

import (
	"slices"
	"strings"
	"testing"

	recorders "k8s.io/client-go/tools/events"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
)

func TestOneEventPerChangedNode(t *testing.T) {
	sink := recorders.NewFakeRecorder(4)
	for _, applied := range [][]workerSetting{
		{{Variable: "x", Value: "1", Was: "0"}, {Variable: "y", Value: "4", Was: "3"}},
		{{Variable: "x", Value: "1", Was: "2"}},
		nil,
	} {
		emitSettings(events.Recorder{Events: sink}, observe.Node{GarageNode: &v1beta1.GarageNode{}}, applied)
	}

	var got []string
	for len(sink.Events) > 0 {
		got = append(got, strings.TrimPrefix(<-sink.Events, "Normal WorkersSet "))
	}
	if want := []string{"Changed x from 0 to 1, y from 3 to 4", "Changed x from 2 to 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
