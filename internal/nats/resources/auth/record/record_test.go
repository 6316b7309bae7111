package record

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

var grace = Grace{Created: time.Unix(100, 0), Now: time.Unix(1000, 0), Period: time.Minute}

func TestReviewUsers(t *testing.T) {
	user := v1beta1.NatsUser{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "u"}}
	with := func(key string) []v1beta1.NatsUser {
		return []v1beta1.NatsUser{{ObjectMeta: user.ObjectMeta, Status: v1beta1.NatsUserStatus{PublicKey: key}}}
	}
	changed := with("")
	supplied := with("")
	changed[0].Spec.Preset = v1beta1.PresetAuthController
	supplied[0].Spec.PublicKey = "L"

	confining := refs.Account{Spec: v1beta1.NatsAccountSpec{RoleBindings: []v1beta1.RoleBinding{{Namespace: "ns"}}}}
	for name, tc := range map[string]struct {
		users         Users
		missingSince  int64
		kept, revoked bool
	}{
		"in use":             {users: Users{Items: with("K")}, missingSince: 0, kept: true, revoked: false},
		"the status is lost": {users: Users{Items: with("")}, missingSince: 900, kept: true, revoked: false},
		"the grant is not restored": {
			users:        Users{Items: with(""), Denied: map[string]bool{"ns": true}},
			missingSince: 990,
			kept:         true,
			revoked:      false,
		},
		"it never is": {
			users:        Users{Items: with(""), Denied: map[string]bool{"ns": true}},
			missingSince: 900,
			kept:         false,
			revoked:      true,
		},
		"confined to another role": {
			users:        Users{Items: with(""), Account: confining},
			missingSince: 900,
			kept:         false,
			revoked:      true,
		},
		"changed, and not signed":   {users: Users{Items: changed}, missingSince: 990, kept: true, revoked: false},
		"changed, and never signed": {users: Users{Items: changed}, missingSince: 900, kept: false, revoked: true},
		"supplies another key":      {users: Users{Items: supplied}, missingSince: 900, kept: false, revoked: true},
		"another key":               {users: Users{Items: with("L")}, missingSince: 0, kept: false, revoked: true},
		"a restored, revoked key": {
			users:        Users{Items: with("L"), Revoked: jwt.RevocationList{"L": 5}},
			missingSince: 0,
			kept:         true,
			revoked:      false,
		},
		"missing":                    {users: Users{}, missingSince: 990, kept: true, revoked: false},
		"missing for too long":       {users: Users{}, missingSince: 900, kept: false, revoked: true},
		"missing before the restore": {users: Users{}, missingSince: 50, kept: true, revoked: false},
		"already revoked": {
			users:        Users{Revoked: jwt.RevocationList{"K": 20}},
			missingSince: 0,
			kept:         false,
			revoked:      false,
		},
		"signed again since then": {
			users:        Users{Revoked: jwt.RevocationList{"K": 5, jwt.All: 20}},
			missingSince: 900,
			kept:         false,
			revoked:      true,
		},
	} {
		previous := map[string]Entry{
			"K": {Owner: UserOwner(&user), Access: Access(user.Spec), At: 10, MissingSince: tc.missingSince},
		}
		review, due := ReviewUsers(previous, tc.users, grace)
		if _, kept := review.Keys["K"]; kept != tc.kept || len(due) > 0 != tc.revoked {
			t.Errorf("%s: kept %t, revoked %v", name, kept, due)
		}
	}
}

func TestNewUsersDoNotDisplaceRecordedOnes(t *testing.T) {
	users := make([]v1beta1.NatsUser, MaxKeys+1)
	for i := range users {
		users[i].Name = fmt.Sprint(i)
		users[i].Status.PublicKey = fmt.Sprint(i)
	}

	review, _ := ReviewUsers(map[string]Entry{"victim": {Owner: "missing"}}, Users{Items: users}, grace)
	_, kept := review.Keys["victim"]
	if !kept {
		t.Fatal("kept = false, want true")
	}
	if len(review.Keys) != MaxKeys {
		t.Errorf("len(review.Keys) = %v, want %v: %+v", len(review.Keys), MaxKeys, review.Keys)
	}
	if review.Omitted != 2 {
		t.Errorf("review.Omitted = %v, want 2", review.Omitted)
	}
}

