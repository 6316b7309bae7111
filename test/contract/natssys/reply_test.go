//go:build integration

package natssys

import (
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// SECURITY.md says that no user is read-only. If this test fails, the server has closed that gap.
func TestReadonlyUserWritesThroughAReplySubject(t *testing.T) {
	t.Parallel()
	g := gomega.NewWithT(t)
	publish, _ := claims.Subjects(authv1beta1.PresetReadonly)
	settings := map[string]any{"authorization": map[string]any{"users": []map[string]any{
		{"user": "owner", "password": "owner"},
		{"user": "reader", "password": "reader", "permissions": map[string]any{"publish": publish}},
	}}}
	program := must.Return(realnats.Program())(t)
	server := must.Return(realnats.Make(program, t.TempDir(), 1, func(string) map[string]any { return settings }))(t)[0]
	must.Succeed(t, server.Start())
	t.Cleanup(func() { _ = server.Kill() })

	connect := func(user string) (conn *nats.Conn) {
		g.Eventually(func() (err error) {
			conn, err = nats.Connect(server.Client, nats.UserInfo(user, user))
			return err
		}).WithTimeout(timeout).Should(gomega.Succeed())
		t.Cleanup(conn.Close)
		return conn
	}
	js := must.Return(jetstream.New(connect("owner")))(t)
	bucket := must.Return(js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "cfg"}))(t)
	must.Return(bucket.PutString(t.Context(), "price", "10"))(t)

	must.Succeed(t, connect("reader").PublishRequest("$JS.API.STREAM.NAMES", "$KV.cfg.price", nil))

	g.Eventually(func() string { return string(must.Return(bucket.Get(t.Context(), "price"))(t).Value()) }).
		WithTimeout(timeout).Should(gomega.ContainSubstring("stream_names_response"))
}
