package settled

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

func TestDeadlocked(t *testing.T) {
	id := Group{Account: "A", Stream: "S"}
	candidates := func(servers ...string) func(*Verdict, *replicas.Group) {
		return func(v *Verdict, _ *replicas.Group) {
			for _, server := range servers {
				v.Servers[server].Health.Groups[id] = "group node unhealthy"
			}
		}
	}

	for name, test := range map[string]struct {
		change func(*Verdict, *replicas.Group)
		want   bool
	}{
		"all wait":                 {change: candidates(), want: true},
		"two wait":                 {change: candidates("c"), want: true},
		"the others can elect":     {change: candidates("b", "c")},
		"the server does not wait": {change: candidates("a")},
		"one of two waits": {want: true, change: func(v *Verdict, g *replicas.Group) {
			candidates("b")(v, g)
			g.Size = 2
			g.Replicas = g.Replicas[:2]
		}},

		"a replica is missing": {change: func(_ *Verdict, g *replicas.Group) { g.Replicas = g.Replicas[:2] }},
		"a server is silent":   {change: func(v *Verdict, _ *replicas.Group) { v.Silent = []string{"d"} }, want: true},
		"the same during a move": {change: func(v *Verdict, g *replicas.Group) {
			v.Silent = []string{"d"}
			g.Moving = true
		}},
		"a server is down":  {change: func(v *Verdict, _ *replicas.Group) { v.Down = []string{"d"} }},
		"there is a leader": {change: func(_ *Verdict, g *replicas.Group) { g.Leader = "c" }},
		"in memory":         {change: func(_ *Verdict, g *replicas.Group) { g.Replicas[0].InMemory = true }},
	} {
		v := Verdict{Servers: map[string]ServerFacts{}}
		g := replicas.Group{Size: 3}
		for _, server := range []string{"a", "b", "c"} {
			v.Servers[server] = ServerFacts{Health: Health{Groups: map[Group]string{id: "not current: stream catching up"}}}
			g.Replicas = append(g.Replicas, replicas.Replica{Server: server, Contents: replicas.Sample(1, 3, 3)})
		}
		test.change(&v, &g)
		v.Replicas = map[Group]replicas.Group{id: g}

		if got := v.Deadlocked("a"); (len(got) == 1) != test.want {
			t.Errorf("%s: got %v, want the stream: %t", name, got, test.want)
		}
	}
}