func TestReviewAccounts(t *testing.T) {
	object := &v1beta1.NatsAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}}
	denied := object.DeepCopy()
	missing := Entry{Owner: AccountOwner(object), Holder: "mine", MissingSince: 900}
	deleted := Entry{Removal: &v1beta1.DeletedAccount{PublicKey: "K"}}
	restored := Restore(nil, []v1beta1.DeletedAccount{*deleted.Removal})["K"]

	signed := func(holder string, at int64) *jwt.AccountClaims {
		account := jwt.NewAccountClaims("K")
		claims.Marker{ID: "default", Holder: holder}.Set(account)
		account.IssuedAt = at
		return account
	}

	for name, tc := range map[string]struct {
		entry    Entry
		items    []refs.Account
		stored   *jwt.AccountClaims
		complete bool
		want     string
	}{
		"not signed yet": {
			entry:    missing,
			items:    []refs.Account{refs.View(object)},
			complete: true,
			want:     "kept",
		},
		"not signed, without a grant": {
			entry:    missing,
			items:    []refs.Account{refs.View(denied)},
			complete: true,
			want:     "kept [Disabled]",
		},
		"missing": {
			entry:    missing,
			stored:   signed("mine", 500),
			complete: true,
			want:     "kept [Disabled]",
		},
		"recreated after the backup": {
			entry:    missing,
			stored:   signed("later", 50),
			complete: true,
			want:     "kept [Disabled]",
		},
		"taken by a copy":              {entry: missing, stored: signed("copy", 500), complete: true, want: ""},
		"removed from the status":      {entry: deleted, complete: true, want: ""},
		"restored":                     {entry: restored, complete: true, want: "kept []"},
		"restored, a server is silent": {entry: restored, complete: false, want: "kept"},
		"restored, but a server has it": {
			entry:    restored,
			stored:   signed("later", 50),
			complete: false,
			want:     "kept [Disabled]",
		},
	} {
		review, due := ReviewAccounts(map[string]Entry{"K": tc.entry}, Accounts{
			Items: tc.items, Lookup: func(string) (*jwt.AccountClaims, bool) { return tc.stored, tc.complete },
			IsDenied: func(view refs.Account) bool { return view.Object == denied },
		}, grace)
		got := strings.Repeat("kept", len(review.Keys))
		for _, removal := range due {
			got += fmt.Sprintf(" [%s]", removal.State)
		}

		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestOnlyARotationAfterTheRestoreClosesTheGap(t *testing.T) {
	g := gomega.NewWithT(t)
	backup := []string{"S1"}
	restored := []string{"S2"}
	gap := Record{SigningKeys: backup}.Restored("uid")
	for _, step := range [][2][]string{{nil, nil}, {nil, restored}, {restored, restored}, {{"S3"}, {"S2", "S3"}}} {
		gap = gap.AfterRotation(step[0], step[1])
		g.Expect(gap.Reason).To(gomega.Equal(v1beta1.ReasonRecordsRestored), "after %v", step)
	}

	g.Expect(gap.AfterRotation(nil, []string{"S3"})).To(gomega.BeZero())
}

func randomKey(prefix nkeys.PrefixByte) string {
	raw := make([]byte, 32)
	_, _ = rand.Read(raw)
	key, _ := nkeys.Encode(prefix, raw)
	return string(key)
}

func TestFullRecordsFitIntoASecret(t *testing.T) {
	g := gomega.NewWithT(t)
	account := Record{PublicKey: randomKey(nkeys.PrefixByteAccount), Keys: map[string]Entry{}}
	operator := Record{PublicKey: randomKey(nkeys.PrefixByteOperator), Keys: map[string]Entry{}}
	for i := range int64(MaxKeys) {
		hash := digest.Of(i)
		key := randomKey(nkeys.PrefixByteAccount)
		at := metav1.Unix(1e9+i*7919, 0)
		account.Keys[randomKey(nkeys.PrefixByteUser)] = Entry{Owner: hash[:32], Access: hash[32:44], At: at.Unix()}
		namespace := digest.Of(i % 512)[:63]
		operator.Keys[key] = Entry{
			Owner:   namespace + "/" + hash[:16],
			Removal: &v1beta1.DeletedAccount{PublicKey: key, Namespace: namespace, Expires: &at},
		}

		if i < revocation.Limit {
			account.Revocations = append(account.Revocations, v1beta1.Revocation{
				RevokedKey: v1beta1.RevokedKey{PublicKey: randomKey(nkeys.PrefixByteUser), At: at},
				Issuers:    []string{account.PublicKey},
			})
		}
	}

	for _, full := range []Record{account, operator} {
		content := encode(full)
		g.Expect(len(content)).To(gomega.BeNumerically("<", corev1.MaxSecretSize-1024))
		decoded, _, _ := decode(t.Context(), content)
		g.Expect(digest.Of(decoded)).To(gomega.Equal(digest.Of(full)))
	}
}

func TestDecodeDropsInvalidContent(t *testing.T) {
	g := gomega.NewWithT(t)
	valid := randomKey(nkeys.PrefixByteUser)
	decoded, _, _ := decode(t.Context(), encode(Record{
		Keys:        map[string]Entry{valid: {}, "text": {}},
		Revocations: []v1beta1.Revocation{{RevokedKey: v1beta1.RevokedKey{PublicKey: "text", At: metav1.Now()}}},
	}))

	g.Expect(slices.Collect(maps.Keys(decoded.Keys))).To(gomega.ConsistOf(valid))
	g.Expect(decoded.Revocations).To(gomega.BeEmpty())

	for _, content := range [][]byte{
		[]byte("text"), encode(Record{PublicKey: "text"}), encode(Record{Holder: strings.Repeat("x", maxDecoded)}),
	} {
		_, ok, _ := decode(t.Context(), content)
		g.Expect(ok).To(gomega.BeFalse())
	}
}

func TestDecodingStaysWithinTheBudget(t *testing.T) {
	var bomb bytes.Buffer
	writer := gzip.NewWriter(&bomb)
	_, _ = writer.Write([]byte(`{"revocations":[` + strings.Repeat("{},", 300_000) + `{}]}`))
	_ = writer.Close()
	if _, ok, err := decode(t.Context(), bomb.Bytes()); ok || err != nil {
		t.Errorf("a record of tiny items must count as malformed: got %t and %v", ok, err)
	}

	ctx, lease := memlimit.Open(t.Context())
	defer lease.Release()
	for size := 1 << 30; size > 0; size /= 2 {
		_ = lease.Add(size)
	}

	if _, _, err := decode(ctx, encode(Record{})); !errors.Is(err, memlimit.ErrExhausted) {
		t.Errorf("a full budget must not make a record absent: got %v", err)
	}
}
