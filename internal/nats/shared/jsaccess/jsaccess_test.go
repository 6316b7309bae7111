package jsaccess

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/onsi/gomega"
	"sigs.k8s.io/yaml"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/declaredaccess"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func accessOf(t *testing.T, fields string) *natsv1beta1.JetStreamAccess {
	t.Helper()
	access := &natsv1beta1.JetStreamAccess{}
	must.Succeed(t, yaml.UnmarshalStrict([]byte("{"+fields+"}"), access))
	return access
}

func TestInvalidAccessDeniesEverything(t *testing.T) {
	g := gomega.NewWithT(t)
	nothing := jwt.Permission{Deny: []string{">"}}
	for _, fields := range declaredaccess.Invalid {
		got, err := Extend(jwt.Permissions{}, accessOf(t, fields))

		g.Expect(err).To(gomega.HaveOccurred(), fields)
		g.Expect(got).To(gomega.Equal(jwt.Permissions{Pub: nothing, Sub: nothing}), fields)
	}
	g.Expect(Extend(jwt.Permissions{}, accessOf(t, declaredaccess.Unusual))).Error().NotTo(gomega.HaveOccurred())
}

func TestDenyAlsoAppliesInTheDomain(t *testing.T) {
	for denied, added := range map[string][]string{
		"orders.>":                  nil,
		"$JS.ACK.>":                 nil,
		"$JS.API.CONSUMER.DELETE.>": {"$JS.hub.API.CONSUMER.DELETE.>"},
		"$JS.*.STREAM.PURGE.*":      {"$JS.hub.API.STREAM.PURGE.*"},
		"$JS.>":                     {"$JS.hub.API.>"},
		"$KV.state.locked":          {"$JS.hub.API.$KV.state.locked"},
		"*.state.>":                 {"$JS.hub.API.$KV.state.>"},
	} {
		listed := jwt.Permissions{Pub: jwt.Permission{Deny: []string{denied}}}

		got := must.Return(Extend(listed, accessOf(t, "inboxPrefix: _INBOX, domain: hub")))(t)

		gomega.NewWithT(t).Expect(got.Pub.Deny).To(gomega.ConsistOf(append(added, denied)), denied)
	}
}

func TestReferenceListsEverySubject(t *testing.T) {
	page := string(must.Return(os.ReadFile("../../../../docs/reference/nats-permissions.md"))(t))
	access := accessOf(t, `streams: [{name: S, consumers: [C]}, {name: S, createConsumers: true}],
		keyValueBuckets: [{name: B, access: ReadWrite}], objectStores: [{name: B, access: ReadWrite}]`)

	for _, subject := range subjectsOf(*access) {
		// The page describes buckets by their stream, and every consumer by the named one.
		general := strings.NewReplacer("KV_B", "S", "OBJ_B", "S").Replace(subject)
		forms := []string{subject, general, strings.Replace(general, ".S.*", ".S.C", 1)}
		listed := func(form string) bool { return strings.Contains(page, "`"+form+"`") }
		if !slices.ContainsFunc(forms, listed) {
			t.Errorf("the reference does not list %s", subject)
		}
	}
}
