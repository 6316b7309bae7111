package user

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/record"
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
		if !s.KeepOrRevokeKey(creds) || (next.Token != creds.Token) != want ||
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
		kept, journal := s.KeepOrRevokeKey(creds), s.User.Status.ReplacedKeys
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

func TestExpiryIsReportedUntilThereIsANewJWT(t *testing.T) {
	s, creds := expiring(t)
	want := s.User.Status.ExpiresAt.Unix()
	s.Now = s.Now.Add(time.Hour)
	for range 2 { // the Secret cannot be written, and the revocation is removed in between
		kept := s.KeepOrRevokeKey(creds)
		if expires, lifetime := Validity(s.User); kept || expires != want || lifetime != time.Hour {
			t.Errorf("kept %t, expiry %d, lifetime %s; want the expiry %d", kept, expires, lifetime, want)
		}
		s.User.Status.ReplacedKeys = nil
	}
	creds = sign(t, s, keys.Credentials{Key: newKey(nkeys.PrefixByteUser)}, signer)
	s.Record(creds.Key.Public, creds.Token, signer.Public)
	if expires, _ := Validity(s.User); expires != want+3600 {
		t.Errorf("got the expiry %d for the new JWT, want %d", expires, want+3600)
	}
}

func TestRecreatedUserCannotKeepAKeyThatHadOtherAccess(t *testing.T) {
	type spec = v1beta1.NatsUserSpec
	key, other, forger := newKey(nkeys.PrefixByteUser), issue(signer), newKey(nkeys.PrefixByteAccount)
	secret := func(of spec, by keys.Key) keys.Credentials {
		wanted, _ := claims.User("u", key.Public, signer.Public, of)
		token, _ := claims.Sign(wanted, by, "")
		return keys.Credentials{Key: key, Token: token}
	}
	free, narrowed, role, limited := spec{}, spec{Preset: v1beta1.PresetReadonly}, spec{Role: "app"}, spec{JWTTTL: "1h"}
	for name, tc := range map[string]struct {
		before, after spec
		secret        keys.Credentials
		journal       []v1beta1.RevokedKey
		revoked       bool
	}{
		"unchanged":               {role, role, secret(role, signer), nil, false},
		"widened":                 {narrowed, free, secret(narrowed, signer), nil, false},
		"text without a seed":     {free, role, keys.Credentials{Token: "x"}, nil, true},
		"an older Secret":         {free, narrowed, other, nil, true},
		"another key is pending":  {free, role, keys.Credentials{}, []v1beta1.RevokedKey{{PublicKey: "other"}}, true},
		"forged without lifetime": {limited, free, secret(free, forger), nil, true},
		"earlier lifetime":        {free, limited, secret(limited, signer), nil, true},
		"earlier role":            {free, role, secret(role, signer), nil, true},
	} {
		s := newState(keys.Credentials{})
		s.User.Spec, s.User.Status.ReplacedKeys = tc.after, tc.journal
		s.Issued.Keys = map[string]record.Entry{
			key.Public: {Owner: record.UserOwner(s.User), Access: record.Access(tc.before), At: 1},
		}
		s.RevokeChanged(tc.secret)
		kept := s.KeepOrRevokeKey(tc.secret)
		if kept == tc.revoked || slices.Contains(s.journalled(), key.Public) != tc.revoked {
			t.Errorf("%s: kept %t, journal %v, want revoked=%t", name, kept, s.journalled(), tc.revoked)
		}
	}
}
