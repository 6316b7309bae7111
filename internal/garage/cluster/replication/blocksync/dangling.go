package blocksync

import (
	"context"
	"maps"
	"slices"
	"sync"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
)

// maxLookups limits the blocks that one call of Count looks up, because each takes two requests.
const maxLookups = 8

// A BlockReader is the part of the Admin API that traces a block to its objects.
type BlockReader interface {
	GetBlockInfo(ctx context.Context, hash string) (adminapi.Answer[[]adminapi.BlockReference], error)
	InspectObject(ctx context.Context, bucketID, key string) ([]adminapi.ObjectVersion, error)
}

// Dangling recognizes the block errors that interrupted uploads leave behind. The zero value is ready to use.
//
// Garage writes a block and its reference concurrently. If a node stops during an upload, the reference can exist
// without the block, which its owners then try to fetch forever.
type Dangling struct {
	// known maps each node ID to the hashes that were found to be dangling, least recently looked up first.
	known sync.Map
}

// Parts says how to treat the parts of an open multipart upload. The Admin API does not show which were acknowledged.
type Parts bool

const (
	// NeedParts is for operations after a loss, which may have destroyed an acknowledged part.
	NeedParts Parts = true
	// IgnoreParts is for operations in which the old owner of a block keeps it until the new owners have it.
	IgnoreParts Parts = false
)

// Count returns how many of a node's block errors are known to be failed fetches of blocks that no complete object
// needs. It looks up the new errors first, and then repeats the oldest lookups, because an upload can complete. It
// stops at the first block that may be needed. Calls for different nodes may overlap.
func (d *Dangling) Count(
	ctx context.Context, api BlockReader, failed adminapi.Answer[[]adminapi.BlockError], parts Parts,
) int {
	unknown := map[string]bool{}
	for _, block := range failed.Value {
		if block.References > 0 { // otherwise the error may be a failed handover
			unknown[block.Hash] = true
		}
	}

	stored, _ := d.known.Load(failed.Node)
	known, _ := stored.([]string)
	known = slices.DeleteFunc(known, func(hash string) bool { return !unknown[hash] })
	for _, hash := range known {
		delete(unknown, hash)
	}

	queue := append(slices.Sorted(maps.Keys(unknown)), known...)
	for _, hash := range queue[:min(len(queue), maxLookups)] {
		known = slices.DeleteFunc(known, func(other string) bool { return other == hash })
		needed, err := isNeeded(ctx, api, hash, parts)
		if err != nil {
			log.FromContext(ctx).Info("Cannot trace a failed block to its objects", "block", hash, "error", err)
		}
		if needed {
			break
		}
		known = append(known, hash)
	}

	d.known.Store(failed.Node, known)
	return len(known)
}

// isNeeded returns false only if every reference to the block is known to be deleted, to belong to a PutObject that
// has not completed, or to be an ignored part.
func isNeeded(ctx context.Context, api BlockReader, hash string, parts Parts) (bool, error) {
	refs, err := api.GetBlockInfo(ctx, hash)
	if err != nil {
		return true, err
	}
	if len(refs.Value) == 0 || len(refs.Value) >= adminapi.MaxBlockReferences {
		return true, nil
	}

	for _, ref := range refs.Value {
		ignoredPart := ref.Part && parts == IgnoreParts
		if ref.Deleted || ignoredPart {
			continue
		}
		if ref.BucketID == "" {
			return true, nil
		}

		versions, err := api.InspectObject(ctx, ref.BucketID, ref.Key)
		if err != nil {
			return true, err
		}
		if !slices.Contains(versions, adminapi.ObjectVersion{UUID: ref.Version, Incomplete: true}) {
			return true, nil
		}
	}

	return false, nil
}
