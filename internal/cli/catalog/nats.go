package catalog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/inventory"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// userInfoTimeout is short, because a server does not answer a user who may not ask.
const userInfoTimeout = 2 * time.Second

// Streams returns the visible NatsStreams, NatsKeyValues and NatsObjectStores.
func (c *Catalog) Streams(ctx context.Context) []managed.Resource {
	return slices.Concat(views(All[natsjetstream.NatsStream](ctx, c)), views(All[natsjetstream.NatsKeyValue](ctx, c)),
		views(All[natsjetstream.NatsObjectStore](ctx, c)))
}

func views[P client.Object](objects []P) []managed.Resource {
	return lists.Map(objects, func(object P) managed.Resource { return managed.View(object) })
}

// SeesStreams reports whether Streams returns every resource of the namespace.
func (c *Catalog) SeesStreams(ctx context.Context, namespace string) bool {
	return Sees[natsjetstream.NatsStream](ctx, c, namespace) && Sees[natsjetstream.NatsKeyValue](ctx, c, namespace) &&
		Sees[natsjetstream.NatsObjectStore](ctx, c, namespace)
}

// ConnectionKey returns the name of the NatsConnection in a resource's connectionRef.
func ConnectionKey(r managed.Resource) client.ObjectKey {
	return r.ConnectionRef.KeyFrom(r.Object.GetNamespace())
}

// Resolve follows a consumer's streamRef, if it has one. It returns the name of the resource's NatsConnection, and the
// name of a consumer's stream on the server. parent is "" for a stream or bucket.
func Resolve(
	ctx context.Context, reader client.Reader, r managed.Resource,
) (connection client.ObjectKey, parent string, err error) {
	connection = ConnectionKey(r)
	if r.StreamRef.Name == "" {
		return connection, r.Stream, nil
	}

	stream := &natsjetstream.NatsStream{}
	name := r.StreamRef.KeyFrom(r.Object.GetNamespace())
	if err := reader.Get(ctx, name, stream); err != nil {
		return connection, "", err
	}
	if connection.Name == "" {
		connection = ConnectionKey(managed.View(stream))
	}
	return connection, managed.View(stream).Spec.ServerName(), nil
}

// Locate returns the NatsConnection of a stream, bucket or consumer, and the name of its stream on the server.
func Locate(
	ctx context.Context, reader client.Reader, r managed.Resource,
) (connection *natsv1beta1.NatsConnection, stream string, err error) {
	key, parent, err := Resolve(ctx, reader, r)
	if err != nil {
		return nil, "", err
	}

	connection = &natsv1beta1.NatsConnection{}
	return connection, cmp.Or(parent, r.Spec.ServerName()), reader.Get(ctx, key, connection)
}

// OperatorOf returns the NatsOperator that a cluster trusts, or the zero value.
func (c *Catalog) OperatorOf(ctx context.Context, cluster *natscluster.NatsCluster) client.ObjectKey {
	if cluster.Spec.Auth == nil {
		return client.ObjectKey{}
	}
	ref := cluster.Spec.Auth.TrustRef
	trust := Find[natsv1beta1.NatsOperatorTrust](ctx, c, ref.NamespaceFrom(cluster.Namespace), ref.Name)
	if trust == nil {
		return client.ObjectKey{}
	}
	return trust.Spec.OperatorRef.KeyFrom(trust.Namespace)
}

// JetStream returns the JetStream API that a NatsConnection leads to.
func (c *Catalog) JetStream(ctx context.Context, connection *natsv1beta1.NatsConnection) (jswire.Transport, error) {
	conn, err := c.pool.Get(ctx, connection)
	if err != nil {
		return nil, err
	}
	return jswire.Over(conn).InDomain(connection.Spec.JetStreamDomain), nil
}

// ClusterOf returns the NatsCluster whose Service a connection names. It returns nil if there is none, if the user may
// not read it, or if the connection selects another JetStream domain.
func (c *Catalog) ClusterOf(ctx context.Context, connection *natsv1beta1.NatsConnection) *natscluster.NatsCluster {
	for _, key := range connect.ClustersAt(connect.Servers(connection)) {
		if key.Name == "" {
			continue
		}

		cluster := Find[natscluster.NatsCluster](ctx, c, key.Namespace, key.Name)
		if cluster == nil {
			continue
		}
		domain := connection.Spec.JetStreamDomain
		if domain == "" || domain == ptr.Deref(cluster.Spec.JetStream, natscluster.JetStream{}).Domain {
			return cluster
		}
	}
	return nil
}

// AccountOf returns the public key or the static name of the account that a connection logs in to, or "" if that cannot
// be found out.
func (c *Catalog) AccountOf(ctx context.Context, connection *natsv1beta1.NatsConnection) string {
	login, err := connect.Resolve(ctx, c.Session, connection)
	if secret := connection.Spec.Credentials.SecretKeyRef.Name; secret != "" {
		token, _ := jwt.ParseDecoratedJWT(login.Credentials)
		if err != nil {
			token = c.tokenIn(ctx, connection.Namespace, secret)
		}
		return AccountKeyOf(claims.DecodeUser(token))
	}

	if cluster := c.ClusterOf(ctx, connection); cluster != nil && cluster.Spec.StaticAuth != nil {
		name := cmp.Or(login.Username, connection.Spec.Password.Username)
		for _, account := range cluster.Spec.StaticAuth.Accounts {
			if slices.ContainsFunc(account.Users, func(user natscluster.StaticUser) bool { return user.Name == name }) {
				return string(account.Name)
			}
		}
		if _, isOnlyAccount := render.JetStreamAccounts(cluster.Spec)[render.GlobalAccount]; isOnlyAccount {
			return render.GlobalAccount
		}
	}
	return c.askForAccount(ctx, connection)
}

// tokenIn returns the JWT that a NatsUser has written to the Secret, or "".
func (c *Catalog) tokenIn(ctx context.Context, namespace, secret string) string {
	for _, user := range All[natsauth.NatsUser](ctx, c, namespace) {
		if user.Namespace == namespace && user.Status.SecretRef.Name == secret {
			return user.Status.IssuedJWT
		}
	}
	return ""
}

// AccountKeyOf returns the public key of a user's account.
func AccountKeyOf(user *jwt.UserClaims) string { return cmp.Or(user.IssuerAccount, user.Issuer) }

func (c *Catalog) askForAccount(ctx context.Context, connection *natsv1beta1.NatsConnection) string {
	api, err := c.JetStream(ctx, connection)
	if err != nil {
		return ""
	}

	ctx, cancel := latency.WithTimeout(ctx, userInfoTimeout)
	defer cancel()
	account, _ := inventory.AccountOfUser(ctx, api) // after an error, the account stays unknown
	return account
}
