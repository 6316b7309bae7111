package claims

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
)

func TestNarrowRole(t *testing.T) {
	type list = []string
	for name, c := range map[string]struct {
		old    jwt.Permission
		wanted v1beta1.SubjectPermission
		deny   bool
		want   jwt.Permission
	}{
		"widened": {
			old:    jwt.Permission{Allow: list{"a"}},
			wanted: v1beta1.SubjectPermission{Allow: list{"a", "b"}},
			want:   jwt.Permission{Allow: list{"a"}},
		},
		"narrowed and widened": {
			old:    jwt.Permission{Allow: list{"a.>", "b"}, Deny: list{"a.1"}},
			wanted: v1beta1.SubjectPermission{Allow: list{"a.*", "c"}, Deny: list{"a.2"}},
			want:   jwt.Permission{Allow: list{"a.*"}, Deny: list{"a.1", "a.2"}},
		},
		"first allow list": {
			wanted: v1beta1.SubjectPermission{Allow: list{"a"}},
			want:   jwt.Permission{Allow: list{"a"}},
		},
		"nothing in common": {
			old:    jwt.Permission{Allow: list{"a"}},
			wanted: v1beta1.SubjectPermission{Allow: list{"b"}},
			want:   denyAll(),
		},
		"overlapping patterns": {
			old:    jwt.Permission{Allow: list{"a.*"}},
			wanted: v1beta1.SubjectPermission{Allow: list{"*.b"}},
			want:   jwt.Permission{Allow: list{"a.b"}},
		},
		"unknown template": {
			wanted: v1beta1.SubjectPermission{Deny: list{"{{typo()}}", "a"}},
			want:   jwt.Permission{Deny: list{"a"}},
		},
		"invalid subject": {
			old:    jwt.Permission{Allow: list{"a", "b.c"}},
			wanted: v1beta1.SubjectPermission{Allow: list{"a", "b c"}},
			want:   jwt.Permission{Allow: list{"a", "b.c"}},
		},
		"no room": {wanted: v1beta1.SubjectPermission{Deny: list{"a"}}, deny: true, want: denyAll()},
	} {
		spec := v1beta1.Role{Permissions: &v1beta1.Permissions{Publish: &c.wanted}}
		old := jwt.UserPermissionLimits{Permissions: jwt.Permissions{Pub: c.old}}

		got := narrowRole(old, spec, c.deny)

		if diff := cmp.Diff(jwt.Permissions{Pub: c.want}, got.Permissions, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
		// Each reconcile starts from the last result, and must not sign another JWT.
		if diff := cmp.Diff(got, narrowRole(got, spec, c.deny)); diff != "" {
			t.Errorf("%s, repeated: (-first +second)\n%s", name, diff)
		}
	}
}

func TestRestrictExportsAndConnections(t *testing.T) {
	account := jwt.NewAccountClaims("A")
	account.Exports = jwt.Exports{{Subject: "kept", Type: jwt.Stream}, {Subject: "removed", Type: jwt.Stream}}
	account.Limits.LeafNodeConn = 1
	spec := v1beta1.NatsAccountSpec{
		Exports: []v1beta1.Export{{Subject: "kept", Access: v1beta1.AccessPrivate}, {Subject: "added"}},
		Limits:  &v1beta1.AccountLimits{Connections: new(int64(0))},
	}

	got := Restrict(account, spec, false /* denyRoles */)

	if diff := cmp.Diff(jwt.Exports{{Subject: "kept", Type: jwt.Stream, TokenReq: true}}, got.Exports); diff != "" {
		t.Errorf("exports: (-want +got)\n%s", diff)
	}
	if got.Limits.Conn != 0 {
		t.Errorf("connections = %d, want 0", got.Limits.Conn)
	}
	if got.Limits.LeafNodeConn != 1 {
		t.Errorf("leaf nodes = %d, want 1", got.Limits.LeafNodeConn)
	}
}

func TestInvalidSubjectRemovesNoExport(t *testing.T) {
	account := jwt.NewAccountClaims("A")
	account.Exports = jwt.Exports{
		{Name: "orders", Subject: "orders.>", Type: jwt.Stream}, {Name: "removed", Subject: "removed", Type: jwt.Stream},
	}
	for _, subject := range []string{"orders..>", "orders. >", "orders."} {
		spec := v1beta1.NatsAccountSpec{Exports: []v1beta1.Export{{Name: "orders", Subject: subject}}}

		got := Restrict(account, spec, false /* denyRoles */)

		if diff := cmp.Diff(account.Exports[:1], got.Exports); diff != "" {
			t.Errorf("exports with the subject %q: (-want +got)\n%s", subject, diff)
		}
	}
}

func TestAddedExportsNarrowNoOther(t *testing.T) {
	subjects := []string{">", "orders.>", "orders.*", "orders.created", "orders.eu.*", "orders.*.created", "*.eu.>"}
	for _, first := range subjects {
		for _, second := range subjects {
			account := jwt.NewAccountClaims("A")
			account.Exports = jwt.Exports{
				{Name: "first", Subject: jwt.Subject(first), Type: jwt.Stream},
				{Name: "second", Subject: jwt.Subject(second), Type: jwt.Stream},
			}
			var results jwt.ValidationResults
			account.Exports.Validate(&results)
			if !results.IsEmpty() {
				account.Exports = account.Exports[:1]
			}

			for _, added := range subjects {
				spec := v1beta1.NatsAccountSpec{Exports: []v1beta1.Export{
					{Name: "added", Subject: added, Access: v1beta1.AccessPrivate},
					{Name: "second", Subject: second},
					{Name: "first", Subject: first},
				}}

				got := Restrict(account, spec, false /* denyRoles */)

				if diff := cmp.Diff(account.Exports, got.Exports); diff != "" {
					t.Errorf("%s and %s, after adding %s: (-want +got)\n%s", first, second, added, diff)
				}
			}
		}
	}
}

func TestWiderPrivateExportClosesNoPublicPart(t *testing.T) {
	account := jwt.NewAccountClaims("A")
	account.Exports = jwt.Exports{{Name: "orders", Subject: "orders.>", Type: jwt.Stream}}
	spec := v1beta1.NatsAccountSpec{Exports: []v1beta1.Export{
		{Name: "all", Subject: "orders.>", Access: v1beta1.AccessPrivate}, {Name: "orders", Subject: "orders.public.>"},
	}}

	got := Restrict(account, spec, false /* denyRoles */)

	want := jwt.Exports{{Name: "orders", Subject: "orders.public.>", Type: jwt.Stream}}
	if diff := cmp.Diff(want, got.Exports); diff != "" {
		t.Errorf("exports: (-want +got)\n%s", diff)
	}
}
