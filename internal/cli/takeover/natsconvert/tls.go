package natsconvert

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func (c *conversion) convertClientTLS(config *section) {
	block := c.child(config, "tls")
	if !block.exists() {
		return
	}

	source := c.convertListenerTLS(block, render.Client)
	c.spec.TLS = &v1beta1.ListenerTLS{SecretRef: source.SecretRef, ClientAuth: source.ClientAuth}
	c.keepUnchanged(block, "tls")

	secret := c.Release.Secrets[source.SecretRef.Name]
	if secret == nil || isTrusted(secret) {
		return
	}

	// With these credentials, the operator observes the servers only through the client port.
	report := c.plan.Note
	if c.Options.SystemCredentials.Name != "" {
		report = c.plan.Block
	}
	report("The operator cannot verify the servers' certificate, and so cannot log in. Add its CA to Secret %s as %s",
		secret.Name, render.KeyCA)
}

// isTrusted reports whether the Secret's CA, or else a public one, has signed its certificate.
func isTrusted(secret *corev1.Secret) bool {
	pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return false
	}

	options := x509.VerifyOptions{Intermediates: x509.NewCertPool()}
	options.Intermediates.AppendCertsFromPEM(secret.Data[corev1.TLSCertKey])
	if ca := secret.Data[render.KeyCA]; len(ca) > 0 {
		options.Roots = x509.NewCertPool()
		options.Roots.AppendCertsFromPEM(ca)
	}

	_, err = pair.Leaf.Verify(options)
	return err == nil
}

func (c *conversion) convertListenerTLS(block *section, listener string) v1beta1.CertificateSource {
	source := v1beta1.CertificateSource{SecretRef: c.takeCertificate(block)}
	if source.SecretRef.Name != "" {
		c.checkCertificate(certificates.Input{Client: c.certificateIn(source.SecretRef)}, "Correct it")
	}

	ca, hasCA := c.readFile(block.text("ca_file")) // a listener uses it only to verify clients
	verifies := block.flag("verify")
	mapsUsers := block.flag("verify_and_map")
	switch {
	case !verifies && !mapsUsers:
		return source
	case !hasCA:
		c.plan.Block("%sverify needs a ca_file from a Secret or ConfigMap. Set tlsCA with helm upgrade", block.path)
		return source
	case mapsUsers:
		source.ClientAuth.MapUsers = new(true)
	}

	source.ClientAuth.CASecretRef = c.refOf(ca.value(), listener+"-ca.crt")
	if ca.from.Name == "" {
		c.plan.Note("The servers no longer read %sca_file from its ConfigMap, but from a copy in Secret %s. Change the "+
			"CAs of clients there, or point caSecretRef at a Secret that is kept up to date", block.path, c.literalsName())
	}
	return source
}

// takeCertificate returns the Secret of the certificate. A copy would not be renewed, so it must have the usual keys.
func (c *conversion) takeCertificate(block *section) common.SecretReference {
	certificate, _ := c.readFile(block.text("cert_file"))
	key, _ := c.readFile(block.text("key_file"))
	hasUsualKeys := certificate.from.Key == corev1.TLSCertKey && key.from.Key == corev1.TLSPrivateKeyKey
	if !hasUsualKeys || certificate.from.Name != key.from.Name {
		c.plan.Block("%scert_file and key_file must be the keys %s and %s of one Secret. Change them with helm upgrade",
			block.path, corev1.TLSCertKey, corev1.TLSPrivateKeyKey)
		return common.SecretReference{}
	}
	return common.SecretReference{Name: certificate.from.Name}
}

func (c *conversion) certificateIn(ref common.SecretReference) *certificates.Reference {
	return &certificates.Reference{Name: ref.Name, Secret: fact.Known(c.Release.Secrets[ref.Name])}
}

// checkCertificate blocks if the controller would wait for another certificate.
func (c *conversion) checkCertificate(in certificates.Input, remedy string) {
	for _, waiting := range certificates.Decide(in, time.Now()).Result.Waiting {
		c.plan.Block("%s. %s", waiting.Cause, remedy)
	}
}

// convertRouteTLS keeps the routes as they are, because old and new servers must connect to each other.
func (c *conversion) convertRouteTLS(block *section) {
	if !block.exists() {
		c.spec.Routes.TLS.Enabled = new(false)
		return
	}

	block.discard("verify") // routes always verify both sides
	c.dropTimeout(block)
	ca, hasCA := c.readFile(block.text("ca_file"))
	ref := c.takeCertificate(block)
	c.spec.Routes.TLS.SecretRef = ref
	if ref.Name == "" {
		return
	}

	domain := render.RouteDomain(c.Cluster)
	in := certificates.Input{Routes: c.certificateIn(ref)}
	for ordinal := range int(c.spec.Replicas) {
		oldHost := render.ServerName(c.name, ordinal) + "." + domain
		in.RouteHosts = append(in.RouteHosts, oldHost, render.RouteHost(c.Cluster, ordinal))
	}
	c.checkCertificate(in, "The route certificate needs its CA in ca.crt and the additional name *."+domain+
		". Reissue it, and let the servers load it")

	own := strings.TrimSpace(string(c.Release.Secrets[ref.Name].Data[render.KeyCA]))
	if hasCA && !strings.Contains(ca.text, own) {
		c.plan.Block("The new servers would trust ca.crt of Secret %s for routes, which is not part of the present "+
			"ca_file. Make the two equal", ref.Name)
	}
}
