package lostnode

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

func TestOnlyARecentOffloadToALostNodeCounts(t *testing.T) {
	const ( // as Garage 2.5.0 reports them
		errors  = ` request succeeded, others returned errors: ["Network error: Not connected: d46c9e5b38f78dff"]`
		offload = "Could not reach quorum of 4 (sets=None). 0 of 4" + errors
		sync    = "Could not reach quorum of 3 (sets=Some(2)). 3 of 4" + errors
		lost    = "d46c9e5b38f78dff0123"
	)

	for name, test := range map[string]struct {
		last *adminapi.WorkerError
		lost string
		want bool
	}{
		"offload":         {last: &adminapi.WorkerError{Message: offload, SecondsAgo: 55}, lost: lost, want: true},
		"long ago":        {last: &adminapi.WorkerError{Message: offload, SecondsAgo: 571}, lost: lost, want: false},
		"to another node": {last: &adminapi.WorkerError{Message: offload}, lost: "c95065c5991071c40123", want: false},
		"sync":            {last: &adminapi.WorkerError{Message: sync}, lost: lost, want: false},
		"no error":        {last: nil, lost: lost, want: false},
	} {
		if got := failsToOffload(adminapi.Worker{LastError: test.last}, []string{test.lost}); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestUnsyncedSurvivorsMustAllBeUp(t *testing.T) {
	var view observe.Process
	view.History.CurrentVersion = 3
	view.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{
		"done": {Sync: 3}, "behind": {Sync: 2}, "lost": {Sync: 2},
	}

	view.Status.Nodes = []adminapi.NodeStatus{{ID: "done", Up: true}, {ID: "behind", Up: true}}
	got, up := unsyncedSurvivors(view, []string{"lost"})
	if !up {
		t.Fatal("up = false, want true")
	}
	if len(got) != 1 {
		t.Fatalf("len(got) = %v, want 1: %q", len(got), got)
	}
	if got[0] != "behind" {
		t.Errorf(`got[0] = %q, want "behind"`, got[0])
	}

	view.Status.Nodes[0].Up = false
	if _, up := unsyncedSurvivors(view, []string{"lost"}); up {
		t.Error("a survivor that is down was overlooked")
	}
}
