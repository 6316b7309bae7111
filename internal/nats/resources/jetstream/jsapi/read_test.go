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
		"unchanged":    {retention: "workqueue", state: `"messages":100`, want: nil},
		"at its limit": {retention: "limits", state: `"messages":100,"first_seq":11,"last_seq":110`, want: nil},
		"torn write":   {retention: "limits", state: `"messages":100,"lost":{"bytes":10}`, want: nil},
		"first block":  {retention: "limits", state: `"messages":99,"first_seq":2,"lost":{"msgs":[1]}`, want: ErrDamaged},
		"idle":         {retention: "limits", state: `"messages":90`, want: ErrDamaged},
		"busy":         {retention: "limits", state: `"messages":100,"last_seq":110`, want: ErrInconclusive},
		"work queue":   {retention: "workqueue", state: `"messages":90`, want: ErrInconclusive},
	} {
		before := State{FirstSeq: 1, LastSeq: 100, Messages: 100}
		after := Info{State: before}
		text := `{"config":{"retention":"` + tc.retention + `"},"state":{` + tc.state + `}}`
		if err := json.Unmarshal([]byte(text), &after); err != nil {
			t.Fatal(err)
		}

		if err := checkDropped(before, after); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}
