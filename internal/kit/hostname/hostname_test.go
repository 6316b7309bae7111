package hostname

import (
	"testing"
)

func TestService(t *testing.T) {
	for host, want := range map[string]string{
		"demo":                           "here/demo",
		"demo.nats":                      "nats/demo",
		"demo.nats.svc":                  "nats/demo",
		"demo.nats.svc.cluster.local":    "nats/demo",
		"demo-0-0.headless.nats.svc":     "nats/headless",
		"demo.nats.svc.corp.example.":    "nats/demo",
		"demo-0-0.demo-headless.nats":    "nats/demo-headless",
		"demo.nats.svc.clusterset.local": "nats/demo",
		"nats.example.com":               "/",
		"nats.svcs.example.com":          "/",
	} {
		if got := Service(host, "here").String(); got != want {
			t.Errorf("%s names Service %s, want %s", host, got, want)
		}
	}
}
