package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
)

// An account describes a NATS user, and how to find the servers of its account.
type account struct {
	// login has only the references to the user's credentials.
	login *natsv1beta1.NatsConnection
	// subscribes has the subjects to which the user may subscribe, the likeliest for replies first.
	subscribes []string
	// isUsedBy reports whether a NatsConnection logs in to the account.
	isUsedBy func(*natsv1beta1.NatsConnection) bool
	// clusters returns the NatsClusters that serve the account.
	clusters func() []*natscluster.NatsCluster
}

func connectionIn(namespace string) *natsv1beta1.NatsConnection {
	return &natsv1beta1.NatsConnection{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}}
}

// replySubjects returns the subjects that are meant for replies.
func replySubjects(access *natsv1beta1.JetStreamAccess, allowed []string) []string {
	if access != nil {
		return []string{access.InboxPrefix + ".>"}
	}
	return lists.Filter(allowed, func(subject string) bool { return subject == ">" || strings.HasPrefix(subject, "_") })
}

func signedAccount(ctx context.Context, all *catalog.Catalog, user *natsauth.NatsUser) (account, error) {
	if user.Spec.PublicKey != "" {
		return account{}, fmt.Errorf("NatsUser %s has spec.publicKey, so only its client has the seed", user.Name)
	}
	if user.Status.SecretRef.Name == "" {
		return account{}, fmt.Errorf("NatsUser %s has no Secret; for the cause, run: "+
			"kubectl holdfast status natsuser/%[1]s -n %s", user.Name, user.Namespace)
	}

	found := account{login: connectionIn(user.Namespace)}
	found.login.Spec.Credentials.SecretKeyRef = user.Spec.Credentials.SecretKeyRef
	found.login.Spec.Credentials.SecretKeyRef.Name = user.Status.SecretRef.Name
	issued := claims.DecodeUser(user.Status.IssuedJWT)
	found.subscribes = replySubjects(ptr.Deref(user.Spec.Permissions, natsauth.Permissions{}).JetStream, issued.Sub.Allow)
	found.isUsedBy = func(connection *natsv1beta1.NatsConnection) bool {
		hasJWT := connection.Spec.Credentials.SecretKeyRef.Name != ""
		return hasJWT && all.AccountOf(ctx, connection) == catalog.AccountKeyOf(issued)
	}

	ref := user.Spec.AccountRef
	namespace := ref.NamespaceFrom(user.Namespace)
	var operator natsv1beta1.ObjectReference
	if ref.Kind == natsauth.KindNatsSystemAccount {
		if parent := catalog.Find[natsauth.NatsSystemAccount](ctx, all, namespace, ref.Name); parent != nil {
			operator = parent.Spec.OperatorRef
		}
	} else if parent := catalog.Find[natsauth.NatsAccount](ctx, all, namespace, ref.Name); parent != nil {
		operator = parent.Spec.OperatorRef
		role := lists.Find(parent.Spec.Roles, func(r natsauth.Role) bool { return r.Name == user.Spec.Role })
		if role != nil {
			found.subscribes = roleSubjects(role, user)
		}
	}

	trusted := operator.KeyFrom(namespace)
	found.clusters = func() []*natscluster.NatsCluster {
		return lists.Filter(catalog.All[natscluster.NatsCluster](ctx, all, trusted.Namespace),
			func(cluster *natscluster.NatsCluster) bool { return all.OperatorOf(ctx, cluster) == trusted })
	}
	return found, nil
}

// roleSubjects is replySubjects for the user of a role, whose own JWT has no permissions.
func roleSubjects(role *natsauth.Role, user *natsauth.NatsUser) []string {
	permissions := ptr.Deref(role.Permissions, natsauth.Permissions{})
	subjects := replySubjects(permissions.JetStream, ptr.Deref(permissions.Subscribe, natsauth.SubjectPermission{}).Allow)
	return lists.Map(subjects, strings.NewReplacer("{{name()}}", user.Name, "{{tag(namespace)}}", user.Namespace).Replace)
}

// staticAccount finds a user in the staticAuth of the NatsClusters in the session's namespace.
func staticAccount(ctx context.Context, all *catalog.Catalog, name string) (account, error) {
	var matches []account
	for _, cluster := range catalog.All[natscluster.NatsCluster](ctx, all) {
		auth := ptr.Deref(cluster.Spec.StaticAuth, natscluster.StaticAuth{})
		users := slices.Concat(auth.Users,
			lists.FlatMap(auth.Accounts, func(a natscluster.StaticAccount) []natscluster.StaticUser { return a.Users }))
		user := lists.Find(users, func(user natscluster.StaticUser) bool { return user.Name == name })
		if user != nil && cluster.Namespace == all.Session.Namespace {
			matches = append(matches, describeStaticUser(ctx, all, cluster, user))
		}
	}

	switch len(matches) {
	case 0:
		return account{}, fmt.Errorf("namespace %s has no NatsUser or static user %q", all.Session.Namespace, name)
	case 1:
		return matches[0], nil
	}
	return account{}, fmt.Errorf("several NatsClusters have a user %q; use a natsconnection instead", name)
}

