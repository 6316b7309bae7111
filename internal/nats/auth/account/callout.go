package account

import (
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/refs"
)

// ResolveCallout prepares spec.authCallout for Build, and returns a problem if it omits a name. users are those of the
// account, and list returns the accounts of its NatsOperator.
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
	claim.XKey = spec.XKey
	claim.AllowedAccounts = resolve(v1beta1.KindNatsAccount, spec.AllowedAccounts)
	if len(claim.AuthUsers) == 0 {
		// An empty list would turn the callout off and admit its clients unchecked. Only the account has this key's seed.
		raw, _ := nkeys.Decode(nkeys.PrefixByteAccount, []byte(s.Status.PublicKey)) // it was validated
		key, _ := nkeys.Encode(nkeys.PrefixByteUser, raw)                           // the prefix is valid
		claim.AuthUsers.Add(string(key))
	}
	return omitted
}
