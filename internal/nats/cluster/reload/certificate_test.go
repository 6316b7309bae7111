package reload

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// renewed renews the route certificate with the same CA.
func renewed(in *render.Input) {
	in.RoutesTLS.Digest = "second"
	in.RoutesTLS.NotAfter = expiry.Add(time.Hour)
}

func otherAuthority(in *render.Input) { in.RoutesTLS.Authorities = "another" }

func sameExpiry(in *render.Input) { in.RoutesTLS.NotAfter = expiry }

// withClientTLS is like newInput, with a client certificate before and after the changes.
func withClientTLS(t *testing.T, changes ...func(*render.Input)) Input {
	t.Helper()
	certificate := func(in *render.Input) {
		in.Cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "cert"}}
		in.ClientTLS = &render.Certificate{SecretName: "cert", Digest: "first", NotAfter: expiry}
	}
	before := rendered(t, certificate)
	in := newInput(t)
	in.Rendered = rendered(t, append([]func(*render.Input){certificate}, changes...)...)

	for i := range in.Servers {
		server := &in.Servers[i]
		server.StatefulSet = before.Servers[i].StatefulSet
		server.ConfigMap = before.Servers[i].ConfigMap
		process := in.Processes[server.Name]
		process.ConfigRevision = before.Revision
		process.ConfigDigest = Digest(string(before.Servers[i].Config))
		process.ClientCertNotAfter = expiry
		in.Processes[server.Name] = process
	}
	return in
}

func clientRenewed(in *render.Input) {
	in.ClientTLS = &render.Certificate{SecretName: "cert", Digest: "second", NotAfter: expiry.Add(time.Hour)}
}

// process changes what the first server reports.
func (in Input) process(change func(*settled.ServerFacts)) Input {
	process := in.Processes["demo-0"]
	change(&process)
	in.Processes["demo-0"] = process
	return in
}

func TestDecideOnCertificates(t *testing.T) {
	old := func(p *settled.ServerFacts) { p.RouteCertNotAfter = expiry }
	oldClient := func(p *settled.ServerFacts) { p.ClientCertNotAfter = expiry }
	late := "reload failed: the server did not load its new certificate within three minutes"
	for name, tc := range map[string]struct {
		world  Input
		want   Need
		reason string
	}{
		"nothing new":                {world: withClientTLS(t), want: Nothing},
		"route certificate renewed":  {world: newInput(t, renewed), want: Reload},
		"client certificate renewed": {world: withClientTLS(t, clientRenewed), want: Reload},
		"both renewed":               {world: withClientTLS(t, renewed, clientRenewed), want: Reload},
		"renewed with new tags":      {world: newInput(t, renewed, tags), want: Reload},
		"renewed with a lowered limit": {
			world: newInput(t, renewed, file("5Gi")), want: Restart, reason: "jetstream.max_file_store is restart-only",
		},
		"no credentials": {
			world: func() Input {
				in := newInput(t, renewed)
				in.Credentials = false
				return in
			}(),
			want:   Restart,
			reason: "a certificate is restart-only without a system user",
		},
		"unknown version": {
			world: newInput(t, renewed).process(func(p *settled.ServerFacts) { p.Version = "2.16.0" }),
			want:  Restart, reason: "a certificate is restart-only",
		},
		"with another CA": {
			world: newInput(t, renewed, otherAuthority), want: Restart, reason: "the CA of the routes is restart-only",
		},
		"another CA alone": {
			world: newInput(t, otherAuthority), want: Restart, reason: "the CA of the routes is restart-only",
		},
		"unchanged expiry": {
			world: newInput(t, renewed, sameExpiry), want: Restart,
			reason: "a certificate with an unchanged expiry time is restart-only",
		},
		"already loaded": {
			world: newInput(t, renewed).process(func(p *settled.ServerFacts) { p.RouteCertNotAfter = expiry.Add(time.Hour) }),
			want:  Reload,
		},
		"unresponsive server": {
			world: func() Input {
				in := newInput(t, renewed)
				delete(in.Processes, "demo-0")
				return in
			}(),
			want: Reload,
		},
		"reload just requested": {
			world: newInput(t, renewed).reloadRequested(time.Second).loaded().process(old), want: Confirm,
		},
		"not loaded at the end of the window": {
			world: newInput(t, renewed).reloadRequested(Window).loaded().process(old), want: Confirm,
		},
		"not loaded after the window": {
			world: newInput(t, renewed).reloadRequested(Window + time.Second).loaded().process(old), want: Restart, reason: late,
		},
		"client certificate not loaded after the window": {
			world: withClientTLS(t, clientRenewed).reloadRequested(Window + time.Second).loaded().process(oldClient),
			want:  Restart, reason: late,
		},
		"loaded":      {world: newInput(t, renewed).reloadRequested(time.Hour).loaded(), want: Nothing},
		"both loaded": {world: withClientTLS(t, renewed, clientRenewed).reloadRequested(time.Hour).loaded(), want: Nothing},
		"credentials removed, window expired": {world: func() Input {
			in := newInput(t, renewed).reloadRequested(time.Hour).loaded().process(old)
			in.Credentials = false
			return in
		}(), want: Restart, reason: late},
		"certificate loaded, configuration not loaded": {
			world: newInput(t, renewed).reloadRequested(time.Second).loaded().process(func(p *settled.ServerFacts) {
				p.ConfigDigest = "other"
			}), want: Confirm,
		},
		"a template for another certificate": {world: edit(newInput(t), func(s *observe.Server) {
			s.StatefulSet = s.StatefulSet.DeepCopy()
			s.StatefulSet.Spec.Template.Annotations[v1beta1.AnnotationRouteCertificate] = "edited"
		}), want: Restart, reason: "the StatefulSet spec is restart-only"},
	} {
		t.Run(name, func(t *testing.T) {
			got := Decide(tc.world, now).Of("demo-0")
			if got.Need != tc.want || got.Reason != tc.reason {
				t.Errorf("%s (%q), want %s (%q)", got.Need, got.Reason, tc.want, tc.reason)
			}
		})
	}
}

