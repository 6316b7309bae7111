package certificates

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// pair is the parsed certificate chain of a kubernetes.io/tls Secret.
type pair struct {
	leaf *x509.Certificate
	// intermediates are the certificates that follow the leaf in tls.crt.
	intermediates *x509.CertPool
}

// pairOf parses tls.crt and tls.key. problem is empty if they form a valid key pair.
func pairOf(secret *corev1.Secret) (p pair, problem string) {
	for _, key := range []string{corev1.TLSCertKey, corev1.TLSPrivateKeyKey} {
		if len(secret.Data[key]) == 0 {
			return pair{}, "has no " + key
		}
	}

	read, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return pair{}, fmt.Sprintf("has a tls.crt and tls.key that cannot be used together (%v)", err)
	}

	p = pair{leaf: read.Leaf, intermediates: x509.NewCertPool()}
	for _, der := range read.Certificate[1:] {
		if above, err := x509.ParseCertificate(der); err == nil {
			p.intermediates.AddCert(above)
		}
	}
	return p, ""
}

// validityProblem returns why the certificate is not valid at now, or "".
func validityProblem(certificate *x509.Certificate, now time.Time) string {
	switch {
	case now.After(certificate.NotAfter):
		return "has a certificate that expired on " + certificate.NotAfter.UTC().Format(time.DateOnly)
	case now.Before(certificate.NotBefore):
		return "has a certificate that is valid only from " + certificate.NotBefore.UTC().Format(time.RFC3339)
	}
	return ""
}

// rootsOf parses PEM certificates and skips invalid blocks.
func rootsOf(text []byte) []*x509.Certificate {
	var out []*x509.Certificate
	for {
		var block *pem.Block
		block, text = pem.Decode(text)
		if block == nil {
			return out
		}
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			out = append(out, certificate)
		}
	}
}

func pool(of []*x509.Certificate) *x509.CertPool {
	out := x509.NewCertPool()
	for _, certificate := range of {
		out.AddCert(certificate)
	}
	return out
}

// routeProblem returns why the certificate cannot be used for routes, or "". Each server presents it as both TLS client
// and TLS server, under its own host name.
func (p pair) routeProblem(roots []*x509.Certificate, hosts []string, now time.Time) string {
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		_, err := p.leaf.Verify(x509.VerifyOptions{
			Roots:         pool(roots),
			Intermediates: p.intermediates,
			CurrentTime:   now,
			KeyUsages:     []x509.ExtKeyUsage{usage},
		})
		if err != nil {
			return fmt.Sprintf("has a certificate that does not verify against ca.crt for both server and client "+
				"authentication (%v)", err)
		}
	}

	for _, host := range hosts {
		if p.leaf.VerifyHostname(host) != nil {
			return fmt.Sprintf("has a certificate that is not valid for %s", host)
		}
	}
	return ""
}

// digestBytes is how much of a SHA-256 sum goes into an annotation.
const digestBytes = 8

func digestOf(secret *corev1.Secret, keys ...string) string {
	sum := sha256.New()
	for _, key := range keys {
		data := secret.Data[key]
		// The length prefix keeps file boundaries unambiguous.
		sum.Write(binary.BigEndian.AppendUint64(nil, uint64(len(data))))
		sum.Write(data)
	}
	return hex.EncodeToString(sum.Sum(nil)[:digestBytes])
}

func clientCertificate(secret *corev1.Secret) *render.Certificate {
	return &render.Certificate{
		SecretName: secret.Name,
		Digest:     digestOf(secret, corev1.TLSCertKey, corev1.TLSPrivateKeyKey),
		NotAfter:   notAfter(secret),
		CA:         len(secret.Data[render.KeyCA]) > 0,
	}
}

func routesCertificate(secret *corev1.Secret) *render.Certificate {
	return &render.Certificate{
		SecretName:  secret.Name,
		Digest:      routesDigest(secret),
		Authorities: authoritiesOf(secret),
		NotAfter:    notAfter(secret),
		CA:          true,
	}
}

func routesDigest(secret *corev1.Secret) string {
	return digestOf(secret, corev1.TLSCertKey, corev1.TLSPrivateKeyKey, render.KeyCA)
}

// notAfter returns the certificate's expiry time, or zero if the key pair is invalid.
func notAfter(secret *corev1.Secret) time.Time {
	if pair, problem := pairOf(secret); problem == "" {
		return pair.leaf.NotAfter
	}
	return time.Time{}
}

