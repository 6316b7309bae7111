package claims

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// The tags of a user JWT. Roles can use the namespace in their subjects.
const (
	roleTag      = "role:"
	namespaceTag = "namespace:"
	// lifetimeTag is followed by seconds. The times of issue and expiry come from two readings of the clock.
	lifetimeTag = "lifetime:"
)

// Lifetime returns the spec.jwtTTL of a user's claims, or zero if they do not expire.
func Lifetime(user *jwt.UserClaims) time.Duration {
	seconds, _ := strconv.ParseInt(lists.AfterPrefix(user.Tags, lifetimeTag), 10, 64)
	return time.Duration(seconds) * time.Second
}

// Redact removes the signature of a user JWT that must not be published. A bearer token is a credential by itself. A
// renewed JWT would give a leaked seed a new lifetime.
func Redact(token string) string {
	if user := DecodeUser(token); user.BearerToken || user.Expires != 0 {
		return token[:strings.LastIndex(token, ".")+1]
	}
	return token
}

// DecodeUser returns the claims in a user JWT or in the result of Redact. They are empty if token is neither.
func DecodeUser(token string) *jwt.UserClaims {
	parts := strings.Split(token, ".")
	isRedacted := len(parts) == 3 && parts[2] == ""
	if !isRedacted {
		user, err := jwt.DecodeUserClaims(token)
		if err != nil {
			return &jwt.UserClaims{}
		}
		return user
	}

	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return &jwt.UserClaims{}
	}

	var user jwt.UserClaims
	if err := json.Unmarshal(payload, &user); err != nil {
		return &jwt.UserClaims{}
	}
	return &user
}

// UserRenewalTime returns the midpoint of the lifetime of a user JWT that expires.
func UserRenewalTime(user *jwt.UserClaims) time.Time {
	return time.Unix(user.Expires, 0).Add(-Lifetime(user) / 2)
}

// IsRenewal reports whether two user JWTs differ only in their times.
func IsRenewal(previous, next string) bool {
	old := DecodeUser(previous)
	return previous != next && old.Expires != 0 && content(old) == content(DecodeUser(next))
}
