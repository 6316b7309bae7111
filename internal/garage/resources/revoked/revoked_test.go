package revoked

import (
	"fmt"
	"testing"
)

func TestATenantDisplacesOnlyItsOwnOldestEntries(t *testing.T) {
	data := map[string]string{"other": `{"namespace":"other","at":0}`}
	if dropped := surplus(data); len(dropped) > 0 {
		t.Fatalf("dropped %v", dropped)
	}

	for i := range 1000 {
		data[fmt.Sprint(i)] = fmt.Sprintf(`{"id":"%600d","namespace":"busy","at":%[1]d}`, i+1)
	}
	for i := range 1001 {
		data[fmt.Sprint("small", i)] = data["other"]
	}

	dropped := surplus(data)
	for name, want := range map[string]bool{"other": false, "0": true, "99": true, "100": false} {
		if _, got := dropped[name]; got != want {
			t.Errorf("entry %s: dropped is %t", name, got)
		}
	}
}
