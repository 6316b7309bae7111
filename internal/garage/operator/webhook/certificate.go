package webhook

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

const (
	// renewBefore is how long before its expiry the one-year certificate is replaced.
	renewBefore = 90 * 24 * time.Hour
	// The objects are polled, because the operator has no permission to watch Secrets.
	syncPeriod = time.Minute
	firstRetry = 250 * time.Millisecond
	// keyBundle is the Secret key with the certificates that the API server must trust.
	keyBundle = "ca.crt"
)

// A certificate provides the webhook server's key pair. All replicas share it through a Secret.
type certificate struct {
	Options
	reader  client.Reader
	writer  client.Client
	current atomic.Pointer[tls.Certificate]
}

func (c *certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if pair := c.current.Load(); pair != nil {
		return pair, nil
	}
	return nil, errors.New("the webhook certificate is not loaded yet")
}

// NeedLeaderElection returns false, because every replica serves the webhook.
func (c *certificate) NeedLeaderElection() bool { return false }

// Start keeps the key pair current until ctx ends.
func (c *certificate) Start(ctx context.Context) error {
	retry := firstRetry
	for {
		attempt, cancel := context.WithTimeout(ctx, syncPeriod)
		err := c.sync(attempt)
		cancel()
		delay := syncPeriod
		if err == nil {
			retry = firstRetry
		} else {
			delay = retry
			retry = min(2*retry, syncPeriod)
		}
		if err != nil && ctx.Err() == nil && !apierrors.IsConflict(err) { // a conflict means another replica was faster
			log.FromContext(ctx).Error(err, "Cannot update the webhook certificate", "secret", c.Secret.String())
		}

		if sleep.For(ctx, delay) != nil {
			return nil //nolint:nilerr // the context has ended
		}
	}
}

// sync loads the key pair, after adding it to the CA bundle.
func (c *certificate) sync(ctx context.Context) error {
	// The configuration is read first, so that writing an outdated Secret's bundle to it fails with a conflict.
	var configuration admissionv1.ValidatingWebhookConfiguration
	if c.Configuration != "" {
		if err := c.reader.Get(ctx, client.ObjectKey{Name: c.Configuration}, &configuration); err != nil {
			return err
		}
	}

	var secret corev1.Secret
	if err := c.reader.Get(ctx, c.Secret, &secret); err != nil {
		return err
	}
	if len(configuration.Webhooks) > 0 {
		if err := c.issue(ctx, &secret, &configuration); err != nil {
			return err
		}
	}

	pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return err
	}
	if c.Conversion && len(configuration.Webhooks) > 0 {
		// A failure affects only v1beta1, so the key pair is loaded anyway.
		err = c.injectIntoCRD(ctx, hostOf(configuration.Webhooks[0].ClientConfig), secret.Data[keyBundle])
	}
	c.current.Store(&pair)
	return err
}

// injectIntoCRD sets the CA bundle of the conversion webhook, unless the CRD refers to another installation or to none.
func (c *certificate) injectIntoCRD(ctx context.Context, host string, bundle []byte) error {
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := c.reader.Get(ctx, clusterCRD, crd); err != nil {
		return err
	}
	if crd.Spec.Conversion == nil || crd.Spec.Conversion.Webhook == nil {
		return nil
	}

	config := crd.Spec.Conversion.Webhook.ClientConfig
	target := admissionv1.WebhookClientConfig{URL: config.URL, Service: (*admissionv1.ServiceReference)(config.Service)}
	if hostOf(target) != host || bytes.Equal(config.CABundle, bundle) {
		return nil
	}

	return apply.Edit(ctx, c.writer, crd, func(crd *apiextensionsv1.CustomResourceDefinition) {
		crd.Spec.Conversion.Webhook.ClientConfig.CABundle = bundle
	})
}

// issue renews the Secret if necessary and copies its CA bundle to the configuration.
func (c *certificate) issue(
	ctx context.Context, secret *corev1.Secret, configuration *admissionv1.ValidatingWebhookConfiguration,
) error {
	if host := hostOf(configuration.Webhooks[0].ClientConfig); needsRenewal(secret.Data, host, time.Now()) {
		data, err := renew(secret.Data, host)
		if err != nil {
			return fmt.Errorf("generating a certificate: %w", err)
		}
		if err := apply.Edit(ctx, c.writer, secret, func(secret *corev1.Secret) { secret.Data = data }); err != nil {
			return err
		}
		secret.Data = data
		log.FromContext(ctx).Info("Issued a webhook certificate", "secret", c.Secret.String(), "host", host)
	}

	bundle := secret.Data[keyBundle]
	isOutdated := slices.ContainsFunc(configuration.Webhooks, func(hook admissionv1.ValidatingWebhook) bool {
		return !bytes.Equal(hook.ClientConfig.CABundle, bundle)
	})
	if !isOutdated {
		return nil
	}

	return apply.Edit(ctx, c.writer, configuration, func(configuration *admissionv1.ValidatingWebhookConfiguration) {
		for i := range configuration.Webhooks {
			configuration.Webhooks[i].ClientConfig.CABundle = bundle
		}
	})
}

// hostOf returns the name that the API server expects in the certificate.
func hostOf(config admissionv1.WebhookClientConfig) string {
	if service := config.Service; service != nil {
		return service.Name + "." + service.Namespace + ".svc"
	}
	address, _ := url.Parse(*config.URL) // the API server requires either a Service or a valid URL
	return address.Hostname()
}

func needsRenewal(data map[string][]byte, host string, now time.Time) bool {
	pair, err := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return true
	}
	isTrusted := bytes.Contains(data[keyBundle], data[corev1.TLSCertKey])
	matchesHost := pair.Leaf.VerifyHostname(host) == nil
	expiresSoon := now.Add(renewBefore).After(pair.Leaf.NotAfter)
	return !isTrusted || !matchesHost || expiresSoon
}

// renew returns the Secret's next data. The bundle includes the previous certificate, which the other replicas serve
// until their next sync.
func renew(previous map[string][]byte, host string) (map[string][]byte, error) {
	chain, key, err := cert.GenerateSelfSignedCertKey(host, nil, nil)
	return map[string][]byte{
		corev1.TLSCertKey:       chain,
		corev1.TLSPrivateKeyKey: key,
		keyBundle:               slices.Concat(chain, previous[corev1.TLSCertKey]),
	}, err
}
