package reload

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// renewed renews the route certificate with the same CA.
func renewed(in *render.Input) {
	in.RoutesTLS.Digest, in.RoutesTLS.Ends = "second", ends.Add(time.Hour)
}

func otherAuthority(in *render.Input) { in.RoutesTLS.Authorities = "another" }

func sameEnd(in *render.Input) { in.RoutesTLS.Ends = ends }

// withClientTLS is like newInput, with a client certificate before and after the changes.
func under(t *testing.T, changes ...func(*render.Input)) World {
	t.Helper()
	certificate := func(in *render.Input) {
		in.Cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: v1beta1.SecretReference{Name: "cert"}}
		in.ClientTLS = &render.Certificate{SecretName: "cert", Digest: "first", Ends: ends}
	}
	before := rendered(t, certificate)
	w := world(t)
	w.Rendered = rendered(t, append([]func(*render.Input){certificate}, changes...)...)
	for i := range w.Servers {
		server := &w.Servers[i]
		server.StatefulSet, server.ConfigMap = before.Servers[i].StatefulSet, before.Servers[i].ConfigMap
		process := w.Processes[server.Name]
		process.ConfigRevision, process.ConfigDigest, process.ClientCertificateEnds = before.Revision, Digest(string(before.Servers[i].Config)), ends
		w.Processes[server.Name] = process
	}
	return w
}

func clientRenewed(in *render.Input) {
	in.ClientTLS = &render.Certificate{SecretName: "cert", Digest: "second", Ends: ends.Add(time.Hour)}
}

// process changes what the first server reports.
func (w World) process(change func(*settled.ServerFacts)) World {
	process := w.Processes["demo-0"]
	change(&process)
	w.Processes["demo-0"] = process
	return w
}

func TestDecideOnCertificates(t *testing.T) {
	old := func(p *settled.ServerFacts) { p.RouteCertificateEnds = ends }
	oldClient := func(p *settled.ServerFacts) { p.ClientCertificateEnds = ends }
	late := "reload failed: the server did not load its new certificate within three minutes"
	for name, tc := range map[string]struct {
		world  World
		want   Need
		reason string
	}{
		"nothing new":                                    {world: under(t), want: Nothing},
		"route certificate renewed":                      {world: world(t, renewed), want: Reload},
		"client certificate renewed":                     {world: under(t, clientRenewed), want: Reload},
		"both renewed":                                   {world: under(t, renewed, clientRenewed), want: Reload},
		"renewed with new tags":                          {world: world(t, renewed, tags), want: Reload},
		"renewed with a lowered limit":                   {world: world(t, renewed, file("5Gi")), want: Restart, reason: "jetstream.max_file_store is restart-only"},
		"no credentials":                                 {world: func() World { w := world(t, renewed); w.Credentials = false; return w }(), want: Restart, reason: "a certificate is restart-only without auth.systemCredentials"},
		"a version that is not known":                    {world: world(t, renewed).process(func(p *settled.ServerFacts) { p.Version = "2.16.0" }), want: Restart, reason: "a certificate is restart-only"},
		"with another CA":                                {world: world(t, renewed, otherAuthority), want: Restart, reason: "the CA of the routes is restart-only"},
		"another CA alone":                               {world: world(t, otherAuthority), want: Restart, reason: "the CA of the routes is restart-only"},
		"unchanged expiry":                               {world: world(t, renewed, sameEnd), want: Restart, reason: "a certificate with an unchanged expiry time is restart-only"},
		"already loaded":                                 {world: world(t, renewed).process(func(p *settled.ServerFacts) { p.RouteCertificateEnds = ends.Add(time.Hour) }), want: Reload},
		"a server that is silent":                        {world: func() World { w := world(t, renewed); delete(w.Processes, "demo-0"); return w }(), want: Reload},
		"reload just requested":                          {world: world(t, renewed).given(time.Second).loaded().process(old), want: Confirm},
		"not loaded at the end of the window":            {world: world(t, renewed).given(window).loaded().process(old), want: Confirm},
		"not loaded after the window":                    {world: world(t, renewed).given(window + time.Second).loaded().process(old), want: Restart, reason: late},
		"client certificate not loaded after the window": {world: under(t, clientRenewed).given(window + time.Second).loaded().process(oldClient), want: Restart, reason: late},
		"loaded":      {world: world(t, renewed).given(time.Hour).loaded(), want: Nothing},
		"both loaded": {world: under(t, renewed, clientRenewed).given(time.Hour).loaded(), want: Nothing},
		"credentials removed, window expired": {world: func() World {
			w := world(t, renewed).given(time.Hour).loaded().process(old)
			w.Credentials = false
			return w
		}(), want: Restart, reason: late},
		"certificate loaded, configuration not loaded": {world: world(t, renewed).given(time.Second).loaded().process(func(p *settled.ServerFacts) { p.ConfigDigest = "other" }), want: Confirm},
		"a template for another certificate": {world: edit(world(t), func(s *observe.Server) {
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
	mounts := func(secret string) func(*World) {
		return func(w *World) {
			for i := range w.Servers {
				w.Servers[i].Pod = &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{
					{Name: "routes-tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret}}},
				}}}
			}
		}
	}
	for name, tc := range map[string]struct {
		world  World
		change func(*World)
		want   bool
	}{
		"renewed":               {world(t, newer, renewed), func(*World) {}, true},
		"not renewed":           {world(t, newer), func(*World) {}, false},
		"by another CA":         {world(t, newer, renewed, otherAuthority), func(*World) {}, false},
		"without a system user": {world(t, newer, renewed), func(w *World) { w.Credentials = false }, false},
		"in another Secret":     {world(t, newer, renewed), mounts("other"), false},
		"silent":                {world(t, newer, renewed), func(w *World) { w.Processes = nil }, false},
		"ConfigMap differs from the running configuration": {world(t, newer, renewed).process(func(p *settled.ServerFacts) { p.ConfigDigest = "other" }), func(*World) {}, false},
		"already loaded": {world(t, newer, renewed).process(func(p *settled.ServerFacts) { p.RouteCertificateEnds = ends.Add(time.Hour) }), func(*World) {}, false},
	} {
		mounts("demo-routes-tls")(&tc.world)
		tc.change(&tc.world)
		if got := Decide(tc.world, now).Of("demo-0"); got.Need != Restart || got.Renew != tc.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
