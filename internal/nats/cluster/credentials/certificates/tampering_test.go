package certificates

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"
)

// A user replaces demo-routes-tls with a certificate from another CA while the managed CA still exists. The first
// restarted server must not be isolated.
func TestReplacedCertificateIsReissued(t *testing.T) {
	l := running(t)
	other := running(t) // another authority for the same names
	l.each(func(s *simulated) { s.given = s.digest })
	l.tls = secret(tlsName, other.tls.Data)
	l.edited = true
	did, plan := l.settle()

	l.start(2)
	if why := l.distrust(); why != "" {
		t.Errorf("after %v (certificate ready: %v) %s", did, plan.Result.Routes != nil, why)
	}

	l.start(0, 1)
	if !l.converged() {
		t.Error("the servers did not converge on a managed certificate")
	}
}

// If a server may already use the replaced certificate, the managed CA is first added next to the user's CA.
func TestReplacedCertificateInUseStaysTrusted(t *testing.T) {
	for name, meanwhile := range map[string]func(*lab){
		"a Pod was started with it": func(l *lab) { l.start(2) },
		"the Pods are not known":    func(l *lab) { l.unknown = "no list" },
		"one Pod started with it, another is missing": func(l *lab) {
			l.start(1)
			l.servers[0].exists = false
		},
		"a Pod reloaded it": func(l *lab) {
			l.each(func(s *simulated) { s.given = s.digest })
			l.servers[1].given = routesCertificate(l.tls).Digest
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := running(t)
			l.tls = secret(tlsName, running(t).tls.Data)
			l.edited = true
			meanwhile(l)
			if plan := Decide(l.input(), l.now); plan.Action == nil || plan.Action.Kind != Trust {
				t.Errorf("%+v, want %s", plan.Action, Trust)
			}
		})
	}
}

// A clock that jumps and comes back leaves the servers trusting each other.
func TestClockJumpsPreserveTrust(t *testing.T) {
	l := running(t)
	for _, jump := range []int{-2, 400, -400, 4000, -4000, 11} {
		l.now = l.now.AddDate(0, 0, jump)
		l.settle()
	}
	l.now = startTime
	l.settle()

	l.start(2)
	if why := l.distrust(); why != "" {
		t.Errorf("clock jumps: %s", why)
	}
}

// A user supplies a CA that is restricted to server authentication, as corporate CAs often are.
func TestServerOnlyCAConverges(t *testing.T) {
	l := running(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "corporate"}, NotBefore: l.now.Add(-time.Hour),
		NotAfter: l.now.AddDate(9, 0, 0), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	data, err := sign(template, template, key, key)
	if err != nil {
		t.Fatal(err)
	}

	l.ca = secret(caName, data)
	l.settle()
	l.start(0, 1, 2)
	l.settle()

	if action := l.step().Action; action != nil {
		t.Errorf("got the action %v after the servers restarted, want none", action.Kind)
	}
	if why := l.distrust(); why != "" {
		t.Errorf("the servers do not trust each other: %s", why)
	}
}

// Both Secrets are lost, and the leaf is restored from a backup taken before its last renewal. No server uses that
// certificate, but all trust its CA.
func TestRestoredCertificatePreservesTrust(t *testing.T) {
	l := running(t)
	backup := l.tls.DeepCopy()
	l.now = l.renewalTime()
	l.settle()
	l.start(0, 1, 2)
	l.each(func(s *simulated) {
		s.given = s.digest
		s.trusts = authoritiesOf(l.tls)
	})
	l.ca = nil
	l.tls = backup
	l.edited = true

	for _, server := range []int{2, 1, 0} {
		l.settle()
		l.start(server)
		if why := l.distrust(); why != "" {
			t.Fatalf("after the restart of demo-%d: %s", server, why)
		}
	}
}

// A user-supplied CA keeps its subject on renewal, so that its previous certificate verifies new leaves.
func TestUserCAKeepsSubjectOnRenewal(t *testing.T) {
	l := running(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "corporate"}, NotBefore: l.now.Add(-time.Hour),
		NotAfter: l.now.AddDate(2, 0, 0), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	data, err := sign(template, template, key, key)
	if err != nil {
		t.Fatal(err)
	}
	l.ca = secret(caName, data)
	for range 2 { // first trust the new CA, then issue from it
		l.settle()
		l.start(0, 1, 2)
	}

	for range 4 {
		l.now = l.renewalTime()
		l.settle()
		l.start(2)
		if why := l.distrust(); why != "" {
			t.Fatalf("on %s: %s", l.now.Format(time.DateOnly), why)
		}
		l.start(0, 1)
	}

	if name := authorityOf(l.ca).certificate.Subject.CommonName; name != "corporate" {
		t.Errorf("the CA is called %s", name)
	}
}
