package account

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// gateXKey waits for the key that encrypts the requests of an auth callout.
var gateXKey = wait.Gate{Name: "CalloutXKey", Reason: v1beta1.ReasonInvalidJWT}

// ResolveCallout prepares spec.authCallout for Build, and returns a problem if it omits a name or the xkey. users are
// those of the account, and list returns the accounts of its NatsOperator.
func (s *State) ResolveCallout(users []v1beta1.NatsUser, list func() ([]refs.Account, error)) error {
	if len(s.Spec.AuthCallout.Users) == 0 {
		return nil
	}

	accounts, omitted := list()
	known := map[refs.ID]string{}
	for i := range users {
		known[refs.Of(&users[i])] = users[i].Status.PublicKey
	}

	for _, other := range accounts {
		known[other.ID()] = other.Status.PublicKey
	}

	resolve := func(kind string, entries []v1beta1.NameOrKey) (found jwt.StringList) {
		for _, entry := range entries {
			id := s.ID()
			id.Kind = kind
			id.Name = string(entry)
			isKey := id.Name != strings.ToLower(id.Name) // object names are in lower case
			switch {
			case entry == jwt.AnyAccount || isKey:
				found.Add(id.Name)
			case known[id] != "":
				found.Add(known[id])
			case omitted == nil:
				omitted = resource.Waiting(v1beta1.ReasonReferenceNotFound,
					"spec.authCallout names %s, which is missing, has no key yet, or belongs to another account or operator.", id).
					With(wait.Do("Create it, or correct spec.authCallout"))
			}
		}
		return found
	}

	spec := s.Spec.AuthCallout
	claim := &s.callout
	claim.AuthUsers = resolve(v1beta1.KindNatsUser, spec.Users)
	claim.AllowedAccounts = resolve(v1beta1.KindNatsAccount, spec.AllowedAccounts)
	if len(claim.AuthUsers) == 0 {
		// An empty list would turn the callout off and admit its clients unchecked. Only the account has this key's seed.
		raw, _ := nkeys.Decode(nkeys.PrefixByteAccount, []byte(s.Status.PublicKey)) // it was validated
		key, _ := nkeys.Encode(nkeys.PrefixByteUser, raw)                           // the prefix is valid
		claim.AuthUsers.Add(string(key))
	}

	xkey, missing := s.calloutXKey()
	claim.XKey = xkey
	return cmp.Or(omitted, missing)
}

// calloutXKey returns the xkey to sign, and a problem if the spec must have one. Only a callout that is already
// unencrypted stays so. The key is valid despite a problem, so that the callout stays on and revocations are signed.
func (s *State) calloutXKey() (string, error) {
	spec := s.Spec.AuthCallout
	force := consent.Consent{On: s.Object, Key: v1beta1.AnnotationForceUnencryptedCallout, Token: s.Object.GetName()}
	if len(spec.Users) == 0 || spec.XKey != "" || force.Given() {
		return spec.XKey, nil
	}

	xkey := s.lastXKey()
	if xkey == "" {
		return "", nil
	}

	effect := "keeps its last key"
	if xkey == placeholderXKey() {
		effect = "admits no client"
	}
	return xkey, resource.Blocked(gateXKey.Closedf("spec.authCallout has no xkey, so the callout %s.", effect)).With(
		wait.EditSpec("Set spec.authCallout.xkey to the service's public curve key"),
		force.Remedy("To send logins unencrypted, so that other clients of the account can capture them, run"))
}

// lastXKey returns the xkey of the callout in the status, on the servers or in the record, or else the placeholder.
func (s *State) lastXKey() string {
	placeholder := placeholderXKey()
	for _, signed := range slices.Backward(append(slices.Clone(s.Others), s.Current)) {
		if signed != nil && signed.HasExternalAuthorization() && signed.Authorization.XKey != placeholder {
			return signed.Authorization.XKey
		}
	}
	if s.HadUnencryptedCallout {
		return ""
	}
	return placeholder
}

// placeholderXKey returns a public curve key that is a hash, so that its private key is unknown.
func placeholderXKey() string {
	raw := sha256.Sum256([]byte("holdfast auth callout without an xkey"))
	key, _ := nkeys.Encode(nkeys.PrefixByteCurve, raw[:]) // the prefix is valid
	return string(key)
}

// PreviewCallout reports a callout that needs an xkey. It reads only the status.
func PreviewCallout(object *v1beta1.NatsAccount) preview.Steps {
	s := State{Account: refs.View(object)}
	s.Current = claims.DecodeOwn(s.JWT, s.Status.PublicKey)
	if _, missing := s.calloutXKey(); missing != nil {
		return preview.Only(preview.Blocked, "Unless the account had an unencrypted callout before: "+missing.Error())
	}
	return nil
}
