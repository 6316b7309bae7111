package safeconn

import (
	"testing"

	"github.com/nats-io/nats.go"
)

func TestAuditNamesTheRequestsOfOtherClients(t *testing.T) {
	const (
		subject = `"subject":"$JS.API.CONSUMER.CREATE.s.a\u0026b"`
		topic   = "API.CONSUMER.CREATE.s.a&b"
	)
	for name, c := range map[string]struct{ head, want string }{
		"a cut request":   {head: `{"client":{"name":"app"},` + subject + `,"request":"{\"stream`, want: topic},
		"only a response": {head: `{"client":{},` + subject + `,"response":"{}"}`, want: topic},
		"an own request":  {head: `{"client":{"name":"self"},` + subject + `,"response":"{}"}`},
		"a cut client":    {head: `{"client":{"name":"a`},
		"no payload":      {},
	} {
		message := &nats.Msg{Subject: advisoryPrefix + AuditPattern, Data: []byte(c.head)}
		if got := topicOf(message, "self"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
