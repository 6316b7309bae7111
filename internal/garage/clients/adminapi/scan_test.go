package adminapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func agrees[T any](t *testing.T, text []byte) {
	t.Helper()
	var got, want T
	gotErr := unmarshal(text, &got)
	wantErr := json.Unmarshal(text, &want)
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
		found := fieldsOf(text, nil)
		got := map[string]json.RawMessage{}
		for name := range found.all {
			got[name], _ = found.get(name)
		}

		if (found == nil) != (want == nil) || found != nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got the fields %q, want %q", text, got, want)
		}
	})
}

// A tenant chooses the server, so a reply can have millions of invalid entries.
func TestDecodingStopsAtTheFirstInvalidEntry(t *testing.T) {
	var nodes []NodeStatus
	err := decode([]byte(`{"nodes":[{}`+strings.Repeat(`,{}`, 4096)+`]}`), func(o *object) {
		nodes = listOf(o, "nodes", readNodeStatus)
	})
	if err == nil {
		t.Error("err = nil, want an error")
	}
	if len(nodes) > 1 {
		t.Errorf("len(nodes) = %v, want at most 1: %+v", len(nodes), nodes)
	}
	if cap(nodes) > 1024 {
		t.Errorf("cap(nodes) = %v, want at most 1024", cap(nodes))
	}

	var trackers map[NodeID]Tracker
	text := `{"` + strings.Repeat("a", 64) + `":0,"` + strings.Repeat("b", 64) + `":0}`
	err = decode([]byte(text), func(o *object) { trackers = readTrackers(o) })
	if err == nil || len(trackers) > 1 {
		t.Errorf("decoded %d trackers, with error %v", len(trackers), err)
	}
}

// BenchmarkDecodeStatusOf255Members decodes the cluster status from every member, as one reconcile does.
func BenchmarkDecodeStatusOf255Members(b *testing.B) {
	var nodes []any
	space := map[string]int64{"available": 1 << 39, "total": 1 << 40}
	for i := range 255 {
		name := fmt.Sprint("garage-storage-", i)
		nodes = append(nodes, map[string]any{
			"id": fmt.Sprintf("%064x", i+1), "garageVersion": "v2.3.0", "addr": "10.0.0.1:3901", "hostname": name,
			"isUp": true, "lastSeenSecsAgo": 3, "draining": false, "dataPartition": space, "metadataPartition": space,
			"role": map[string]any{"zone": "a", "capacity": space["total"], "tags": []string{name, "tier:storage"}},
		})
	}

	reply, _ := json.MarshalIndent(map[string]any{"nodes": nodes}, "", "  ")
	for b.Loop() {
		entries := &sharedEntries{values: map[entryKey]any{}}
		for range nodes {
			if err := decode(reply, func(o *object) {
				o.shared = entries
				listOf(o, "nodes", readNodeStatus)
			}); err != nil {
				b.Fatal(err)
			}
		}
	}
}
