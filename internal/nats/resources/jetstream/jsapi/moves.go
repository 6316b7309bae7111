package jsapi

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

// A Mover moves the leaders and replicas of one account.
type Mover struct {
	Transport jswire.Transport
	Account   string
	// System is true if Transport uses the system account, which reaches leaders through the jetstream-stepdown export.
	System bool
}

// StepDown requests that the server to becomes the leader of a stream or, if consumer is set, of that consumer.
func (m Mover) StepDown(ctx context.Context, stream, consumer, to string) error {
	account := ""
	if m.System {
		account = m.Account
	}
	subject, body := jswire.StepDown(account, stream, consumer, to)
	return m.Transport.Request(ctx, subject, body, &Info{})
}

// CanStepDown reports whether StepDown reaches the account. It probes with a name that no stream can have.
func (m Mover) CanStepDown(ctx context.Context) bool {
	return IsStreamNotFound(m.StepDown(ctx, "holdfast/probe", "", ""))
}

// MoveReplica starts to replace the replica on a server, and returns the NATS cluster that the stream moves to.
//
// An account's own request never leaves the cluster. The system account has only a request with which NATS moves all
// replicas to another cluster, if no other server of this one is eligible. That cluster's servers must have the tags.
func (m Mover) MoveReplica(ctx context.Context, stream, server, cluster string, tags []string) (string, error) {
	if !m.System {
		err := m.Transport.Request(ctx, "$JS.API.STREAM.PEER.EVACUATE."+stream, map[string]string{"peer": server}, &Info{})
		return cluster, err
	}
	out, err := m.request(ctx, "MOVE", stream, map[string]any{"server": server, "cluster": cluster, "tags": tags})
	if err != nil {
		return "", err
	}
	if desired := out.Cluster.Desired; desired != nil && desired.Name != "" {
		return desired.Name, nil
	}
	return cluster, nil
}

// MoveToTags starts to move a stream to servers that have both its own placement tags and the given ones.
func (m Mover) MoveToTags(ctx context.Context, stream string, tags []string) error {
	_, err := m.request(ctx, "MOVE", stream, map[string]any{"tags": tags})
	return err
}

// Cancel returns a moving stream to its original servers, and reports whether it was moving.
func (m Mover) Cancel(ctx context.Context, stream string) (bool, error) {
	_, err := m.request(ctx, "CANCEL_MOVE", stream, nil)
	if jswire.HasCode(err, jswire.CodeNoMoveToCancel, jswire.CodeStreamNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (m Mover) request(ctx context.Context, verb, stream string, body any) (out Info, err error) {
	err = m.Transport.Request(ctx, "$JS.API.ACCOUNT.STREAM."+verb+"."+m.Account+"."+stream, body, &out)
	return out, err
}
