// Package links resolves a NatsCluster's leaf remotes and preloaded accounts, and reports the state of its gateway and
// leaf node connections. It writes nothing.
//
// A remote whose NatsConnection is not granted is dropped, because it carries credentials. Package leafrevocation
// closes its connections. Every other problem keeps the servers on their last configuration.
package links

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/trust"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// Resolved holds the contents of the referenced objects.
type Resolved struct {
	// Remotes has one entry for each of spec.leafRemotes.
	Remotes []render.LeafRemote
	// Preloads maps account public keys to JWTs.
	Preloads map[string]string
	// Neighbors is workload.Supercluster.Neighbors.
	Neighbors map[string]*v1beta1.NatsCluster
	// Problem is why Run could not resolve the references, or "".
	Problem string
}

// A Resolver reads the references of one NatsCluster.
type Resolver struct {
	// Client reads from the cache. Secrets must bypass it.
	Client  client.Client
	Secrets client.Reader
	Cluster *v1beta1.NatsCluster
	// Trust is nil without spec.auth.
	Trust *render.Trust
}

// gateTLS waits for spec.gateway.tls.
var gateTLS = wait.Gate{Name: "GatewayTLS", Reason: v1beta1.ReasonGatewayWithoutTLS}

func block(gate wait.Gate, format string, args ...any) wait.Wait {
	return gate.Closedf(format, args...).With(wait.EditSpec("Create or correct that object, or correct the reference"))
}

// Run checks the gateway, and resolves the leaf remotes and preloaded accounts.
func (r Resolver) Run(ctx context.Context, allowGatewayWithoutTLS bool) (Resolved, outcome.Outcome) {
	if g := r.Cluster.Spec.Gateway; g != nil && g.TLS == (v1beta1.CertificateSource{}) && !allowGatewayWithoutTLS {
		return Resolved{}, step.Block(
			gateTLS.Closed("Without TLS, any host that reaches the gateway port can join the supercluster").With(
				wait.EditSpec("Set spec.gateway.tls, or run the controller with --allow-gateway-without-tls")))
	}
	resolved, blocker := r.Resolve(ctx)
	resolved.Problem = blocker.Cause
	return resolved, step.Block(blocker)
}

// Resolve returns the remotes and preloads, or the first problem.
func (r Resolver) Resolve(ctx context.Context) (Resolved, wait.Wait) {
	out := Resolved{Preloads: map[string]string{}}
	for _, ref := range ptr.Deref(r.Cluster.Spec.Auth, v1beta1.Auth{}).AccountTrustRefs {
		key, blocker := r.account(ctx, ref, out.Preloads)
		if blocker.Blocks() {
			return Resolved{}, blocker
		}
		if out.Preloads[key] == "" {
			return Resolved{}, block(step.GateResolved, "NatsAccountTrust %s has no JWT to preload", ref.Name)
		}
	}

	for _, spec := range r.Cluster.Spec.LeafRemotes {
		remote, blocker := r.connection(ctx, spec.ConnectionRef)
		if blocker.Blocks() {
			return Resolved{}, blocker
		}

		remote.LocalAccount, blocker = r.localAccount(ctx, spec, out.Preloads)
		if blocker.Blocks() {
			return Resolved{}, blocker
		}
		if slices.ContainsFunc(out.Remotes, func(o render.LeafRemote) bool { return duplicates(o, remote) }) {
			return Resolved{}, step.GateSupported.Closedf("spec.leafRemotes: NatsConnection %s repeats an earlier remote",
				remote.Connection).With(wait.EditSpec("Remove one of them"))
		}
		out.Remotes = append(out.Remotes, remote)
	}

	var blocker wait.Wait
	out.Neighbors, blocker = r.neighbors(ctx)
	return out, blocker
}

// duplicates reports whether the remotes share a NatsConnection, or nats-server could not tell them apart.
func duplicates(a, b render.LeafRemote) bool {
	if a.SameConnection(b) {
		return true
	}
	if a.Denied != "" || a.Credentials != nil || b.Credentials != nil {
		return false
	}
	return a.LocalAccount == b.LocalAccount && slices.Equal(a.URLs, b.URLs) && bytes.Equal(a.Login, b.Login)
}

