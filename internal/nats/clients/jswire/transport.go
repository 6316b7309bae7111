// Package jswire has what all clients of the JetStream API share: requests, error replies and their codes. The
// controllers, the backups and the system account client build on it.
package jswire

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

// requestTimeout exceeds the four seconds that a cluster waits for offline streams when it builds a list.
const requestTimeout = 10 * time.Second

// A Transport sends one request and returns the payload of the reply.
type Transport func(ctx context.Context, subject string, body []byte) ([]byte, error)

// Over returns a Transport that uses conn and explains missing replies. If conn has HandleError as its error handler, a
// denied request ends at once.
func Over(conn *nats.Conn) Transport {
	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		ctx, cancel := latency.WithTimeout(ctx, requestTimeout)
		defer cancel()
		ctx = untilDenied(ctx, conn, subject)

		reply, err := conn.RequestWithContext(ctx, subject, body)
		switch {
		case err == nil:
			return reply.Data, nil
		case isPublishDenied(context.Cause(ctx), subject):
			return nil, context.Cause(ctx)
		case errors.Is(err, nats.ErrNoResponders):
			return nil, fmt.Errorf("JetStream is disabled or unavailable in this account: %w", err)
		case errors.Is(err, nats.ErrMaxPayload):
			return nil, fmt.Errorf("%w: it has %d bytes, and the limit is %d: %w", errNotSent, len(body), conn.MaxPayload(), err)
		case IsInboxDenied(conn.LastError()):
			return nil, conn.LastError()
		}
		return nil, fmt.Errorf("no reply to %s: %w", subject, err)
	}
}

// InDomain returns a Transport that sends JetStream API requests to a domain. It returns t if domain is empty.
func (t Transport) InDomain(domain string) Transport {
	if domain == "" {
		return t
	}

	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		if rest, found := strings.CutPrefix(subject, "$JS.API."); found {
			subject = "$JS." + domain + ".API." + rest
		}
		reply, err := t(ctx, subject, body)
		if errors.Is(err, nats.ErrNoResponders) {
			err = fmt.Errorf("JetStream domain %s is unknown, disconnected or disabled for this account: %w",
				domain, nats.ErrNoResponders)
		}
		return reply, err
	}
}

var readOnly = regexp.MustCompile(`^\$SYS\.|^\$JS\.API\.INFO$|^\$JS\.API\.(STREAM|CONSUMER)\.(INFO|LIST)(\.|$)`)

// Guarded returns a Transport that sends a request that can change something only if allow returns nil.
func (t Transport) Guarded(allow func(context.Context) error) Transport {
	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		if !readOnly.MatchString(subject) {
			if err := allow(ctx); err != nil {
				return nil, fmt.Errorf("%w: %w", errNotSent, err)
			}
		}
		return t(ctx, subject, body)
	}
}

// isPublishDenied reports whether err is a permission violation for exactly this subject.
func isPublishDenied(err error, subject string) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), strconv.Quote(subject))
}

// IsInboxDenied reports whether a connection's last error means that it may not receive replies.
func IsInboxDenied(err error) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), "_INBOX.")
}

// Request sends body as JSON, unless it is nil or already a []byte. It decodes the reply into out, within the memory
// budget, and returns an error reply as an *Error. If out is nil, the reply may be empty.
func (t Transport) Request(ctx context.Context, subject string, body, out any) error {
	return t.RequestWith(ctx, subject, body, out, func(data []byte, target any) error {
		return memlimit.Unmarshal(ctx, data, target)
	})
}

// RequestWith is like Request, but decodes the reply with the given function.
func (t Transport) RequestWith(
	ctx context.Context, subject string, body, out any, unmarshal func([]byte, any) error,
) (err error) {
	data, isEncoded := body.([]byte)
	if body != nil && !isEncoded {
		data, err = json.Marshal(body)
		if err != nil {
			return err
		}
	}

	data, err = t(ctx, subject, data)
	if err != nil || (out == nil && len(data) == 0) {
		return err
	}

	var status struct {
		Error *Error `json:"error"`
	}
	if out == nil || bytes.Contains(data, []byte(`"error"`)) { // a page of a list is too large to decode twice
		err = unmarshal(data, &status)
	}
	if err == nil && status.Error != nil {
		return status.Error
	}
	if err == nil && out != nil {
		err = unmarshal(data, out)
	}
	if err != nil {
		return fmt.Errorf("decode the reply to %s: %w", subject, err)
	}
	return nil
}

// StepDown returns the request that makes the server named to the leader of a stream or, if consumer is set, of that
// consumer. The system account names the stream's account, and reaches it through its jetstream-stepdown export.
func StepDown(account, stream, consumer, to string) (subject string, body map[string]any) {
	subject = "$JS.API.STREAM.LEADER.STEPDOWN." + stream
	if consumer != "" {
		subject = "$JS.API.CONSUMER.LEADER.STEPDOWN." + stream + "." + consumer
	}
	if account != "" {
		subject = "acc." + account + "." + subject
	}
	return subject, map[string]any{"placement": map[string]string{"preferred": to}}
}
