package adminapi

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
)

func agrees[T any](t *testing.T, text []byte) {
	t.Helper()
	var got, want T
	gotErr, wantErr := unmarshal(text, &got), json.Unmarshal(text, &want)
	if (gotErr == nil) != (wantErr == nil) || gotErr == nil && !reflect.DeepEqual(got, want) {
		t.Errorf("%s as %T: got %v, %v, want %v, %v", text, got, got, gotErr, want, wantErr)
	}
}

func FuzzScanningAgreesWithTheStandardLibrary(f *testing.F) {
	for _, text := range []string{
		`{}`, `[ ]`, `null`, `true`, `false`, `0`, `-1`, `1.0`, `1e2`, `18446744073709551616`, `""`, `"7"`, "\"\xff\"",
		`"a\"\\"`, `"\u00e9"`, `[1, "a,]", [2, {"b": ":"}], null]`, `{"a": 1, "\u0061": 2, "": ""}`,
		"{\n  \"a\\\\\" : {\"b}\": [1, 2]},\r\n\t\"c\\\"\": [ ] }",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if !json.Valid(text) {
			return
		}
		text = bytes.TrimSpace(text)
		agrees[string](t, text)
		agrees[uint64](t, text)
		agrees[bool](t, text)
		agrees[json.RawMessage](t, text)
		agrees[[]json.RawMessage](t, text)
		var want map[string]json.RawMessage
		_ = json.Unmarshal(text, &want) // stays nil unless it is an object
		found, got := fieldsOf(text), map[string]json.RawMessage{}
		for _, name := range found.names() {
			got[name], _ = found.get(name)
		}
		if (found == nil) != (want == nil) || found != nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got the fields %q, want %q", text, got, want)
		}
	})
}
