package sources

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/url"
	"slices"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// errSystemAccount means that a NatsConnection logs in to a system account. That account has no streams, and its users
// can administer every other account, so no Job gets such a login.
var errSystemAccount = errors.New("the login belongs to a system account")

// explainLogin converts errSystemAccount into the problem of a spec that names the connection.
func explainLogin(err error, name client.ObjectKey) error {
	if !errors.Is(err, errSystemAccount) {
		return err
	}
	return resource.Blocked(gateLogin.Closedf("NatsConnection %s logs in to the system account, which has no streams, "+
		"and whose logins no Job gets", name).With(wait.Do("Use a NatsConnection to the account that has the streams")))
}

// checkNotSystem returns errSystemAccount if a resource in this Kubernetes cluster shows that the login is one of a
// system account. The controller does not connect to the servers.
func (a Access) checkNotSystem(ctx context.Context, connection *natsv1beta1.NatsConnection, s login.Settings) error {
	var isSystem bool
	var err error
	if s.Credentials != nil {
		isSystem, err = a.isOfSystemJWT(ctx, connection.Namespace, s)
	} else {
		isSystem, err = a.isStaticSystemUser(ctx, connection, s)
	}
	if isSystem {
		return errSystemAccount
	}
	return err
}

// ignoreAbsent accepts a read of something that does not exist, or that is in a namespace which is not watched.
func ignoreAbsent(err error) error {
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || meta.IsNoMatchError(err) {
		return nil
	}
	return err
}

// isOfSystemJWT compares the account of a credentials file with the system accounts in the namespaces of the connection
// and of its servers.
func (a Access) isOfSystemJWT(ctx context.Context, namespace string, s login.Settings) (bool, error) {
	token, _ := jwt.ParseDecoratedJWT(s.Credentials)
	user, err := jwt.DecodeUserClaims(token)
	if err != nil {
		return false, nil //nolint:nilerr // no server accepts it
	}
	account := cmp.Or(user.IssuerAccount, user.Issuer)

	for _, namespace := range connect.Namespaces(s.Servers, namespace) {
		keys, err := a.systemAccountsIn(ctx, namespace)
		if err != nil || slices.Contains(keys, account) {
			return err == nil, err
		}
	}
	return false, nil
}

// systemAccountsIn returns the public keys of the system accounts that a namespace declares or trusts.
func (a Access) systemAccountsIn(ctx context.Context, namespace string) (keys []string, err error) {
	var declared authv1beta1.NatsSystemAccountList
	if err := a.Live.List(ctx, &declared, client.InNamespace(namespace)); ignoreAbsent(err) != nil {
		return nil, err
	}
	for _, account := range declared.Items {
		keys = append(keys, account.Status.PublicKey)
	}

	var trusts natsv1beta1.NatsOperatorTrustList
	if err := a.Live.List(ctx, &trusts, client.InNamespace(namespace)); ignoreAbsent(err) != nil {
		return nil, err
	}
	for _, trust := range trusts.Items {
		account, err := jwt.DecodeAccountClaims(cmp.Or(trust.Spec.SystemAccountJWT, trust.Status.SystemAccountJWT))
		if err == nil {
			keys = append(keys, account.Subject)
		}
	}
	return keys, nil
}

// isStaticSystemUser compares a login with the system users of the NatsCluster that the connection names.
func (a Access) isStaticSystemUser(
	ctx context.Context, connection *natsv1beta1.NatsConnection, s login.Settings,
) (bool, error) {
	name, isAddressed := connect.ClusterOf(connection)
	if !isAddressed {
		return false, nil
	}
	cluster := &clusterv1beta1.NatsCluster{}
	if err := a.Live.Get(ctx, name, cluster); err != nil {
		return false, ignoreAbsent(err)
	}

	names := namesIn(s.Certificate)
	key := userKeyOf(s.Seed)
	for _, user := range systemUsersOf(cluster) {
		hasName := s.Username != "" && user.Name == s.Username
		if hasName || (user.Certificate != "" && slices.Contains(names, user.Certificate)) {
			return true, nil
		}

		ref := user.NKeySecretRef
		if key == "" || ref.Name == "" {
			continue
		}
		var secret corev1.Secret
		err := a.Live.Get(ctx, client.ObjectKey{Namespace: name.Namespace, Name: ref.Name}, &secret)
		if ignoreAbsent(err) != nil {
			return false, err
		}
		if userKeyOf(secret.Data[ref.Key]) == key {
			return true, nil
		}
	}
	return false, nil
}

// systemUsersOf returns the generated users of a cluster without JWTs, and those in its spec.
func systemUsersOf(cluster *clusterv1beta1.NatsCluster) (users []clusterv1beta1.StaticUser) {
	for _, secret := range []string{render.SystemUserSecretName(cluster.Name), render.BalancerSecretName(cluster.Name)} {
		seed := clusterv1beta1.SecretKeyReference{Name: secret, Key: render.KeySeed}
		users = append(users, clusterv1beta1.StaticUser{NKeySecretRef: seed})
	}

	if auth := cluster.Spec.StaticAuth; auth != nil {
		for _, account := range auth.Accounts {
			if string(account.Name) == render.StaticSystemAccount(cluster.Spec) {
				users = append(users, account.Users...)
			}
		}
	}

	var extra struct {
		Accounts map[string]struct{ Users []struct{ User string } }
	}
	if inline := cluster.Spec.ExtraConfig.Inline; inline != nil {
		_ = json.Unmarshal(inline.Raw, &extra) // it skips what has another form
	}
	for _, user := range extra.Accounts[render.DefaultSystemAccount].Users {
		users = append(users, clusterv1beta1.StaticUser{Name: user.User})
	}
	return users
}

// userKeyOf returns the public key for a user's seed. It returns any other text, such as a public key, unchanged.
func userKeyOf(text []byte) string {
	pair, err := nkeys.ParseDecoratedUserNKey(text)
	if err != nil {
		return string(bytes.TrimSpace(text))
	}
	key, _ := pair.PublicKey() // a parsed seed has one
	return key
}

// namesIn returns the names by which a server can map a certificate in PEM format to a user.
func namesIn(encoded []byte) []string {
	block, _ := pem.Decode(encoded)
	if block == nil {
		return nil
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	return slices.Concat(certificate.EmailAddresses, certificate.DNSNames, lists.Map(certificate.URIs, (*url.URL).String),
		[]string{certificate.Subject.String()})
}
