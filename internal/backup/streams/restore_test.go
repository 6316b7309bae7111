package streams

import (
	"encoding/json"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func TestEmptyAnswerCountsOnlyFromALeader(t *testing.T) {
	const partial = `"config":{"metadata":{"` + restoringKey + `":"id"}}`
	for name, c := range map[string]struct {
		info            string
		overwrite, want bool
	}{
		"standalone":              {`{}`, false, true},
		"leader":                  {`{"cluster":{"name":"c","leader":"n1"}}`, false, true},
		"no leader":               {`{"cluster":{"name":"c"}}`, false, false},
		"no leader, acknowledged": {`{"cluster":{"name":"c"}}`, true, true},
		"partial":                 {`{"cluster":{"name":"c","leader":"n1"},` + partial + `}`, false, true},
		"partial, no leader":      {`{"cluster":{"name":"c"},` + partial + `}`, false, false},
	} {
		var current description
		if err := json.Unmarshal([]byte(c.info), &current); err != nil {
			t.Fatal(err)
		}
		r := Restore{ID: "id", Target: task.Target{Overwrite: c.overwrite}}
		if got := r.mayReplace(&current); got != c.want {
			t.Errorf("%s: mayReplace is %t, want %t", name, got, c.want)
		}
	}
}

func TestCopyOfAMirrorDoesNotFollowItsOrigin(t *testing.T) {
	archived := object{"mirror": map[string]any{"name": "ORIGIN"}, "mirror_direct": true}
	for as, want := range map[string]bool{"COPY": false, "MIRROR": true} {
		r := Restore{Target: task.Target{As: as}}
		r.Item.Name = "MIRROR"
		config := r.config(archived, nil)
		if (config["mirror"] != nil) != want || (config["mirror_direct"] != nil) != want {
			t.Errorf("%s has the configuration %v, want a mirror: %t", as, config, want)
		}
	}
}
