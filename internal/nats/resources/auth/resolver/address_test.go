package resolver

import (
	"strings"
	"testing"
)

func TestServersContinueAClusterWithTheSameAddressOrProcess(t *testing.T) {
	// The first URL is the one that was dialed, unless another has the prefix *.
	servers := func(id, urls string) *Servers {
		listed := strings.Fields(strings.ReplaceAll(urls, "*", ""))
		dialed := listed[0]
		if _, rest, isMarked := strings.Cut(urls, "*"); isMarked {
			dialed = strings.Fields(rest)[0]
		}
		return &Servers{address: addressOf(listed, dialed), members: map[string]member{"demo/demo-0": {id: id}}}
	}
	const demo, other = "nats://demo.a.svc:4222", "nats://demo.b.svc:4222"
	const pod = "nats://demo-0.demo-headless.a.svc.cluster.local:4222"

	for name, tc := range map[string]struct {
		before, after string
		restarted     bool
		want          bool
	}{
		"restart":                     {before: demo, after: demo, restarted: true, want: true},
		"restart and failover":        {before: "a.io b.io", after: "a.io *b.io", restarted: true, want: true},
		"new name":                    {before: demo, after: "nats://example.com", want: true},
		"restart and an added URL":    {before: demo, after: demo + " example.com", restarted: true, want: true},
		"restart and TLS":             {before: demo, after: "tls://demo.a.svc", restarted: true, want: true},
		"restart and a Pod's name":    {before: demo, after: pod, restarted: true, want: true},
		"another namespace":           {before: demo, after: other, restarted: true},
		"another port":                {before: demo, after: "nats://demo.a.svc:5222", restarted: true},
		"another domain":              {before: demo, after: "nats://demo.a.svc.east.local:4222", restarted: true},
		"another cluster comes first": {before: demo, after: other + " " + demo, restarted: true},
		"only the second one is left": {before: demo + " " + other, after: other, restarted: true},
	} {
		id := "N1"
		fingerprint := servers(id, tc.before).Fingerprint(2)
		if tc.restarted {
			id = "N2"
		}
		if got := servers(id, tc.after).Continues(fingerprint); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
