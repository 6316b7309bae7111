package user

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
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
		if !s.KeepOrRevokeKey(creds) {
			t.Errorf("after %s: s.KeepOrRevokeKey(creds) = false, want true", age)
		}
		if (next.Token != creds.Token) != want {
			t.Errorf("after %s: next.Token = %q, want anything but %q: %t", age, next.Token, creds.Token, want)
		}
		if want && !claims.IsRenewal(s.User.Status.IssuedJWT, next.Token) {
			t.Errorf("after %s: claims.IsRenewal(...) = false, want true when want", age)
		}
	}
}

func TestRevocationEndsOnlyIfEveryJWTOfTheKeyExpires(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*State, *keys.Credentials)
		ends   bool
	}{
		"longer lifetime":  {change: func(s *State, _ *keys.Credentials) { s.User.Spec.JWTTTL = "2h" }, ends: true},
		"shorter lifetime": {change: func(s *State, _ *keys.Credentials) { s.User.Spec.JWTTTL = "1m" }, ends: true},
		"no lifetime":      {change: func(s *State, _ *keys.Credentials) { s.User.Spec.JWTTTL = "" }, ends: true},
		"expired":          {change: func(s *State, _ *keys.Credentials) { s.Now = s.Now.Add(time.Hour) }, ends: true},
		"a lifetime is added": {
			change: func(s *State, creds *keys.Credentials) {
				*creds = issue(signer)
				s.Record(creds.Key.Public, creds.Token, signer.Public)
			},
			ends: false,
		},
		"a supplied key": {
			change: func(s *State, creds *keys.Credentials) {
				s.User.Spec.PublicKey = creds.Key.Public
				s.Record(creds.Key.Public, creds.Token, signer.Public)
				s.User.Spec.PublicKey = ""
			},
			ends: false,
		},
		"a restored Secret with a forged JWT": {
			change: func(s *State, creds *keys.Credentials) {
				s.User.Status = v1beta1.NatsUserStatus{}
				*creds = sign(t, s, issue(signer), newKey(nkeys.PrefixByteAccount))
			},
			ends: false,
		},
	} {
		s, creds := expiring(t)
		tc.change(s, &creds)
		s.RevokeOutdated()
		kept := s.KeepOrRevokeKey(creds)

		journal := s.User.Status.ReplacedKeys
		if kept {
			t.Errorf("%s: kept = true, want false", name)
		}
		if len(journal) != 1 {
			t.Errorf("%s: len(journal) = %v, want 1: %+v", name, len(journal), journal)
			continue
		}
		if (journal[0].ExpiredBy != nil) != tc.ends {
			t.Errorf("%s: journal[0].ExpiredBy = %v, want a value: %t", name, journal[0].ExpiredBy, tc.ends)
			continue
		}
		if tc.ends && journal[0].ExpiredBy.Sub(journal[0].At.Time) < time.Hour {
			t.Errorf("%s: journal[0].ExpiredBy.Sub(journal[0].At.Time) = %v, want at least %v when tc.ends",
				name, journal[0].ExpiredBy.Sub(journal[0].At.Time), time.Hour)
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
		expires, lifetime := Validity(s.User)
		if kept {
			t.Error("kept = true, want false")
		}
		if expires != want {
			t.Errorf("expires = %v, want %v", expires, want)
		}
		if lifetime != time.Hour {
			t.Errorf("lifetime = %v, want %v", lifetime, time.Hour)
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
	key := newKey(nkeys.PrefixByteUser)
	other := issue(signer)
	forger := newKey(nkeys.PrefixByteAccount)
	secret := func(of spec, by keys.Key) keys.Credentials {
		wanted, _ := claims.User("u", key.Public, signer.Public, of)
		token, _ := claims.Sign(wanted, by, "")
		return keys.Credentials{Key: key, Token: token}
	}

	free := spec{}
	narrowed := spec{Preset: v1beta1.PresetReadonly}
	role := spec{Role: "app"}
	limited := spec{JWTTTL: "1h"}

	for name, tc := range map[string]struct {
		before, after spec
		secret        keys.Credentials
		journal       []v1beta1.RevokedKey
		revoked       bool
	}{
		"unchanged":           {before: role, after: role, secret: secret(role, signer), revoked: false},
		"widened":             {before: narrowed, after: free, secret: secret(narrowed, signer), revoked: false},
		"text without a seed": {before: free, after: role, secret: keys.Credentials{Token: "x"}, revoked: true},
		"an older Secret":     {before: free, after: narrowed, secret: other, revoked: true},
		"another key is pending": {
			before:  free,
			after:   role,
			secret:  keys.Credentials{},
			journal: []v1beta1.RevokedKey{{PublicKey: "other"}},
			revoked: true,
		},
		"forged without lifetime": {before: limited, after: free, secret: secret(free, forger), revoked: true},
		"earlier lifetime":        {before: free, after: limited, secret: secret(limited, signer), revoked: true},
		"earlier role":            {before: free, after: role, secret: secret(role, signer), revoked: true},
	} {
		s := newState(keys.Credentials{})
		s.User.Spec = tc.after
		s.User.Status.ReplacedKeys = tc.journal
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
