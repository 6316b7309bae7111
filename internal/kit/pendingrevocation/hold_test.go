package pendingrevocation

import (
	"testing"
	"time"
)

func TestHolds(t *testing.T) {
	const (
		soon  = time.Second
		later = time.Minute
		long  = time.Hour
	)
	deleted := []Dependent{{}, {Deleted: true}}
	blocked := []Dependent{{Deleted: true, Blocked: true}}
	for name, c := range map[string]struct {
		users            []Dependent
		deleted, running time.Duration
		want             bool
	}{
		"unused":                {users: nil, deleted: soon, running: long, want: false},
		"keys may follow":       {users: []Dependent{{}}, deleted: soon, running: long, want: true},
		"keys stay":             {users: []Dependent{{}}, deleted: later, running: long, want: false},
		"key not tried yet":     {users: deleted, deleted: long, running: long, want: true},
		"brief outage":          {users: blocked, deleted: later, running: long, want: true},
		"long outage":           {users: blocked, deleted: long, running: long, want: false},
		"the operator was down": {users: blocked, deleted: long, running: soon, want: true},
	} {
		if got := Holds(c.users, c.deleted, c.running); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
