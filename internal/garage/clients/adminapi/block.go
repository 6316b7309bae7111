package adminapi

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
)

// MaxBlockReferences is the most references that GetBlockInfo returns. A list of that length may be incomplete.
const MaxBlockReferences = 10000

// A BlockReference is the use of a block by an object version or by a part of a multipart upload.
type BlockReference struct {
	// Version is the UUID of the object version or part.
	Version string
	// Deleted reports whether the reference or its version has a tombstone. It is false if the version is not found.
	Deleted bool
	// BucketID and Key identify the object. They are empty for a part, and if the version is not found.
	BucketID, Key string
}

// GetBlockInfo returns the references to a block, read with a quorum. It fails unless the node stores one of them.
func (c *Client) GetBlockInfo(ctx context.Context, hash string) (Answer[[]BlockReference], error) {
	op := postedReadCall("GetBlockInfo")
	return invokeNode(ctx, c, op, map[string]string{"blockHash": hash}, func(o *object) []BlockReference {
		return listOf(o, "versions", readBlockReference)
	})
}

// HasBlockReference reports whether the node's own database has a reference to the block, or the tombstone of one.
func (c *Client) HasBlockReference(ctx context.Context, hash string) (bool, error) {
	_, err := c.GetBlockInfo(ctx, hash)
	if err != nil && strings.Contains(err.Error(), "Block not found") {
		return false, nil
	}
	err = IgnoreTooLarge(err) // a reply of that size lists references
	return err == nil, err
}

func readBlockReference(o *object) BlockReference {
	ref := BlockReference{Version: required[string](o, "versionId")}
	hasVersion := !required[bool](o, "garbageCollected")
	ref.Deleted = required[bool](o, "refDeleted")
	if !ref.Deleted && hasVersion {
		ref.Deleted = required[bool](o, "versionDeleted")
	}

	type owner struct{ BucketID, Key string }
	backlink := orNull[struct{ Object *owner }](o, "backlink")
	if backlink != nil && backlink.Object != nil {
		ref.BucketID = backlink.Object.BucketID
		ref.Key = backlink.Object.Key
	}
	return ref
}

// RetryBlockResync makes all of the node's failed blocks due at once. Since Garage 2.5 it does not wake the resync
// workers, so a block repair must follow, and ListBlockErrors omits the blocks until they fail again.
func (c *Client) RetryBlockResync(ctx context.Context) error {
	op := writeCall("RetryBlockResync", nil)
	_, err := invokeNode(ctx, c, op, map[string]bool{"all": true}, func(o *object) uint64 {
		return required[uint64](o, "count")
	})
	return err
}

// An ObjectVersion is one write to an object's key.
type ObjectVersion struct {
	UUID string
	// Incomplete reports whether the upload is in progress, was interrupted or was aborted.
	Incomplete bool
}

// InspectObject returns the versions of an object that no later complete version has replaced.
func (c *Client) InspectObject(ctx context.Context, bucketID, key string) ([]ObjectVersion, error) {
	op := readCall("InspectObject", url.Values{"bucketId": {bucketID}, "key": {key}})
	return invoke(ctx, c, op, nil, func(o *object) []ObjectVersion {
		return listOf(o, "versions", func(o *object) ObjectVersion {
			return ObjectVersion{
				UUID:       required[string](o, "uuid"),
				Incomplete: required[bool](o, "uploading") || required[bool](o, "aborted"),
			}
		})
	})
}

// IsUploading reports whether an upload of the key has begun and has not ended.
func (c *Client) IsUploading(ctx context.Context, bucketID, key string) (bool, error) {
	op := readCall("InspectObject", url.Values{"bucketId": {bucketID}, "key": {key}})
	versions, err := invoke(ctx, c, op, nil, func(o *object) []bool {
		return listOf(o, "versions", func(o *object) bool { return required[bool](o, "uploading") })
	})
	if errors.Is(err, ErrNoSuchObject) {
		return false, nil
	}
	return slices.Contains(versions, true), err
}

// HasPlainUploads reports whether a bucket has unfinished uploads that are not in parts. The S3 API does not list
// those.
func (c *Client) HasPlainUploads(ctx context.Context, bucketID string) (bool, error) {
	return invoke(ctx, c, readCall("GetBucketInfo", url.Values{"id": {bucketID}}), nil, func(o *object) bool {
		return required[int64](o, "unfinishedUploads") != required[int64](o, "unfinishedMultipartUploads")
	})
}
