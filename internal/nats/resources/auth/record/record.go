// Package record keeps what an account or a NatsOperator must not forget when it loses its status: revocations, the
// keys that were issued to users, and the accounts that exist or were deleted.
//
// A record is a Secret in its owner's namespace, so the tenants that hold a grant cannot write it. Only the owner's
// reconciler and, after the owner is gone, the finalizers of its users change it.
package record

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

const (
	// MaxKeys is the number of entries that fit into a Secret, next to a full list of revocations. Entries contain
	// digests instead of names, so that a tenant cannot choose their size.
	MaxKeys = 8192
	// maxDecoded limits the decompressed size of a record, in bytes.
	maxDecoded = 8 << 20
	// maxCost limits the memory for decoding a record, at itemBytes for each item of a list. No valid one reaches it.
	maxCost   = 64 << 20
	itemBytes = 256
	// maxIssuers limits the issuers of one revocation that is read from a Secret.
	maxIssuers = 256
)

// The number of characters that an entry keeps of a digest or a UID. Stored records depend on them.
const (
	userOwnerLength    = 32
	accountOwnerLength = 16
	accessLength       = 12
	holderLength       = 8
)

// A Record contains only public keys and JWTs. Copies share their maps and slices, so replace those instead of
// editing them.
type Record struct {
	// PublicKey is the owner's identity, and SigningKeys are those in its last JWT.
	PublicKey   string   `json:"publicKey,omitempty"`
	SigningKeys []string `json:"signingKeys,omitempty"`
	// Holder is the UID of the object that wrote the record.
	Holder string `json:"holder,omitempty"`
	// Operator is the identity of an account's NATS operator.
	Operator string `json:"operator,omitempty"`
	// System is the key of a NATS operator's system account, and SystemOwner stands for its object. See AccountOwner.
	System      string `json:"system,omitempty"`
	SystemOwner string `json:"systemOwner,omitempty"`
	// Revocations are those of an account.
	Revocations []v1beta1.Revocation `json:"revocations,omitempty"`
	// Keys are an account's users, or a NATS operator's accounts, by public key.
	Keys map[string]Entry `json:"keys,omitempty"`
	// UnencryptedCallout is a digest of the users of an account's last auth callout, if that had no xkey.
	UnencryptedCallout string `json:"unencryptedCallout,omitempty"`
	// Gap is set while the record may be incomplete.
	Gap Gap `json:"gap,omitzero"`
}

// notMissing is the MissingSince of an entry whose owner exists.
const notMissing = 0

// An Entry describes one key. Times are in Unix seconds.
type Entry struct {
	// Owner stands for the object that has the key. See UserOwner and AccountOwner.
	Owner string `json:"owner,omitempty"`
	// MissingSince is when the owner was first found missing.
	MissingSince int64 `json:"missingSince,omitempty"`
	// Access stands for a user's permissions, and At is when it was recorded.
	Access string `json:"access,omitempty"`
	At     int64  `json:"at,omitempty"`
	// External is true for a user with spec.publicKey.
	External bool `json:"external,omitempty"`
	// Holder is the start of a NatsAccount's UID.
	Holder string `json:"holder,omitempty"`
	// Removal repeats an account's entry in status.deletedAccounts. Restored is true until it is back in that list.
	Removal  *v1beta1.DeletedAccount `json:"removal,omitempty"`
	Restored bool                    `json:"restored,omitempty"`
}

// A Gap describes history that may be missing from a record.
type Gap struct {
	// Reason is a reason of HistoryLost, or empty while it is unknown whether supplied keys were used before.
	Reason string `json:"reason,omitempty"`
	// Holder is the UID of the object that found the gap.
	Holder string `json:"holder,omitempty"`
	// SigningKeys may have signed credentials that the record lacks.
	SigningKeys []string `json:"signingKeys,omitempty"`
	// Open is true until SigningKeys has the keys of the restored spec, which may be newer than the backup.
	Open bool `json:"open,omitempty"`
}

// Exists reports whether history may be missing.
func (g Gap) Exists() bool { return g.Holder != "" }

// IsUndecided reports whether the servers have yet to show if supplied keys were used before.
func (g Gap) IsUndecided() bool { return g.Exists() && g.Reason == "" }

// Restored returns the gap of a record that holder found in a backup. No JWT on a server closes it: that JWT can be
// from the same backup, and never lists the keys that were issued.
func (r Record) Restored(holder string) Gap {
	gap := r.Gap
	if gap.Reason != v1beta1.ReasonRecordsMissing {
		gap.Reason = v1beta1.ReasonRecordsRestored
		gap.Holder = holder
	}
	gap.SigningKeys = sets.List(sets.New(gap.SigningKeys...).Insert(r.SigningKeys...))
	gap.Open = true
	return gap
}

// AfterRotation returns no gap if the owner's JWT has none of the signing keys that the gap affects. wanted are the
// keys of the spec, and signed those of the JWT. Each is empty if it is unknown.
func (g Gap) AfterRotation(wanted, signed []string) Gap {
	if g.Open && len(wanted) > 0 {
		g.SigningKeys = sets.List(sets.New(g.SigningKeys...).Insert(wanted...))
		g.Open = false
	}
	if g.Open || len(signed) == 0 || sets.New(signed...).HasAny(g.SigningKeys...) {
		return g
	}
	return Gap{}
}

// UserOwner returns the Owner of a user's entry.
func UserOwner(user client.Object) string {
	return digest.Of(user.GetNamespace() + "/" + user.GetName())[:userOwnerLength]
}

