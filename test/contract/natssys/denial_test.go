//go:build integration

package natssys

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// connectWithout returns a connection that may publish to every subject but one.
func (p peers) connectWithout(subject string) *nats.Conn {
	var permissions jwt.Permissions
	permissions.Pub.Deny.Add(subject)
	credentials := nats.UserCredentialBytes(p.operator.System.User("narrow", permissions))
	conn := must.Return(nats.Connect(p.servers[0].Client, credentials, nats.ErrorHandler(jswire.HandleError)))(p.T)
	p.Cleanup(conn.Close)
	return conn
}

func TestDeniedRequestEndsBeforeItsTimeout(t *testing.T) {
	g := gomega.NewWithT(t)
	send := jswire.Over(start(t, 1).connectWithout("$JS.API.INFO"))
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second) // less than the timeout of one request
	defer cancel()

	for range 2 {
		g.Expect(send(ctx, "$JS.API.INFO", nil)).Error().To(gomega.MatchError(nats.ErrPermissionViolation))
	}

	g.Expect(ctx.Err()).To(gomega.Succeed())
}

func TestDenialOfALongerSubjectIsNoRefusal(t *testing.T) {
	g := gomega.NewWithT(t)
	conn := start(t, 1).connectWithout("orders-old")
	must.Return(conn.SubscribeSync("orders"))(t) // it never replies
	send := jswire.Over(conn)
	g.Expect(send(t.Context(), "orders-old", nil)).Error().To(gomega.MatchError(nats.ErrPermissionViolation))
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()

	_, err := send(ctx, "orders", nil)

	g.Expect(err).To(gomega.MatchError(context.DeadlineExceeded))
	g.Expect(jswire.IsRefused(err)).To(gomega.BeFalse())
}
