package account

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func newKey(prefix nkeys.PrefixByte) keys.Key {
	key, err := keys.Generate(prefix)
	if err != nil {
		panic(err)
	}
	return key
}

var operator, accountSigner = newKey(nkeys.PrefixByteOperator), newKey(nkeys.PrefixByteAccount)

// newState returns an account that is signed, and has JetStream.
func newState(t *testing.T, name string) *State {
	t.Helper()
	object := &v1beta1.NatsAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name}}
	object.Status.PublicKey = newKey(nkeys.PrefixByteAccount).Public
	s := &State{Account: refs.View(object), MaxSize: revocation.MaxJWT}
	signed := jwt.NewAccountClaims(object.Status.PublicKey)
	signed.Limits.DiskStorage = jwt.NoLimit
	signed.SigningKeys.Add(accountSigner.Public)
	token, err := signed.Encode(operator.Pair)
	if err != nil {
		t.Fatal(err)
	}
	s.SetJWT(token)
	return s
}

func (s *State) with(conditionType string, status metav1.ConditionStatus, reason string) {
	s.Status.Conditions = append(s.Status.Conditions,
		metav1.Condition{Type: conditionType, Status: status, Reason: reason})
}

func TestSignOrdersJWTs(t *testing.T) {
	issued := func(offset int64) func(*State) {
		return func(s *State) {
			s.Others = []*jwt.AccountClaims{{ClaimsData: jwt.ClaimsData{IssuedAt: s.Current.IssuedAt + offset}}}
		}
	}
	for name, tc := range map[string]struct {
		change func(*State)
		want   string
	}{
		"up to date":            {change: func(*State) {}, want: "reused"},
		"a server is behind":    {change: issued(-5), want: "reused"},
		"a server is far ahead": {change: issued(3600), want: v1beta1.ReasonPending},
		"the lifetime changed": {
			change: func(s *State) {
				s.Spec.JWTTTL = new(intstr.FromString("1h"))
				s.Current.IssuedAt = 1
			},
			want: "new",
		},
		"the content changed": {
			change: func(s *State) {
				s.Current.Name = "x"
				s.Current.IssuedAt = 1
			},
			want: "new",
		},
		"an invalid lifetime": {
			change: func(s *State) { s.Spec.JWTTTL = new(intstr.FromString("2d")) }, want: v1beta1.ReasonInvalidJWT,
		},
	} {
		s := newState(t, "a")
		tc.change(s)
		token, err := s.Sign(new(*s.Current), operator, true, time.Now())
		got := map[bool]string{true: "reused", false: "new"}[token == s.JWT]
		if err != nil {
			got = resource.ReasonOf(err)
		}

		if got != tc.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, tc.want)
		}
	}
}

