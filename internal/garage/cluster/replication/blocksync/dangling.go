package blocksync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// maxLookups limits the blocks that one call of Trace looks up, because each takes two requests.
const maxLookups = 8

// A BlockReader is the part of the Admin API that traces a block to its objects.
type BlockReader interface {
	GetBlockInfo(ctx context.Context, hash string) (adminapi.Answer[[]adminapi.BlockReference], error)
	InspectObject(ctx context.Context, bucketID, key string) ([]adminapi.ObjectVersion, error)
}

// Dangling recognizes the block errors that interrupted uploads leave behind. The zero value is ready to use.
//
// Garage writes a block and its reference concurrently. If a node stops or a client disconnects during an upload, the
// reference can exist without the block, which its owners then try to fetch forever.
//
// A reference that leads to no version of an object counts as dangling too. It belongs to a part of an open multipart
// upload, or has outlived its version. Garage keeps fetching such a block, and its old owner keeps it until then.
type Dangling struct {
	// known maps each node ID to the hashes that were found to be dangling, least recently looked up first.
	known sync.Map
	// stalled has the IDs of the nodes for which the last call of Trace could not look up any new error.
	stalled sync.Map
}

// A Trace is what is known about the block errors of one node.
type Trace struct {
	// Dangling counts the failed fetches of blocks that no complete object needs.
	Dangling int
	// Unfinished is true if some errors have yet to be looked up, and none so far concerns a block that may be needed.
	Unfinished bool
}

// Trace looks up the new errors of a node first, and then repeats the oldest lookups, because an upload can complete.
// It stops at the first block that may be needed. Calls for different nodes may overlap.
func (d *Dangling) Trace(
	ctx context.Context, api BlockReader, failed adminapi.Answer[[]adminapi.BlockError],
) Trace {
	known, unknown := d.split(failed)
	queue := slices.Concat(unknown, known)
	referenced := len(queue)
	foundNeeded := false
	_, wasStalled := d.stalled.LoadAndDelete(failed.Node)

	for i, hash := range queue[:min(len(queue), maxLookups)] {
		needed, err := isNeeded(ctx, api, hash)
		if err != nil {
			log.FromContext(ctx).Info("Cannot trace a failed block to its objects", "block", hash, "error", err)
			// An earlier result stays valid. A new block that keeps failing, perhaps only for lack of time, comes first
			// in a later call. One failure there can be a slow reply, so only a second one counts.
			if i == 0 && len(unknown) > 0 {
				d.stalled.Store(failed.Node, true)
				foundNeeded = wasStalled
			}
			break
		}

		known = slices.DeleteFunc(known, func(other string) bool { return other == hash })
		if needed {
			foundNeeded = true
			break
		}
		known = append(known, hash)
	}

	d.known.Store(failed.Node, known)
	return Trace{Dangling: len(known), Unfinished: !foundNeeded && len(known) < referenced}
}

// split returns the hashes of the failed fetches that were found to be dangling, and of the others. Those with the
// fewest attempts come first, so that a new loss does not wait behind the old errors after an operator restart.
func (d *Dangling) split(failed adminapi.Answer[[]adminapi.BlockError]) (known, unknown []string) {
	attempts := map[string]uint64{}
	for _, block := range failed.Value {
		if block.References > 0 { // otherwise the error may be a failed handover
			attempts[block.Hash] = block.Errors
		}
	}

	stored, _ := d.known.Load(failed.Node)
	earlier, _ := stored.([]string)
	for _, hash := range earlier {
		if _, stillFails := attempts[hash]; stillFails {
			known = append(known, hash)
			delete(attempts, hash)
		}
	}

	unknown = slices.SortedFunc(maps.Keys(attempts), func(a, b string) int {
		return cmp.Or(cmp.Compare(attempts[a], attempts[b]), cmp.Compare(a, b))
	})
	return known, unknown
}

// isNeeded reports whether a complete object may need the block.
func isNeeded(ctx context.Context, api BlockReader, hash string) (bool, error) {
	refs, err := api.GetBlockInfo(ctx, hash)
	if err != nil {
		return true, err
	}
	if len(refs.Value) == 0 || len(refs.Value) >= adminapi.MaxBlockReferences {
		return true, nil
	}

	for _, ref := range refs.Value {
		if ref.Deleted {
			continue
		}

		var versions []adminapi.ObjectVersion
		if ref.BucketID != "" {
			versions, err = api.InspectObject(ctx, ref.BucketID, ref.Key)
			if err != nil {
				return true, err
			}
		}

		version, listed := lists.Lookup(versions, func(v adminapi.ObjectVersion) bool { return v.UUID == ref.Version })
		if listed && !version.Incomplete {
			return true, nil
		}
	}
	return false, nil
}
