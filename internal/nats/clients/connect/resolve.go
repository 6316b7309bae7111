// Package connect turns NatsConnections into pooled client connections. It explains an unusable one with a
// resource.Problem, which never contains Secret data or the credentials in a URL.
package connect

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// Resolve reads the Secrets of connection, always from its own namespace. It returns a problem if one is missing or
// invalid. secrets must be an uncached reader.
func Resolve(
	ctx context.Context, secrets client.Reader, connection *natsv1beta1.NatsConnection,
) (login.Settings, error) {
	spec := connection.Spec
	r := &reader{
		client:      secrets,
		namespace:   connection.Namespace,
		credentials: spec.Credentials.SecretKeyRef.Name,
		secrets:     map[string]*corev1.Secret{},
	}
	ca := spec.TLS.CA.SecretKeyRef
	pair := spec.TLS.ClientCertificate
	user := spec.Credentials.SecretKeyRef
	password := spec.Password.SecretKeyRef
	token := spec.Token.SecretKeyRef
	seed := spec.NKey.SecretKeyRef
	s := login.Settings{
		Servers:        Servers(connection),
		TLS:            spec.TLS != natsv1beta1.ConnectionTLS{},
		HandshakeFirst: ptr.Deref(spec.TLS.HandshakeFirst, false),
		ServerName:     spec.TLS.ServerName,

		CA:          r.read(ctx, ca.Name, cmp.Or(ca.Key, "ca.crt"), checkCertificates),
		Certificate: r.read(ctx, pair.SecretRef.Name, cmp.Or(pair.CertificateKey, corev1.TLSCertKey), checkCertificates),
		Credentials: r.read(ctx, user.Name, cmp.Or(user.Key, "user.creds"), sysapi.CheckCredentials),
		Seed:        r.read(ctx, seed.Name, cmp.Or(seed.Key, "seed"), checkSeed),
		Token:       r.readDisclosed(ctx, token.Name, cmp.Or(token.Key, "token")),
		Password:    r.readDisclosed(ctx, password.Name, cmp.Or(password.Key, "password")),
		Username:    spec.Password.Username,
	}

	if s.Username == "" {
		s.Username = r.readDisclosed(ctx, password.Name, cmp.Or(spec.Password.UsernameKey, "username"))
	}

	s.PrivateKey = r.read(ctx, pair.SecretRef.Name, cmp.Or(pair.PrivateKeyKey, corev1.TLSPrivateKeyKey),
		func(key []byte) error {
			if _, err := tls.X509KeyPair(s.Certificate, key); err != nil {
				return errors.New("not the PEM private key of the certificate")
			}
			return nil
		})
	if r.err != nil {
		return login.Settings{}, r.err
	}
	return s, nil
}

// A reader reads each Secret once, so that values that belong together come from one version. It keeps the first error.
type reader struct {
	client    client.Reader
	namespace string
	// credentials names the Secret with the JWT, if there is one.
	credentials string
	secrets     map[string]*corev1.Secret
	err         error
}

// read returns a validated value. It returns nil if name is empty, and after an error.
func (r *reader) read(ctx context.Context, name, key string, validate func([]byte) error) []byte {
	if name == "" || r.err != nil {
		return nil
	}

	id := client.ObjectKey{Namespace: r.namespace, Name: name}
	if r.secrets[name] == nil {
		r.secrets[name] = &corev1.Secret{}
		err := r.client.Get(ctx, id, r.secrets[name])
		if apierrors.IsNotFound(err) {
			r.err = r.explainMissing(ctx, id)
			return nil
		}
		if err != nil {
			r.err = fmt.Errorf("read Secret %s: %w", id, err)
			return nil
		}
	}

	value, found := r.secrets[name].Data[key]
	if !found { // an issuer can write the keys one after another
		r.err = resource.Waiting(natsv1beta1.ReasonInvalidSecret, "Secret %s has no key %s.", id, key).
			With(wait.Do("Add the key, or name an existing one in the spec"))
	} else if err := validate(value); err != nil {
		r.err = resource.Stalled(natsv1beta1.ReasonInvalidSecret, "Key %s of Secret %s: %v.", key, id, err).
			With(wait.Do("Correct the Secret"))
	}
	return value
}

