package blocksync

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
)

type references = []adminapi.BlockReference

// tables gives every block the same references, or fails without any. Its only object is "photo".
type tables struct {
	refs    references
	lookups int
}

func (f *tables) GetBlockInfo(context.Context, string) (answer adminapi.Answer[references], err error) {
	f.lookups++
	answer.Value = f.refs
	if f.refs == nil {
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

func TestOnlyBlocksOfIncompleteUploadsAreDangling(t *testing.T) {
	for name, c := range map[string]struct {
		refs  references
		count uint64
		want  int
	}{
		"interrupted upload":   {references{photo("interrupted")}, 1, 1},
		"deleted version":      {references{{Deleted: true}}, 1, 1},
		"part":                 {references{{Part: true}}, 1, 1},
		"completed part":       {references{{Part: true}, photo("complete")}, 2, 0},
		"complete object":      {references{photo("complete")}, 1, 0},
		"shared with object":   {references{photo("interrupted"), photo("complete")}, 2, 0},
		"unlisted version":     {references{photo("other")}, 1, 0},
		"version not found":    {references{{Version: "interrupted"}}, 1, 0},
		"object not found":     {references{{Version: "interrupted", BucketID: "b", Key: "other"}}, 1, 0},
		"lookup fails":         {nil, 1, 0},
		"no references":        {references{}, 1, 0},
		"truncated references": {slices.Repeat(references{{Deleted: true}}, adminapi.MaxBlockReferences), 1, 0},
		"failed handover":      {references{photo("interrupted")}, 0, 0},
	} {
		failed := adminapi.Answer[[]adminapi.BlockError]{Value: []adminapi.BlockError{{Hash: "a", References: c.count}}}
		if got := new(Dangling).Count(t.Context(), &tables{refs: c.refs}, failed, IgnoreParts); got != c.want {
			t.Errorf("%s: %d blocks are dangling, want %d", name, got, c.want)
		}
	}
}

func TestDanglingBlocksAreLookedUpInTurn(t *testing.T) {
	var (
		dangling Dangling
		failed   adminapi.Answer[[]adminapi.BlockError]
	)
	const all = maxLookups + 2
	for i := range all {
		failed.Value = append(failed.Value, adminapi.BlockError{Hash: strconv.Itoa(i), References: 1})
	}
	api := &tables{refs: references{photo("interrupted")}}
	expect := func(count, lookups int) {
		t.Helper()
		if got := dangling.Count(t.Context(), api, failed, NeedParts); got != count || api.lookups != lookups {
			t.Errorf("%d are dangling after %d lookups, want %d after %d", got, api.lookups, count, lookups)
		}
	}
	expect(maxLookups, maxLookups)
	expect(all, 2*maxLookups)

	failed.Value = failed.Value[1:] // Garage has found this block
	expect(all-1, 3*maxLookups)

	api.refs = references{photo("complete")}
	expect(all-2, 3*maxLookups+1)
	api.refs = references{{Part: true}}
	expect(all-2, 3*maxLookups+2)
}
