package certificates

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

func TestSelfSignedCertificate(t *testing.T) {
	lost := func(l *lab) { // the CA is lost and a new one is created
		l.ca = nil
		l.settle()
	}

	cases := map[string]struct {
		given func(*lab)
		want  []ActionKind
		roots int    // CAs in ca.crt afterwards
		waits string // expected in the wait message
	}{
		"nothing yet": {
			given: func(l *lab) { *l = *newLab(l.fataler) }, want: kinds(CreateCA, Issue), roots: 1,
		},
		"in steady state": {given: func(*lab) {}, roots: 1},
		"just before renewal is due": {
			given: func(l *lab) { l.now = l.renewalTime().Add(-time.Nanosecond) }, roots: 1,
		},
		"certificate due for renewal": {
			given: func(l *lab) { l.now = l.renewalTime() }, want: kinds(Issue), roots: 1,
		},
		"expired": {
			given: func(l *lab) { l.now = l.now.Add(leafLifetime + time.Second) }, want: kinds(Issue), roots: 1,
		},
		"CA due for renewal": {
			given: func(l *lab) { l.now = startTime.Add(caLifetime * 2 / 3) }, want: kinds(RenewCA, Issue), roots: 1,
		},
		"the CA is due, the certificate is not": {
			given: func(l *lab) {
				l.now = startTime.Add(caLifetime*2/3 - time.Hour) // not due: the CA's life began an hour before its issue
				l.settle()
				l.now = l.now.Add(24 * time.Hour)
			}, roots: 1,
		},
		"the CA has expired": {
			given: func(l *lab) { l.now = startTime.Add(caLifetime + time.Second) }, want: kinds(RenewCA, Issue), roots: 1,
		},
		"crash after CA creation": {
			given: func(l *lab) {
				*l = *newLab(l.fataler)
				l.step()
			},
			want: kinds(Issue), roots: 1,
		},
		"crash after CA renewal": {
			given: func(l *lab) {
				l.now = startTime.Add(caLifetime * 2 / 3)
				l.step()
			},
			want: kinds(Issue), roots: 1,
		},
		"the certificate is lost": {
			given: func(l *lab) { l.tls = nil }, want: kinds(Issue), roots: 1,
		},
		"certificate is not valid PEM": {
			given: func(l *lab) { l.tls.Data[corev1.TLSCertKey] = []byte("x") }, want: kinds(Issue), roots: 1,
		},
		"mismatched key": {
			given: func(l *lab) { l.tls.Data[corev1.TLSPrivateKeyKey] = l.ca.Data[corev1.TLSPrivateKeyKey] },
			want:  kinds(Issue), roots: 1,
		},
		"no ca.crt": {
			given: func(l *lab) { delete(l.tls.Data, render.KeyCA) }, want: kinds(Issue), roots: 1,
		},
		"a certificate for other names": {
			given: func(l *lab) {
				in := l.input()
				in.RouteDomain = "other-headless.messaging.svc"
				_, l.tls.Data, _ = in.data(Action{Kind: Issue}, l.now)
			},
			want: kinds(Issue), roots: 1,
		},
		"the CA's certificate is lost, its key is not": {
			given: func(l *lab) { l.ca.Data[corev1.TLSCertKey] = nil }, want: kinds(RenewCA), roots: 1,
		},
		"CA certificate does not match its key": {
			given: func(l *lab) { l.ca.Data[corev1.TLSCertKey] = running(l.fataler).ca.Data[corev1.TLSCertKey] },
			want:  kinds(RenewCA), roots: 1,
		},
		"CA certificate is a leaf": {
			given: func(l *lab) {
				l.ca.Data[corev1.TLSPrivateKeyKey] = l.tls.Data[corev1.TLSPrivateKeyKey]
				l.ca.Data[corev1.TLSCertKey] = l.tls.Data[corev1.TLSCertKey]
			},
			want: kinds(RenewCA, Trust), roots: 2,
		},
		"the CA is lost": {
			given: func(l *lab) { l.ca = nil }, want: kinds(CreateCA, Trust), roots: 2,
		},
		"the CA's key is garbage": {
			given: func(l *lab) { l.ca.Data[corev1.TLSPrivateKeyKey] = []byte("x") }, want: kinds(CreateCA, Trust), roots: 2,
		},
		"the CA is replaced by a user": {
			given: func(l *lab) { l.ca = running(l.fataler).ca }, want: kinds(Trust), roots: 2,
		},
		"crash after replacing a lost CA": {
			given: func(l *lab) {
				l.ca = nil
				l.step()
			},
			want: kinds(Trust), roots: 2,
		},
		"one server does not trust the new CA yet": {
			given: func(l *lab) {
				lost(l)
				l.start(2, 1)
			}, roots: 2,
		},
		"new CA, one server has no Pod": {
			given: func(l *lab) {
				lost(l)
				l.start(2, 1)
				l.servers[0].exists = false
			}, roots: 2,
		},
		"new CA, servers unknown": {
			given: func(l *lab) {
				lost(l)
				l.start(2, 1, 0)
				l.unknown = "no answer"
			}, roots: 2,
		},
		"all servers trust the new CA": {
			given: func(l *lab) {
				lost(l)
				l.start(2, 1, 0)
			},
			want: kinds(Issue), roots: 2,
		},
		"all servers present the new CA's certificate": {
			given: func(l *lab) {
				lost(l)
				l.start(2, 1, 0)
				l.settle()
				l.start(2, 1, 0)
			},
			want: kinds(Distrust), roots: 1,
		},
		"one server still presents the old CA's certificate": {
			given: func(l *lab) {
				lost(l)
				l.start(2, 1, 0)
				l.settle()
				l.start(2, 1)
			}, roots: 2,
		},
		"old certificate expires before all servers trust the new CA": {
			given: func(l *lab) {
				lost(l)
				l.now = l.now.Add(leafLifetime + time.Second)
			},
			want: kinds(Issue), roots: 2,
		},
		"renewal due, old CA in ca.crt, all servers updated": {
			given: func(l *lab) {
				lost(l)
				l.start(2, 1, 0)
				l.settle()
				l.start(2, 1, 0)
				l.now = l.renewalTime()
			},
			want: kinds(Issue), roots: 1,
		},
		"renewal due, old CA in ca.crt, one server outdated": {
			given: func(l *lab) {
				lost(l)
				l.start(2, 1, 0)
				l.settle()
				l.start(2, 1)
				l.now = l.renewalTime()
			},
			want: kinds(Issue), roots: 2,
		},
		"both lost, servers running": {
			given: func(l *lab) {
				l.ca = nil
				l.tls = nil
			},
			waits: "Restore either Secret",
		},
		"the CA lost, the certificate unusable, servers running": {
			given: func(l *lab) {
				l.ca = nil
				l.tls.Data[corev1.TLSCertKey] = []byte("x")
			},
			waits: "Restore either Secret",
		},
		"both lost, the servers unknown": {
			given: func(l *lab) {
				l.ca = nil
				l.tls = nil
				l.unknown = "no answer"
			},
			waits: "Cannot determine whether running servers use an earlier CA: no answer",
		},
		"both lost, no server has started": {
			given: func(l *lab) {
				l.ca = nil
				l.tls = nil
				l.each(func(s *simulated) { s.started = false })
			},
			want:  kinds(CreateCA, Issue),
			roots: 1,
		},
		"no Secrets yet, servers use a referenced certificate": {
			given: func(l *lab) {
				l.ca = nil
				l.tls = nil
				l.each(func(s *simulated) { s.mounts = "mine" })
			},
			want:  kinds(CreateCA, Issue),
			roots: 1,
		},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			l := running(t)
			test.given(l)
			before := l.tls
			done, plan := l.settle()
			if diff := cmp.Diff(test.want, done); diff != "" {
				t.Errorf("done (-want +got):\n%s", diff)
			}

			if test.waits != "" {
				waitsForRoutes(t, plan.Result, test.waits)
				return
			}
			if got := l.roots(); got != test.roots {
				t.Errorf("ca.crt holds %d CAs, want %d", got, test.roots)
			}

			want := Result{
				Routes: &render.Certificate{
					SecretName: tlsName, Digest: routesCertificate(l.tls).Digest, Authorities: authoritiesOf(l.tls),
					NotAfter: notAfter(l.tls), CA: true,
				},
			}

			if diff := cmp.Diff(want, plan.Result); diff != "" {
				t.Errorf("result (-want +got):\n%s", diff)
			}
			if slices.Contains(test.want, Trust) && !bytes.Equal(before.Data[corev1.TLSCertKey], l.tls.Data[corev1.TLSCertKey]) {
				t.Error("Trust replaced the certificate")
			}
		})
	}
}

