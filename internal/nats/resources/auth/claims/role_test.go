package claims

import (
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// A difference after decoding would sign and push the JWT again in every reconcile.
func TestScopedClaimsSurviveDecoding(t *testing.T) {
	identity, _ := keys.Generate(nkeys.PrefixByteAccount)
	signer, _ := keys.Generate(nkeys.PrefixByteAccount)
	key, _ := keys.Generate(nkeys.PrefixByteUser)

	set := keys.Set{Identity: identity, Signers: keys.Signers{signer}}
	account, err := Account("a", v1beta1.NatsAccountSpec{Roles: []v1beta1.Role{{Name: "empty"}, {
		Name: "app", ConnectionTypes: []v1beta1.ConnectionType{"STANDARD"},
		Permissions: &v1beta1.Permissions{Publish: &v1beta1.SubjectPermission{Allow: []string{"a.{{name()}}"}}},
	}}}, set, nil)
	if err != nil {
		t.Fatal(err)
	}
	user, _ := User("u", key.Public, identity.Public, v1beta1.NatsUserSpec{Role: "app", JWTTTL: "1h"})

	for _, wanted := range []jwt.Claims{account, user, Retain(account, nil, set.Signers)} {
		token, err := Sign(wanted, signer, "")
		if err != nil {
			t.Fatal(err)
		}
		if decoded, err := jwt.Decode(token); err != nil || content(decoded) != content(wanted) {
			t.Errorf("signed %v, decoded %v, %v", wanted, decoded, err)
		}
	}
}

func TestRolesCannotMixTemplatesAndQueueGroups(t *testing.T) {
	for name, tc := range map[string]struct {
		allow, deny []string
		valid       bool
	}{
		"in one entry":      {allow: []string{"jobs.{{name()}} workers"}},
		"in the allow list": {allow: []string{"a.{{name()}}", "jobs workers"}},
		"in the deny list":  {deny: []string{"a.{{name()}}", "jobs workers"}},
		"in separate lists": {allow: []string{"a.{{name()}}"}, deny: []string{"jobs workers"}, valid: true},
	} {
		permissions := &v1beta1.Permissions{Subscribe: &v1beta1.SubjectPermission{Allow: tc.allow, Deny: tc.deny}}
		_, err := buildRoles([]v1beta1.Role{{Name: "app", Permissions: permissions}})
		if succeeded := err == nil; succeeded != tc.valid {
			t.Errorf("%s: buildRoles() error = %v, want success: %t", name, err, tc.valid)
		}
	}
}

func TestUsersAndRolesRejectAWildcardAsAStream(t *testing.T) {
	g := gomega.NewWithT(t)
	key, _ := keys.Generate(nkeys.PrefixByteUser)
	permissions := &v1beta1.Permissions{JetStream: &natsv1beta1.JetStreamAccess{
		InboxPrefix: "_INBOX", Streams: []natsv1beta1.StreamAccess{{Name: "*"}},
	}}

	_, errUser := User("u", key.Public, "", v1beta1.NatsUserSpec{Permissions: permissions})
	_, errRole := buildRoles([]v1beta1.Role{{Name: "app", Permissions: permissions}})

	namesTheStream := gomega.MatchError(gomega.ContainSubstring(`permissions.jetstream is invalid: stream "*"`))
	g.Expect(errUser).To(namesTheStream)
	g.Expect(errRole).To(namesTheStream)
}
