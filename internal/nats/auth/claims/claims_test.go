package claims

import (
	"encoding/json"
	"errors"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/onsi/gomega"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

func build(t *testing.T, text string) (*jwt.AccountClaims, error) {
	t.Helper()
	var spec v1beta1.NatsAccountSpec
	if err := yaml.UnmarshalStrict([]byte(text), &spec); err != nil {
		t.Fatal(err)
	}
	return Account("test", spec, keys.Set{Identity: keys.Key{Public: "id"}}, nil)
}

func TestEveryLimitIsSigned(t *testing.T) {
	g := gomega.NewWithT(t)
	got, err := build(t, `limits: {connections: 0, subscriptions: 2, payload: 4Gi, jetstream: {
  memoryStorage: 0, diskStorage: 1Ki, streams: 3, consumers: 4, maxAckPending: 5,
  memoryMaxStreamBytes: 6, diskMaxStreamBytes: 7, maxBytesRequired: true}}`)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(got.Limits.Conn).To(gomega.BeZero())
	g.Expect(got.Limits.NatsLimits).To(gomega.Equal(jwt.NatsLimits{Subs: 2, Data: -1, Payload: math.MaxInt32}))
	g.Expect(got.Limits.JetStreamLimits).To(gomega.Equal(jwt.JetStreamLimits{
		DiskStorage: 1024, Streams: 3, Consumer: 4, MaxAckPending: 5,
		MemoryMaxStreamBytes: 6, DiskMaxStreamBytes: 7, MaxBytesRequired: true,
	}))
}

func TestInvalidAccountsAreBlocked(t *testing.T) {
	for name, exports := range map[string]string{
		"duplicate name": "{name: a, type: Stream, subject: a}, {name: a, type: Stream, subject: b}",
		"overlap":        "{name: a, type: Stream, subject: a.b}, {name: b, type: Stream, subject: a.*}",
		"too large":      "{name: a, type: Stream, subject: " + strings.Repeat("a", maxSize) + "}",
	} {
		if _, err := build(t, "exports: ["+exports+"]"); resource.ReasonOf(err) != v1beta1.ReasonInvalidJWT {
			t.Errorf("%s: got %v, want InvalidJWT", name, err)
		}
	}
}

func TestDropped(t *testing.T) {
	const service = "exports: [{name: renamed, type: Service, subject: s}]"
	for _, tc := range []struct{ existing, spec, want string }{
		{`{"revocations":{"u":1},"limits":{"max_ack_pending":-1}}`, "", ""},
		{`{"limits":{"conn":5}}`, "limits: {connections: 9}", ""},
		{`{"limits":{"conn":5,"leaf":0}}`, "", "limits.conn, limits.leaf"},
		{`{"limits":{"disk_storage":-1}}`, "", "limits.disk_storage"},
		{`{"limits":{"disk_storage":-1}}`, "limits: {jetstream: {}}", ""},
		{`{"limits":{"tiered_limits":{"R3":{"streams":1}}}}`, "limits: {jetstream: {}}", "limits.tiered_limits.R3.streams"},
		{`{"signing_keys":["k"]}`, "", "signing_keys[k]"},
		{`{"signing_keys":[{"kind":"user_scope","key":"k"}]}`, "", "signing_keys[k], signing_keys[k].scope"},
		{`{"authorization":{"auth_users":["u"]}}`, "", "authorization.auth_users[u]"},
		{
			`{"mappings":{"a":[{"subject":"b","weight":9},{"subject":"c","cluster":"x"}]}}`,
			"mappings: [{source: a, destinations: [{subject: b}]}]",
			"mappings[a to b].weight, mappings[a to c], mappings[a to c].cluster",
		},
		{`{"default_permissions":{"pub":{"deny":["a"]}}}`, "", "default_permissions.pub.deny"},
		{`{"exports":[{"type":"service","subject":"s"}]}`, service, ""},
		{`{"exports":[{"type":"service","subject":"s","token_req":true}]}`, service, "exports[service s].token_req"},
		{`{"imports":[{"type":"stream","subject":"s","account":"A"}]}`, "", "imports[stream s from A]"},
		{`{"tags":["managed-by:holdfast"],"limits":{"conn":5}}`, "", ""},
	} {
		existing := jwt.NewAccountClaims("id")
		wanted, err := build(t, tc.spec)
		if err := errors.Join(err, json.Unmarshal([]byte(tc.existing), &existing.Account)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(Dropped(existing, wanted), ", "); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.existing, got, tc.want)
		}
	}
}

func TestNeedsRenewal(t *testing.T) {
	for _, tc := range []struct {
		expires, ttl, now int64
		want              bool
	}{
		{1100, 100, 1049, false}, {1100, 100, 1050, true}, {1099, 100, 1000, false}, {1100, 200, 1000, true},
		{1100, 0, 1000, true}, {0, 100, 1000, true}, {0, 0, 9000, false},
	} {
		header := jwt.ClaimsData{IssuedAt: 1000, Expires: tc.expires}
		if got := NeedsRenewal(header, time.Duration(tc.ttl)*time.Second, time.Unix(tc.now, 0)); got != tc.want {
			t.Errorf("%+v: got %t", tc, got)
		}
	}
}

func TestPresetsMatchTheReference(t *testing.T) {
	g := gomega.NewWithT(t)
	page, err := os.ReadFile("../../../../docs/reference/nats-permissions.md")
	g.Expect(err).NotTo(gomega.HaveOccurred())
	for preset, subjects := range presetSubjects {
		g.Expect(string(page)).To(gomega.ContainSubstring("| `%s` | `%s` | `%s.>` |", preset,
			strings.Join(subjects, "`, `"), inbox(preset)))
	}
	g.Expect(presetSubjects[v1beta1.PresetClusterController]).
		To(gomega.ContainElements(testjwt.ClusterController().Pub.Allow))
}
