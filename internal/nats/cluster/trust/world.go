package trust

import (
	"context"
	"encoding/json"

	"github.com/nats-io/jwt/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/grants"
)

// Input is the observed state that Decide uses.
type World struct {
	// Name is the NatsOperatorTrust's namespace/name.
	Name string
	// Refusal explains why the reference is not permitted. It is known and empty if it is permitted.
	Refusal fact.Fact[string]
	// Trust is the referenced object. It is known and nil if the object does not exist.
	Trust fact.Fact[*natsv1beta1.NatsOperatorTrust]
	// Operator and SystemAccount are the decoded JWTs from Trust.
	Operator      Claims[jwt.OperatorClaims]
	SystemAccount Claims[jwt.AccountClaims]
	// Version is the nats-server version of the spec.
	Version string
	// Running maps each server to the system account in its ConfigMap.
	Running map[string]string
}

// Claims is the result of decoding a JWT and verifying its signature.
type Claims[T any] struct {
	// Token is the JWT, empty when there is none.
	Token string
	// Claims is nil if decoding failed. Problem then holds the error.
	Claims  *T
	Problem string
}

// Read builds the Input for a NatsCluster. spec.auth must be set.
func Read(ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster, servers fact.Fact[observe.Servers]) World {
	ref := cluster.Spec.Auth.TrustRef
	key := client.ObjectKey{Namespace: ref.NamespaceFrom(cluster.Namespace), Name: ref.Name}
	w := World{
		Name: key.String(), Version: cluster.Spec.Version, Running: running(servers),
	}
	from := grants.Referrer{Group: v1beta1.GroupVersion.Group, Kind: v1beta1.KindNatsCluster, Namespace: cluster.Namespace}
	to := grants.Referent{Group: natsv1beta1.GroupVersion.Group, Kind: natsv1beta1.KindNatsOperatorTrust, Namespace: key.Namespace, Name: key.Name}
	admitted, err := grants.Admitted(ctx, reader, from, to)
	switch {
	case err != nil:
		w.Refusal = fact.Unknown[string](err.Error())
		return w // do not read the object without a grant
	case !admitted:
		w.Refusal = fact.Known(grants.Refusal(from, to))
		return w
	}
	w.Refusal = fact.Known("")
	w.Trust = fact.Object[natsv1beta1.NatsOperatorTrust](ctx, reader, key)
	if trust, _ := w.Trust.Get(); trust != nil {
		w.decode(trust)
	}
	return w
}

// decode reads the JWTs from the spec, or from the status if the trust references a NatsOperator.
func (w *World) decode(trust *natsv1beta1.NatsOperatorTrust) {
	w.Operator.Token, w.SystemAccount.Token = trust.Spec.OperatorJWT, trust.Spec.SystemAccountJWT
	if trust.Spec.OperatorRef.Name != "" {
		w.Operator.Token, w.SystemAccount.Token = trust.Status.OperatorJWT, trust.Status.SystemAccountJWT
	}
	w.Operator.read(jwt.DecodeOperatorClaims)
	w.SystemAccount.read(jwt.DecodeAccountClaims)
}

func (c *Claims[T]) read(decode func(string) (*T, error)) {
	if c.Token == "" {
		return
	}
	claims, err := decode(c.Token)
	if err != nil {
		c.Problem = err.Error()
		return
	}
	c.Claims = claims
}

// running returns the system account in each server's ConfigMap.
func running(servers fact.Fact[observe.Servers]) map[string]string {
	found := map[string]string{}
	known, _ := servers.Get()
	for _, server := range known.Existing() {
		if server.ConfigMap == nil {
			continue
		}
		var config struct {
			SystemAccount string `json:"system_account"`
		}
		if json.Unmarshal([]byte(server.ConfigMap.Data[render.ConfigKey]), &config) == nil && config.SystemAccount != "" {
			found[server.Name] = config.SystemAccount
		}
	}
	return found
}
