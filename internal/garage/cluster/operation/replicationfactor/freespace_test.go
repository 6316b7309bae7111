package replicationfactor

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// Nodes a and b have factor 2, and the new node c must store as much as each of them for factor 3.
func TestNewNodeNeedsRoomForItsShareOfEveryOldNode(t *testing.T) {
	uses300 := fact.Known(adminapi.Space{Available: 8700, Total: 9000})
	for name, c := range map[string]struct {
		old volume
		// counted is the size of one replica of the buckets, or 0 if that is unknown.
		counted, needed uint64
	}{
		"dedicated disks":     {old: volume{space: uses300, dedicated: true}, counted: 200, needed: 300},
		"shared disks":        {old: volume{space: uses300}, counted: 200, needed: 200},
		"usage not reported":  {counted: 200, needed: 200},
		"buckets not counted": {old: volume{space: uses300}, needed: 300},
	} {
		in := inputIn(v1beta2.FactorValidating)
		in.Cluster.Status.ReplicationFactor = 2
		in.Layout.Deferred = []layout.Node{{Name: "c"}}
		if c.counted > 0 {
			in.Contents = fact.Known(Contents{Data: c.counted})
		}

		for available, want := range map[uint64]bool{c.needed: true, c.needed - 1: false} {
			volumeOf := func(node observe.Node) volume {
				if node.Name() != "c" {
					return c.old
				}
				return volume{space: fact.Known(adminapi.Space{Available: available, Total: 9000})}
			}

			why := in.whyTooSmall(in.Nodes[2], "data", volumeOf, c.counted)

			if fits := why == ""; fits != want {
				t.Errorf("%s: fits in %d bytes = %t, want %t", name, available, fits, want)
			}
		}
	}
}

func TestDataDiskIsDedicatedUpToTwiceTheNodesCapacity(t *testing.T) {
	for total, want := range map[uint64]bool{1800: true, 1801: false} { // the capacity is 900
		in := inputIn(v1beta2.FactorValidating, growing, space(100, total))

		if got := in.dataVolume(in.Nodes[0]).dedicated; got != want {
			t.Errorf("%d bytes: dedicated = %t, want %t", total, got, want)
		}
	}
}
