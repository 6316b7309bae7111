package catchup

import "testing"

// What members were told counts for as long as they are the same, and all there.
func TestMemory(t *testing.T) {
	var m Memory
	if m.Look("c", "1", true) != nil {
		t.Error("something was told to nobody")
	}
	for name, c := range map[string]struct {
		lives string
		whole bool
		kept  bool
	}{
		"the same":               {"1", true, true},
		"another process":        {"2", true, false},
		"the store is not whole": {"1", false, false},
	} {
		m.Keep("c", "1", Round{Told: now, Why: "x"})
		m.Keep("d", "1", Round{Told: now})
		if got := m.Look("c", c.lives, c.whole); (got != nil) != c.kept || c.kept && got.Why != "x" {
			t.Errorf("%s: %+v", name, got)
		}
		if again := m.Look("c", "1", true); (again != nil) != c.kept {
			t.Errorf("%s, and then as before: %+v", name, again)
		}
		if other := m.Look("d", "1", true); other == nil || Missing(other) != "" {
			t.Errorf("%s: of another store %+v", name, other)
		}
	}
	if Missing(nil) == "" {
		t.Error("who was told nothing is done")
	}
}
