package sources

import (
	"errors"
	"testing"
)

func TestK2VCountNeedsOneReplicaOfEachPartition(t *testing.T) {
	empty := k2vCount{partitions: partitions}
	silent := k2vCount{partitions: partitions, err: errors.New("it is down")}
	for name, c := range map[string]struct {
		counts              []k2vCount
		hasItems, isUnknown bool
	}{
		"no items":                {counts: []k2vCount{empty, empty, empty}},
		"one node is down":        {counts: []k2vCount{silent, empty, empty}},
		"the only node is down":   {counts: []k2vCount{silent}, isUnknown: true},
		"items on the last node":  {counts: []k2vCount{silent, silent, {partitions: partitions, items: 1}}, hasItems: true},
		"every replica is silent": {counts: []k2vCount{silent, silent, silent}, isUnknown: true},
		"an unreplicated half": {
			counts: []k2vCount{{partitions: partitions / 2}, {partitions: partitions / 2, err: silent.err}}, isUnknown: true,
		},
	} {
		hasItems, err := judgeK2V(c.counts)

		if hasItems != c.hasItems {
			t.Errorf("%s: hasItems = %t, want %t", name, hasItems, c.hasItems)
		}
		if (err != nil) != c.isUnknown {
			t.Errorf("%s: err = %v, want an error: %t", name, err, c.isUnknown)
		}
	}
}
