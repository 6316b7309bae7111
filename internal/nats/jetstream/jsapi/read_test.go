package jsapi

import (
	"encoding/json"
	"errors"
	"testing"
)

func TestReadPassesOnlyIfNothingWasDropped(t *testing.T) {
	for name, tc := range map[string]struct {
		retention, state string
		want             error
	}{
		"unchanged":    {"workqueue", `"messages":100`, nil},
		"at its limit": {"limits", `"messages":100,"first_seq":11,"last_seq":110`, nil},
		"torn write":   {"limits", `"messages":100,"lost":{"bytes":10}`, nil},
		"first block":  {"limits", `"messages":99,"first_seq":2,"lost":{"msgs":[1]}`, ErrDamaged},
		"idle":         {"limits", `"messages":90`, ErrDamaged},
		"busy":         {"limits", `"messages":100,"last_seq":110`, ErrInconclusive},
		"work queue":   {"workqueue", `"messages":90`, ErrInconclusive},
	} {
		before := State{FirstSeq: 1, LastSeq: 100, Messages: 100}
		after, text := Info{State: before}, `{"config":{"retention":"`+tc.retention+`"},"state":{`+tc.state+`}}`
		if err := json.Unmarshal([]byte(text), &after); err != nil {
			t.Fatal(err)
		}
		if err := checkDropped(before, after); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}
