package adminapi

import (
	"sync"
	"testing"
)

func TestOnlyValidEntriesAreShared(t *testing.T) {
	var entries sync.Map
	read := func(entry string) (roles []Role, err error) {
		err = decode([]byte(`{"roles":[`+entry+`]}`), func(o *object) {
			o.shared = &entries
			roles = shared(o, "roles", func(o *object, field string) []Role { return listOf(o, field, readRole) })
		})
		return roles, err
	}
	first, _ := read(`{"zone":"a","tags":["t"],"capacity":1024}`)
	again, _ := read(`{"zone":"a","tags":["t"],"capacity":1024}`)
	other, err := read(`{"zone":"b","tags":["t"],"capacity":1024}`)
	if err != nil || &first[0] != &again[0] || other[0].Zone != "b" {
		t.Errorf("got %+v, then %+v and %+v, %v", first, again, other, err)
	}
	for range 2 {
		if _, err := read(`{"zone":"a","tags":["t"]}`); err == nil {
			t.Error("a role without a capacity was accepted")
		}
	}
}
