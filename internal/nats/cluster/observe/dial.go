package observe

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	_ settled.HealthAPI   = monitorapi.Client{}
	_ settled.AccountsAPI = monitorapi.Client{}
	_ settled.HealthAPI   = (*sysapi.Client)(nil)
	_ settled.AccountsAPI = (*sysapi.Client)(nil)
)

// System queries the servers of one cluster through its system account. sysapi.Client implements it.
type System interface {
	settled.MonitorAPI
	// Reload implements Reloader.
	Reload(ctx context.Context, id string) error
	// LastDenial returns the last permissions violation that a server reported, or "".
	LastDenial() string
	// MarkSuspect requests a new connection, because the connected server may be partitioned from the others.
	MarkSuspect()
}

// SystemAccounts returns the connection cached under key, dialing if needed. trust is the CA bundle of options.TLS.
type SystemAccounts func(ctx context.Context, key string, options sysapi.Options, trust []byte) (System, error)

// Pooled returns a SystemAccounts that reuses the pool's connection to each cluster's NATS system account.
func Pooled(pool *sysapi.Pool) SystemAccounts {
	return func(ctx context.Context, key string, options sysapi.Options, trust []byte) (System, error) {
		client, err := pool.Get(ctx, key, options, trust)
		if err != nil {
			return nil, err
		}
		return client, nil
	}
}

// Membership is the extension of System that removing a server needs.
type Membership interface {
	// Evacuate starts moving all Raft groups off the server.
	Evacuate(ctx context.Context, server string) error
	// StepDown transfers the meta leadership.
	StepDown(ctx context.Context) error
	// Remove removes the server from the meta group.
	Remove(ctx context.Context, server string) error
}

var (
	_ Membership        = (*sysapi.Client)(nil)
	_ settled.RemoteAPI = (*sysapi.Client)(nil)
)

// address returns a URL with the Pod's IP, which works before its DNS name resolves, or "" if it has no IP.
func address(server Server, scheme string, port int) string {
	if server.Pod == nil || server.Pod.Status.PodIP == "" {
		return ""
	}
	return scheme + "://" + net.JoinHostPort(server.Pod.Status.PodIP, strconv.Itoa(port))
}

// MonitorURL returns the address of the server's monitoring port, or "" if it has no Pod with an IP.
func (s Server) MonitorURL() string { return address(s, "http", render.PortMonitor) }

// ConnectionPrefix starts every connection key of a cluster. It omits the UID, which is unknown after deletion.
func ConnectionPrefix(cluster client.ObjectKey) string { return cluster.String() + "/" }

// connect connects to the system account with the credentials in the spec.
func (o *Observer) connect(ctx context.Context, servers Servers) (System, error) {
	key := o.connectionKey()
	if o.Cluster.Spec.Replicas == 1 {
		return o.dial(ctx, key, singleServer, servers.Running())
	}

	system, err := o.dial(ctx, key, o.Cluster.Name, servers.Running())
	if err != nil {
		return system, err
	}
	if o.Cluster.Spec.JetStream != nil {
		return system, nil
	}

	dialServer := func(ctx context.Context, server string) (System, error) {
		return o.dial(ctx, key+"/"+server, singleServer, Servers{servers.Get(server)})
	}
	return perServerSystem{System: system, to: dialServer}, nil
}

func (o *Observer) connectionKey() string {
	return ConnectionPrefix(client.ObjectKeyFromObject(o.Cluster)) + string(o.Cluster.UID)
}

// singleServer is the cluster name for a connection that queries only the server that it dials.
const singleServer = ""

// dial returns the connection to one of the servers, cached under key. cluster is a cluster name or singleServer.
func (o *Observer) dial(ctx context.Context, key, cluster string, to Servers) (System, error) {
	target, err := o.dialConfigFor(ctx, to)
	if err != nil {
		return nil, err
	}

	target.options.Cluster = cluster
	system, err := o.Accounts(ctx, key, target.options, target.trust)
	if err != nil && !unreachable(err) {
		err = loginError{err}
	}
	if err != nil && target.missingSecret != nil {
		err = fmt.Errorf("%w; %w", target.missingSecret, err)
	}
	return system, err
}

