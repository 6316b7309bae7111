package revocation

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

func revoked(key string, at int64) v1beta1.RevokedKey {
	return v1beta1.RevokedKey{PublicKey: key, At: metav1.Unix(at, 0)}
}

func entry(at int64, issuers ...string) []v1beta1.Revocation {
	return []v1beta1.Revocation{{RevokedKey: revoked("u", at), Issuers: issuers}}
}

func signed(at int64, signingKeys ...string) []*jwt.AccountClaims {
	token := jwt.NewAccountClaims("id")
	token.SigningKeys.Add(signingKeys...)
	token.RevokeAt("u", time.Unix(at, 0))
	return []*jwt.AccountClaims{token}
}

func TestMerge(t *testing.T) {
	a := []string{"a"}
	b := []string{"b"}
	request := []Request{{RevokedKey: revoked("u", 7)}}
	external := []Request{{RevokedKey: revoked("u", 7), External: true}}

	for name, tc := range map[string]struct {
		in   Sources
		want []v1beta1.Revocation
	}{
		"request":            {in: Sources{Requests: request, SigningKeys: a}, want: entry(7, "a")},
		"JWT lost":           {in: Sources{Recorded: entry(5, "a"), SigningKeys: a}, want: entry(5, "a")},
		"record lost":        {in: Sources{JWTs: signed(5, "a"), SigningKeys: a}, want: entry(5, "a")},
		"JWT adds no issuer": {in: Sources{Recorded: entry(5, "a"), JWTs: signed(5, "a", "b")}, want: entry(5, "a")},
		"time never moves back": {
			in:   Sources{Recorded: entry(9, "a"), JWTs: signed(5, "a"), Requests: request},
			want: entry(9, "a"),
		},
		"later revocation": {in: Sources{Recorded: entry(5, "a"), JWTs: signed(6, "b")}, want: entry(6, "a", "b")},
		"one issuer left":  {in: Sources{Recorded: entry(5, "a", "b"), SigningKeys: b}, want: entry(5, "a", "b")},
		"no issuer left": {
			in:   Sources{Recorded: entry(5, "a"), JWTs: signed(5, "a", "b"), SigningKeys: b},
			want: nil,
		},
		"request in rotation": {
			in:   Sources{Recorded: entry(7, "a"), Requests: request, SigningKeys: b},
			want: entry(7, "b"),
		},
		"keys unknown":     {in: Sources{Recorded: entry(5, "a"), Requests: request}, want: entry(7)},
		"keys known again": {in: Sources{Recorded: entry(7), SigningKeys: b}, want: entry(7, "b")},
		"adopted, recovered": {
			in:   Sources{Adopted: true, JWTs: signed(5, "a"), SigningKeys: b},
			want: entry(5, "a", "id"),
		},
		"adopted, external key": {
			in:   Sources{Adopted: true, Requests: external, SigningKeys: a},
			want: entry(7, "a", "id"),
		},
		"adopted, generated key":  {in: Sources{Adopted: true, Requests: request, SigningKeys: a}, want: entry(7, "a")},
		"generated, external key": {in: Sources{Requests: external, SigningKeys: a}, want: entry(7, "a")},
	} {
		tc.in.Identity = "id"
		if got := Merge(tc.in); fmt.Sprint(got) != fmt.Sprint(tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestRevocationSurvivesAnUnknownIdentity(t *testing.T) {
	recorded := Merge(Sources{Adopted: true, Requests: []Request{{RevokedKey: revoked("u", 7), External: true}}})
	got := Merge(Sources{Adopted: true, Recorded: recorded, Identity: "id", SigningKeys: []string{"a"}})
	if want := entry(7, "a", "id"); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFullListIsReplacedByAWildcard(t *testing.T) {
	list := func(count int, issuers ...string) []v1beta1.Revocation {
		in := Sources{SigningKeys: issuers}
		for i := range count {
			in.Requests = append(in.Requests, Request{RevokedKey: revoked(strconv.Itoa(i), 1)})
		}
		return Merge(in)
	}

	many := strings.Split("a b c d e f g h i j k l m n o p", " ")
	all := func(issuers ...string) []v1beta1.Revocation {
		return []v1beta1.Revocation{{RevokedKey: revoked(jwt.All, 5), Issuers: issuers}}
	}

	for name, tc := range map[string]struct {
		in       []v1beta1.Revocation
		capacity int
		want     []v1beta1.Revocation
	}{
		"exactly full":         {in: list(Limit, "a"), capacity: Limit, want: list(Limit, "a")},
		"one too many":         {in: list(Limit+1, "a"), capacity: Limit, want: all("a")},
		"too large for etcd":   {in: list(1000, many...), capacity: Limit, want: all(many...)},
		"issuers are combined": {in: append(list(2, "a"), entry(5, "b")...), capacity: 2, want: all("a", "b")},
		"an unknown issuer":    {in: append(list(2, "a"), entry(5)...), capacity: 2, want: all()},
		"a later time stays": {
			in:       append(list(2, "a"), entry(6, "b")...),
			capacity: 2,
			want:     append(all("a"), entry(6, "b")...),
		},
		"unless it is too big": {in: append(list(2, "a"), entry(6, "b")...), capacity: 1, want: all("a")},
		"nothing to revoke":    {in: nil, capacity: -1, want: nil},
	} {
		got, compacted := Compact(tc.in, tc.capacity, time.Unix(5, 0))
		if fmt.Sprint(got) != fmt.Sprint(tc.want) || compacted != (len(tc.in) != len(tc.want)) {
			t.Errorf("%s: got %.200s, %t", name, fmt.Sprint(got), compacted)
		}
	}

	if got := Merge(Sources{Recorded: all("a"), JWTs: signed(5, "b")}); fmt.Sprint(got) != fmt.Sprint(all("a", "b")) {
		t.Errorf("an older JWT brought back %v", got)
	}
}

func TestAJWTAtItsCapacityFits(t *testing.T) {
	account := jwt.NewAccountClaims(newKey(t, nkeys.PrefixByteAccount).Public)
	const size = 64 << 10
	for range Capacity(account, size) {
		account.Revoke(newKey(t, nkeys.PrefixByteUser).Public)
	}
	account.Expires = time.Now().Unix()

	token, err := account.Encode(newKey(t, nkeys.PrefixByteOperator).Pair)
	if err != nil {
		t.Fatalf("err = %v, want nil", err)
	}
	if len(token) > size {
		t.Errorf("len(token) = %v, want at most %v: %q", len(token), size, token)
	}
	if len(token) < size*9/10 {
		t.Errorf("len(token) = %v, want at least %v: %q", len(token), size*9/10, token)
	}
}

func newKey(t *testing.T, prefix nkeys.PrefixByte) keys.Key {
	t.Helper()
	key, err := keys.Generate(prefix)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestDue(t *testing.T) {
	key := newKey(t, nkeys.PrefixByteUser).Public
	other := newKey(t, nkeys.PrefixByteUser).Public
	token, err := jwt.NewUserClaims(key).Encode(newKey(t, nkeys.PrefixByteAccount).Pair)
	if err != nil {
		t.Fatal(err)
	}
	issued := claims.Header(token).IssuedAt
	now := issued + 9
	type (
		spec   = v1beta1.NatsUserSpec
		status = v1beta1.NatsUserStatus
	)
	generated := status{PublicKey: key, IssuedJWT: token}
	external := status{PublicKey: key, JWT: token}
	journalled := generated
	journalled.ReplacedKeys = []v1beta1.RevokedKey{revoked(key, issued+1)}

	allow := func(subject string) *v1beta1.Permissions {
		return &v1beta1.Permissions{Publish: &v1beta1.SubjectPermission{Allow: []string{subject}}}
	}
	partlyInvalid := allow("a b")
	partlyInvalid.Subscribe = &v1beta1.SubjectPermission{Allow: []string{"a"}}

	for name, tc := range map[string]struct {
		spec             spec
		status           status
		denied, deleting bool
		recorded         jwt.RevocationList
		// want is the time of the revocation, or zero.
		want int64
	}{
		"unchanged":              {status: generated},
		"external, unchanged":    {spec: spec{PublicKey: key}, status: external},
		"takes over its own key": {spec: spec{PublicKey: key}, status: generated},
		"denied":                 {status: generated, denied: true, want: now},
		"denied, never signed":   {spec: spec{PublicKey: key}, denied: true},
		"deleted":                {status: generated, deleting: true, want: now},
		"already journalled":     {status: journalled, deleting: true, want: issued + 1},
		"already revoked":        {status: generated, denied: true, recorded: jwt.RevocationList{key: issued}},
		"revoked too early":      {status: external, denied: true, recorded: jwt.RevocationList{key: issued - 1}, want: now},
		"narrowed":               {spec: spec{Permissions: allow("a")}, status: generated, want: now},
		"narrowed and invalid":   {spec: spec{Permissions: partlyInvalid}, status: generated, want: now},
		"only invalid":           {spec: spec{Permissions: allow("a b")}, status: generated},
		"external, narrowed":     {spec: spec{PublicKey: key, Permissions: allow("a")}, status: external, want: issued},
		"JWT not recorded yet":   {spec: spec{Permissions: allow("a")}, status: status{PublicKey: key}},
		"another key":            {spec: spec{PublicKey: other}, status: external, want: now},
		"a malformed key":        {spec: spec{PublicKey: "U"}, status: generated, want: now},
		"key removed":            {status: external, want: now},
	} {
		user := &v1beta1.NatsUser{ObjectMeta: metav1.ObjectMeta{Generation: 1}, Spec: tc.spec, Status: tc.status}
		if tc.deleting {
			user.DeletionTimestamp = new(metav1.Now())
		}

		got := Due(user, tc.denied, tc.recorded, time.Unix(now, 0))
		if len(got) != int(min(tc.want, 1)) || len(got) == 1 && got[0].RevokedKey != revoked(key, tc.want) {
			t.Errorf("%s: got %v, want time %d", name, got, tc.want)
		}
	}
}

func TestJournalKeepsTheLatestTimePerKey(t *testing.T) {
	var got []v1beta1.RevokedKey
	for _, key := range []v1beta1.RevokedKey{revoked("u", 5), revoked("v", 1), revoked("u", 7), revoked("u", 6)} {
		got = Journal(got, key)
	}
	if want := []v1beta1.RevokedKey{revoked("u", 7), revoked("v", 1)}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDecide(t *testing.T) {
	pending := []v1beta1.RevokedKey{revoked("u", 5), revoked("v", 5)}
	both := jwt.RevocationList{"u": 5, "v": 6}
	for name, tc := range map[string]struct {
		account Account
		want    Phase
	}{
		"status lost":   {account: Account{}, want: Revoking},
		"only recorded": {account: Account{Recorded: both, Distributed: true}, want: Revoking},
		"one key missing": {
			account: Account{Signed: jwt.RevocationList{"u": 5}, Distributed: true},
			want:    Revoking,
		},
		"revoked too early": {
			account: Account{Signed: jwt.RevocationList{"u": 5, "v": 4}, Distributed: true},
			want:    Revoking,
		},
		"server behind":             {account: Account{Signed: both}, want: Distributing},
		"distributed":               {account: Account{Signed: both, Distributed: true}, want: Kicking},
		"no connection, not signed": {account: Account{NoSystemConnection: true}, want: Revoking},
		"no connection, signed":     {account: Account{NoSystemConnection: true, Signed: both}, want: Done},
		"unsigned, not recorded":    {account: Account{Unsigned: true}, want: Revoking},
		"unsigned, recorded":        {account: Account{Unsigned: true, Recorded: both}, want: Done},
		"system account deleted":    {account: Account{Gone: true, OnServers: true}, want: Abandoned},
		"connection deleted": {
			account: Account{NoSystemConnection: true, Signed: both, OnServers: true},
			want:    Abandoned,
		},
		"operator deleted": {account: Account{OperatorGone: true, OnServers: true}, want: Revoking},
		"operator deleted, recorded": {
			account: Account{OperatorGone: true, OnServers: true, Recorded: both},
			want:    Abandoned,
		},
		"account deleted": {account: Account{Gone: true}, want: Done},
	} {
		if got := Decide(tc.account, pending); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}

	if got := Decide(Account{}, nil); got != Done {
		t.Errorf("no keys: got %s, want Done", got)
	}
}
