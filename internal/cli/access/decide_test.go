package access

import (
	"fmt"
	"testing"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

func TestAccessToAStream(t *testing.T) {
	orders := streamOf("ORDERS", config.Config{
		"subjects": []any{"orders.>"}, "republish": map[string]any{"dest": "seen.{{wildcard(1)}}"},
	})
	orders.deliveries = []string{"push.billing"}
	only := func(subjects ...string) jwt.Permission { return jwt.Permission{Allow: subjects} }
	nothing := jwt.Permission{Deny: []string{">"}}

	for name, c := range map[string]struct {
		publish, subscribe jwt.Permission
		want               string
	}{
		"no permissions": {want: "[publish read consume subscribe copy manage] []"},
		"denials that cover the subjects only together": {
			publish:   jwt.Permission{Allow: []string{"orders.>"}, Deny: []string{"orders.*", "orders.*.>"}},
			subscribe: nothing, want: "[] []",
		},
		"a denial that leaves longer subjects": {
			publish: jwt.Permission{Allow: []string{"orders.>"}, Deny: []string{"*.*"}}, subscribe: nothing,
			want: "[publish] [publish: orders.> except *.*]",
		},
		"reading without an inbox": {publish: only("$JS.API.STREAM.MSG.GET.*"), subscribe: nothing, want: "[] []"},
		"direct gets that the stream does not allow": {
			publish: only("$JS.API.DIRECT.GET.>"), subscribe: only("_INBOX.>"), want: "[] []",
		},
		"a queue group": {
			publish: nothing, subscribe: only("orders.eu workers"), want: "[subscribe] [subscribe: orders.eu]",
		},
		"republished messages": {publish: nothing, subscribe: only("seen.eu"), want: "[subscribe] [subscribe: seen.eu]"},
		"a push consumer":      {publish: nothing, subscribe: only("push.*"), want: "[consume] [consume: push.billing]"},
		"creating its own stream": {
			publish: only("$JS.API.STREAM.CREATE.MINE"), subscribe: nothing, want: "[copy] []",
		},
		"creating this stream": {publish: only("$JS.API.STREAM.CREATE.ORDERS"), subscribe: nothing, want: "[] []"},
	} {
		t.Run(name, func(t *testing.T) {
			allowed, details := orders.accessOf(userWith(Entry{}, jwt.Permissions{Pub: c.publish, Sub: c.subscribe}))
			if got := fmt.Sprint(allowed, details); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
