package controller

import (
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

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
)

var _, _ settled.HealthAPI = monitorapi.Client{}, (*sysapi.Client)(nil)

// observe queries the servers through the system account if the spec has credentials, and through their monitoring
// ports otherwise. It never falls back: the ports may be closed, and a credentials problem would then be reported as
// unresponsive servers.
func (rc *reconciliation) observe(ctx context.Context, servers observe.Servers) settled.Verdict {
	ctx, cancel := withTimeout(ctx, rc.timeouts.observation)
	defer cancel()
	api, targets, err := rc.api(ctx, servers)
	if err != nil {
		return settled.NotObserved(err.Error())
	}
	verdict := settled.Check(ctx, api, targets, rc.cluster.Spec.JetStream != nil)
	if rc.system != nil && 2*len(verdict.Silent) > len(targets) {
		rc.system.MarkSuspect()
	}
	if rc.system == nil || verdict.Known {
		return verdict
	}
	if denied := rc.system.Denied(); denied != "" {
		return settled.NotObserved("the system user lacks permission: " + denied)
	}
	return verdict
}

// streams lists the streams on all servers, and returns the verdict of the same observation.
func (rc *reconciliation) streams(ctx context.Context, servers observe.Servers) (fact.Fact[[]string], settled.Verdict) {
	ctx, cancel := withTimeout(ctx, rc.timeouts.observation)
	defer cancel()
	api, targets, err := rc.api(ctx, servers)
	if err != nil {
		return fact.Unknown[[]string](err.Error()), settled.NotObserved(err.Error())
	}
	observed := settled.Observe(ctx, api, targets, true)
	return observed.Streams(), settled.Judge(observed)
}

// api returns the monitoring client and the servers to query.
func (rc *reconciliation) api(
	ctx context.Context, servers observe.Servers,
) (settled.MonitorAPI, []settled.Target, error) {
	if !rc.hasSystemUser() {
		return rc.Monitor, monitorTargets(servers), nil
	}
	system, err := rc.connect(ctx, servers)
	if err != nil {
		return nil, nil, err
	}
	rc.system = system
	var targets []settled.Target
	for _, server := range servers.Running() {
		targets = append(targets, settled.Target{Name: server.Name, At: server.Name, ContainerStart: server.ContainerStart()})
	}
	return system, targets, nil
}

func monitorTargets(servers observe.Servers) (targets []settled.Target) {
	for _, server := range servers.Running() {
		targets = append(targets, settled.Target{
			Name: server.Name, At: address(server, "http", render.PortMonitor), ContainerStart: server.ContainerStart(),
		})
	}
	return targets
}

// address returns a URL with the Pod's IP, which works before its DNS name resolves, or "" if it has no IP.
func address(server observe.Server, scheme string, port int) string {
	if server.Pod == nil || server.Pod.Status.PodIP == "" {
		return ""
	}
	return scheme + "://" + net.JoinHostPort(server.Pod.Status.PodIP, strconv.Itoa(port))
}

func (rc *reconciliation) hasSystemUser() bool {
	return rc.cluster.Spec.Auth != nil && rc.cluster.Spec.Auth.SystemCredentials != nil
}

// connectionPrefix starts every connection key of a cluster. It omits the UID, which is unknown after deletion.
func connectionPrefix(cluster client.ObjectKey) string { return cluster.String() + "/" }

