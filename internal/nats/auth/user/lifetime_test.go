package user

import (
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
)

// sign returns creds with the JWT that the state issues for them.
func sign(t *testing.T, s *State, creds keys.Credentials, by keys.Key) keys.Credentials {
	t.Helper()
	wanted, err := claims.User("u", creds.Key.Public, signer.Public, s.User.Spec)
	if err == nil {
		creds.Token, _, err = s.Sign(wanted, creds, keys.Signers{by})
	}
	if err != nil {
		t.Fatal(err)
	}
	return creds
}

// expiring returns a user with a lifetime of one hour, and its credentials.
func expiring(t *testing.T) (*State, keys.Credentials) {
	t.Helper()
	s := newState(keys.Credentials{})
	s.User.Spec.JWTTTL = "1h"
	creds := sign(t, s, keys.Credentials{Key: newKey(nkeys.PrefixByteUser)}, signer)
	s.Record(creds.Key.Public, creds.Token, signer.Public)
	return s, creds
}

func TestJWTIsRenewedAfterHalfOfItsLifetime(t *testing.T) {
	for age, want := range map[time.Duration]bool{29 * time.Minute: false, 30 * time.Minute: true} {
		s, creds := expiring(t)
		s.Now = s.Now.Add(age)
		next := sign(t, s, creds, signer)
		if !s.KeepsKey(creds) || (next.Token != creds.Token) != want ||
			want && !claims.IsRenewal(s.User.Status.IssuedJWT, next.Token) {
			t.Errorf("after %s: want a renewal: %t", age, want)
		}
	}
}

func TestRevocationEndsOnlyIfEveryJWTOfTheKeyExpires(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*State, *keys.Credentials)
		ends   bool
	}{
		"longer lifetime":  {func(s *State, _ *keys.Credentials) { s.User.Spec.JWTTTL = "2h" }, true},
		"shorter lifetime": {func(s *State, _ *keys.Credentials) { s.User.Spec.JWTTTL = "1m" }, true},
		"no lifetime":      {func(s *State, _ *keys.Credentials) { s.User.Spec.JWTTTL = "" }, true},
		"expired":          {func(s *State, _ *keys.Credentials) { s.Now = s.Now.Add(time.Hour) }, true},
		"a lifetime is added": {func(s *State, creds *keys.Credentials) {
			*creds = issue(signer)
			s.Record(creds.Key.Public, creds.Token, signer.Public)
		}, false},
		"a supplied key": {func(s *State, creds *keys.Credentials) {
			s.User.Spec.PublicKey = creds.Key.Public
			s.Record(creds.Key.Public, creds.Token, signer.Public)
			s.User.Spec.PublicKey = ""
		}, false},
		"a restored Secret with a forged JWT": {func(s *State, creds *keys.Credentials) {
			s.User.Status = v1beta1.NatsUserStatus{}
			*creds = sign(t, s, issue(signer), newKey(nkeys.PrefixByteAccount))
		}, false},
	} {
		s, creds := expiring(t)
		tc.change(s, &creds)
		s.RevokeOutdated()
		kept, journal := s.KeepsKey(creds), s.User.Status.ReplacedKeys
		if kept || len(journal) != 1 || (journal[0].ExpiredBy != nil) != tc.ends ||
			tc.ends && journal[0].ExpiredBy.Sub(journal[0].At.Time) < time.Hour {
			t.Errorf("%s: kept %t, journal %v", name, kept, journal)
		}
	}
}

func TestKeyOfAnExpiringUserIsNotRepeated(t *testing.T) {
	s, _ := expiring(t)
	first, _ := s.NextKey(keys.Signers{signer})
	if second, _ := s.NextKey(keys.Signers{signer}); first.Public == second.Public {
		t.Error("a key whose revocation was removed would be issued again")
	}
}
