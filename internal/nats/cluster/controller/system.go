package controller

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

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

// observe asks the servers: over the system account where the spec names credentials, and else over their monitoring
// ports. It never goes from one to the other by itself: whoever took the credentials away from a cluster whose
// monitoring ports are closed would read a verdict that nobody gave.
func (p *pass) observe(ctx context.Context, servers observe.Servers) settled.Verdict {
	api, targets, err := p.api(ctx, servers)
	if err != nil {
		return settled.NotObserved(err.Error())
	}
	verdict := settled.Look(ctx, api, targets, p.cluster.Spec.JetStream != nil)
	if p.system != nil && 2*len(verdict.Silent) > len(targets) {
		p.system.Doubt()
	}
	if p.system == nil || verdict.Known {
		return verdict
	}
	if denied := p.system.Denied(); denied != "" {
		return settled.NotObserved("the system user may not ask: " + denied)
	}
	return verdict
}

// streams asks every server which streams it holds.
func (p *pass) streams(ctx context.Context, servers observe.Servers) fact.Fact[[]string] {
	api, targets, err := p.api(ctx, servers)
	if err != nil {
		return fact.Unknown[[]string](err.Error())
	}
	return settled.Observe(ctx, api, targets, true).Streams()
}

// api is how the servers are asked, and which.
func (p *pass) api(ctx context.Context, servers observe.Servers) (settled.MonitorAPI, []settled.Target, error) {
	var targets []settled.Target
	if !p.hasSystemUser() {
		for _, server := range servers.Running() {
			targets = append(targets, settled.Target{Name: server.Name, At: address(server, "http", render.PortMonitor), Began: server.Began()})
		}
		return p.Monitor, targets, nil
	}
	system, err := p.connect(ctx, servers)
	if err != nil {
		return nil, nil, err
	}
	p.system = system
	for _, server := range servers.Running() {
		targets = append(targets, settled.Target{Name: server.Name, At: server.Name, Began: server.Began()})
	}
	return system, targets, nil
}

// address is where a server's Pod answers: at its IP, since its name has none before the Pod is published.
func address(server observe.Server, scheme string, port int) string {
	if server.Pod == nil || server.Pod.Status.PodIP == "" {
		return ""
	}
	return scheme + "://" + net.JoinHostPort(server.Pod.Status.PodIP, strconv.Itoa(port))
}

func (p *pass) hasSystemUser() bool {
	return p.cluster.Spec.Auth != nil && p.cluster.Spec.Auth.SystemCredentials != nil
}

// connect is a connection to the system account as the user that the spec names.
func (p *pass) connect(ctx context.Context, servers observe.Servers) (System, error) {
	dial := func(ctx context.Context, key, cluster string, to observe.Servers) (System, error) {
		by, err := p.reach(ctx, to)
		if err != nil {
			return nil, err
		}
		by.options.Cluster = cluster
		system, err := p.System(ctx, key, by.options, by.trust)
		if err != nil && by.gone != nil {
			err = fmt.Errorf("%w; %w", by.gone, err)
		}
		return system, err
	}
	key := string(p.cluster.UID)
	if p.cluster.Spec.Replicas == 1 {
		return dial(ctx, key, "", servers.Running())
	}
	system, err := dial(ctx, key, p.cluster.Name, servers.Running())
	if err != nil || p.cluster.Spec.JetStream != nil {
		return system, err
	}
	return oneByOne{system, func(ctx context.Context, server string) (System, error) {
		return dial(ctx, key+"/"+server, "", observe.Servers{servers.Get(server)})
	}}, nil
}

// oneByOne asks each server over a connection to itself. Without JetStream a server that ran alone may be joined by others, and until
// its restart it has no routes to them: no connection reaches both.
type oneByOne struct {
	System
	to func(ctx context.Context, server string) (System, error)
}

