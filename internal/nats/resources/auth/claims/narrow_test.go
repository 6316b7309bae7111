package claims

import (
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

func TestNarrows(t *testing.T) {
	g := gomega.NewWithT(t)
	signer, err := keys.Generate(nkeys.PrefixByteAccount)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	key, err := keys.Generate(nkeys.PrefixByteUser)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	user := func(fields string) *jwt.UserClaims {
		claims := jwt.NewUserClaims(key.Public)
		g.Expect(yaml.UnmarshalStrict([]byte("{"+fields+"}"), &claims.User)).To(gomega.Succeed())
		return claims
	}

	narrows := func(from, to string) bool {
		token, err := Sign(user(from), signer, "")
		g.Expect(err).NotTo(gomega.HaveOccurred())
		return Narrows(token, user(to))
	}
	for _, tc := range []struct {
		from, to          string
		forward, backward bool
	}{
		{from: "", to: "pub: {allow: ['>']}", forward: false, backward: false},
		{from: "pub: {allow: [a, b]}", to: "pub: {allow: [b, a]}", forward: false, backward: false},
		{from: "sub: {allow: [a q, b]}", to: "sub: {allow: [a q]}", forward: true, backward: false},
		{from: "", to: "pub: {allow: [a]}", forward: true, backward: false},
		{from: "", to: "sub: {deny: [a]}", forward: true, backward: false},
		{from: "pub: {allow: [a.>]}", to: "pub: {allow: [a.*]}", forward: true, backward: false},
		{from: "pub: {allow: [a.*.c]}", to: "pub: {allow: [a.b.c]}", forward: true, backward: false},
		{from: "pub: {deny: [a.b]}", to: "pub: {deny: [a.>]}", forward: true, backward: false},
		{from: "pub: {allow: [a]}", to: "pub: {allow: [a.>]}", forward: true, backward: true},
		{from: "sub: {allow: [a]}", to: "sub: {allow: [a, a q]}", forward: true, backward: true},
		{from: "", to: "allowed_connection_types: [MQTT]", forward: true, backward: false},
	} {
		g.Expect(narrows(tc.from, tc.to)).To(gomega.Equal(tc.forward), "%s to %s", tc.from, tc.to)
		g.Expect(narrows(tc.to, tc.from)).To(gomega.Equal(tc.backward), "%s to %s", tc.to, tc.from)
	}

	g.Expect(Narrows("malformed", user(""))).To(gomega.BeTrue())
}