// AccountOwner returns the Owner of an account's entry.
func AccountOwner(account client.Object) string {
	return account.GetNamespace() + "/" + digest.Of(account.GetName())[:accountOwnerLength]
}

// Namespace returns the namespace of an account's entry, or "" if it is unknown.
func (e Entry) Namespace() string {
	namespace, _, _ := strings.Cut(e.Owner, "/")
	if namespace == "" && e.Removal != nil {
		return e.Removal.Namespace
	}
	return namespace
}

// IsOf reports whether the key is recorded for the user.
func (r Record) IsOf(key string, user client.Object) bool {
	return r.Keys[key].Owner == UserOwner(user)
}

// KeysOf returns the sorted keys that are recorded for an owner.
func (r Record) KeysOf(owner string) (found []string) {
	for key, entry := range r.Keys {
		if entry.Owner == owner {
			found = append(found, key)
		}
	}
	slices.Sort(found)
	return found
}

// A Grace gives a restore the time to create objects in any order.
type Grace struct {
	Now time.Time
	// Created is when the record's owner was created. The period never starts earlier.
	Created time.Time
	Period  time.Duration
}

// A Review is the result of comparing a record with the objects that exist.
type Review struct {
	Keys map[string]Entry
	// Waiting lists the keys whose owners are missing, and Deadline is when the first of them runs out of time.
	Waiting  []string
	Deadline time.Time
	// Orphaned lists the keys whose owners did not return.
	Orphaned []string
	// Omitted is the number of keys that did not fit.
	Omitted int
	// room is the number of keys that can be added without displacing a recorded one.
	room int
}

func newReview(previous map[string]Entry) Review {
	return Review{Keys: map[string]Entry{}, room: MaxKeys - len(previous)}
}

// put stores an entry. It omits a new key if the record is full.
func (r *Review) put(key string, entry Entry, previous map[string]Entry) {
	_, recorded := previous[key]
	if _, added := r.Keys[key]; !recorded && !added {
		r.room--
		if r.room < 0 {
			r.Omitted++
			return
		}
	}
	r.Keys[key] = entry
}

// await keeps the entry of a missing owner, and reports whether the owner still has time.
func (r *Review) await(key string, entry Entry, grace Grace) bool {
	isUnset := entry.MissingSince <= 0
	if isUnset || entry.MissingSince < grace.Created.Unix() || entry.MissingSince > grace.Now.Unix() {
		entry.MissingSince = grace.Now.Unix()
	}

	deadline := time.Unix(entry.MissingSince, 0).Add(grace.Period)
	if !grace.Now.Before(deadline) {
		return false
	}

	r.Keys[key] = entry
	r.Waiting = append(r.Waiting, key)
	if r.Deadline.IsZero() || deadline.Before(r.Deadline) {
		r.Deadline = deadline
	}
	return true
}

func encode(r Record) []byte {
	var buffer bytes.Buffer
	writer := gzip.NewWriter(&buffer)
	_ = json.NewEncoder(writer).Encode(r) // a buffer does not fail, and JSON can represent every field
	_ = writer.Close()
	return buffer.Bytes()
}

// decode reports whether content is a record. It returns an error if the memory budget does not allow an answer.
func decode(ctx context.Context, content []byte) (r Record, ok bool, err error) {
	leased, lease := memlimit.Open(ctx)
	defer lease.Release()

	var text []byte
	reader, err := gzip.NewReader(bytes.NewReader(content))
	if err == nil {
		text, err = lease.ReadAll(lease.InTurn(leased, reader), maxDecoded)
	}
	if errors.Is(err, memlimit.ErrExhausted) || ctx.Err() != nil {
		return Record{}, false, cmp.Or(ctx.Err(), err)
	}

	cost := memlimit.DecodingCost(text, itemBytes)
	if cost > maxCost {
		return Record{}, false, nil
	}
	if err := lease.Add(cost); err != nil {
		return Record{}, false, err
	}

	r, ok = parse(text)
	return r, ok, memlimit.Keep(ctx, memlimit.SizeOf(&r))
}

// parse drops the invalid parts of a record, so that they reach no JWT, status or log.
func parse(text []byte) (r Record, ok bool) {
	if json.Unmarshal(text, &r) != nil {
		return Record{}, false
	}

	for _, key := range []string{r.PublicKey, r.Operator, r.System} {
		if key != "" && !nkeys.IsValidPublicKey(key) {
			return Record{}, false
		}
	}

	valid := nkeys.IsValidPublicUserKey
	if nkeys.IsValidPublicOperatorKey(r.PublicKey) {
		valid = nkeys.IsValidPublicAccountKey
	}

	maps.DeleteFunc(r.Keys, func(key string, entry Entry) bool {
		return !valid(key) || (entry.Removal != nil && entry.Removal.PublicKey != key)
	})

	r.Revocations = validRevocations(r.Revocations)
	return r, len(r.Keys) <= MaxKeys
}

func validRevocations(list []v1beta1.Revocation) []v1beta1.Revocation {
	list = slices.DeleteFunc(list, func(entry v1beta1.Revocation) bool {
		validKey := entry.PublicKey == jwt.All || nkeys.IsValidPublicUserKey(entry.PublicKey)
		tooLarge := len(entry.Issuers) > maxIssuers || len(entry.Tenant) > validation.DNS1123LabelMaxLength
		if !validKey || tooLarge || entry.At.IsZero() {
			return true
		}
		return slices.ContainsFunc(entry.Issuers, func(key string) bool { return !nkeys.IsValidPublicAccountKey(key) })
	})
	return slices.Clone(list[:min(len(list), revocation.Limit)])
}
