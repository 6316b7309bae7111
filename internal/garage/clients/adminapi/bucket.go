package adminapi

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Bucket is the configuration and usage of a bucket.
type Bucket struct {
	ID            string
	Created       time.Time
	GlobalAliases []string
	Website       Website
	Quotas        Quotas
	// Lifecycle and CORS are always empty before Garage 2.3.
	Lifecycle []LifecycleRule
	CORS      []CORSRule
	Keys      []BucketKey
	// Markers are the bucket's local aliases on marker keys, which are not in Keys. Garage 2.2 reports them only in
	// ListBuckets, because it omits keys without permissions from other replies.
	Markers []Alias
	// The counters can lag behind recent writes.
	Objects, Bytes, Uploads, UploadBytes int64
}

// BucketKey is one key's access to a bucket.
type BucketKey struct {
	ID           string      `json:"accessKeyId"`
	Name         string      `json:"name"`
	Permissions  Permissions `json:"permissions"`
	LocalAliases []string    `json:"bucketLocalAliases"`
}

// Permissions are a key's permissions on a bucket.
type Permissions struct {
	Read  bool `json:"read"`
	Write bool `json:"write"`
	Owner bool `json:"owner"`
}

// Website is a bucket's website configuration. The documents must be empty unless it is enabled.
type Website struct {
	Enabled       bool   `json:"enabled"`
	IndexDocument string `json:"indexDocument,omitempty"`
	ErrorDocument string `json:"errorDocument,omitempty"`
}

// Quotas are a bucket's limits. Nil is unlimited.
type Quotas struct {
	MaxSize    *int64 `json:"maxSize"`
	MaxObjects *int64 `json:"maxObjects"`
}

// RuleEnabled is the Status of a LifecycleRule that Garage applies.
const RuleEnabled = "Enabled"

// LifecycleRule is an S3 lifecycle rule. Its JSON field names are those of the S3 API.
type LifecycleRule struct {
	ID, Status string
	Filter     LifecycleFilter `json:",omitzero"`
	Expiration struct {
		Days int64  `json:",omitempty"`
		Date string `json:",omitempty"`
	} `json:",omitzero"`
	AbortIncompleteMultipartUpload struct{ DaysAfterInitiation int64 } `json:",omitzero"`
}

// LifecycleFilter selects objects. Several conditions must be nested in And.
type LifecycleFilter struct {
	And                   *LifecycleFilter `json:",omitempty"`
	Prefix                string           `json:",omitempty"`
	ObjectSizeGreaterThan *int64           `json:",omitempty"`
	ObjectSizeLessThan    int64            `json:",omitempty"`
}

// CORSRule is an S3 CORS rule. Its JSON field names are those of the S3 API.
type CORSRule struct {
	ID             string   `json:",omitempty"`
	AllowedOrigins []string `json:"AllowedOrigin"`
	AllowedMethods []string `json:"AllowedMethod"`
	AllowedHeaders []string `json:"AllowedHeader,omitempty"`
	ExposeHeaders  []string `json:"ExposeHeader,omitempty"`
	MaxAgeSeconds  *int64   `json:",omitempty"`
}

// BucketUpdate replaces the settings that are not nil.
type BucketUpdate struct {
	Website *Website `json:"websiteAccess,omitempty"`
	Quotas  *Quotas  `json:"quotas,omitempty"`
	// Lifecycle and CORS must point to an empty slice, not a nil one, to remove all rules.
	Lifecycle *[]LifecycleRule `json:"lifecycleRules,omitempty"`
	CORS      *[]CORSRule      `json:"corsRules,omitempty"`
}

// Alias is a bucket name. Set either Global, or Local and KeyID.
type Alias struct {
	BucketID string `json:"bucketId"`
	Global   string `json:"globalAlias,omitempty"`
	Local    string `json:"localAlias,omitempty"`
	KeyID    string `json:"accessKeyId,omitempty"`
}

// PermissionChange allows or denies the permissions that are true, and leaves the others unchanged.
type PermissionChange struct {
	BucketID    string      `json:"bucketId"`
	KeyID       string      `json:"accessKeyId"`
	Permissions Permissions `json:"permissions"`
}

func readBucket(o *object) Bucket {
	bucket := Bucket{
		ID:            required[string](o, "id"),
		Created:       required[time.Time](o, "created"),
		GlobalAliases: stringList(o, "globalAliases"),
		Quotas:        required[Quotas](o, "quotas"),
		Keys:          required[[]BucketKey](o, "keys"),
		Objects:       required[int64](o, "objects"),
		Bytes:         required[int64](o, "bytes"),
		Uploads:       required[int64](o, "unfinishedMultipartUploads"),
		UploadBytes:   required[int64](o, "unfinishedMultipartUploadBytes"),
	}

	bucket.Lifecycle, _ = maybe[[]LifecycleRule](o, "lifecycleRules").Get()
	bucket.CORS, _ = maybe[[]CORSRule](o, "corsRules").Get()
	bucket.Website, _ = maybe[Website](o, "websiteConfig").Get()
	bucket.Website.Enabled = required[bool](o, "websiteAccess")

	for _, key := range bucket.Keys {
		for _, alias := range key.LocalAliases {
			bucket.addMarker(key.ID, alias)
		}
	}

	bucket.Keys = slices.DeleteFunc(bucket.Keys, func(key BucketKey) bool { return IsMarkerKey(key.ID) })
	slices.SortFunc(bucket.Keys, func(a, b BucketKey) int { return cmp.Compare(a.ID, b.ID) })
	return bucket
}