// explainMissing returns the problem of a Secret that does not exist. The user must not create that of a NatsUser,
// whose controller writes it again, as in a rotation.
func (r *reader) explainMissing(ctx context.Context, secret client.ObjectKey) error {
	if user := r.findUser(ctx, secret); user.Name != "" {
		return resource.Waiting(natsv1beta1.ReasonSecretNotFound, "Waiting for NatsUser %s to write Secret %s.",
			user.Name, secret).With(resource.Inspect("Check its Ready condition", authv1beta1.KindNatsUser, user))
	}
	return resource.Waiting(natsv1beta1.ReasonSecretNotFound, "Secret %s does not exist.", secret).
		With(wait.Do("Create it"))
}

// findUser returns the NatsUser that stores its credentials in the Secret. The key is empty if none can be found.
func (r *reader) findUser(ctx context.Context, secret client.ObjectKey) client.ObjectKey {
	if secret.Name != r.credentials {
		return client.ObjectKey{}
	}

	// The list is unstructured, because not every controller's scheme has the kind. Its CRD may be missing too.
	var users unstructured.UnstructuredList
	users.SetGroupVersionKind(authv1beta1.GroupVersion.WithKind(authv1beta1.KindNatsUser + "List"))
	_ = r.client.List(preview.Optional(ctx), &users, client.InNamespace(secret.Namespace))
	for _, item := range users.Items {
		var user authv1beta1.NatsUser
		err := runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, &user)
		if err == nil && user.DeletionTimestamp == nil && keys.CredentialsOf(&user).Name == secret.Name {
			return client.ObjectKeyFromObject(&user)
		}
	}
	return client.ObjectKey{}
}

// readDisclosed returns a value that is sent to the server as it is, without a final line break. The author of the
// NatsConnection chooses that server, so it refuses what is recognizably another kind of secret.
func (r *reader) readDisclosed(ctx context.Context, name, key string) string {
	trim := func(value []byte) string { return strings.TrimRight(string(value), "\r\n") }
	return trim(r.read(ctx, name, key, func(value []byte) error {
		_, notSeed := nkeys.FromSeed(bytes.TrimSpace(value))
		text := trim(value)
		kind := r.secrets[name].Type
		switch {
		case kind != corev1.SecretTypeBasicAuth && strings.Contains(string(kind), "kubernetes.io/"):
			return fmt.Errorf("a Secret of type %s is never sent to a server; use the type Opaque", kind)
		case notSeed == nil:
			return errors.New("an NKey seed is never sent to a server; use spec.nkey")
		case text == "" || strings.Contains(text, "\n") || !utf8.ValidString(text):
			return errors.New("the value must be one line of text")
		}
		return nil
	}))
}

func checkSeed(seed []byte) error {
	if _, err := nkeys.ParseDecoratedUserNKey(seed); err != nil {
		return errors.New("not the seed of a user NKey, which starts with SU")
	}
	return nil
}

func checkCertificates(bundle []byte) error {
	if !x509.NewCertPool().AppendCertsFromPEM(bundle) {
		return errors.New("no PEM certificate found")
	}
	return nil
}

// checkURLs returns a problem for the first URL that contains credentials, or that nats.go would reject or misread. The
// errors of nats.go quote the URL, or the part of a password that it took for the host and port.
func checkURLs(servers []string) error {
	if i := slices.IndexFunc(servers, func(server string) bool { return strings.Contains(server, "@") }); i >= 0 {
		return resource.Stalled(natsv1beta1.ReasonInvalidSpec, "spec.servers[%d] contains credentials.", i).
			With(wait.Do("Put them in a Secret, and set spec.password or spec.token"))
	}

	for i, server := range servers {
		if !strings.Contains(server, "://") {
			server = "nats://" + server
		}
		u, err := url.Parse(server)
		if err != nil || strings.Contains(server, ",") || !isWellFormed(u) {
			return resource.Stalled(natsv1beta1.ReasonInvalidSpec, "spec.servers[%d] is not a valid URL.", i).
				With(wait.EditSpec("Use the form nats://host:port"))
		}
	}
	return nil
}

func isWellFormed(u *url.URL) bool {
	_, err := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16)
	host := u.Hostname()
	unbracketedIPv6 := strings.Contains(host, ":") && !strings.HasPrefix(u.Host, "[")
	return err == nil && host != "" && !unbracketedIPv6
}
