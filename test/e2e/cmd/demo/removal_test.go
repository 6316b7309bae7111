//go:build linux

package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

func TestPlacementIsReadFromJsz(t *testing.T) {
	// The format of nats-server 2.15.4, without most fields.
	const jsz = `{"account_details": [{"name": "$G", "stream_detail": [
		{"name": "ledger-1", "cluster": {"leader": "demo-0"}, "state": {"messages": 62, "first_seq": 1, "last_seq": 62}},
		{"name": "KV_ledger-counters", "state": {"messages": 2, "last_seq": 128}}]}]}`
	got := placement{"ledger-1": {"demo-0": 53}}
	expectError(t, got.add("demo-3", jsz), "")
	expectError(t, got.add("demo-2", "no endpoints available"), "/jsz of demo-2")

	want := placement{"ledger-1": {"demo-0": 53, "demo-3": 62}, "KV_ledger-counters": {"demo-3": 128}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("placement (-want +got):\n%s", diff)
	}
}

func TestServerMustLeaveAfterItsStreams(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*removal)
		want  string
	}{
		"moved":         {spoil: func(*removal) {}},
		"had no stream": {spoil: func(r *removal) { delete(r.stored, "a") }, want: "demo-3 had no stream to move"},
		"not seen":      {spoil: func(r *removal) { r.moved = nil }, want: "was not seen"},
		"not moved": {
			spoil: func(r *removal) { delete(r.moved["a"], "demo-2") }, want: "demo-3 left before demo-2 had copied a",
		},
		"partly copied": {
			spoil: func(r *removal) { r.moved["a"]["demo-2"] = 4 }, want: "demo-3 left before demo-2 had copied a",
		},
		"still there": {spoil: func(r *removal) { r.after = r.before }, want: "the servers are"},
		"another restarted": {
			spoil: func(r *removal) { r.after["demo-1"] = server{pod: "new"} }, want: "demo-1 was restarted",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := &removal{
				before: map[string]server{"demo-0": {}, "demo-1": {}, "demo-2": {}, "demo-3": {}},
				after:  map[string]server{"demo-0": {}, "demo-1": {}, "demo-2": {}},
				stored: placement{"a": {"demo-0": 5, "demo-1": 5, "demo-3": 5}, "b": {"demo-0": 5, "demo-1": 5, "demo-2": 5}},
				moved:  placement{"a": {"demo-0": 9, "demo-1": 9, "demo-2": 9}, "b": {"demo-0": 9, "demo-1": 9, "demo-2": 9}},
			}
			c.spoil(r)

			var out bytes.Buffer
			expectError(t, r.report(&out), c.want)
			const onlyRow = "LEFT a demo-0, demo-1, demo-3 demo-0, demo-1, demo-2"
			if c.want == "" && !strings.HasSuffix(strings.Join(strings.Fields(out.String()), " "), onlyRow) {
				t.Errorf("the table does not end with %q:\n%s", onlyRow, &out)
			}
		})
	}
}

func TestViewShowsTheRemovalPhase(t *testing.T) {
	c := &v1beta1.NatsCluster{}
	c.Status.Servers = []v1beta1.ServerStatus{{Name: "demo-2", Ready: new(true)}, {Name: "demo-3", Ready: new(true)}}
	c.Status.Removals = []v1beta1.RemovalStatus{{Name: "demo-3", Phase: v1beta1.RemovalEvacuating}}

	want := []row{{"demo-2", "ready"}, {"demo-3", "evacuating"}}
	if diff := cmp.Diff(want, frame(c, nil, time.Now()).rows); diff != "" {
		t.Errorf("rows (-want +got):\n%s", diff)
	}
}
