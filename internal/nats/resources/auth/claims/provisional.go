package claims

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// backdating is subtracted from the time of issue of a provisional JWT, in seconds. As a Unix time, it is older than
// any ordinary NATS JWT, so a time of issue below it marks a JWT as provisional.
const backdating = 1_500_000_000

// Provisional returns a JWT for the claims that were just signed as token, with a time of issue before that of any
// ordinary JWT. A server that preloads it keeps the JWT on its volume, and so the revocations in that one.
func Provisional(signed jwt.AccountClaims, token string, signer keys.Key) (string, error) {
	signed.IssuedAt -= backdating
	payload, _ := json.Marshal(&signed) // they were encoded before
	header, _, _ := strings.Cut(token, ".")
	text := header + "." + base64.RawURLEncoding.EncodeToString(payload)
	signature, err := signer.Pair.Sign([]byte(text)) // the library always uses the current time
	return text + "." + base64.RawURLEncoding.EncodeToString(signature), err
}

// IsProvisional reports whether a JWT is a result of Provisional.
func IsProvisional(token string) bool {
	issued := Header(token).IssuedAt
	return issued > 0 && issued < backdating
}

// DecodeOwn is like DecodeAccount, but returns the true time of issue of a provisional JWT.
func DecodeOwn(token, publicKey string) *jwt.AccountClaims {
	account := DecodeAccount(token, publicKey)
	if account != nil && account.IssuedAt < backdating {
		account.IssuedAt += backdating
	}
	return account
}