// addMarker records a local alias as a marker if it belongs to a marker key.
func (b *Bucket) addMarker(keyID, alias string) {
	if IsMarkerKey(keyID) {
		b.Markers = append(b.Markers, Alias{BucketID: b.ID, KeyID: keyID, Local: alias})
	}
}

// maxListedBuckets is the fixed limit of ListBuckets before Garage 2.5. Since then, a request without a limit stops at
// 10,000 without saying so.
const maxListedBuckets = 1_000_000

// ListBuckets returns the ID, the creation time, the global aliases and the markers of every bucket, and its local
// aliases in Keys.
func (c *Client) ListBuckets(ctx context.Context) ([]Bucket, error) {
	type localAlias struct {
		KeyID string `json:"accessKeyId"`
		Alias string `json:"alias"`
	}

	op := readCall("ListBuckets", url.Values{"limit": {strconv.Itoa(maxListedBuckets)}})
	return invoke(ctx, c, op, nil, readEach(func(o *object) Bucket {
		bucket := Bucket{ID: required[string](o, "id"), GlobalAliases: stringList(o, "globalAliases")}
		bucket.Created, _ = maybe[time.Time](o, "created").Get()
		for _, local := range required[[]localAlias](o, "localAliases") {
			bucket.addMarker(local.KeyID, local.Alias)
			if !IsMarkerKey(local.KeyID) {
				bucket.Keys = append(bucket.Keys, BucketKey{ID: local.KeyID, LocalAliases: []string{local.Alias}})
			}
		}
		return bucket
	}))
}

func pageCall(endpoint, from string, limit int) call {
	return readCall(endpoint, url.Values{"offset": {from}, "limit": {strconv.Itoa(limit)}})
}

// ListBucketsInfo returns up to limit buckets as GetBucket does, in the order of their IDs and starting at the given
// one. Garage before 2.5 returns ErrInvalidRequest.
func (c *Client) ListBucketsInfo(ctx context.Context, from string, limit int) ([]Bucket, error) {
	return invoke(ctx, c, pageCall("ListBucketsInfo", from, limit), nil, readEach(readBucket))
}

// ListBucketIDs returns the ID of every bucket.
func (c *Client) ListBucketIDs(ctx context.Context) ([]string, error) {
	buckets, err := c.ListBuckets(ctx)
	return lists.Map(buckets, func(bucket Bucket) string { return bucket.ID }), err
}

// GetBucket returns the bucket with the given ID, or ErrNoSuchBucket.
func (c *Client) GetBucket(ctx context.Context, id string) (Bucket, error) {
	return invoke(ctx, c, readCall("GetBucketInfo", url.Values{"id": {id}}), nil, readBucket)
}

// GetBucketByAlias returns the bucket with the given global alias, or ErrNoSuchBucket.
func (c *Client) GetBucketByAlias(ctx context.Context, alias string) (Bucket, error) {
	return invoke(ctx, c, readCall("GetBucketInfo", url.Values{"globalAlias": {alias}}), nil, readBucket)
}

// CreateBucket creates a bucket with a global alias and at most one local alias, or returns ErrBucketExists.
func (c *Client) CreateBucket(ctx context.Context, alias string, local ...Alias) (Bucket, error) {
	body := map[string]any{"globalAlias": alias}
	if len(local) > 0 {
		body["localAlias"] = map[string]string{"accessKeyId": local[0].KeyID, "alias": local[0].Local}
	}
	return invoke(ctx, c, writeCall("CreateBucket", nil), body, readBucket)
}

// UpdateBucket changes a bucket's settings and returns what Garage stored.
func (c *Client) UpdateBucket(ctx context.Context, id string, update BucketUpdate) (Bucket, error) {
	return invoke(ctx, c, writeCall("UpdateBucket", url.Values{"id": {id}}), update, readBucket)
}

// DeleteBucket deletes a bucket, or returns ErrBucketNotEmpty. A missing bucket is not an error.
func (c *Client) DeleteBucket(ctx context.Context, id string) error {
	return IgnoreNotFound(c.send(ctx, writeCall("DeleteBucket", url.Values{"id": {id}})))
}

// AddBucketAlias adds an alias. It is idempotent, and is refused if the alias names another bucket.
func (c *Client) AddBucketAlias(ctx context.Context, alias Alias) (Bucket, error) {
	return invoke(ctx, c, writeCall("AddBucketAlias", nil), alias, readBucket)
}

// RemoveBucketAlias removes an alias, which must exist and must not be the bucket's last.
func (c *Client) RemoveBucketAlias(ctx context.Context, alias Alias) (Bucket, error) {
	return invoke(ctx, c, writeCall("RemoveBucketAlias", nil), alias, readBucket)
}

// AllowBucketKey grants permissions. It is idempotent.
func (c *Client) AllowBucketKey(ctx context.Context, change PermissionChange) (Bucket, error) {
	return invoke(ctx, c, writeCall("AllowBucketKey", nil), change, readBucket)
}

// DenyBucketKey revokes permissions. It is idempotent.
func (c *Client) DenyBucketKey(ctx context.Context, change PermissionChange) (Bucket, error) {
	return invoke(ctx, c, writeCall("DenyBucketKey", nil), change, readBucket)
}
