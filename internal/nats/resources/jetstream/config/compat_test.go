package config_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

func TestCheck(t *testing.T) {
	ttl := config.Config{"allow_msg_ttl": true}
	for name, tc := range map[string]struct {
		version, reply   string
		err              error
		current, desired config.Config
		want             string
	}{
		"defaults need no request": {
			err: nats.ErrTimeout, desired: config.Config{"allow_batched": false, "persist_mode": "default"},
		},
		"a stored field needs no request": {err: nats.ErrTimeout, current: ttl, desired: ttl},
		"only missing fields are named": {
			reply: `{"api":{"level":1}}`, desired: ttl.With(config.Config{"allow_atomic": true}),
			want: "support allowAtomicPublish (needs 2.12).",
		},
		"a new leaf node of an old hub": {version: "2.15.3", reply: `{"api":{}}`, desired: ttl, want: "allowMsgTTL"},
		"an old leaf node of a new hub": {version: "2.9.25", reply: `{"api":{"level":5}}`, desired: ttl},
		"no metadata":                   {version: "2.9.25", reply: `{"api":{}}`, want: "2.9.25 has no metadata"},
		"an error is not level 0":       {reply: `{"error":{"description":"no leader"}}`, desired: ttl, want: "no leader"},
		"the request is not permitted":  {err: nats.ErrPermissionViolation, desired: ttl},
	} {
		transport := jswire.Transport(func(context.Context, string, []byte) ([]byte, error) {
			return []byte(tc.reply), tc.err
		})
		server := config.Server{Version: tc.version, Level: jsapi.Client{Transport: transport}.Level}
		err := server.Check(t.Context(), config.Spec{Fields: &v1beta1.StreamConfig{}}, tc.current, tc.desired)

		if succeeded := err == nil; succeeded != (tc.want == "") {
			t.Errorf("%s: err = %v, want success: %t", name, err, tc.want == "")
		}
		if !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("%s: err = %q, want it to contain %q", name, fmt.Sprint(err), tc.want)
		}
	}
}
