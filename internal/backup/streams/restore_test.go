package streams

import (
	"encoding/json"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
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
		r := Restore{ID: "id", Manifest: &repository.Manifest{}, Target: task.Target{Overwrite: c.overwrite}}
		if got := r.mayReplace(&current); got != c.want {
			t.Errorf("%s: mayReplace is %t, want %t", name, got, c.want)
		}
	}
}

func TestCopyOfAMirrorDoesNotShareItsConsumer(t *testing.T) {
	archived := object{"mirror": map[string]any{"name": "QUEUE", "consumer": map[string]any{"name": "shared"}}}
	for as, want := range map[string]string{"COPY": "", "MIRROR": "shared"} {
		r := Restore{Item: repository.Item{Item: task.Item{Name: "MIRROR"}}, Target: task.Target{As: as}}
		encoded, _ := json.Marshal(r.config(archived, nil))
		var config object
		if err := json.Unmarshal(encoded, &config); err != nil {
			t.Fatal(err)
		}
		mirror := config.child("mirror")
		if mirror.text("name") != "QUEUE" || mirror.child("consumer").text("name") != want {
			t.Errorf("%s has the mirror %v, want QUEUE with the consumer %q", as, mirror, want)
		}
	}
}