func waitsForRoutes(t *testing.T, result Result, want string) {
	t.Helper()
	isAboutRoutes := len(result.Waiting) == 1 && wait.Has(result.Waiting, gateRoute, gateCARestored)
	if !isAboutRoutes {
		t.Error("isAboutRoutes = false, want true")
	}
	if !strings.Contains(wait.Describe(result.Waiting...), want) {
		t.Errorf("wait.Describe(result.Waiting...) = %q, want it to contain %q", wait.Describe(result.Waiting...), want)
	}
	if result.Routes != nil {
		t.Errorf("result.Routes = %+v, want nil", result.Routes)
	}
}

// An unreadable or foreign Secret blocks all actions and is named in the result.
func TestUnreadableOrForeignSecretBlocks(t *testing.T) {
	unreadable := func(name string) Reference {
		return Reference{Name: name, Secret: fact.Unknown[*corev1.Secret]("forbidden")}
	}
	cases := map[string]struct {
		given   func(*lab, *Input)
		waits   string
		foreign []string
	}{
		"the CA unreadable": {
			given: func(_ *lab, in *Input) { in.SelfSigned.CA = unreadable(caName) },
			waits: "Secret demo-routes-ca cannot be read: forbidden",
		},
		"the pair unreadable": {
			given: func(_ *lab, in *Input) { in.SelfSigned.TLS = unreadable(tlsName) },
			waits: "Secret demo-routes-tls cannot be read: forbidden",
		},
		"the CA foreign": {given: func(l *lab, _ *Input) { l.ca.OwnerReferences = nil }, foreign: []string{caName}},
		"owned by an earlier cluster": {
			given: func(l *lab, _ *Input) { l.tls.OwnerReferences[0].UID = "old" }, foreign: []string{tlsName},
		},
		"owned, not controlled": {
			given: func(l *lab, _ *Input) { l.tls.OwnerReferences[0].Controller = new(false) }, foreign: []string{tlsName},
		},
		"both foreign": {
			given: func(l *lab, _ *Input) {
				l.ca.OwnerReferences = nil
				l.tls.OwnerReferences = nil
			},
			foreign: []string{caName, tlsName},
		},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			l := running(t)
			l.now = l.renewalTime() // a renewal is due
			in := l.input()
			test.given(l, &in)

			plan := Decide(in, l.now)
			if plan.Action != nil || plan.Result.Routes != nil {
				t.Errorf("unexpected action or certificate: %v, %v", plan.Action, plan.Result.Routes)
			}
			if diff := cmp.Diff(test.waits, step.First(plan.Result.Waiting...).Cause); diff != "" {
				t.Errorf("waits (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(test.foreign, plan.Foreign); diff != "" {
				t.Errorf("foreign (-want +got):\n%s", diff)
			}
		})
	}
}

