package user

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

func newKey(prefix nkeys.PrefixByte) keys.Key {
	key, err := keys.Generate(prefix)
	if err != nil {
		panic(err)
	}
	return key
}

var signer = newKey(nkeys.PrefixByteAccount)

func issue(by keys.Key) keys.Credentials {
	key := newKey(nkeys.PrefixByteUser)
	token, err := jwt.NewUserClaims(key.Public).Encode(by.Pair)
	if err != nil {
		panic(err)
	}
	return keys.Credentials{Key: key, Token: token}
}

// newState returns a user that has recorded creds, in a signed account.
func newState(creds keys.Credentials) *State {
	s := &State{
		User: &v1beta1.NatsUser{}, Now: time.Now(), IsTaken: func(string) bool { return false },
		Discarded: func(_, _ string) {}, Account: refs.View(&v1beta1.NatsAccount{}), Claims: jwt.NewAccountClaims("a"),
	}
	s.Account.Status.SigningKeys = []string{signer.Public}
	s.Record(creds.Key.Public, creds.Token, signer.Public)
	return s
}

func (s *State) journalled() (list []string) {
	for _, key := range s.User.Status.ReplacedKeys {
		list = append(list, key.PublicKey)
	}
	return list
}

func narrow(s *State) { s.User.Spec.Preset = v1beta1.PresetReadonly }

func TestKeyIsReplacedAndRevoked(t *testing.T) {
	creds := issue(signer)
	key := creds.Key.Public
	issued := claims.Header(creds.Token).IssuedAt
	revokedAt := func(key string, at int64) func(*State) {
		return func(s *State) { s.Claims.RevokeAt(key, time.Unix(at, 0)) }
	}

	for name, tc := range map[string]struct {
		change        func(*State)
		secret        keys.Credentials
		keeps, revoke bool
	}{
		"unchanged": {change: func(*State) {}, secret: creds, keeps: true, revoke: false},
		"narrowed":  {change: narrow, secret: creds, keeps: false, revoke: true},
		"narrowed, status lost": {
			change: func(s *State) {
				narrow(s)
				s.Record("", "", "")
			},
			secret: creds,
			keeps:  false,
			revoke: true,
		},
		"Secret deleted": {change: func(*State) {}, secret: keys.Credentials{}, keeps: false, revoke: true},
		"JWT in the Secret lost": {
			change: func(*State) {},
			secret: keys.Credentials{Key: creds.Key},
			keeps:  false,
			revoke: true,
		},
		"revoked by the account":  {change: revokedAt(key, issued), secret: creds, keeps: false, revoke: false},
		"revoked before this JWT": {change: revokedAt(key, issued-1), secret: creds, keeps: false, revoke: true},
		"every user is revoked":   {change: revokedAt(jwt.All, issued), secret: creds, keeps: true, revoke: false},
		"another user has the key": {
			change: func(s *State) {
				narrow(s)
				s.IsTaken = func(string) bool { return true }
			},
			secret: keys.Credentials{},
			keeps:  false,
			revoke: false,
		},
	} {
		s := newState(creds)
		tc.change(s)
		s.RevokeOutdated()
		s.RevokeUnless(tc.secret.Key.Public)
		if keeps := s.KeepOrRevokeKey(tc.secret); keeps != tc.keeps || slices.Contains(s.journalled(), key) != tc.revoke {
			t.Errorf("%s: keeps the key: %t, journal: %v", name, keeps, s.journalled())
		}
	}
}

func TestRevokeAllNeedsEvidenceForAnUnrecordedKey(t *testing.T) {
	recorded := issue(signer)
	unrecorded := issue(signer)
	forged := issue(newKey(nkeys.PrefixByteAccount))
	for name, tc := range map[string]struct {
		secret  keys.Credentials
		granted bool
		want    int
	}{
		"no Secret":             {secret: keys.Credentials{}, granted: false, want: 1},
		"signed by the account": {secret: unrecorded, granted: false, want: 2},
		"forged":                {secret: forged, granted: false, want: 1},
		"forged, but granted":   {secret: forged, granted: true, want: 2},
		"the JWT of another user": {
			secret:  keys.Credentials{Key: forged.Key, Token: unrecorded.Token},
			granted: false,
			want:    1,
		},
	} {
		s := newState(recorded)
		s.Now = time.Unix(5, 0) // a clock that is behind must not let a JWT escape
		s.RevokeAll(tc.secret, tc.granted)
		if len(s.journalled()) != tc.want || !s.isRevoked(recorded.Key.Public, claims.Header(recorded.Token).IssuedAt) {
			t.Errorf("%s: got %v", name, s.User.Status.ReplacedKeys)
		}
	}
}