// Varz is all that a server without JetStream is asked.
func (o oneByOne) Varz(ctx context.Context, server string) (monitorapi.Varz, error) {
	own, err := o.to(ctx, server)
	switch {
	case errors.Is(err, errNoSecret): // nobody can say by what to know it any more: the others still have routes to it, unless it ran alone
		return o.System.Varz(ctx, server)
	case err != nil:
		return monitorapi.Varz{}, err
	}
	return own.Varz(ctx, server)
}

// A way is how servers are connected to.
type way struct {
	options sysapi.Options
	// trust is the text of the CA that their certificate is known by.
	trust []byte
	// gone is what may be the cause if they let nobody in; nil for nothing that is known.
	gone error
}

// reach is the way to those servers.
func (p *pass) reach(ctx context.Context, servers observe.Servers) (way, error) {
	certificate, alike := p.listeners(servers)
	by, err := p.with(ctx, certificate)
	next := p.certificate()
	renewed := withCertificate(servers, next)
	if errors.Is(err, errNoSecret) && next != certificate && (next != "" || len(renewed) > 0) {
		// The Secret was deleted as soon as the spec named another one. The servers that have that already are asked first; while none has, or
		// answers, its CA is often the same, and nothing else would tell.
		alike = slices.Concat(renewed, alike)
		gone := err
		by, err = p.with(ctx, next)
		by.gone = gone
	}
	if err != nil {
		return way{}, err
	}
	for _, server := range alike {
		if at := address(server, "nats", render.PortClient); at != "" {
			by.options.URLs = append(by.options.URLs, at)
		}
	}
	return by, nil
}

// listeners are those servers that can be connected to in one way, with the Secret of their certificate, which is empty where they listen in
// the clear. That is not the spec's word: until a server is restarted it listens as it did. Where they differ it is the way of most, since
// each of them reaches all the others.
func (p *pass) listeners(servers observe.Servers) (certificate string, alike observe.Servers) {
	certificate = p.certificate()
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

// certificate is the Secret of the certificate that the spec names; empty where clients connect in the clear.
func (p *pass) certificate() string {
	if listener := p.cluster.Spec.TLS; listener != nil {
		return listener.SecretRef.Name
	}
	return ""
}

// withCertificate are the servers whose Pod shows the certificate of that Secret.
func withCertificate(servers observe.Servers, secret string) observe.Servers {
	return slices.DeleteFunc(slices.Clone(servers), func(server observe.Server) bool {
		return server.Pod == nil || render.ClientCertificate(server.Pod) != secret
	})
}

// with is the way to servers that show the certificate of that Secret, but for their addresses.
func (p *pass) with(ctx context.Context, certificate string) (way, error) {
	ref := p.cluster.Spec.Auth.SystemCredentials.SecretKeyRef
	credentials, err := p.secretKey(ctx, ref.Name, ref.Key)
	if err != nil || certificate == "" {
		return way{options: sysapi.Options{Credentials: credentials}}, err
	}
	config, ca, err := p.clientTLS(ctx, certificate)
	return way{options: sysapi.Options{Credentials: credentials, TLS: config}, trust: ca}, err
}

// clientTLS checks the servers' certificate by the CA in its Secret, or where that has none by the system's roots. The
// name is that of the client Service: Pods come and go with their addresses.
func (p *pass) clientTLS(ctx context.Context, name string) (*tls.Config, []byte, error) {
	secret, err := p.secret(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: render.ClientHost(p.cluster)}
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

func (p *pass) secretKey(ctx context.Context, name, key string) ([]byte, error) {
	secret, err := p.secret(ctx, name)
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

// secret reads a Secret by its name from the API server. What the error says never has anything of its content.
func (p *pass) secret(ctx context.Context, name string) (*corev1.Secret, error) {
	var secret corev1.Secret
	err := p.Live.Get(ctx, client.ObjectKey{Namespace: p.cluster.Namespace, Name: name}, &secret)
	switch {
	case apierrors.IsNotFound(err):
		return nil, fmt.Errorf("connect to the system account: Secret %s %w", name, errNoSecret)
	case err != nil:
		return nil, fmt.Errorf("connect to the system account: %w", err)
	}
	return &secret, nil
}
