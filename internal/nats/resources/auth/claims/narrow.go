package claims

import (
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// Narrows reports whether the user JWT previous may allow something that wanted does not. It returns true if previous
// is not a JWT for the same key, because the earlier permissions are then unknown.
//
// Any change of the lifetime counts. All JWTs of a generated key therefore have the same one, which tells when its
// revocation can be removed.
func Narrows(previous string, wanted *jwt.UserClaims) bool {
	old := DecodeUser(previous)
	endsBearer := old.BearerToken && !wanted.BearerToken
	changesRole := lists.AfterPrefix(old.Tags, roleTag) != lists.AfterPrefix(wanted.Tags, roleTag)
	if old.Subject != wanted.Subject || endsBearer || changesRole || Lifetime(old) != Lifetime(wanted) {
		return true
	}
	return narrowsPermission(old.Pub, wanted.Pub) || narrowsPermission(old.Sub, wanted.Sub) ||
		!coversAll(orEverything(wanted.AllowedConnectionTypes), orEverything(old.AllowedConnectionTypes))
}

func narrowsPermission(old, wanted jwt.Permission) bool {
	// Allowing one queue group on a subject excludes the other groups.
	addsQueue := slices.ContainsFunc(wanted.Allow, func(entry string) bool {
		return hasQueue(entry) && !old.Allow.Contains(entry)
	})
	return addsQueue || !coversAll(orEverything(wanted.Allow), orEverything(old.Allow)) ||
		!coversAll(old.Deny, wanted.Deny)
}

func hasQueue(entry string) bool { return strings.Contains(entry, " ") }

// orEverything makes the meaning of an empty allow list explicit.
func orEverything(allowed []string) []string {
	if len(allowed) == 0 {
		return []string{">"}
	}
	return allowed
}

func coversAll(patterns, subjects []string) bool {
	return lists.All(subjects, func(subject string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool { return covers(pattern, subject) })
	})
}

// covers reports whether pattern matches everything that subject matches. jwt.Subject.IsContainedIn is unsuitable,
// because it accepts a.> as a subset of a.*.
func covers(pattern, subject string) bool {
	if hasQueue(pattern) || hasQueue(subject) {
		return pattern == subject
	}
	return wildcard.Covers(pattern, subject)
}
