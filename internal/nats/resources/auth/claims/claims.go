// Package claims builds, validates and compares the JWT claims of NATS operators, accounts and users. It does no I/O.
package claims

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

const (
	// maxSize limits a JWT without revocations, in bytes, so that a status has room for it and for revocations.
	maxSize = 172 << 10
	// maxUserSize limits a user's JWT, in bytes, so that it fits in the 64 KiB that a server accepts as a login.
	maxUserSize = 63 << 10
	// envelopeSize allows for the header, the signature and the claims that signing adds.
	envelopeSize = 512
)

// ErrSameSecond means that a JWT must be signed in the next second. JWTs and revocations have a resolution of one
// second, so two of them in the same second cannot be ordered.
var ErrSameSecond = errors.New("a JWT was already issued in this second")

// Size returns an upper bound for the size of the JWT for claims, in bytes.
func Size(claims jwt.Claims) int {
	encoded, _ := json.Marshal(claims) // claims contain nothing that JSON cannot represent
	return base64.RawURLEncoding.EncodedLen(len(encoded)) + envelopeSize
}

// Validate returns a problem if nats-server would reject the claims. It ignores expiry.
func Validate(claims jwt.Claims) error {
	var results jwt.ValidationResults
	claims.Validate(&results)
	problems := lists.Map(results.Errors(), error.Error)
	if len(problems) == 0 {
		return nil
	}
	slices.Sort(problems)
	return resource.Stalled(v1beta1.ReasonInvalidJWT, "The spec is invalid: %s.", msgfmt.Reasons(problems)).
		With(wait.EditSpec("Correct the spec"))
}

// Sign returns a JWT for wanted. It returns current if that JWT has the same issuer and content, ignoring the times of
// issue and expiry.
func Sign(wanted jwt.Claims, signer keys.Key, current string) (string, error) {
	token, err := wanted.Encode(signer.Pair)
	if err != nil {
		return "", fmt.Errorf("signing the JWT: %w", err)
	}
	if existing, err := jwt.Decode(current); err == nil && content(existing) == content(wanted) {
		return current, nil
	}
	return token, nil
}

// content returns a digest of the claims without their times.
func content(claims jwt.Claims) string {
	data := claims.Claims()
	return digest.Of([]any{data.Issuer, data.Subject, data.Name, claims.Payload()})
}

// Header returns the standard claims of a JWT, or the zero value if the JWT is invalid.
func Header(token string) jwt.ClaimsData {
	decoded, err := jwt.Decode(token)
	if err != nil {
		return jwt.ClaimsData{}
	}
	return *decoded.Claims()
}

// Operator returns the claims of a NATS operator.
func Operator(name, publicKey, systemAccount string, signingKeys []string) *jwt.OperatorClaims {
	claims := jwt.NewOperatorClaims(publicKey)
	claims.Name = name
	claims.SystemAccount = systemAccount
	claims.SigningKeys = signingKeys
	return claims
}

// DecodeOfflineOperator decodes the JWT in a NatsOperator's spec. The JWT must be signed by its own identity and must
// not have expired.
func DecodeOfflineOperator(token string, now time.Time) (*jwt.OperatorClaims, error) {
	claims, err := jwt.DecodeOperatorClaims(token)
	switch {
	case err != nil || claims.Issuer != claims.Subject:
		return nil, resource.Stalled(v1beta1.ReasonInvalidJWT, "spec.jwt is not a self-signed NATS operator JWT.").
			With(wait.EditSpec("Correct the spec"))
	case claims.Expires != 0 && claims.Expires <= now.Unix():
		return nil, resource.Stalled(v1beta1.ReasonInvalidJWT, "spec.jwt has expired.").With(wait.Do("Sign a new JWT"))
	}
	return claims, Validate(claims)
}

// CheckOfflineOperator returns a problem unless the claims allow the system account and every signing key.
func CheckOfflineOperator(claims *jwt.OperatorClaims, systemAccount string, signingKeys []string) error {
	if claims.SystemAccount != "" && claims.SystemAccount != systemAccount {
		return resource.Stalled(v1beta1.ReasonInvalidJWT,
			"spec.jwt has the system account %s, but spec.systemAccountRef has the key %s.", claims.SystemAccount,
			systemAccount).With(wait.EditSpec("Correct the spec"))
	}
	for _, key := range signingKeys {
		if !claims.SigningKeys.Contains(key) {
			return resource.Stalled(v1beta1.ReasonInvalidJWT, "spec.jwt does not list the signing key %s.", key).
				With(wait.Do("Add the key and sign the JWT again"))
		}
	}
	return nil
}
