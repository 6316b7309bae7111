package webhook

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/cert"
)

func TestRenewalKeepsThePreviousCertificateTrusted(t *testing.T) {
	const host = "operator.system.svc"
	g := gomega.NewWithT(t)
	now := time.Now()
	g.Expect(needsRenewal(nil, host, now)).To(gomega.BeTrue())

	first, err := renew(nil, host)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(needsRenewal(first, host, now.AddDate(0, 8, 0))).To(gomega.BeFalse())
	g.Expect(needsRenewal(first, host, now.AddDate(0, 10, 0))).To(gomega.BeTrue())
	g.Expect(needsRenewal(first, "other.system.svc", now)).To(gomega.BeTrue())

	second, err := renew(first, host)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	roots, err := cert.NewPoolFromBytes(second[keyBundle])
	g.Expect(err).NotTo(gomega.HaveOccurred())
	for _, data := range []map[string][]byte{first, second} {
		chain, err := cert.ParseCertsPEM(data[corev1.TLSCertKey])
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(chain[0].Verify(x509.VerifyOptions{Roots: roots, DNSName: host})).NotTo(gomega.BeEmpty())
	}
}
