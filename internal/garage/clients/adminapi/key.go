package adminapi

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/singleflight"
)

// Key is an S3 access key.
type Key struct {
	ID, Name string
	// Secret is set only by GetKey.
	Secret string
	// Created is zero for keys from Garage 1. Expiration is zero if the key never expires.
	Created, Expiration time.Time
	Permissions         KeyPermissions
	Buckets             []KeyBucket
}

// KeyPermissions are the permissions of a key that apply to no particular bucket.
type KeyPermissions struct {
	CreateBucket bool `json:"createBucket"`
}

// KeyBucket is a key's access to one bucket.
type KeyBucket struct {
	ID            string      `json:"id"`
	GlobalAliases []string    `json:"globalAliases"`
	LocalAliases  []string    `json:"localAliases"`
	Permissions   Permissions `json:"permissions"`
}

// KeyUpdate changes the settings that are not zero.
type KeyUpdate struct {
	Name         string         `json:"name,omitempty"`
	Expiration   time.Time      `json:"expiration,omitzero"`
	NeverExpires bool           `json:"neverExpires,omitempty"`
	Allow        KeyPermissions `json:"allow,omitzero"`
	Deny         KeyPermissions `json:"deny,omitzero"`
}

func readKey(o *object) Key {
	key := Key{
		ID:          required[string](o, "accessKeyId"),
		Name:        required[string](o, "name"),
		Permissions: required[KeyPermissions](o, "permissions"),
		Buckets:     required[[]KeyBucket](o, "buckets"),
	}
	key.Created, _ = maybe[time.Time](o, "created").Get()
	key.Expiration, _ = maybe[time.Time](o, "expiration").Get()
	return key
}

// markerKeyPrefix ends with "holdfast" in hexadecimal. Garage before 2.3 accepts only IDs in its own format.
const markerKeyPrefix = "GK686f6c6466617374"

// MarkerKeyID returns the ID of the nth marker key. Its local aliases record who manages each bucket. It is expired and
// has no permissions.
func MarkerKeyID(n int) string { return fmt.Sprintf("%s%08x", markerKeyPrefix, n) }

// IsMarkerKey reports whether the ID is reserved for a marker key.
func IsMarkerKey(id string) bool { return strings.HasPrefix(id, markerKeyPrefix) }

// keysPerPage keeps a page below maxReply, even if every key has the longest name that a GarageKey can give it.
const keysPerPage = 2000

// maxKeyPages bounds the whole list, which a hostile server would never end.
const maxKeyPages = 25

// ListKeys returns the ID, name and times of every key except the marker keys. Garage before 2.5 has no pages, and
// lists at most 10,000.
func (c *Client) ListKeys(ctx context.Context) ([]Key, error) {
	var keys []Key
	from := ""
	for range maxKeyPages {
		page, err := invoke(ctx, c, pageCall("ListKeys", from, keysPerPage), nil, readEach(readListedKey))
		if err != nil {
			return nil, err
		}

		for _, key := range page {
			if key.ID > from && !IsMarkerKey(key.ID) { // a page starts with the last key of the one before
				keys = append(keys, key)
			}
		}
		if len(page) != keysPerPage || page[len(page)-1].ID <= from {
			return keys, nil
		}
		from = page[len(page)-1].ID
	}

	e := c.fail(readCall("ListKeys", nil), NotUnderstood, fmt.Sprintf("there are more than %d keys", len(keys)))
	e.tooLarge = true
	return nil, e
}

func readListedKey(o *object) Key {
	key := Key{ID: required[string](o, "id"), Name: required[string](o, "name")}
	key.Created, _ = maybe[time.Time](o, "created").Get()
	key.Expiration, _ = maybe[time.Time](o, "expiration").Get()
	return key
}

// ListKeysInfo is like ListBucketsInfo, for keys without their secrets. It includes the marker keys.
func (c *Client) ListKeysInfo(ctx context.Context, from string, limit int) ([]Key, error) {
	return invoke(ctx, c, pageCall("ListKeysInfo", from, limit), nil, readEach(readKey))
}

// GetKey returns a key with its secret, or ErrNoSuchKey.
func (c *Client) GetKey(ctx context.Context, id string) (Key, error) {
	op := readCall("GetKeyInfo", url.Values{"id": {id}, "showSecretKey": {"true"}})
	return invoke(ctx, c, op, nil, func(o *object) Key {
		key := readKey(o)
		key.Secret = required[string](o, "secretAccessKey")
		return key
	})
}

// ImportKey creates a key with the given credentials. It returns ErrKeyExists if the ID exists or ever existed.
func (c *Client) ImportKey(ctx context.Context, id, secret, name string) (Key, error) {
	body := map[string]string{"accessKeyId": id, "secretAccessKey": secret, "name": name}
	op := writeCall("ImportKey", nil)
	op.secret = secret
	return invoke(ctx, c, op, body, readKey)
}

// UpdateKey changes a key's settings.
func (c *Client) UpdateKey(ctx context.Context, id string, update KeyUpdate) (Key, error) {
	return invoke(ctx, c, writeCall("UpdateKey", url.Values{"id": {id}}), update, readKey)
}

// keyDeletions has the requests of DeleteKey that are under way.
var keyDeletions singleflight.Group

// DeleteKey deletes a key with its permissions and local aliases. A missing key is not an error.
//
// Garage rewrites the key once for each of its buckets. It stops when the connection closes, and the next request
// starts over. The request therefore continues after the caller has given up, and a later call waits for the same one.
func (c *Client) DeleteKey(ctx context.Context, id string) error {
	op := writeCall("DeleteKey", url.Values{"id": {id}})
	if ctx.Err() != nil {
		return c.send(ctx, op) // it reports that nothing was sent
	}
	deleted := keyDeletions.DoChan(fmt.Sprintln(c.base, c.token(), id), func() (any, error) {
		return id, c.send(context.WithoutCancel(ctx), op.within(deleteKeyTimeout))
	})

	waiting, cancel := context.WithTimeout(ctx, op.timeout)
	defer cancel()
	select {
	case result := <-deleted:
		return IgnoreNotFound(result.Err)
	case <-waiting.Done():
		return c.transportError(op, waiting.Err())
	}
}
