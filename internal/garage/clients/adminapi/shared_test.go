package adminapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyValidEntriesAreShared(t *testing.T) {
	entries := sharedEntries{values: map[entryKey]any{}}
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
	if err != nil {
		t.Fatalf("err = %v, want nil", err)
	}
	if &first[0] != &again[0] {
		t.Errorf("&first[0] = %+v, want %+v", &first[0], &again[0])
	}
	if other[0].Zone != "b" {
		t.Errorf(`other[0].Zone = %q, want "b"`, other[0].Zone)
	}

	for range 2 {
		if _, err := read(`{"zone":"a","tags":["t"]}`); err == nil {
			t.Error("a role without a capacity was accepted")
		}
	}
}

func TestLayoutsAreSharedOnlyIfIdentical(t *testing.T) {
	zones := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"version":1,"roles":[{"id":"%064d","zone":%q,"tags":[],"capacity":1024}],"partitionSize":1,
			"parameters":{"zoneRedundancy":"maximum"},"stagedRoleChanges":[],"stagedParameters":null}`, 1, <-zones)
	}))
	defer server.Close()

	api, err := New(server.URL, "token", nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx := WithSharedEntries(t.Context())
	var roles []*NodeRole

	for _, zone := range []string{"a", "b", "a"} {
		zones <- zone
		layout, err := api.GetClusterLayout(ctx)
		if err != nil {
			t.Fatal(err)
		}
		roles = append(roles, &layout.Roles[0])
	}

	if roles[0] != roles[2] {
		t.Errorf("roles[0] = %+v, want %+v", roles[0], roles[2])
	}
	if roles[0].Zone != "a" {
		t.Errorf(`roles[0].Zone = %q, want "a"`, roles[0].Zone)
	}
	if roles[1].Zone != "b" {
		t.Errorf(`roles[1].Zone = %q, want "b"`, roles[1].Zone)
	}
}
