package drain

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestPreflightNeedsFreeSpace(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		total, available uint64 // of the source
		free             uint64 // of each of the other three
		blocks, size     uint64
		unknown          bool
		holds            string
	}{
		"enough space": {total: 100 * mib, available: 10 * mib, free: 30 * mib, blocks: 1000, size: 0, unknown: false},
		"not enough space": {
			total:     100 * mib,
			available: 10 * mib,
			free:      20 * mib,
			blocks:    1000,
			size:      0,
			unknown:   false,
			holds:     "g-3 may hold about 88Mi, but the other nodes have only about 60Mi free",
		},
		"other files fill the source's disk": {
			total:     100 * mib,
			available: 10 * mib,
			free:      20 * mib,
			blocks:    60,
			size:      0,
			unknown:   false,
		},
		"larger block size": {
			total:     100 * mib,
			available: 10 * mib,
			free:      20 * mib,
			blocks:    60,
			size:      2 * mib,
			unknown:   false,
			holds:     "g-3 may hold about 88Mi, but the other nodes have only about 60Mi free",
		},
		"disk sizes unknown": {total: 100 * mib, available: 10 * mib, free: 20 * mib, blocks: 1000, size: 0, unknown: true},
	} {
		w := newInput()
		w.BlockSize = c.size

		editAll(&w, func(s *MemberState) {
			s.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{RCEntries: c.blocks})
			for i := range s.Status.Nodes {
				s.Status.Nodes[i].Data = fact.Known(adminapi.Space{Available: c.free, Total: 100 * mib})
			}
			s.Status.Nodes[source].Data = fact.Known(adminapi.Space{Available: c.available, Total: c.total})
			if c.unknown {
				s.Status.Nodes[1].Data = fact.Unknown[adminapi.Space]("not reported")
			}
		})

		plan := Decide(w, start)
		held := ""
		for _, gate := range plan.Gates {
			held += gate.Gate.Name + ": " + gate.Cause
		}

		if c.holds == "" && held != "" || c.holds != "" && !strings.HasPrefix(held, GateFreeSpace.Name+": "+c.holds) {
			t.Errorf("%s: %q, want %q", name, held, c.holds)
		}
	}
}

func TestManualRemovalIsOfferedOnlyIfFreeSpaceAloneBlocks(t *testing.T) {
	for version, offered := range map[string]bool{"v2.4.1": true, "git:23647ad-modified": false} {
		w := newInput()
		editAll(&w, func(s *MemberState) {
			s.Info.Version = adminapi.ParseVersion(version)
			s.Statistics.Blocks = fact.Known(adminapi.BlockStatistics{RCEntries: 1000})
			for i := range s.Status.Nodes {
				s.Status.Nodes[i].Data = fact.Known(adminapi.Space{Total: 1 << 30})
			}
		})

		got := fmt.Sprint(Decide(w, start).Gates)
		if !strings.Contains(got, GateFreeSpace.Name) || strings.Contains(got, "layout remove") != offered {
			t.Errorf("%s: got %s, want manual removal offered: %v", version, got, offered)
		}
	}
}
