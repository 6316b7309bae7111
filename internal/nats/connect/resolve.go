// Package connect turns NatsConnections into pooled client connections.
package connect

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
)

// An Error explains why a NatsConnection is unusable. It never contains Secret data.
type Error struct {
	// Reason is a reason of the NatsConnection's Ready condition.
	Reason string
	// Message is the condition's message.
	Message string
}

func (e *Error) Error() string { return e.Message }

// Settings are the servers of a NatsConnection and the contents of its Secrets.
type Settings struct {
	Servers []string
	// CA is a PEM bundle, and Credentials a credentials file. Both are optional.
	CA, Credentials []byte
}

// Resolve reads the Secrets of connection, always from its own namespace. It returns an *Error if one is missing or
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
		return nil, &Error{natsv1beta1.ReasonSecretNotFound, fmt.Sprintf("Secret %s does not exist.", name)}
	case err != nil:
		return nil, fmt.Errorf("read Secret %s: %w", name, err)
	}
	value, found := secret.Data[key]
	if !found {
		return nil, &Error{natsv1beta1.ReasonInvalidSecret, fmt.Sprintf("Secret %s has no key %s.", name, key)}
	}
	if err := validate(value); err != nil {
		return nil, &Error{natsv1beta1.ReasonInvalidSecret, fmt.Sprintf("Key %s of Secret %s: %v.", key, name, err)}
	}
	return value, nil
}

func checkCA(bundle []byte) error {
	if !x509.NewCertPool().AppendCertsFromPEM(bundle) {
		return errors.New("no PEM certificate found")
	}
	return nil
}