// get reads a referenced object, provided that a grant allows it.
func (r Resolver) get(ctx context.Context, ref natsv1beta1.ObjectReference, into client.Object) wait.Wait {
	from := grants.Referrer{
		Group: v1beta1.GroupVersion.Group, Kind: v1beta1.KindNatsCluster, Namespace: r.Cluster.Namespace,
	}

	err := grants.Get(ctx, r.Client, r.Client.Scheme(), from, ref, into)
	_, denied := errors.AsType[*grants.DeniedError](err)
	switch {
	case denied:
		return step.Denied(err.Error())
	case apierrors.IsNotFound(err):
		return block(step.GateFound, "%v in namespace %s", err, ref.NamespaceFrom(from.Namespace))
	case err != nil:
		return block(step.GateResolved, "Cannot read %s: %v", ref.Name, err)
	}
	return wait.Wait{}
}

// hubURL excludes user names and passwords, which would be stored in a ConfigMap.
var hubURL = regexp.MustCompile(`^[a-z-]+://([\w.-]+|\[[0-9A-Fa-f:]+\])(:\d{1,5})?(/[\w./-]*)?$`)

// connection resolves the NatsConnection of a leaf remote. A missing grant does not block, but sets Denied.
func (r Resolver) connection(
	ctx context.Context, ref natsv1beta1.ObjectReference,
) (render.LeafRemote, wait.Wait) {
	remote := render.LeafRemote{Connection: ref.KeyFrom(r.Cluster.Namespace)}
	var connection natsv1beta1.NatsConnection
	if blocker := r.get(ctx, ref, &connection); blocker.Blocks() {
		if blocker.Gate != step.GateGranted {
			return remote, blocker
		}
		remote.Denied = blocker.Cause
		return remote, wait.Wait{}
	}

	settings, err := connect.Resolve(ctx, r.Secrets, &connection)
	if resource.ReasonOf(err) == natsv1beta1.ReasonInvalidSecret {
		return remote, block(step.GateUsable, "NatsConnection %s: %v", remote.Connection, err)
	}
	if err != nil {
		return remote, block(step.GateResolved, "NatsConnection %s: %v", remote.Connection, err)
	}

	isInvalid := func(server string) bool {
		mixesSchemes := login.IsWebSocket(server) != login.IsWebSocket(settings.Servers[0])
		return !hubURL.MatchString(server) || mixesSchemes
	}
	if i := slices.IndexFunc(settings.Servers, isInvalid); i >= 0 {
		return remote, block(step.GateUsable, "NatsConnection %s: servers[%d] must have the form scheme://host:port. "+
			"WebSocket URLs cannot be mixed with others.", remote.Connection, i)
	}
	if settings.Token != "" {
		return remote, block(step.GateUsable, "NatsConnection %s: a leaf remote cannot use a token, which nats-server "+
			"would write to its log. Use a password, an NKey or credentials.", remote.Connection)
	}

	remote.URLs = settings.Servers
	remote.CA = settings.CA
	remote.Credentials = settings.Credentials
	remote.Certificate = settings.Certificate
	remote.PrivateKey = settings.PrivateKey
	remote.TLS = settings.TLS
	remote.HandshakeFirst = settings.HandshakeFirst && !login.IsWebSocket(settings.Servers[0])
	remote.ServerName = settings.ServerName
	remote.Login = loginOf(settings)
	if remote.Login == nil {
		return remote, wait.Wait{}
	}
	return r.withLoginKey(ctx, remote)
}

// loginOf returns the configuration that logs in with the NKey or the password, or nil if there is neither.
func loginOf(settings login.Settings) []byte {
	if pair, err := nkeys.ParseDecoratedUserNKey(settings.Seed); err == nil {
		seed, _ := pair.Seed() // a parsed seed has one
		return fmt.Appendf(nil, "nkey: %q\n", seed)
	}
	if settings.Password == "" {
		return nil
	}

	user := url.UserPassword(settings.Username, settings.Password).String()
	urls := lists.Map(settings.Servers, func(server string) string {
		return natsconf.Quote(strings.Replace(server, "://", "://"+user+"@", 1))
	})
	return fmt.Appendf(nil, "urls: [%s]\n", strings.Join(urls, ", "))
}

