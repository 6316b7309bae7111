package certificates

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Simulates thirty years, reconciling every five days and restarting at most one outdated server each time. The servers
// must always trust each other.
func TestDecadesOfRenewals(t *testing.T) {
	tier.Exhaustive(t)
	l := running(t)
	renewals := map[ActionKind]int{}
	for day := 0; day < 30*365; day += 5 {
		done, plan := l.settle()
		for _, kind := range done {
			renewals[kind]++
		}

		restarted := false
		for i := range l.servers {
			if l.servers[i].digest != plan.Result.Routes.Digest && !restarted {
				l.start(i)
				restarted = true
			}
		}

		if why := l.distrust(); why != "" {
			t.Fatalf("%s, after %v: %s", l.now, done, why)
		}

		l.now = l.now.Add(5 * 24 * time.Hour)
	}

	// The leaf is renewed every 245 days, at the first reconcile after two thirds of a year. The CA is renewed with the
	// first leaf after two thirds of ten years.
	if renewals[Issue] != 44 {
		t.Errorf("renewals in thirty years: renewals[Issue] = %v, want 44", renewals[Issue])
	}
	if renewals[RenewCA] != 4 {
		t.Errorf("renewals in thirty years: renewals[RenewCA] = %v, want 4", renewals[RenewCA])
	}
	if len(renewals) != 2 {
		t.Errorf("renewals in thirty years: len(renewals) = %v, want 2: %+v", len(renewals), renewals)
	}
}

// Losing or damaging one Secret never isolates a running server, however late the controller reacts.
func TestServersAlwaysTrustEachOther(t *testing.T) {
	tier.Exhaustive(t)
	rapid.Check(t, func(t *rapid.T) {
		l := running(t)
		check := func() {
			if why := l.distrust(); why != "" {
				t.Fatalf("%s: why = %q, want it empty", l.now, why)
			}
		}

		t.Repeat(map[string]func(*rapid.T){
			"": func(*rapid.T) { check() },
			"controller": func(*rapid.T) {
				l.step()
			},
			"restart": func(t *rapid.T) {
				if l.tls == nil || !l.input().parseBundle(l.tls, l.now).usable {
					t.Skip("a Pod would not start")
				}
				l.start(rapid.IntRange(0, 2).Draw(t, "server"))
			},
			"lose the CA": func(t *rapid.T) {
				if !l.converged() {
					t.Skip("one loss at a time")
				}
				l.ca = nil
			},
			"lose the pair": func(t *rapid.T) {
				if !l.converged() {
					t.Skip("one loss at a time")
				}
				l.tls = nil
			},
			"damage the pair": func(t *rapid.T) {
				if !l.converged() {
					t.Skip("one loss at a time")
				}
				key := rapid.SampledFrom([]string{"tls.crt", "tls.key", "ca.crt"}).Draw(t, "key")
				l.tls = secret(tlsName, map[string][]byte{
					"tls.crt": l.tls.Data["tls.crt"], "tls.key": l.tls.Data["tls.key"], "ca.crt": l.tls.Data["ca.crt"],
				})
				l.tls.Data[key] = []byte("x")
			},
			"time": func(t *rapid.T) {
				// The controller and a rollout run at least once in this period.
				l.now = l.now.Add(time.Duration(rapid.IntRange(1, 60).Draw(t, "days")) * 24 * time.Hour)
				l.settle()

				if l.tls != nil && l.input().parseBundle(l.tls, l.now).usable {
					for i := range l.servers {
						l.start(i)
						check()
					}
				}
			},
		})
	})
}
