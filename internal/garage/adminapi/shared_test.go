package adminapi

import (
	"sync"
	"testing"
)

func TestOnlyValidEntriesAreShared(t *testing.T) {
	var shared sync.Map
	read := func(entry string) (roles []Role, err error) {
		err = decode([]byte(`{"roles":[`+entry+`]}`), func(o *object) {
			o.shared = &shared
			roles = sharedListOf(o, "roles", readRole)
		})
		return roles, err
	}
	first, _ := read(`{"zone":"a","tags":["t"],"capacity":1024}`)
	again, err := read(`{"zone":"a","tags":["t"],"capacity":1024},{"zone":"b","tags":["t"],"capacity":1024}`)
	if err != nil || &first[0].Tags[0] != &again[0].Tags[0] || again[1].Zone != "b" {
		t.Errorf("got %+v, then %+v, %v", first, again, err)
	}
	for range 2 {
		if _, err := read(`{"zone":"a","tags":["t"]}`); err == nil {
			t.Error("a role without a capacity was accepted")
		}
	}
}