func describeStaticUser(
	ctx context.Context, all *catalog.Catalog, cluster *natscluster.NatsCluster, user *natscluster.StaticUser,
) account {
	login := connectionIn(cluster.Namespace)
	if password := user.PasswordSecretRef; password.Name != "" {
		login.Spec.Password.Username = user.Name
		login.Spec.Password.SecretKeyRef.Name = password.Name
		login.Spec.Password.SecretKeyRef.Key = password.Key
	}
	login.Spec.NKey.SecretKeyRef.Name = user.NKeySecretRef.Name
	login.Spec.NKey.SecretKeyRef.Key = user.NKeySecretRef.Key

	permissions := ptr.Deref(user.Permissions, natscluster.Permissions{})
	allowed := lists.Map(ptr.Deref(permissions.Subscribe, natscluster.SubjectPermission{}).Allow,
		func(subject natscluster.Subject) string { return string(subject) })
	return account{
		login:      login,
		subscribes: replySubjects(permissions.JetStream, allowed),
		isUsedBy: func(connection *natsv1beta1.NatsConnection) bool {
			// With a client certificate, the servers could map the connection to another user.
			hasCertificate := connection.Spec.TLS.ClientCertificate.SecretRef.Name != ""
			return all.ClusterOf(ctx, connection) == cluster && !hasCertificate
		},
		clusters: func() []*natscluster.NatsCluster { return []*natscluster.NatsCluster{cluster} },
	}
}

// findServers returns the address and the TLS settings for an account, without credentials. They are those of the
// NatsConnection via, of the namespace's NatsConnections to the account, or else of its only NatsCluster.
func (c *Client) findServers(ctx context.Context, all *catalog.Catalog, a account, via string) (natsLogin, error) {
	connections := catalog.All[natsv1beta1.NatsConnection](ctx, all)
	candidates := lists.Filter(connections, func(x *natsv1beta1.NatsConnection) bool {
		return x.Namespace == c.Session.Namespace && (x.Name == via || (via == "" && a.isUsedBy(x)))
	})
	destinations := lists.Unique(lists.Map(candidates, func(x *natsv1beta1.NatsConnection) string {
		return connect.Endpoint(connect.Servers(x)[0]) + " " + x.Spec.JetStreamDomain
	}))

	var connection *natsv1beta1.NatsConnection
	switch {
	case len(destinations) == 1:
		connection = connectionIn(c.Session.Namespace)
		connection.Spec.Servers = candidates[0].Spec.Servers
		connection.Spec.TLS = candidates[0].Spec.TLS
		connection.Spec.JetStreamDomain = candidates[0].Spec.JetStreamDomain
	case len(destinations) > 1:
		names := lists.Map(candidates, (*natsv1beta1.NatsConnection).GetName)
		return natsLogin{}, fmt.Errorf("the user's account has several servers; choose with --connection from %s",
			msgfmt.Names(names))
	case via != "":
		return natsLogin{}, fmt.Errorf("cannot read NatsConnection %q in namespace %s", via, c.Session.Namespace)
	default:
		clusters := a.clusters()
		if len(clusters) != 1 {
			return natsLogin{}, errors.Join(all.Err(), fmt.Errorf("you can read %d NatsClusters that serve the user's "+
				"account; name a NatsConnection with the servers' address in --connection", len(clusters)))
		}
		connection = c.connectionTo(ctx, clusters[0])
	}

	settings, err := connect.Resolve(ctx, c.Session, connection)
	return natsLogin{connection: connection, settings: settings}, err
}

// connectionTo returns the settings for a cluster's Service. The system's roots verify its certificate, unless the user
// can read a CA in the certificate's Secret.
func (c *Client) connectionTo(ctx context.Context, cluster *natscluster.NatsCluster) *natsv1beta1.NatsConnection {
	connection := connectionIn(cluster.Namespace)
	connection.Spec.Servers = []string{fmt.Sprintf("nats://%s:%d", cluster.Name, render.PortClient)}
	if cluster.Spec.TLS == nil {
		return connection
	}

	connection.Spec.Servers[0] = strings.Replace(connection.Spec.Servers[0], "nats:", "tls:", 1)
	connection.Spec.TLS.ServerName = cluster.Spec.TLS.ServerName
	secret := &corev1.Secret{}
	_ = c.Session.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: render.ClientSecret(cluster)}, secret)
	if len(secret.Data["ca.crt"]) > 0 {
		connection.Spec.TLS.CA.SecretKeyRef.Name = secret.Name
	}
	return connection
}
