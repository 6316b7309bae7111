// Package keys stores NKey seeds and user credentials in Secrets, and selects the key that signs a JWT.
//
// Generated Secrets have fixed names and are only ever created, so a crash or a second leader cannot replace a seed.
// Errors never include the content of a Secret.
package keys

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
)

// A Key is an NKey.
type Key struct {
	Public string
	// Pair is nil for an offline identity.
	Pair     nkeys.KeyPair
	Retiring bool
	// inherited is true if an earlier object generated the key.
	inherited bool
	// isNew is true if the key's Secret was just created.
	isNew bool
}

// Generate returns a new key of the given type.
func Generate(prefix nkeys.PrefixByte) (Key, error) {
	pair, err := nkeys.CreatePair(prefix)
	if err != nil {
		return Key{}, fmt.Errorf("generating a key: %w", err)
	}
	public, err := pair.PublicKey()
	return Key{Public: public, Pair: pair}, err
}

// DeriveUser returns the user key that an account's signing key and a label determine. Only a holder of the signing
// seed, who can issue any user anyway, can compute it.
func DeriveUser(signer Key, label string) (Key, error) {
	return signer.derive(nkeys.PrefixByteUser, "holdfast user key "+label)
}

// ForRole returns the scoped signing key that an account's signing key determines for a role. k must have a seed.
func (k Key) ForRole(role v1beta1.RoleName) Key {
	key, _ := k.derive(nkeys.PrefixByteAccount, "holdfast role key "+string(role)) // fails only without a seed
	return key
}

func (k Key) derive(prefix nkeys.PrefixByte, label string) (Key, error) {
	secret, err := k.Pair.Seed()
	if err != nil {
		return Key{}, fmt.Errorf("deriving a key: %w", err)
	}

	raw, err := hkdf.Key(sha256.New, secret, nil, label, sha256.Size)
	if err != nil {
		return Key{}, fmt.Errorf("deriving a key: %w", err)
	}

	pair, err := nkeys.FromRawSeed(prefix, raw)
	if err != nil {
		return Key{}, fmt.Errorf("deriving a key: %w", err)
	}

	public, err := pair.PublicKey()
	return Key{Public: public, Pair: pair}, err
}

// Parse returns the key in a seed or credentials file, and reports whether it is a valid key of the given type.
func Parse(data []byte, prefix nkeys.PrefixByte) (Key, bool) {
	pair, err := nkeys.ParseDecoratedNKey(bytes.TrimSpace(data))
	if err != nil {
		return Key{}, false
	}
	public, err := pair.PublicKey()
	if err != nil || nkeys.Prefix(public) != prefix {
		return Key{}, false
	}
	return Key{Public: public, Pair: pair}, true
}

// Signers are signing keys, in the order of the spec.
type Signers []Key

// Public returns the sorted public keys.
func (s Signers) Public() []string {
	public := sets.New[string]()
	for _, key := range s {
		public.Insert(key.Public)
	}
	return sets.List(public)
}

// Only returns the keys whose public key is listed.
func (s Signers) Only(listed ...string) Signers {
	return slices.DeleteFunc(slices.Clone(s), func(key Key) bool { return !slices.Contains(listed, key.Public) })
}

// Active returns the keys that are not retiring.
func (s Signers) Active() Signers {
	return slices.DeleteFunc(slices.Clone(s), func(key Key) bool { return key.Retiring })
}

// Choose returns the key for the JWT that replaces one signed by current. accepted lists the keys that every server
// is known to accept. A JWT moves off a retiring key only to an accepted key, so a rotation never locks clients out.
// Choose returns the zero Key if s is empty.
func (s Signers) Choose(current string, accepted []string) Key {
	safe := s.Only(accepted...)
	for _, candidates := range []Signers{safe.Active(), safe, s.Only(current), s.Active(), s} {
		if same := candidates.Only(current); len(same) > 0 {
			return same[0]
		}
		if len(candidates) > 0 {
			return candidates[0]
		}
	}
	return Key{}
}
