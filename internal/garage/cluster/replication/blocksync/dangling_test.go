package blocksync

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

type references = []adminapi.BlockReference

// tables gives every block the same references, or fails without any. Its only object is "photo".
type tables struct {
	refs references
	// lookups has the requested hashes. Those beyond limit fail, unless it is 0.
	lookups []string
	limit   int
}

func (f *tables) GetBlockInfo(_ context.Context, hash string) (answer adminapi.Answer[references], err error) {
	f.lookups = append(f.lookups, hash)
	answer.Value = f.refs
	isLate := f.limit > 0 && len(f.lookups) > f.limit
	if f.refs == nil || isLate {
		err = errors.New("no quorum")
	}
	return answer, err
}

func (*tables) InspectObject(_ context.Context, _, key string) ([]adminapi.ObjectVersion, error) {
	if key != "photo" {
		return nil, errors.New("no such key")
	}
	return []adminapi.ObjectVersion{{UUID: "complete"}, {UUID: "interrupted", Incomplete: true}}, nil
}

func photo(version string) adminapi.BlockReference {
	return adminapi.BlockReference{Version: version, BucketID: "b", Key: "photo"}
}

// blockErrors returns the errors of n referenced blocks, which are named by their numbers.
func blockErrors(n int) (failed adminapi.Answer[[]adminapi.BlockError]) {
	for i := range n {
		failed.Value = append(failed.Value, adminapi.BlockError{Hash: strconv.Itoa(i), References: 1, Errors: 9})
	}
	return failed
}

func TestOnlyBlocksThatNoObjectNeedsAreDangling(t *testing.T) {
	withoutObject := adminapi.BlockReference{Version: "interrupted"}
	deleted := adminapi.BlockReference{Deleted: true}
	for name, c := range map[string]struct {
		refs       references
		isHandover bool
		want       int
	}{
		"interrupted upload":        {refs: references{photo("interrupted")}, want: 1},
		"deleted version":           {refs: references{deleted}, want: 1},
		"part or forgotten version": {refs: references{withoutObject}, want: 1},
		"replaced version":          {refs: references{photo("other")}, want: 1},
		"completed part":            {refs: references{withoutObject, photo("complete")}},
		"complete object":           {refs: references{photo("complete")}},
		"shared with object":        {refs: references{deleted, photo("interrupted"), photo("complete")}},
		"object not found":          {refs: references{{Version: "interrupted", BucketID: "b", Key: "other"}}},
		"lookup fails":              {},
		"no references":             {refs: references{}},
		"truncated references":      {refs: slices.Repeat(references{deleted}, adminapi.MaxBlockReferences)},
		"failed handover":           {refs: references{photo("interrupted")}, isHandover: true},
	} {
		failed := blockErrors(1)
		if c.isHandover {
			failed.Value[0].References = 0
		}

		var dangling Dangling
		dangling.Trace(t.Context(), &tables{refs: c.refs}, failed) // only a second failure counts
		got := dangling.Trace(t.Context(), &tables{refs: c.refs}, failed)
		if got != (Trace{Dangling: c.want}) {
			t.Errorf("%s: got %+v, want %d dangling", name, got, c.want)
		}
	}
}

func TestDanglingBlocksAreLookedUpInTurn(t *testing.T) {
	const all = maxLookups + 2
	var dangling Dangling
	failed := blockErrors(all)
	api := &tables{refs: references{photo("interrupted")}}

	expect := func(want Trace, lookups int) {
		t.Helper()
		got := dangling.Trace(t.Context(), api, failed)
		if got != want || len(api.lookups) != lookups {
			t.Errorf("got %+v after %d lookups, want %+v after %d", got, len(api.lookups), want, lookups)
		}
	}

	expect(Trace{Dangling: maxLookups, Unfinished: true}, maxLookups)
	expect(Trace{Dangling: all}, 2*maxLookups)

	failed.Value = failed.Value[1:] // Garage has found this block
	expect(Trace{Dangling: all - 1}, 3*maxLookups)

	api.refs = nil // a failed lookup does not change an earlier result
	expect(Trace{Dangling: all - 1}, 3*maxLookups+1)

	api.refs = references{photo("complete")}
	expect(Trace{Dangling: all - 2}, 3*maxLookups+2)
	api.refs = references{{Version: "part"}}
	expect(Trace{Dangling: all - 1}, 4*maxLookups+2)
}

func TestNewestErrorIsLookedUpFirst(t *testing.T) {
	failed := blockErrors(100)
	failed.Value[50].Errors = 1
	api := &tables{refs: references{photo("complete")}}

	got := new(Dangling).Trace(t.Context(), api, failed)
	if got != (Trace{}) || !slices.Equal(api.lookups, []string{"50"}) {
		t.Errorf("got %+v after looking up %q", got, api.lookups)
	}
}

func TestSlowLookupsLeaveTheTraceUnfinished(t *testing.T) {
	var dangling Dangling
	api := &tables{refs: references{photo("interrupted")}, limit: 2}

	got := dangling.Trace(t.Context(), api, blockErrors(3))
	if got != (Trace{Dangling: 2, Unfinished: true}) {
		t.Errorf("after two lookups: %+v", got)
	}

	got = dangling.Trace(t.Context(), api, blockErrors(3))
	if got != (Trace{Dangling: 2, Unfinished: true}) {
		t.Errorf("after one call without any progress: %+v", got)
	}

	got = dangling.Trace(t.Context(), api, blockErrors(3))
	if got != (Trace{Dangling: 2}) {
		t.Errorf("after two calls without any progress: %+v", got)
	}
}