// withLoginKey keeps the key of a login that has been copied. A new login gets a new key, which causes a reload.
func (r Resolver) withLoginKey(ctx context.Context, remote render.LeafRemote) (render.LeafRemote, wait.Wait) {
	copies := &corev1.Secret{}
	name := render.LeafSecretName(r.Cluster)
	err := r.Secrets.Get(ctx, client.ObjectKey{Namespace: r.Cluster.Namespace, Name: name}, copies)
	if client.IgnoreNotFound(err) != nil {
		return remote, block(step.GateResolved, "Cannot read Secret %s: %v", name, err)
	}

	remote.LoginKey = remote.NewLoginKey(rand.Text())
	for _, key := range slices.Sorted(maps.Keys(copies.Data)) {
		if render.ConnectionOfFile(key) == remote.Connection && bytes.Equal(copies.Data[key], remote.Login) {
			remote.LoginKey = key
		}
	}
	return remote, wait.Wait{}
}

// localAccount returns the account that the remote binds to, or "" for the global account.
func (r Resolver) localAccount(
	ctx context.Context, spec v1beta1.LeafRemote, preloads map[string]string,
) (string, wait.Wait) {
	system := ptr.Deref(spec.LocalSystemAccount, false)
	named := spec.LocalAccountTrustRef.Name != ""
	usesTrust := system || named
	hasTrust := r.Trust != nil
	switch {
	case usesTrust != hasTrust:
		return "", step.Invalid("spec.leafRemotes: " + spec.ConnectionRef.Name + " must set localAccountTrustRef or " +
			"localSystemAccount if spec.auth is set, and neither otherwise")
	case spec.LocalAccount != "" && r.Cluster.Spec.StaticAuth == nil:
		return "", step.Invalid("spec.leafRemotes: " + spec.ConnectionRef.Name +
			" sets localAccount, which needs spec.staticAuth")
	case system:
		return r.Trust.SystemAccount, wait.Wait{}
	case named:
		return r.account(ctx, spec.LocalAccountTrustRef, preloads)
	}
	return string(spec.LocalAccount), wait.Wait{}
}

// account returns the public key of a NatsAccountTrust and adds its JWT, if any, to preloads.
func (r Resolver) account(
	ctx context.Context, ref natsv1beta1.ObjectReference, preloads map[string]string,
) (string, wait.Wait) {
	var trust natsv1beta1.NatsAccountTrust
	if blocker := r.get(ctx, ref, &trust); blocker.Blocks() {
		return "", blocker
	}

	key := trust.Spec.PublicKey
	token := trust.Spec.JWT
	if name := trust.Spec.AccountRef.Name; name != "" {
		key = trust.Status.PublicKey
		token = trust.Status.JWT
		if token == "" {
			return "", block(step.GateResolved, "NatsAccountTrust %s is waiting for the JWT of NatsAccount %s.", ref.Name, name)
		}
	}

	if !nkeys.IsValidPublicAccountKey(key) {
		return "", block(step.GateUsable, "The publicKey of NatsAccountTrust %s is not a valid account key.", ref.Name)
	}
	if token == "" {
		return key, wait.Wait{}
	}
	if problem := r.preloadProblem(key, token, preloads[key]); problem != "" {
		return "", block(step.GateUsable, "The JWT of NatsAccountTrust %s %s.", ref.Name, problem)
	}

	preloads[key] = token
	return key, wait.Wait{}
}

// preloadProblem returns why the JWT cannot be preloaded for the account, or "". earlier is the JWT that it has so far.
func (r Resolver) preloadProblem(key, token, earlier string) string {
	account, err := jwt.DecodeAccountClaims(token)
	operator, operatorErr := jwt.DecodeOperatorClaims(r.Trust.OperatorJWT)
	switch {
	case err != nil:
		return "cannot be read: " + err.Error()
	case account.Subject != key:
		return "is for another account, " + account.Subject
	case operatorErr != nil || !operator.DidSign(account):
		return "is not signed by the trusted NATS operator"
	case earlier != "" && earlier != token:
		return "differs from another preloaded JWT of the same account"
	}
	return trust.ClaimsProblem(account)
}