func TestChooseSignerKeepsATrustedJWT(t *testing.T) {
	s := newState(t, "a")
	next := newKey(nkeys.PrefixByteOperator)
	old := []string{operator.Public}
	for name, tc := range map[string]struct {
		accepted, listed []string
		want             string
	}{
		"the replacement is trusted":     {accepted: []string{next.Public}, listed: old, want: ""},
		"the replacement is not trusted": {accepted: old, listed: old, want: v1beta1.ReasonKeysPending},
		"the old JWT is invalid anyway":  {accepted: nil, want: ""},
	} {
		if _, err := s.ChooseSigner(keys.Signers{next}, tc.accepted, tc.listed); resource.ReasonOf(err) != tc.want {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestOnlyARevocationShrinksTheJWT(t *testing.T) {
	request := []revocation.Request{{RevokedKey: v1beta1.RevokedKey{PublicKey: "new", At: metav1.Unix(1, 0)}}}
	for name, tc := range map[string]struct {
		requests                   []revocation.Request
		size                       int
		revocations, exports, lost int
	}{
		"everything fits":      {requests: request, size: 1 << 20, revocations: 101, exports: 1, lost: 0},
		"nothing is pending":   {requests: nil, size: 2 << 10, revocations: 100, exports: 1, lost: 0},
		"the list is too long": {requests: request, size: 8 << 10, revocations: 1, exports: 1, lost: 1},
		"even the claims are":  {requests: request, size: 2 << 10, revocations: 1, exports: 0, lost: 2},
		"an import is dropped": {requests: nil, size: 8 << 10, revocations: 1, exports: 1, lost: 1},
	} {
		s := newState(t, "a")
		s.Requests = tc.requests
		s.MaxSize = tc.size
		for i := range 100 {
			s.Current.RevokeAt(fmt.Sprint(i), time.Unix(1, 0))
		}
		wanted := new(*s.Current)
		wanted.Exports.Add(&jwt.Export{Name: strings.Repeat("x", 2<<10)})
		if name == "an import is dropped" {
			s.Current.Imports.Add(&jwt.Import{Subject: "a"})
		}

		_, lost := s.Complete(wanted, time.Unix(2, 0))
		if len(wanted.Revocations) != tc.revocations {
			t.Errorf("%s: len(wanted.Revocations) = %v, want %v: %+v",
				name, len(wanted.Revocations), tc.revocations, wanted.Revocations)
		}
		if len(wanted.Exports) != tc.exports {
			t.Errorf("%s: len(wanted.Exports) = %v, want %v: %+v", name, len(wanted.Exports), tc.exports, wanted.Exports)
		}
		if len(lost) != tc.lost {
			t.Errorf("%s: len(lost) = %v, want %v: %v", name, len(lost), tc.lost, lost)
		}
	}
}

func TestRecover(t *testing.T) {
	foreign := func(s *State) {
		s.Others = []*jwt.AccountClaims{jwt.NewAccountClaims(s.Status.PublicKey)}
		s.Others[0].Description = "made with nsc"
	}
	lost := func(s *State) { s.Status.Distribution = &v1beta1.Distribution{} }

	for name, tc := range map[string]struct {
		change  func(*State)
		silent  bool
		dropped int
		want    string
	}{
		"a new account":           {change: func(*State) {}, silent: true},
		"lost, everyone responds": {change: lost},
		"lost, a silent server":   {change: lost, silent: true, want: v1beta1.ReasonRecoveringRevocations},
		"adoption drops a claim":  {change: foreign, want: v1beta1.ReasonTakeoverDropsClaims},
		"the user accepts that": {dropped: 1, change: func(s *State) {
			foreign(s)
			s.Spec.Takeover.DroppedClaims = v1beta1.DroppedClaimsAccept
		}},
	} {
		s := newState(t, "a")
		s.SetJWT("")
		tc.change(s)
		dropped, err := s.Recover(jwt.NewAccountClaims(s.Status.PublicKey), tc.silent)
		if resource.ReasonOf(err) != tc.want || len(dropped) != tc.dropped {
			t.Errorf("%s: got %v, %v", name, dropped, err)
		}
	}
}

func TestInvalidSystemAccountKeepsButGainsNoMonitoringExports(t *testing.T) {
	for name, tc := range map[string]struct {
		enabled *bool
		had     bool
		want    int
	}{
		"adopted":    {had: true, want: 2},
		"enabled":    {enabled: new(true), had: true, want: 2},
		"turned on":  {enabled: new(true)},
		"turned off": {enabled: new(false), had: true},
	} {
		object := &v1beta1.NatsSystemAccount{}
		object.Spec.MonitoringExports = tc.enabled
		s := &State{Account: refs.View(object), MaxSize: revocation.MaxJWT}
		s.Current = jwt.NewAccountClaims(newKey(nkeys.PrefixByteAccount).Public)
		s.Current.Exports = claims.MonitoringExports(&tc.had)

		if got := s.Retained(nil, nil).Exports; len(got) != tc.want {
			t.Errorf("%s: got %d exports, want %d", name, len(got), tc.want)
		}
	}
}

func TestUnknownStreamsBlockLikeExistingOnes(t *testing.T) {
	const remains, failed = v1beta1.ReasonJetStreamDataRemains, v1beta1.ReasonObservationFailed
	now := time.Now()
	silent := errors.New("no reply")
	one := []claims.Stream{{Name: "S"}}

	for name, tc := range map[string]struct {
		streams   []claims.Stream
		err       error
		ready     string
		pushedAgo time.Duration
		want      string
	}{
		"empty":                    {},
		"a stream":                 {streams: one, want: remains},
		"a stream and no reply":    {streams: one, err: silent, want: remains},
		"no reply":                 {err: silent, want: failed},
		"restored a moment ago":    {ready: failed, pushedAgo: loadTime - time.Second, want: failed},
		"restored long enough ago": {ready: failed, pushedAgo: loadTime},
	} {
		s := newState(t, "a")
		s.with(v1beta1.ConditionReady, metav1.ConditionFalse, tc.ready)
		s.Status.Distribution = &v1beta1.Distribution{LastPushTime: &metav1.Time{Time: now.Add(-tc.pushedAgo)}}
		list := func(bool) ([]claims.Stream, error) { return tc.streams, tc.err }
		for _, signed := range []*jwt.AccountClaims{s.Current, nil} {
			if err := s.CheckEmpty(signed, list, now); resource.ReasonOf(err) != tc.want {
				t.Errorf("%s: deletion: got %v", name, err)
			}
		}

		removed := jwt.NewAccountClaims("a")
		strict := new(*s.Current)
		strict.Limits.MaxBytesRequired = true
		if err := s.CheckEmpty(removed, list, now); err != nil {
			t.Errorf("%s: without JetStream: got %v", name, err)
		}

		for _, wanted := range []*jwt.AccountClaims{removed, strict} {
			err := s.RetainJetStream(wanted, list, now)
			retained := wanted.Limits.JetStreamLimits == s.Current.Limits.JetStreamLimits
			if resource.ReasonOf(err) != tc.want || retained != (tc.want != "") {
				t.Errorf("%s: limits: got %v, retained %t", name, err, retained)
			}
		}
	}
}

func TestRemoval(t *testing.T) {
	s := newState(t, "a")
	s.Current.IssuedAt = 1
	s.Current.Expires = 5
	if entry := s.Removal(false, time.Unix(1, 0)); entry.State != v1beta1.DeletedAccountDisabled || entry.Expires != nil {
		t.Errorf("an account that may have streams: %+v", entry)
	}
	if entry := s.Removal(true, time.Unix(1, 0)); entry.State != "" || entry.Expires.Unix() != 5 {
		t.Errorf("an empty account: %+v", entry)
	}

	s.with(v1beta1.ConditionRevocationsUnrecovered, metav1.ConditionTrue, "")
	if !s.OwnsServerAccount() {
		t.Error("a generated key must be removed")
	}

	s.Object.(*v1beta1.NatsAccount).Spec.PublicKey = s.Status.PublicKey
	if s.OwnsServerAccount() {
		t.Error("an incomplete adoption must leave the servers alone")
	}
}

func TestRemovalOutlivesEveryJWT(t *testing.T) {
	issued := func(at, expires int64) *jwt.AccountClaims {
		return &jwt.AccountClaims{ClaimsData: jwt.ClaimsData{IssuedAt: at, Expires: expires}}
	}
	// Each case signs a JWT at 10 that expires at 15, and deletes the account at 12. Zero means never.
	for name, tc := range map[string]struct {
		current  *jwt.AccountClaims
		others   []*jwt.AccountClaims
		removals []v1beta1.DeletedAccount
		want     int64
	}{
		"the same lifetime":         {current: issued(7, 12), want: 17},
		"a longer lifetime":         {current: issued(1, 101), want: 110},
		"no expiry":                 {current: issued(1, 0)},
		"adopted":                   {others: []*jwt.AccountClaims{issued(1, 500)}, want: 500},
		"another account's removal": {removals: []v1beta1.DeletedAccount{{PublicKey: "b"}}, want: 17},
		"recreated":                 {removals: []v1beta1.DeletedAccount{{Expires: new(metav1.Unix(300, 0))}}, want: 300},
		"recreated, no expiry":      {removals: []v1beta1.DeletedAccount{{}}},
	} {
		s := newState(t, "a")
		s.Current = tc.current
		s.Others = tc.others
		s.Status.PublicKey = ""
		s.KeepExpiry(issued(10, 15), tc.removals...)
		s.Current = issued(10, 15)
		s.Others = nil

		s.KeepExpiry(issued(10, 15))
		if got := s.Removal(true, time.Unix(12, 0)).Expires; (got == nil) != (tc.want == 0) ||
			got != nil && got.Unix() != tc.want {
			t.Errorf("%s: got %v, want %d", name, got, tc.want)
		}
	}

	s := newState(t, "a")
	s.Spec.JWTTTL = new(intstr.FromString("0s"))
	s.Current.IssuedAt = 1
	s.Current.Expires = 61
	wanted := new(*s.Current)

	now := time.Now()
	if _, err := s.Sign(wanted, operator, false, now); err != nil || wanted.Expires != now.Unix()+60 {
		t.Errorf("a JWT that may not be stored must keep the lifetime: %v, %d", err, wanted.Expires)
	}
}

func TestJWTThatWasNeverPushedDoesNotProveAnAccountEmpty(t *testing.T) {
	s := newState(t, "a")
	s.Current.Limits.DiskStorage = 0
	s.with(v1beta1.ConditionRevocationsUnrecovered, metav1.ConditionTrue, "")
	silent := func(bool) ([]claims.Stream, error) { return nil, errors.New("no reply") }
	if empty, err := s.CheckDeletion(silent, time.Now()); empty || err == nil {
		t.Error("the account counts as empty")
	}
}

func TestEmptyMQTTStreamsDoNotBlockADeletion(t *testing.T) {
	const remains, failed = v1beta1.ReasonJetStreamDataRemains, v1beta1.ReasonObservationFailed
	unused := claims.Stream{Name: "$MQTT_sess"}
	used := unused
	used.State.Messages = 1

	for name, tc := range map[string]struct {
		replicas []claims.Stream
		err      error
		want     string
	}{
		"no stream":                {},
		"no session":               {replicas: []claims.Stream{unused}},
		"a session on one replica": {replicas: []claims.Stream{unused, used}, want: remains},
		"another empty stream":     {replicas: []claims.Stream{unused, {Name: "S"}}, want: remains},
		"a silent server":          {replicas: []claims.Stream{unused}, err: errors.New("no reply"), want: failed},
	} {
		list := func(bool) ([]claims.Stream, error) { return tc.replicas, tc.err }
		empty, err := newState(t, "a").CheckDeletion(list, time.Now())
		if resource.ReasonOf(err) != tc.want || empty != (len(tc.replicas) == 0) {
			t.Errorf("%s: got %t, %v", name, empty, err)
		}
	}
}

func TestResolveImports(t *testing.T) {
	ref := func(name string) v1beta1.AccountReference {
		return v1beta1.AccountReference{
			Kind: v1beta1.KindNatsAccount, ObjectReference: natsv1beta1.ObjectReference{Name: name},
		}
	}

	// private lists one importer in the signed spec, and one in the present spec.
	private := func(signed, importer string) func(*State) {
		return func(e *State) {
			e.Spec.Exports[0].Access = v1beta1.AccessPrivate
			e.Spec.Exports[0].Importers = []v1beta1.AccountReference{ref(signed)}
			e.RecordPrivateExports()
			e.Current.Exports.Add(&jwt.Export{Name: "e", Subject: "e", Type: jwt.Stream, TokenReq: true})
			e.SetJWT(must.Get(e.Current.Encode(operator.Pair)))
			e.Spec.Exports[0].Importers = []v1beta1.AccountReference{ref(importer)}
		}
	}

	usable := keys.Signers{accountSigner}
	for name, tc := range map[string]struct {
		change  func(exporter *State)
		denial  error
		signers keys.Signers
		omitted string
		// adopted is true if the importer's JWT on the servers has the import.
		adopted bool
	}{
		"public":           {change: func(*State) {}},
		"private":          {change: private("a", "a"), signers: usable},
		"no seed":          {change: private("a", "a"), omitted: "no usable signing key"},
		"not listed":       {change: private("a", "other"), signers: usable, omitted: "does not list this account"},
		"not listed yet":   {change: private("other", "a"), signers: usable, omitted: "describe natsaccount b"},
		"adopted importer": {change: private("other", "a"), signers: usable, adopted: true},
		"export removed":   {change: func(e *State) { e.Spec.Exports = nil }, omitted: "no export with that name"},
		"invalid subject":  {change: func(e *State) { e.Spec.Exports[0].Subject = "a b" }, omitted: "spaces"},
		"another operator": {change: func(e *State) { e.Spec.OperatorRef.Name = "x" }, omitted: "another NatsOperator"},
		"unsigned":         {change: func(e *State) { e.Status.PublicKey = "" }, omitted: "not signed yet"},
		"no grant": {
			change: func(*State) {}, denial: resource.Waiting(v1beta1.ReasonReferenceNotPermitted, "no"), omitted: "b/e",
		},
	} {
		s := newState(t, "a")
		exporter := newState(t, "b")
		s.Spec.Imports = []v1beta1.Import{{AccountRef: ref("b"), Export: "e"}}
		exporter.Spec.Exports = []v1beta1.Export{{Name: "e", Subject: "e"}}
		tc.change(exporter)
		if tc.adopted {
			existing := jwt.NewAccountClaims(s.Status.PublicKey)
			existing.Imports = jwt.Imports{nil, {Account: exporter.Status.PublicKey, Subject: "e", Type: jwt.Stream}}
			s.Observe([]*jwt.AccountClaims{existing}, false /* hasCurrent */)
		}
		got := s.ResolveImports(Exporters{
			Get:     func(refs.ID) (refs.Account, error) { return exporter.Account, tc.denial },
			Signers: func(refs.Account) (keys.Signers, error) { return tc.signers, nil },
		})
		allowed := len(got.Allowed) == 1 && (got.Allowed[0].Token != "") == (tc.signers != nil)

		if allowed != (tc.omitted == "") {
			t.Errorf("%s: allowed = %t, want %t", name, allowed, tc.omitted == "")
		}
		if !strings.Contains(fmt.Sprint(got.Omitted), tc.omitted) {
			t.Errorf("%s: got.Omitted = %q, want it to contain %q", name, fmt.Sprint(got.Omitted), tc.omitted)
		}
		if got.Denied != (tc.denial != nil) {
			t.Errorf("%s: got.Denied = %t, want %t", name, got.Denied, tc.denial != nil)
		}
	}
}

func TestRecordPushIsQuietWhileAServerKeepsFailing(t *testing.T) {
	s := newState(t, "a")
	for i, step := range []struct {
		behind           []string
		needed, received bool
	}{
		{behind: []string{"a", "b"}, needed: true, received: false},
		{behind: []string{"b"}, needed: true, received: true},
		{behind: []string{"b"}, needed: true, received: false},
		{behind: nil, needed: true, received: true},
		{behind: nil, needed: false, received: false},
	} {
		got := s.RecordPush(2, step.behind, step.needed, time.Now())
		if got != step.received || (s.Status.Distribution == nil) != (i == 0) {
			t.Errorf("step %d: got %t, %+v", i, got, s.Status.Distribution)
		}
	}
}

func TestRetiringKeys(t *testing.T) {
	retiring := operator
	next := newKey(nkeys.PrefixByteOperator)
	retiring.Retiring = true
	system := newState(t, "sys")
	other := newState(t, "a")
	accounts := []refs.Account{other.Account}

	if got := UsingRetiringOperatorKeys(keys.Signers{operator}, system.Account, accounts); got != nil {
		t.Errorf("no rotation: %v", got)
	}
	if got := UsingRetiringOperatorKeys(keys.Signers{retiring, next}, system.Account, accounts); len(got) != 2 {
		t.Errorf("a rotation: %v", got)
	}

	status := v1beta1.NatsOperatorStatus{SigningKeys: []string{operator.Public}}
	status.SystemAccount.JWT = system.JWT
	if got := OperatorKeys(keys.Signers{next}, status); len(got) != 2 {
		t.Errorf("the signer of the system account must stay listed: %v", got)
	}

	users := []v1beta1.NatsUser{{Status: v1beta1.NatsUserStatus{Issuer: retiring.Public}}, {}}
	if got := UsingRetiringKeys(keys.Signers{retiring, next}, users, accounts); len(got) != 1 {
		t.Errorf("users: %v", got)
	}
}

func TestCheckHolder(t *testing.T) {
	since := new(metav1.Unix(100, 0))
	for name, tc := range map[string]struct {
		status    v1beta1.Ownership
		id        string
		issued    int64
		reclaim   string
		displaced bool
	}{
		"a new incarnation": {status: v1beta1.Ownership{}, id: "default", issued: 200, displaced: false},
		"a restored status": {
			status:    v1beta1.Ownership{UID: "old", Since: since},
			id:        "default",
			issued:    200,
			displaced: false,
		},
		"a server that was away": {
			status:    v1beta1.Ownership{UID: "own", Since: since},
			id:        "default",
			issued:    50,
			displaced: false,
		},
		"a copy": {
			status:    v1beta1.Ownership{UID: "own", Since: since},
			id:        "default",
			issued:    200,
			displaced: true,
		},
		"reclaimed": {
			status:    v1beta1.Ownership{UID: "own", Since: since},
			id:        "default",
			issued:    200,
			reclaim:   "other",
			displaced: false,
		},
		"reclaimed from a third": {
			status:    v1beta1.Ownership{UID: "own", Since: since},
			id:        "default",
			issued:    200,
			reclaim:   "third",
			displaced: true,
		},
		"another owner ID": {status: v1beta1.Ownership{}, id: "staging", issued: 50, displaced: true},
	} {
		s := newState(t, "a")
		stored := jwt.NewAccountClaims("key")
		s.Object.SetUID("own")
		s.Object.SetAnnotations(map[string]string{"holdfast.dev/reclaim": tc.reclaim})
		s.Status.Ownership = tc.status
		stored.IssuedAt = tc.issued
		stored.Tags = jwt.TagList{"managed-by:holdfast"}
		claims.Marker{ID: tc.id, Holder: "other"}.Set(stored)

		s.Observe([]*jwt.AccountClaims{stored}, false)
		for _, s.observed = range []bool{true, false} {
			if err := s.CheckHolder(); err != nil != tc.displaced {
				t.Errorf("%s, observed %t: got %v", name, s.observed, err)
			}
		}
	}
}

func TestTenantCannotFillTheDeletedAccounts(t *testing.T) {
	s := newState(t, "a")
	sibling := newState(t, "b")
	s.Spec.OperatorRef.Namespace = "platform"
	removals := []v1beta1.DeletedAccount{{PublicKey: "foreign", Namespace: "other"}}
	for i := range maxPerNamespace - 1 {
		removals = append(removals, v1beta1.DeletedAccount{PublicKey: fmt.Sprint(i), Namespace: "ns"})
	}
	if err := s.CheckQuota("new", nil, removals); err != nil {
		t.Errorf("below the limit: %v", err)
	}

	siblings := []refs.Account{sibling.Account}
	if s.CheckQuota("new", siblings, removals) == nil || s.CheckQuota("7", siblings, removals) != nil {
		t.Error("at the limit, only a deleted account may return")
	}
}

func TestFailedReadNeitherEndsNorAddsAnImportByKey(t *testing.T) {
	s := newState(t, "importer")
	add := func() {
		s.Spec.Imports = append(s.Spec.Imports,
			v1beta1.Import{PublicKey: newKey(nkeys.PrefixByteAccount).Public, Type: "Stream", Subject: "geo"})
	}
	const (
		managedExporter   = true
		unmanagedExporter = false
	)
	resolve := func(managed bool, err error) Imports {
		return s.ResolveImports(Exporters{IsManaged: func(string) (bool, error) { return managed, err }})
	}
	add()
	s.Current.Imports = resolve(unmanagedExporter, nil).Allowed
	add()

	for _, managed := range []bool{false, true} {
		got := resolve(managed, errors.New("timeout"))
		// Expect only the signed one and a problem.
		if len(got.Allowed) != 1 {
			t.Errorf("len(got.Allowed) = %v, want 1: %+v", len(got.Allowed), got.Allowed)
			continue
		}
		if got.Allowed[0].Account != s.Spec.Imports[0].PublicKey {
			t.Errorf("got.Allowed[0].Account = %q, want %q", got.Allowed[0].Account, s.Spec.Imports[0].PublicKey)
		}
		if got.Omitted == nil {
			t.Error("got.Omitted = nil, want an error")
		}
	}

	if got := resolve(managedExporter, nil); len(got.Allowed) > 0 {
		t.Errorf("got %d imports from managed accounts", len(got.Allowed))
	}
}

func TestMistypedImportByKeyKeepsThePreviousOne(t *testing.T) {
	s := newState(t, "importer")
	s.Spec.Imports = []v1beta1.Import{
		{PublicKey: newKey(nkeys.PrefixByteAccount).Public, Type: "Stream", Subject: "geo.>", LocalSubject: "map.>"},
	}
	exporters := Exporters{IsManaged: func(string) (bool, error) { return false, nil }}
	s.Current.Imports = s.ResolveImports(exporters).Allowed

	s.Spec.Imports[0].LocalSubject = "map. >"
	got := s.ResolveImports(exporters)
	if len(got.Allowed) != 1 || got.Allowed[0].LocalSubject != "map.>" {
		t.Errorf("got.Allowed = %+v, want the previous import", got.Allowed)
	}
	if got.Omitted == nil {
		t.Error("got.Omitted = nil, want an error")
	}
}
