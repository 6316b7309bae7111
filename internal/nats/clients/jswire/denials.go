package jswire

import (
	"context"
	"sync"

	"github.com/nats-io/nats.go"
)

// A server reports a permission violation to the connection, and leaves the request unanswered.

// A request is one that waits for its reply.
type request struct {
	conn    *nats.Conn
	subject string
	deny    context.CancelCauseFunc
}

// waiting has each *request as a key.
var waiting sync.Map

// HandleError is a nats.ErrHandler that ends the requests which a server has denied. Conn.LastError has other errors.
func HandleError(conn *nats.Conn, _ *nats.Subscription, err error) {
	for key := range waiting.Range {
		if r := key.(*request); r.conn == conn && isPublishDenied(err, r.subject) {
			r.deny(err)
		}
	}
}

// untilDenied returns a context that also ends at the next permission violation for subject, with that as its cause.
// The caller must end ctx.
func untilDenied(ctx context.Context, conn *nats.Conn, subject string) context.Context {
	ctx, deny := context.WithCancelCause(ctx)
	r := &request{conn: conn, subject: subject, deny: deny}
	waiting.Store(r, nil)
	context.AfterFunc(ctx, func() { waiting.Delete(r) })
	return ctx
}