// perServerSystem queries each server over its own connection. Without JetStream a single server can be scaled up, and
// it has no routes to the new servers until it restarts.
type perServerSystem struct {
	System
	to func(ctx context.Context, server string) (System, error)
}

// Varz queries the server directly. It is the only query needed without JetStream.
func (o perServerSystem) Varz(ctx context.Context, server string) (monitorapi.Varz, error) {
	own, err := o.to(ctx, server)
	switch {
	case errors.Is(err, errNoSecret): // its certificate cannot be verified, so try a route from another server
		return o.System.Varz(ctx, server)
	case err != nil:
		return monitorapi.Varz{}, err
	}
	return own.Varz(ctx, server)
}

// Direct returns the connection that api shares between all servers.
func Direct(api settled.MonitorAPI) settled.MonitorAPI {
	if wrapped, ok := api.(perServerSystem); ok {
		return wrapped.System
	}
	return api
}

// dialConfig describes how to connect to a set of servers.
type dialConfig struct {
	options sysapi.Options
	// trust is the PEM CA bundle that verifies their certificate.
	trust []byte
	// missingSecret, if set, is added to a dial error as a likely cause.
	missingSecret error
}

// dialConfigFor returns the addresses, credentials and TLS settings for the servers.
func (o *Observer) dialConfigFor(ctx context.Context, servers Servers) (dialConfig, error) {
	certificate, alike := o.commonCertificate(servers)
	target, err := o.loadDialConfig(ctx, certificate)
	next := render.ClientSecret(o.Cluster)
	renewed := withCertificate(servers, next)
	hasSuccessor := next != certificate && (next != "" || len(renewed) > 0)
	if errors.Is(err, errNoSecret) && hasSuccessor {
		// The old Secret was deleted before the rollout finished. Use the new Secret and try updated servers first. The
		// others often have a certificate from the same CA.
		alike = slices.Concat(renewed, alike)
		gone := err
		target, err = o.loadDialConfig(ctx, next)
		target.missingSecret = gone
	}

	if err != nil {
		return dialConfig{}, err
	}

	for _, server := range alike {
		if at := address(server, "nats", render.PortClient); at != "" {
			target.options.URLs = append(target.options.URLs, at)
		}
	}
	return target, nil
}

// commonCertificate returns the largest group of servers that share a client certificate, and its Secret name ("" for
// plaintext). It can differ from the spec during a rollout. Any server in the group can route to all the others.
func (o *Observer) commonCertificate(servers Servers) (certificate string, alike Servers) {
	certificate = render.ClientSecret(o.Cluster)
	alike = withCertificate(servers, certificate)
	for _, server := range servers {
		if server.Pod == nil {
			continue
		}
		mounted := render.ClientCertificate(server.Pod)
		if group := withCertificate(servers, mounted); len(group) > len(alike) {
			certificate = mounted
			alike = group
		}
	}
	return certificate, alike
}

// withCertificate returns the servers whose Pod mounts secret as its client certificate.
func withCertificate(servers Servers, secret string) Servers {
	return slices.DeleteFunc(slices.Clone(servers), func(server Server) bool {
		return server.Pod == nil || render.ClientCertificate(server.Pod) != secret
	})
}

// loadDialConfig reads the credentials and the CA for the given certificate Secret. It sets no addresses.
func (o *Observer) loadDialConfig(ctx context.Context, certificate string) (dialConfig, error) {
	options, err := o.credentials(ctx)
	if err != nil {
		return dialConfig{options: options}, err
	}
	if certificate == "" { // plaintext
		return dialConfig{options: options}, nil
	}
	config, ca, err := o.clientTLS(ctx, certificate)
	options.TLS = config
	return dialConfig{options: options, trust: ca}, err
}

