// Package connect turns NatsConnections into pooled client connections. It explains an unusable one with a
// resource.Problem, which never contains Secret data or the credentials in a URL.
package connect

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
)

// Settings are the servers of a NatsConnection and the contents of its Secrets.
type Settings struct {
	Servers []string
	// CA is a PEM bundle, and Credentials a credentials file. Both are optional.
	CA, Credentials []byte
}

// Resolve reads the Secrets of connection, always from its own namespace. It returns a problem if one is missing or
// invalid. secrets must be an uncached reader.
func Resolve(ctx context.Context, secrets client.Reader, connection *natsv1beta1.NatsConnection) (Settings, error) {
	read := func(name, key string, validate func([]byte) error) ([]byte, error) {
		if name == "" {
			return nil, nil
		}
		return readKey(ctx, secrets, client.ObjectKey{Namespace: connection.Namespace, Name: name}, key, validate)
	}
	ca, user := connection.Spec.TLS.CA.SecretKeyRef, connection.Spec.Credentials.SecretKeyRef
	settings := Settings{Servers: connection.Spec.Servers}
	var err error
	if settings.CA, err = read(ca.Name, cmp.Or(ca.Key, "ca.crt"), checkCA); err != nil {
		return Settings{}, err
	}
	settings.Credentials, err = read(user.Name, cmp.Or(user.Key, "user.creds"), sysapi.CheckCredentials)
	return settings, err
}

func readKey(
	ctx context.Context, secrets client.Reader, name client.ObjectKey, key string, validate func([]byte) error,
) ([]byte, error) {
	var secret corev1.Secret
	switch err := secrets.Get(ctx, name, &secret); {
	case apierrors.IsNotFound(err):
		return nil, resource.Waiting(natsv1beta1.ReasonSecretNotFound, "Secret %s does not exist.", name)
	case err != nil:
		return nil, fmt.Errorf("read Secret %s: %w", name, err)
	}
	value, found := secret.Data[key]
	if !found {
		return nil, resource.Waiting(natsv1beta1.ReasonInvalidSecret, "Secret %s has no key %s.", name, key)
	}
	if err := validate(value); err != nil {
		return nil, resource.Waiting(natsv1beta1.ReasonInvalidSecret, "Key %s of Secret %s: %v.", key, name, err)
	}
	return value, nil
}

func checkCA(bundle []byte) error {
	if !x509.NewCertPool().AppendCertsFromPEM(bundle) {
		return errors.New("no PEM certificate found")
	}
	return nil
}

// checkURLs returns a problem for the first URL that nats.go would reject or misread. The errors of nats.go quote the
// URL, or the part of a password that it took for the host and port.
func checkURLs(servers []string) error {
	for i, server := range servers {
		if !strings.Contains(server, "://") {
			server = "nats://" + server
		}
		if u, err := url.Parse(server); err != nil || strings.Contains(server, ",") || !isWellFormed(u) {
			return resource.Stalled(natsv1beta1.ReasonInvalidURL, "spec.servers[%d] is not a valid URL. Use the form "+
				"nats://host:port, and percent-encode special characters in a password, such as %%2F for a slash.", i)
		}
	}
	return nil
}

func isWellFormed(u *url.URL) bool {
	_, err := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16)
	host := u.Hostname()
	return err == nil && host != "" && (!strings.Contains(host, ":") || strings.HasPrefix(u.Host, "[")) &&
		!strings.Contains(u.Path+u.RawQuery+u.Fragment, "@")
}
