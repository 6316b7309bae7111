package sysapi

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
)

func TestDeniedHealthCheckIsSentAgainAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		client := &Client{filter: map[string]any{}, send: func(context.Context, string, []byte) (*nats.Msg, error) {
			sent++
			return &nats.Msg{Data: []byte(`{"data":{"status":"ok"}}`)}, nil
		}}
		denial := fmt.Errorf("%w for Publish to %q", nats.ErrPermissionViolation, Ping("HEALTHZ"))
		client.refused.Store(&violation{denial, time.Now()})

		<-time.After(time.Minute - time.Second)
		if _, err := client.Healthz(t.Context(), "nats-0"); !errors.Is(err, nats.ErrPermissionViolation) || sent != 0 {
			t.Fatalf("within a minute: %v after %d requests, want the denial and no request", err, sent)
		}

		<-time.After(time.Second)
		if _, err := client.Healthz(t.Context(), "nats-0"); err != nil || sent != 1 {
			t.Fatalf("after a minute: %v after %d requests, want one successful request", err, sent)
		}
	})
}
