package sources

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// staticLogin names the secret of a connection for which no temporary one can be issued, or returns "".
func staticLogin(spec natsv1beta1.NatsConnectionSpec) string {
	switch {
	case spec.Password.SecretKeyRef.Name != "":
		return "password"
	case spec.Token.SecretKeyRef.Name != "":
		return "token"
	case spec.NKey.SecretKeyRef.Name != "":
		return "NKey seed"
	case spec.TLS.ClientCertificate.SecretRef.Name != "":
		return "client certificate"
	}
	return ""
}

// refuseLogin returns the problem of a connection in another namespace whose own login a Job would need.
func (a Access) refuseLogin(connection *natsv1beta1.NatsConnection) error {
	kind := "schedule"
	if a.Kind == v1alpha1.KindRestore {
		kind = "restore"
	}
	remedies := []wait.Remedy{
		wait.Do("Create the " + kind + " in namespace " + connection.Namespace + " instead"),
		wait.Do("Otherwise, use a NatsConnection in namespace " + a.Owner.GetNamespace() + " with a login of its own"),
	}

	secret := staticLogin(connection.Spec)
	if secret == "" {
		secret = "credentials"
		remedies = append(remedies,
			wait.Do("Otherwise, use a NatsConnection whose NatsUser has no permissions, preset or role"))
	}
	return resource.Blocked(gateLogin.Closedf("A Job would need the %s of NatsConnection %s, which a grant does not "+
		"allow to be copied to namespace %s", secret, client.ObjectKeyFromObject(connection), a.Owner.GetNamespace()).
		With(remedies...))
}

// CheckLogins returns a result for each NatsConnection that a schedule or an unfinished restore names. It reads no
// Secret, and is for previews.
func CheckLogins(ctx context.Context, reader client.Reader, object client.Object) []error {
	a, connections, _ := forPreview(reader, object)
	return lists.Map(connections, func(name client.ObjectKey) error { return a.checkLogin(ctx, name) })
}

// checkLogin accepts a connection that does not exist yet, and one whose NatsUser is not Ready yet.
func (a Access) checkLogin(ctx context.Context, name client.ObjectKey) error {
	if name.Name == "" { // the source has a selector
		return nil
	}
	isLocal := name.Namespace == a.Owner.GetNamespace()
	connection := &natsv1beta1.NatsConnection{}
	err := a.Live.Get(ctx, name, connection)
	var managed authv1beta1.AccountReference
	if err == nil {
		managed, err = a.managedAccount(ctx, connection)
	}

	hasOwnCredentials := connection.Spec.Credentials.SecretKeyRef.Name != "" && managed.Name == ""
	switch {
	case errors.Is(err, errSystemAccount):
		return explainLogin(err, name)
	case isLocal:
		return nil
	case staticLogin(connection.Spec) != "", err == nil && hasOwnCredentials:
		return a.refuseLogin(connection)
	}
	return resource.IgnoreProblem(client.IgnoreNotFound(err))
}
