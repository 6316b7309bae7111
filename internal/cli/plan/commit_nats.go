package plan

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/hostname"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// HasStream implements the Commit of the JetStream controller.
func (c commit) HasStream(connection client.ObjectKey, name string) bool {
	return c.taken[claim{noun: "stream", name: name, server: connection}] != ""
}

// CreatesAccount implements the Commit of the JetStream controller.
func (c commit) CreatesAccount(ctx context.Context, key client.ObjectKey) bool {
	connection := &natsv1beta1.NatsConnection{}
	if len(c.objects) == 0 {
		return false
	}
	if _, err := c.get(ctx, key, connection); err != nil || c.checkUnedited(connection) != nil {
		return false
	}

	for _, cluster := range connect.ClustersAt(connect.Servers(connection)) {
		if c.creates(ctx, cluster, &natscluster.NatsCluster{}) {
			return true
		}
	}

	credentials := connection.Spec.Credentials.SecretKeyRef.Name
	for _, object := range c.objects {
		user, isUser := object.(*natsauth.NatsUser)
		if !isUser || credentials == "" || user.Namespace != key.Namespace || keys.CredentialsOf(user).Name != credentials {
			continue
		}

		account := user.Spec.AccountRef.KeyFrom(user.Namespace)
		planned := &natsauth.NatsAccount{}
		isNew := c.creates(ctx, account, planned)
		adoptsAccount := planned.Spec.Keys != nil || planned.Spec.PublicKey != ""
		return isNew && !adoptsAccount
	}
	return false
}

// checkMayDial returns an error if a new NatsConnection would send a stored Secret to anything but a NatsCluster of its
// namespace. A plan runs before its manifests are reviewed.
func (c commit) checkMayDial(ctx context.Context, connection *natsv1beta1.NatsConnection) error {
	servers := connect.Servers(connection)
	isOwnCluster := func(cluster client.ObjectKey) bool {
		return cluster.Namespace == connection.Namespace && c.live.Get(ctx, cluster, &natscluster.NatsCluster{}) == nil
	}
	isForwarded := func(server string) bool { // any other host would be looked up in DNS
		var service corev1.Service
		err := c.live.Get(ctx, hostname.Service(hostname.Of(server), connection.Namespace), &service)
		return err == nil && len(service.Spec.Selector) > 0
	}
	if lists.All(connect.ClustersAt(servers), isOwnCluster) && lists.All(servers, isForwarded) {
		return nil
	}

	spec := connection.Spec
	for _, name := range []string{
		spec.Credentials.SecretKeyRef.Name, spec.NKey.SecretKeyRef.Name, spec.Password.SecretKeyRef.Name,
		spec.Token.SecretKeyRef.Name, spec.TLS.ClientCertificate.SecretRef.Name,
	} {
		if name == "" {
			continue
		}

		err := c.live.Get(ctx, client.ObjectKey{Namespace: connection.Namespace, Name: name}, &corev1.Secret{})
		if !apierrors.IsNotFound(err) {
			return fmt.Errorf("NatsConnection %s is new, and plan does not send Secret %s to servers outside its namespace",
				connection.Name, name)
		}
	}
	return nil
}