func TestUselessJWTTakesNoRoomInTheRevocationList(t *testing.T) {
	expired := issue(signer)
	revoked := issue(signer)
	old := claims.DecodeUser(expired.Token)
	old.Expires = 1

	expired.Token, _ = old.Encode(signer.Pair)
	for _, creds := range []keys.Credentials{expired, revoked} {
		s := newState(keys.Credentials{})
		if creds.Token == revoked.Token {
			s.Claims.Revoke(jwt.All)
		}

		s.RevokeAll(creds, false)
		if len(s.journalled()) > 0 {
			t.Errorf("got %v", s.journalled())
		}
	}
}

func TestSignWaitsUntilANewJWTWouldBeValid(t *testing.T) {
	creds := issue(signer)
	s := newState(creds)
	wanted := jwt.NewUserClaims(creds.Key.Public)
	if token, _, err := s.Sign(wanted, creds, keys.Signers{signer}); err != nil || token != creds.Token {
		t.Errorf("a correct JWT was replaced: %v", err)
	}

	s.Claims.RevokeAt(jwt.All, s.Now)
	if _, _, err := s.Sign(wanted, creds, keys.Signers{signer}); err == nil {
		t.Error("a revoked JWT was issued")
	}
}

func TestPhase(t *testing.T) {
	const system, plain = v1beta1.KindNatsSystemAccount, v1beta1.KindNatsAccount
	condition := func(conditionType string, status metav1.ConditionStatus, reason string) *metav1.Condition {
		return &metav1.Condition{Type: conditionType, Status: status, Reason: reason}
	}
	distributed := condition(v1beta1.ConditionDistributed, metav1.ConditionTrue, "")
	unconnected := condition(v1beta1.ConditionDistributed, metav1.ConditionFalse, v1beta1.ReasonNoSystemConnection)

	for name, tc := range map[string]struct {
		kind v1beta1.AccountKind
		// condition is nil if the account does not exist.
		condition         *metav1.Condition
		pushes, connected bool
		want              revocation.Phase
	}{
		"distributed": {
			kind:      plain,
			condition: distributed,
			pushes:    true,
			connected: true,
			want:      revocation.Kicking,
		},
		"connection deleted": {
			kind:      plain,
			condition: unconnected,
			pushes:    true,
			connected: false,
			want:      revocation.Abandoned,
		},
		"connection restored": {
			kind:      plain,
			condition: unconnected,
			pushes:    true,
			connected: true,
			want:      revocation.Distributing,
		},
		"account deleted":             {kind: plain, pushes: true, connected: true, want: revocation.Done},
		"system account deleted":      {kind: system, pushes: true, connected: false, want: revocation.Abandoned},
		"the controller never pushes": {kind: system, pushes: false, connected: false, want: revocation.Done},
		"operator deleted": {
			kind:      plain,
			condition: condition(v1beta1.ConditionReferencesResolved, metav1.ConditionFalse, v1beta1.ReasonReferenceNotFound),
			pushes:    true,
			connected: true,
			want:      revocation.Abandoned,
		},
	} {
		s := newState(issue(signer))
		s.User.Spec.AccountRef.Kind = tc.kind
		s.RevokeAll(keys.Credentials{}, true)
		status := s.Account.Status
		status.Revocations = []v1beta1.Revocation{{RevokedKey: s.User.Status.ReplacedKeys[0]}}
		status.JWTHash = digest.Of("")
		status.Distribution = &v1beta1.Distribution{}
		s.Claims.Revocations = revocation.List(status.Revocations)

		if tc.condition == nil {
			s.Account = refs.Account{}
		} else {
			status.Conditions = []metav1.Condition{*tc.condition}
		}
		if got := s.Phase(tc.pushes, tc.connected); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestRevokedKeyIsNeverIssuedAgain(t *testing.T) {
	s := newState(keys.Credentials{})
	seen := map[string]bool{}
	for _, revoke := range []func(key string){
		func(key string) { s.journal(key, s.Now) },
		func(key string) { s.Claims.Revoke(key) },
		func(string) {
			s.User.Status.ReplacedKeys = nil
			s.Claims.Revocations = jwt.RevocationList{jwt.All: 5}
		},
		func(string) { s.User.Namespace = "other" },
		func(string) {},
	} {
		key, err := s.NextKey(keys.Signers{signer})
		again, _ := s.NextKey(keys.Signers{signer})
		if err != nil {
			t.Fatalf("key %d: err = %v, want nil", len(seen), err)
		}
		if seen[key.Public] {
			t.Fatalf("key %d: seen[key.Public] = true, want false", len(seen))
		}
		if again.Public != key.Public {
			t.Fatalf("key %d: again.Public = %q, want %q", len(seen), again.Public, key.Public)
		}

		seen[key.Public] = true
		revoke(key.Public)
	}

	restored := issue(signer)
	s.Claims.Revoke(jwt.All)
	if s.KeepOrRevokeKey(restored) {
		t.Error("an unrecorded key with a revoked JWT was kept")
	}
}
