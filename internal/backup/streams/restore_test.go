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
		if got := r.facts(&current).MayReplace(r.Target.Overwrite); got != c.want {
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

func TestOnlyAStreamWithoutClientWritesIsReplaced(t *testing.T) {
	const (
		old     = `"state":{"messages":1,"last_seq":1}`
		written = `"state":{"messages":1,"last_seq":1,"last_ts":"2030-01-01T00:00:00Z"}`
		partial = `,"config":{"metadata":{"` + restoringKey + `":"id"}}`
		derived = written + `,"config":{"sources":[{"name":"ORIGIN"}`
	)
	for name, c := range map[string]struct {
		info            string
		wasUnused, want bool
	}{
		"used":                        {old, true, false},
		"drained":                     {`"state":{"last_seq":1}`, false, false},
		"before its first sequence":   {`"state":{"last_seq":4},"config":{"first_seq":5}`, false, true},
		"partial":                     {old + partial, false, true},
		"partial, and written to":     {written + partial, false, false},
		"filled by a restored origin": {derived + `]}`, true, true},
		"filled earlier":              {derived + `]}`, false, false},
		"has another origin":          {derived + `,{"name":"OTHER"}]}`, true, false},
		"has subjects":                {derived + `],"subjects":["a"]}`, true, false},
	} {
		var current description
		if err := json.Unmarshal([]byte("{"+c.info+"}"), &current); err != nil {
			t.Fatal(err)
		}
		r := Restore{ID: "id", wasUnused: c.wasUnused, Peers: map[string]*Restore{"ORIGIN": {}}}
		if got := r.facts(&current).MayReplace(r.Target.Overwrite); got != c.want {
			t.Errorf("%s: mayReplace is %t", name, got)
		}
	}
}

func TestStreamOfAnotherKubernetesClusterIsRefused(t *testing.T) {
	r := Restore{ID: "id", Clusters: []string{"own", "previous"}}
	for _, c := range []struct {
		holder, mark string
		isRefused    bool
	}{{"other", "", true}, {"previous", "", false}, {}, {"other", restoringKey, false}, {"other", restoredKey, false}} {
		current := &description{Config: object{"metadata": map[string]any{clusterKey: c.holder, c.mark: r.ID}}}
		if err := r.facts(current).CheckHolder(r.Clusters); (err != nil) != c.isRefused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