// A rollout can stay paused beyond a certificate's lifetime, so a renewed certificate is reloaded meanwhile.
func TestRenewedWhileARestartWaits(t *testing.T) {
	newer := spec(func(s *v1beta1.NatsClusterSpec) { s.Version = "2.15.3" })
	mounts := func(secret string) func(*Input) {
		return func(in *Input) {
			for i := range in.Servers {
				in.Servers[i].Pod = &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{
					{Name: "routes-tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret}}},
				}}}
			}
		}
	}

	for name, tc := range map[string]struct {
		world  Input
		change func(*Input)
		want   bool
	}{
		"renewed":       {world: newInput(t, newer, renewed), change: func(*Input) {}, want: true},
		"not renewed":   {world: newInput(t, newer), change: func(*Input) {}, want: false},
		"by another CA": {world: newInput(t, newer, renewed, otherAuthority), change: func(*Input) {}, want: false},
		"without a system user": {
			world:  newInput(t, newer, renewed),
			change: func(in *Input) { in.Credentials = false },
			want:   false,
		},
		"in another Secret": {world: newInput(t, newer, renewed), change: mounts("other"), want: false},
		"silent": {
			world:  newInput(t, newer, renewed),
			change: func(in *Input) { in.Processes = nil },
			want:   false,
		},
		"an earlier reload is pending": {
			world:  newInput(t, newer, renewed).reloadRequested(time.Hour),
			change: func(*Input) {},
			want:   true,
		},
		"ConfigMap edited after a reload": {
			world: newInput(t, newer, renewed).reloadRequested(time.Hour).loaded().
				process(func(p *settled.ServerFacts) {
					p.ConfigDigest = "other"
					p.RouteCertNotAfter = expiry
				}),
			change: func(*Input) {},
			want:   false,
		},
		"ConfigMap differs from the running configuration": {
			world:  newInput(t, newer, renewed).process(func(p *settled.ServerFacts) { p.ConfigDigest = "other" }),
			change: func(*Input) {},
			want:   false,
		},
		"already loaded": {
			world: newInput(t, newer, renewed).process(func(p *settled.ServerFacts) {
				p.RouteCertNotAfter = expiry.Add(time.Hour)
			}),
			change: func(*Input) {},
			want:   false,
		},
	} {
		mounts("demo-routes-tls")(&tc.world)
		tc.change(&tc.world)
		got := Decide(tc.world, now).Of("demo-0")
		if got.Need != Restart {
			t.Errorf("%s: got.Need = %q, want %q", name, got.Need, Restart)
		}
		if got.Renew != tc.want {
			t.Errorf("%s: got.Renew = %t, want %t", name, got.Renew, tc.want)
		}
	}
}