// connect connects to the system account with the credentials in the spec.
func (rc *reconciliation) connect(ctx context.Context, servers observe.Servers) (System, error) {
	dial := func(ctx context.Context, key, cluster string, to observe.Servers) (System, error) {
		target, err := rc.dialConfigFor(ctx, to)
		if err != nil {
			return nil, err
		}
		target.options.Cluster = cluster
		system, err := rc.System(ctx, key, target.options, target.trust)
		if err != nil && target.missingSecret != nil {
			err = fmt.Errorf("%w; %w", target.missingSecret, err)
		}
		return system, err
	}
	key := connectionPrefix(client.ObjectKeyFromObject(rc.cluster)) + string(rc.cluster.UID)
	if rc.cluster.Spec.Replicas == 1 {
		return dial(ctx, key, "", servers.Running())
	}
	system, err := dial(ctx, key, rc.cluster.Name, servers.Running())
	if err != nil || rc.cluster.Spec.JetStream != nil {
		return system, err
	}
	return perServerSystem{system, func(ctx context.Context, server string) (System, error) {
		return dial(ctx, key+"/"+server, "", observe.Servers{servers.Get(server)})
	}}, nil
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

// dialConfig describes how to connect to a set of servers.
type dialConfig struct {
	options sysapi.Options
	// trust is the PEM CA bundle that verifies their certificate.
	trust []byte
	// missingSecret, if set, is added to a dial error as a likely cause.
	missingSecret error
}

// dialConfigFor returns the addresses, credentials and TLS settings for the servers.
func (rc *reconciliation) dialConfigFor(ctx context.Context, servers observe.Servers) (dialConfig, error) {
	certificate, alike := rc.listeners(servers)
	target, err := rc.loadDialConfig(ctx, certificate)
	next := rc.certificate()
	renewed := withCertificate(servers, next)
	if errors.Is(err, errNoSecret) && next != certificate && (next != "" || len(renewed) > 0) {
		// The old Secret was deleted before the rollout finished. Use the new Secret and try updated servers first. The
		// others often have a certificate from the same CA.
		alike = slices.Concat(renewed, alike)
		gone := err
		target, err = rc.loadDialConfig(ctx, next)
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

// listeners returns the largest group of servers that share a client certificate, and its Secret name ("" for
// plaintext). It can differ from the spec during a rollout. Any server in the group can route to all the others.
func (rc *reconciliation) listeners(servers observe.Servers) (certificate string, alike observe.Servers) {
	certificate = rc.certificate()
	alike = withCertificate(servers, certificate)
	for _, server := range servers {
		if server.Pod == nil {
			continue
		}
		its := render.ClientCertificate(server.Pod)
		if like := withCertificate(servers, its); len(like) > len(alike) {
			certificate, alike = its, like
		}
	}
	return certificate, alike
}

// certificate returns the client TLS Secret name in the spec, or "" if TLS is off.
func (rc *reconciliation) certificate() string {
	return render.ClientSecret(rc.cluster)
}

// withCertificate returns the servers whose Pod mounts secret as its client certificate.
func withCertificate(servers observe.Servers, secret string) observe.Servers {
	return slices.DeleteFunc(slices.Clone(servers), func(server observe.Server) bool {
		return server.Pod == nil || render.ClientCertificate(server.Pod) != secret
	})
}

// loadDialConfig reads the credentials and the CA for the given certificate Secret. It sets no addresses.
func (rc *reconciliation) loadDialConfig(ctx context.Context, certificate string) (dialConfig, error) {
	ref := rc.cluster.Spec.Auth.SystemCredentials.SecretKeyRef
	credentials, err := rc.secretKey(ctx, ref.Name, ref.Key)
	if err != nil || certificate == "" {
		return dialConfig{options: sysapi.Options{Credentials: credentials}}, err
	}
	config, ca, err := rc.clientTLS(ctx, certificate)
	return dialConfig{options: sysapi.Options{Credentials: credentials, TLS: config}, trust: ca}, err
}

// clientTLS verifies servers with the Secret's CA, or the system roots if it has none. It expects a host name because
// Pod IPs change.
func (rc *reconciliation) clientTLS(ctx context.Context, name string) (*tls.Config, []byte, error) {
	secret, err := rc.secret(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: serverName(secret, render.ClientHost(rc.cluster))}
	if name == rc.certificate() && rc.cluster.Spec.TLS.ServerName != "" {
		config.ServerName = rc.cluster.Spec.TLS.ServerName
	}
	ca := secret.Data[render.KeyCA]
	if len(ca) == 0 {
		return config, nil, nil
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM(ca) {
		return nil, nil, fmt.Errorf("connect to the system account: Secret %s has no certificate in %s", name, render.KeyCA)
	}
	return config, ca, nil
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

func (rc *reconciliation) secretKey(ctx context.Context, name, key string) ([]byte, error) {
	secret, err := rc.secret(ctx, name)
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

// secret reads a Secret from the API server. Errors never include its data.
func (rc *reconciliation) secret(ctx context.Context, name string) (*corev1.Secret, error) {
	var secret corev1.Secret
	err := rc.Live.Get(ctx, client.ObjectKey{Namespace: rc.cluster.Namespace, Name: name}, &secret)
	switch {
	case apierrors.IsNotFound(err):
		return nil, fmt.Errorf("connect to the system account: Secret %s %w", name, errNoSecret)
	case err != nil:
		return nil, fmt.Errorf("connect to the system account: %w", err)
	}
	return &secret, nil
}