func TestReferencedCertificate(t *testing.T) {
	good := func(l *lab) *corev1.Secret { return secret("mine", l.tls.Data) }
	without := func(l *lab, key string) *corev1.Secret {
		s := good(l)
		delete(s.Data, key)
		return s
	}

	cases := map[string]struct {
		given func(*lab) fact.Fact[*corev1.Secret]
		// client and routes are the expected wait messages, or "".
		client, routes string
	}{
		"good": {given: func(l *lab) fact.Fact[*corev1.Secret] { return fact.Known(good(l)) }},
		"unreadable": {
			given:  func(*lab) fact.Fact[*corev1.Secret] { return fact.Unknown[*corev1.Secret]("forbidden") },
			client: "cannot be read: forbidden", routes: "cannot be read: forbidden",
		},
		"missing": {
			given:  func(*lab) fact.Fact[*corev1.Secret] { return fact.Known[*corev1.Secret](nil) },
			client: "does not exist", routes: "does not exist",
		},
		"no certificate": {
			given:  func(l *lab) fact.Fact[*corev1.Secret] { return fact.Known(without(l, corev1.TLSCertKey)) },
			client: "has no tls.crt", routes: "has no tls.crt",
		},
		"no key": {
			given:  func(l *lab) fact.Fact[*corev1.Secret] { return fact.Known(without(l, corev1.TLSPrivateKeyKey)) },
			client: "has no tls.key", routes: "has no tls.key",
		},
		"no CA": {
			given:  func(l *lab) fact.Fact[*corev1.Secret] { return fact.Known(without(l, render.KeyCA)) },
			routes: "has no certificate in ca.crt",
		},
		"invalid CA certificate": {
			given: func(l *lab) fact.Fact[*corev1.Secret] {
				s := good(l)
				s.Data[render.KeyCA] = s.Data[corev1.TLSPrivateKeyKey]
				return fact.Known(s)
			},
			routes: "has no certificate in ca.crt",
		},
		"mismatched key": {
			given: func(l *lab) fact.Fact[*corev1.Secret] {
				s := good(l)
				s.Data[corev1.TLSPrivateKeyKey] = l.ca.Data[corev1.TLSPrivateKeyKey]
				return fact.Known(s)
			},
			client: "cannot be used together", routes: "cannot be used together",
		},
		"expired": {
			given: func(l *lab) fact.Fact[*corev1.Secret] {
				l.now = startTime.Add(leafLifetime + time.Second)
				return fact.Known(good(l))
			},
			client: "expired on 2027-11-29", routes: "expired on 2027-11-29",
		},
		"about to expire": {
			given: func(l *lab) fact.Fact[*corev1.Secret] {
				l.now = startTime.Add(leafLifetime)
				return fact.Known(good(l))
			},
		},
		"not yet valid": {
			given: func(l *lab) fact.Fact[*corev1.Secret] {
				l.now = startTime.Add(-2 * time.Hour)
				return fact.Known(good(l))
			},
			client: "valid only from 2026-11-29T11:00:00Z", routes: "valid only from 2026-11-29T11:00:00Z",
		},
		"another CA": {
			given: func(l *lab) fact.Fact[*corev1.Secret] {
				s := good(l)
				s.Data[render.KeyCA] = running(l.fataler).tls.Data[render.KeyCA]
				return fact.Known(s)
			},
			routes: "does not verify against",
		},
		"other names": {
			given: func(l *lab) fact.Fact[*corev1.Secret] {
				in := l.input()
				in.RouteDomain = "other-headless.messaging.svc"
				_, data, _ := in.data(Action{Kind: Issue}, l.now)
				return fact.Known(secret("mine", data))
			},
			routes: "is not valid for demo-0-0.demo-headless.messaging.svc",
		},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			l := running(t)
			reference := &Reference{Name: "mine", Secret: test.given(l)}
			plan := Decide(Input{
				Client: reference, Routes: reference,
				RouteHosts: []string{"demo-0-0." + testDomain, "demo-1-0." + testDomain},
			}, l.now)

			if plan.Action != nil || plan.Foreign != nil {
				t.Errorf("plan writes a referenced Secret: %+v", plan)
			}

			messages := map[wait.Gate]string{}
			for _, w := range plan.Result.Waiting {
				messages[w.Gate] = w.Cause
			}
			expectResult(t, messages[gateClient], test.client, plan.Result.Client)
			expectResult(t, messages[gateRoute], test.routes, plan.Result.Routes)
			if len(plan.Result.Waiting) == 2 && plan.Result.Waiting[0].Gate != gateClient {
				t.Error("the client listener's wait is not the first")
			}
		})
	}
}