// authoritiesOf hashes the subjects and public keys in ca.crt, ignoring their order.
func authoritiesOf(secret *corev1.Secret) string {
	var each []string
	for _, root := range rootsOf(secret.Data[render.KeyCA]) {
		each = append(each, string(root.RawSubject)+string(root.RawSubjectPublicKeyInfo))
	}
	slices.Sort(each)
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(each), "")))
	return hex.EncodeToString(sum[:digestBytes])
}

func encodeAll(of ...*x509.Certificate) []byte {
	var out bytes.Buffer
	for _, certificate := range of {
		out.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw}))
	}
	return out.Bytes()
}

// authority is a CA. key is nil if there is no CA, and certificate is nil if none matches the key.
type authority struct {
	key         *ecdsa.PrivateKey
	certificate *x509.Certificate
}

// allowsMutualTLS reports whether the CA may sign both server and client certificates.
func allowsMutualTLS(ca *x509.Certificate) bool {
	may := func(usage x509.ExtKeyUsage) bool {
		return len(ca.ExtKeyUsage) == 0 || slices.Contains(ca.ExtKeyUsage, usage) ||
			slices.Contains(ca.ExtKeyUsage, x509.ExtKeyUsageAny)
	}
	return may(x509.ExtKeyUsageServerAuth) && may(x509.ExtKeyUsageClientAuth)
}

// authorityOf parses the CA Secret. It keeps a key whose certificate is missing, because servers that trust an earlier
// certificate for that key still accept its signatures.
func authorityOf(secret *corev1.Secret) authority {
	if secret == nil {
		return authority{}
	}

	block, _ := pem.Decode(secret.Data[corev1.TLSPrivateKeyKey])
	if block == nil {
		return authority{}
	}

	read, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	key, ok := read.(*ecdsa.PrivateKey)
	if err != nil || !ok {
		return authority{}
	}

	ca := authority{key: key}
	ca.certificate = lists.FirstOrZero(rootsOf(secret.Data[corev1.TLSCertKey]), func(certificate *x509.Certificate) bool {
		return certificate.IsCA && allowsMutualTLS(certificate) && ca.matches(certificate)
	})
	return ca
}

// issue returns the next action towards a new leaf certificate. A CA that is due is renewed first, so that the leaf
// does not outlive it.
func (a authority) issue(extraCAs []*x509.Certificate, now time.Time) *Action {
	if dueForRenewal(a.certificate, now) {
		return &Action{Kind: RenewCA}
	}
	return &Action{Kind: Issue, ExtraCAs: extraCAs}
}

// bundle is the content of the mounted route Secret: the leaf certificate and the trusted CAs.
type bundle struct {
	pair   pair
	roots  []*x509.Certificate
	usable bool
	digest string
	// authorities is the digest of roots.
	authorities string
}

// parseBundle parses the mounted Secret. The bundle is usable if servers that all have it can connect to each other.
func (in Input) parseBundle(secret *corev1.Secret, now time.Time) bundle {
	if secret == nil {
		return bundle{}
	}

	s := bundle{
		roots: rootsOf(secret.Data[render.KeyCA]), digest: routesDigest(secret), authorities: authoritiesOf(secret),
	}

	var problem string
	s.pair, problem = pairOf(secret)
	if problem != "" {
		return s
	}

	var hosts []string
	for _, name := range routeNames(in.RouteDomain) {
		hosts = append(hosts, strings.Replace(name, "*", "any", 1))
	}

	s.usable = s.pair.routeProblem(s.roots, hosts, now) == ""
	return s
}

// routeNames returns the DNS names of the route certificate.
func routeNames(domain string) []string {
	return []string{"*." + domain, "*." + domain + ".cluster.local"}
}

// trusts reports whether the roots include a certificate for the CA's key.
func (s bundle) trusts(ca authority) bool {
	return slices.ContainsFunc(s.roots, ca.matches)
}

func (s bundle) signedBy(ca authority) bool {
	return s.pair.leaf.CheckSignatureFrom(ca.certificate) == nil
}

// otherCAs returns the unexpired roots other than ca.
func (s bundle) otherCAs(ca authority, now time.Time) []*x509.Certificate {
	return slices.DeleteFunc(slices.Clone(s.roots), func(root *x509.Certificate) bool {
		return ca.matches(root) || now.After(root.NotAfter)
	})
}

// matches reports whether the certificate has the CA's public key.
func (a authority) matches(certificate *x509.Certificate) bool {
	return a.key.PublicKey.Equal(certificate.PublicKey)
}
