package certificates

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// controllerName is the common name of the controller's client certificate.
const controllerName = "nats-cluster-controller"

// readClientCAs sets result.ClientCAs. It takes only certificates from a Secret, because they go into ConfigMaps.
func (c copier) readClientCAs(ctx context.Context, result *Result) error {
	cluster := c.snap.Cluster
	auths := render.ClientAuths(c.snap.Cluster.Spec)
	result.ClientCAs = map[string][]byte{}
	for _, listener := range slices.Sorted(maps.Keys(auths)) {
		ref := auths[listener].CASecretRef
		if ref.Name == "" {
			continue
		}

		secret := &corev1.Secret{}
		err := c.Live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: ref.Name}, secret)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("reading Secret %s: %w", ref.Name, err)
		}

		result.ClientCAs[listener] = encodeAll(rootsOf(secret.Data[ref.Key])...)
		if len(result.ClientCAs[listener]) == 0 {
			result.Waiting = append(result.Waiting, gateClientCA.Closedf("Key %s of Secret %s is missing or has no CA for "+
				"the %s port", ref.Key, ref.Name, listener).With(wait.Do("Create or correct the Secret")))
		}
	}

	if len(result.ClientCAs[render.Client]) == 0 || !render.HasSystemUser(cluster.Spec) {
		return nil
	}

	// Servers with TLS require a certificate even while the spec is blocked. See WithdrawClientCAs.
	c.create = c.create || slices.ContainsFunc(c.snap.Known(), func(server observe.Server) bool {
		return server.Pod != nil && render.ClientCertificate(server.Pod) != ""
	})
	own, _, err := c.update(ctx, render.ControllerTLSSecretName(cluster.Name), nil, rotation.controller)
	if own != nil {
		result.ClientCAs[render.Client] = slices.Concat(result.ClientCAs[render.Client],
			encodeAll(rootsOf(own.Data[corev1.TLSCertKey])...))
	}
	return err
}

// controller keeps or generates the controller's client certificate. The servers trust it directly, so it depends on no
// CA of the user. It does not expire and cannot sign others.
func (r rotation) controller() (map[string][]byte, wait.Wait) {
	if r.current != nil && r.now.Before(notAfter(r.current)) {
		return r.current.Data, wait.Wait{}
	}

	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: controllerName},
		NotBefore:   r.now.Add(-backdated),
		NotAfter:    time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // RFC 5280, section 4.1.2.5
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}

	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // rand.Reader does not fail
	data, _ := sign(template, template, key, key)             // the template is valid
	return data, wait.Wait{}
}
