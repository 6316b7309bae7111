package preview

import "testing"

func TestOnlyItsOwnBlockRefusesARequest(t *testing.T) {
	old, restart := Step{Action: Blocked, Reason: "damage"}, Step{Action: Restart, Targets: []string{"a"}}
	for name, test := range map[string]struct {
		before, after Steps
		blocked       bool
	}{
		"remedy of a blocked operation": {Steps{old}, Steps{old, restart}, false},
		"no effect":                     {Steps{old, restart}, Steps{old, restart, {Action: Wait}}, true},
		"blocked itself":                {Steps{old}, Steps{old, restart, {Action: Blocked}}, true},
		"nothing known":                 {nil, Steps{old, restart}, true},
	} {
		if got := test.after.Despite(test.before); got.Has(Blocked) != test.blocked || len(got) != len(test.after) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