// clientTLS verifies servers with the Secret's CA, or the system roots if it has none. It expects a host name because
// Pod IPs change.
func (o *Observer) clientTLS(ctx context.Context, name string) (*tls.Config, []byte, error) {
	secret, err := o.secret(ctx, name)
	if err != nil {
		return nil, nil, err
	}

	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: serverName(secret, render.ClientHost(o.Cluster))}
	if name == render.ClientSecret(o.Cluster) && o.Cluster.Spec.TLS.ServerName != "" {
		config.ServerName = o.Cluster.Spec.TLS.ServerName
	}

	config.Certificates, err = o.ownCertificate(ctx)
	if err != nil {
		return nil, nil, err
	}

	ca := secret.Data[render.KeyCA]
	if len(ca) == 0 {
		return config, nil, nil
	}

	// Servers that have not loaded the Secret yet can have a certificate from its previous CA.
	inUse, err := o.secret(ctx, render.ClientCAsSecretName(o.Cluster.Name))
	if err == nil && Owns(o.OwnerID, o.Cluster, inUse) && !bytes.Equal(inUse.Data[render.KeyCA], ca) {
		ca = slices.Concat(ca, []byte("\n"), inUse.Data[render.KeyCA])
	}

	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM(ca) {
		return nil, nil, fmt.Errorf("connect to the system account: Secret %s has no certificate in %s", name, render.KeyCA)
	}
	return config, ca, nil
}

// ownCertificate returns the controller's certificate, if any. Servers can require it although the spec does not.
func (o *Observer) ownCertificate(ctx context.Context) ([]tls.Certificate, error) {
	secret, err := o.secret(ctx, render.ControllerTLSSecretName(o.Cluster.Name))
	if errors.Is(err, errNoSecret) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	if pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey]); err == nil {
		return []tls.Certificate{pair}, nil
	}
	return nil, nil // an invalid certificate counts as none
}

// serverName returns preferred if the Secret's certificate is valid for it, and otherwise a name that it is valid for.
func serverName(secret *corev1.Secret, preferred string) string {
	block, _ := pem.Decode(secret.Data[corev1.TLSCertKey])
	if block == nil {
		return preferred
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil || len(leaf.DNSNames) == 0 || leaf.VerifyHostname(preferred) == nil {
		return preferred
	}
	return strings.Replace(leaf.DNSNames[0], "*", "nats", 1)
}

func (o *Observer) secretKey(ctx context.Context, name, key string) ([]byte, error) {
	secret, err := o.secret(ctx, name)
	if err != nil {
		return nil, err
	}
	value, has := secret.Data[key]
	if !has {
		return nil, fmt.Errorf("connect to the system account: Secret %s has no key %s", name, key)
	}
	return value, nil
}

var errNoSecret = errors.New("does not exist")

// secret reads a Secret from the API server, once for all the connections of a query. Errors never include its data.
func (o *Observer) secret(ctx context.Context, name string) (*corev1.Secret, error) {
	entry, started := o.secrets.LoadOrStore(name, &secretRead{done: make(chan struct{}), err: context.Canceled})
	read := entry.(*secretRead)
	if started {
		<-read.done
	} else {
		defer close(read.done)
		read.secret, read.err = o.readSecret(ctx, name)
	}
	return read.secret, read.err
}

// A secretRead has the result of one read once done is closed.
type secretRead struct {
	done   chan struct{}
	secret *corev1.Secret
	err    error
}

func (o *Observer) readSecret(ctx context.Context, name string) (*corev1.Secret, error) {
	var secret corev1.Secret
	err := o.Live.Get(ctx, client.ObjectKey{Namespace: o.Cluster.Namespace, Name: name}, &secret)
	switch {
	case apierrors.IsNotFound(err):
		return nil, fmt.Errorf("connect to the system account: Secret %s %w", name, errNoSecret)
	case err != nil:
		return nil, fmt.Errorf("connect to the system account: %w", err)
	}
	return &secret, nil
}
