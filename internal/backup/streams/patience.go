package streams

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

const (
	// restartPatience is how long a restore waits for a server that restarts, and for the election that follows.
	restartPatience = 3 * time.Minute
	pollInterval    = time.Second
	// firstTimeout is short, because servers drop requests during an election. It doubles up to requestTimeout.
	firstTimeout = 4 * time.Second
	// codeTemporarilyUnavailable is the error of a cluster that has no meta leader.
	codeTemporarilyUnavailable = 10008
)

// An unansweredError is the error of a request that no server has answered.
type unansweredError struct{ error }

func (e unansweredError) Unwrap() error { return e.error }

// isUnavailable reports whether an error is one that a starting or restarting server causes.
func isUnavailable(err error) bool {
	_, isUnanswered := errors.AsType[unansweredError](err)
	lacksPeer := jswire.HasCode(err, jswire.CodeNoPeers) && strings.Contains(err.Error(), "peer offline")
	return isUnanswered || lacksPeer || errors.Is(err, errNoLeader) || jswire.HasCode(err, jswire.CodeStreamOffline) ||
		failure.Status(err) == http.StatusServiceUnavailable
}

// isOutage is like isUnavailable, but leaves out the lasting refusals that share a status with it, such as for an
// account without JetStream.
func isOutage(err error) bool {
	_, isUnanswered := errors.AsType[unansweredError](err)
	return isUnanswered || jswire.HasCode(err, codeTemporarilyUnavailable) || jswire.HasCode(err, jswire.CodeStreamOffline)
}

// isUnreachable reports whether a connection has failed before a server could judge the login.
func isUnreachable(err error) bool {
	_, isNetwork := errors.AsType[net.Error](err)
	return isNetwork || errors.Is(err, nats.ErrNoServers) || errors.Is(err, io.EOF)
}

// patiently repeats an attempt while the servers are unavailable, for up to restartPatience.
func patiently(ctx context.Context, attempt func() error) error {
	deadline := time.Now().Add(restartPatience)
	err := attempt()
	if isUnavailable(err) {
		slog.Warn("Waiting for the servers", "error", err)
	}

	for isUnavailable(err) {
		if time.Now().After(deadline) || sleep.For(ctx, pollInterval) != nil {
			return failure.Final(err)
		}
		err = attempt()
	}
	return err
}

// awaitLeader is like describe, but outlasts the restart of a server.
func (c *Client) awaitLeader(ctx context.Context, stream string) (found *description, err error) {
	timeout := firstTimeout
	err = patiently(ctx, func() (err error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		timeout = min(2*timeout, requestTimeout)
		found, err = c.describeOnce(ctx, stream)
		if found != nil && found.isLeaderless() {
			return errNoLeader
		}
		return err
	})
	if errors.Is(err, errNoLeader) {
		return found, nil
	}
	return found, err
}
