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
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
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
		{existing: `{"revocations":{"u":1},"limits":{"max_ack_pending":-1}}`, want: ""},
		{existing: `{"limits":{"conn":5}}`, spec: "limits: {connections: 9}", want: ""},
		{existing: `{"limits":{"conn":5,"leaf":0}}`, want: "limits.conn, limits.leaf"},
		{existing: `{"limits":{"disk_storage":-1}}`, want: "limits.disk_storage"},
		{existing: `{"limits":{"disk_storage":-1}}`, spec: "limits: {jetstream: {}}", want: ""},
		{
			existing: `{"limits":{"tiered_limits":{"R3":{"streams":1}}}}`,
			spec:     "limits: {jetstream: {}}",
			want:     "limits.tiered_limits.R3.streams",
		},
		{existing: `{"signing_keys":["k"]}`, want: "signing_keys[k]"},
		{existing: `{"signing_keys":[{"kind":"user_scope","key":"k"}]}`, want: "signing_keys[k], signing_keys[k].scope"},
		{existing: `{"authorization":{"auth_users":["u"]}}`, want: "authorization.auth_users[u]"},
		{
			existing: `{"mappings":{"a":[{"subject":"b","weight":9},{"subject":"c","cluster":"x"}]}}`,
			spec:     "mappings: [{source: a, destinations: [{subject: b}]}]",
			want:     "mappings[a to b].weight, mappings[a to c], mappings[a to c].cluster",
		},
		{existing: `{"default_permissions":{"pub":{"deny":["a"]}}}`, want: "default_permissions.pub.deny"},
		{existing: `{"exports":[{"type":"service","subject":"s"}]}`, spec: service, want: ""},
		{
			existing: `{"exports":[{"type":"service","subject":"s","token_req":true}]}`,
			spec:     service,
			want:     "exports[service s].token_req",
		},
		{existing: `{"imports":[{"type":"stream","subject":"s","account":"A"}]}`, want: "imports[stream s from A]"},
		{existing: `{"tags":["managed-by:holdfast"],"limits":{"conn":5}}`, want: ""},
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
		{expires: 1100, ttl: 100, now: 1049, want: false},
		{expires: 1100, ttl: 100, now: 1050, want: true},
		{expires: 1099, ttl: 100, now: 1000, want: false},
		{expires: 1100, ttl: 200, now: 1000, want: true},
		{expires: 1100, ttl: 0, now: 1000, want: true},
		{expires: 0, ttl: 100, now: 1000, want: true},
		{expires: 0, ttl: 0, now: 9000, want: false},
	} {
		header := jwt.ClaimsData{IssuedAt: 1000, Expires: tc.expires}
		if got := NeedsRenewal(header, time.Duration(tc.ttl)*time.Second, time.Unix(tc.now, 0)); got != tc.want {
			t.Errorf("%+v: got %t", tc, got)
		}
	}
}

func TestPresetsMatchTheReference(t *testing.T) {
	g := gomega.NewWithT(t)
	page, err := os.ReadFile("../../../../../docs/reference/nats-permissions.md")
	g.Expect(err).NotTo(gomega.HaveOccurred())
	for preset, subjects := range presetSubjects {
		g.Expect(string(page)).To(gomega.ContainSubstring("| `%s` | `%s` | `%s.>` |", preset,
			strings.Join(subjects, "`, `"), inbox(preset)))
	}
	g.Expect(presetSubjects[v1beta1.PresetClusterController]).
		To(gomega.ContainElements(testjwt.ClusterController().Pub.Allow))
}
