package connect

import (
	"testing"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

func TestURLNamesAClusterWithAnyDomainButProvesItOnlyWithTheDefault(t *testing.T) {
	for url, c := range map[string]struct {
		want        string
		wantIsLocal bool
	}{
		"demo":                  {want: "here/demo", wantIsLocal: true},
		"nats://demo.nats:4222": {want: "nats/demo", wantIsLocal: true},
		"tls://demo.nats.svc.cluster.local.:4222": {want: "nats/demo", wantIsLocal: true},
		"nats://demo-0-0.demo-headless.nats.svc":  {want: "nats/demo", wantIsLocal: true},
		"nats://demo.nats.svc.corp.example:4222":  {want: "nats/demo"},
		"nats://demo.nats.svc.clusterset.local":   {want: "nats/demo"},
		"nats://nats.example.com":                 {want: "/"},
		"nats://localhost:4222":                   {want: "/"},
		"nats://10.0.0.1:4222":                    {want: "/"},
		"nats://[::1]:4222":                       {want: "/"},
	} {
		connection := &natsv1beta1.NatsConnection{Spec: natsv1beta1.NatsConnectionSpec{Servers: []string{url}}}
		connection.Namespace = "here"

		if got, _ := ClusterOf(connection); got.String() != c.want {
			t.Errorf("%s: cluster = %s, want %s", url, got, c.want)
		}
		if _, got := localClusterAt(Servers(connection)[0]); got != c.wantIsLocal {
			t.Errorf("%s: isLocal = %t, want %t", url, got, c.wantIsLocal)
		}
	}
}