// expectResult expects either a certificate, or a wait message with the Secret's name and want.
func expectResult(t *testing.T, got, want string, certificate *render.Certificate) {
	t.Helper()
	if (certificate != nil) != (want == "") || (got == "") != (want == "") {
		t.Errorf("got certificate %v and message %q, want %q", certificate, got, want)
	}
	if want != "" && (!strings.HasPrefix(got, "Secret mine ") || !strings.Contains(got, want)) {
		t.Errorf("message = %q, want %q", got, want)
	}
}

// A digest depends on exactly the data that the server reads.
func TestDigests(t *testing.T) {
	l := running(t)
	base := secret("mine", l.tls.Data)
	client := clientCertificate(base)
	routes := routesCertificate(base)
	if !client.CA {
		t.Fatal("client.CA = false, want true")
	}
	if !routes.CA {
		t.Fatal("routes.CA = false, want true")
	}
	if client.Digest == routes.Digest {
		t.Fatalf("client.Digest = %q, want anything but %q", client.Digest, routes.Digest)
	}

	cases := map[string]struct {
		change         func(map[string][]byte)
		client, routes bool // whether the digest changes
	}{
		"the certificate": {
			change: func(d map[string][]byte) { d[corev1.TLSCertKey] = []byte("x") },
			client: true,
			routes: true,
		},
		"the key": {
			change: func(d map[string][]byte) { d[corev1.TLSPrivateKeyKey] = []byte("x") },
			client: true,
			routes: true,
		},
		"the CA": {
			change: func(d map[string][]byte) { d[render.KeyCA] = []byte("x") },
			client: false,
			routes: true,
		},
		"another key": {change: func(d map[string][]byte) { d["note"] = []byte("x") }, client: false, routes: false},
		"byte moved between adjacent fields": {
			change: func(d map[string][]byte) {
				certificate := d[corev1.TLSCertKey]
				last := len(certificate) - 1
				d[corev1.TLSPrivateKeyKey] = append([]byte{certificate[last]}, d[corev1.TLSPrivateKeyKey]...)
				d[corev1.TLSCertKey] = certificate[:last]
			},
			client: true,
			routes: true,
		},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			changed := base.DeepCopy()
			changed.ResourceVersion = "42"
			test.change(changed.Data)
			if got := clientCertificate(changed).Digest != client.Digest; got != test.client {
				t.Errorf("client digest changed: %v", got)
			}
			if got := routesCertificate(changed).Digest != routes.Digest; got != test.routes {
				t.Errorf("route digest changed: %v", got)
			}
		})
	}
}
