//go:build linux && e2e

package nats_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const day = 24 * time.Hour

// TestRenewedCertificatesAreServedWithoutRestart replaces the client certificate under load, as cert-manager would, and
// replaces the route certificate with one that is due for renewal. The controller reissues the route certificate from
// the existing CA. Every server serves both new certificates without restarting or losing a message.
func TestRenewedCertificatesAreServedWithoutRestart(t *testing.T) {
	tier.FullOnly(t)
	f := changes.Start(t, framework.NATS())
	ctx := f.Context()
	trust := newTrust(f)
	cluster := f.Create("certificate-renewal/cluster.yaml")
	trust.PushAccount(3)
	load := f.StartLoad(cluster)
	processes := f.Running()
	caSecret, first := getSecret(f, "demo-routes-ca"), leafCertificate(f, getSecret(f, "demo-routes-tls"))
	routes, err := testca.Of(caSecret.Data[corev1.TLSCertKey], caSecret.Data[corev1.TLSPrivateKeyKey])
	f.Must(err)

	f.Must(load.Mark(ctx, "certificate-renewal"))
	renewed := replaceCertificate(f, "demo-client", trust.ClientCertificate(20*time.Hour))
	now := time.Now()
	aged, err := routes.Issue(now.Add(-3*day), now.Add(day), first.DNSNames...) // a quarter of its life is left
	f.Must(err)
	due := replaceCertificate(f, "demo-routes-tls", aged)

	untilServed(f, "4222", renewed, func(string) *tls.Config { return trust.TLS() }, true)
	var issued *x509.Certificate
	f.Must(framework.Until(ctx, 2*time.Minute, "a reissued route certificate", func(context.Context) (bool, string) {
		issued = leafCertificate(f, getSecret(f, "demo-routes-tls"))
		return !issued.Equal(due) && !issued.Equal(first), "certificate expires at " + issued.NotAfter.String()
	}))
	untilServed(f, "6222", issued, func(pod string) *tls.Config {
		return &tls.Config{
			MinVersion: tls.VersionTLS13, RootCAs: routes.Pool(), ServerName: pod + ".demo-headless." + f.Namespace + ".svc",
		}
	}, false)
	after := f.UpToDate(6 * time.Minute)
	f.Must(load.EndWithEnough(ctx))

	f.ExpectRestarted(processes)
	untilMeshed(f, 3)
	if after.Status.Config.RestartReason != "" || after.Status.Rollout != nil {
		f.Errorf("%+v, rollout %+v", after.Status.Config, after.Status.Rollout)
	}
	if again := getSecret(f, "demo-routes-ca"); again.ResourceVersion != caSecret.ResourceVersion {
		f.Error("the route CA Secret was modified")
	}
	f.VerifyLoad(load)
}

func getSecret(f *framework.Test, name string) *corev1.Secret {
	f.Helper()
	secret := &corev1.Secret{}
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Namespace: f.Namespace, Name: name}, secret))
	return secret
}

func leafCertificate(f *framework.Test, secret *corev1.Secret) *x509.Certificate {
	f.Helper()
	pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	f.Must(err)
	return pair.Leaf
}

// replaceCertificate stores a certificate from the same CA in the Secret, and returns it.
func replaceCertificate(f *framework.Test, name string, data map[string][]byte) *x509.Certificate {
	f.Helper()
	secret := getSecret(f, name)
	if string(secret.Data["ca.crt"]) != string(data["ca.crt"]) {
		f.Fatalf("the certificate for %s has a different CA", name)
	}
	before := secret.DeepCopy()
	secret.Data = data
	f.Must(f.Client.Patch(f.Context(), secret, client.MergeFrom(before), client.FieldOwner(framework.FieldOwner)))
	return leafCertificate(f, secret)
}

// untilServed waits until every server presents the certificate on the port.
func untilServed(
	f *framework.Test, port string, wanted *x509.Certificate, config func(pod string) *tls.Config, sendsInfo bool,
) {
	f.Helper()
	f.Must(framework.Until(f.Context(), 5*time.Minute, "the renewed certificate at port "+port,
		func(ctx context.Context) (bool, string) {
			pods, err := f.Pods(ctx, f.Namespace, "demo")
			if err != nil {
				return false, err.Error()
			}
			for name, pod := range pods {
				shown, err := f.ServedCertificate(ctx, net.JoinHostPort(pod.Status.PodIP, port), config(name), sendsInfo)
				if err != nil {
					return false, name + ": " + err.Error()
				}
				if !shown.Equal(wanted) {
					return false, name + " serves a certificate that expires at " + shown.NotAfter.String()
				}
			}
			return len(pods) == 3, "fewer Pods"
		}))
}
