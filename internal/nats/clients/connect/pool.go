package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/safeconn"
)

const (
	// dialTimeout bounds the attempt to connect to one server, including TLS and authentication.
	dialTimeout = 5 * time.Second
	// redialAfter is the minimum time between two attempts.
	redialAfter = time.Second
	// For a port or user that is only for leaf nodes, each attempt logs errors on the hub. The time between attempts
	// doubles within these bounds, so that a user who was just being created or corrected is soon connected.
	minLeafRedial = 30 * time.Second
	maxLeafRedial = 10 * time.Minute
	// rejectedRedialAfter replaces redialAfter for a server whose data was rejected. Its next connection counts only
	// once it has lasted for the probation.
	rejectedRedialAfter = 30 * time.Second
	probation           = time.Second
	// pingInterval detects a frozen or partitioned server in about 15 seconds.
	pingInterval = 5 * time.Second
	// settingsCopies is the memory that a connection's settings take, in multiples of their size. Certificates are also
	// kept parsed.
	settingsCopies = 3
)

// ErrConnecting means that the outcome of the first connection attempt is not known yet.
var ErrConnecting = errors.New("the connection is being established")

// A Pool keeps one client connection per NatsConnection. It is safe for concurrent use.
//
// Connections are dialed in the background, so an unreachable server delays no other NatsConnection. They neither
// reconnect nor buffer requests: the next Sync or Get replaces a lost connection. Callers must not close them.
type Pool struct {
	// Preset is the controller's user preset, such as jetstream-controller. Replies arrive below _INBOX.<Preset>.
	Preset string
	// Program, if set, replaces nats-<Preset> in the names of the connections.
	Program string
	// Secrets is an uncached reader.
	Secrets client.Reader
	// OnChange, if set, is called when an attempt ends or a connection closes.
	OnChange func(types.NamespacedName)
	// Dialer, if set, returns the dialer for a NatsConnection in the namespace. It also resolves host names.
	Dialer func(namespace string) nats.CustomDialer
	// TryHeadless repeats a failed attempt through the headless Service, which includes servers that are not ready.
	TryHeadless bool

	mu      sync.Mutex
	entries map[types.NamespacedName]*entry
}

// An entry is the state of one version of a NatsConnection and its Secrets. Pool.mu guards it.
type entry struct {
	uid        types.UID
	generation int64
	settings   string // digest

	// lease has the settings of the last attempt. Releasing it ends that attempt, or closes its connection.
	lease    *memlimit.Lease
	conn     *nats.Conn    // the last established connection
	dialing  chan struct{} // non-nil during an attempt, and closed when it ends
	err      error
	dialedAt time.Time // the end of the last attempt
	// leafOnlySince is the end of the first of the consecutive attempts that only a leaf node could have made, or zero.
	leafOnlySince time.Time
}

// describes reports whether the entry, which may be nil, is for the current generation of connection.
func (e *entry) describes(connection *natsv1beta1.NatsConnection) bool {
	return e != nil && e.uid == connection.UID && e.generation == connection.Generation
}

// end cancels the entry's attempt, or closes its connection.
func (e *entry) end() {
	if e.lease != nil {
		e.lease.Release()
	}
}

func (e *entry) isConnected() bool { return e.conn != nil && !e.conn.IsClosed() }

func (e *entry) mayRedial() bool {
	if !e.leafOnlySince.IsZero() {
		return time.Since(e.dialedAt) >= min(minLeafRedial+e.dialedAt.Sub(e.leafOnlySince), maxLeafRedial)
	}
	if e.wasRejected() {
		return time.Since(e.dialedAt) >= rejectedRedialAfter
	}
	return time.Since(e.dialedAt) >= redialAfter
}

func (e *entry) wasRejected() bool {
	return e.conn != nil && errors.Is(e.conn.LastError(), safeconn.ErrRejected)
}

// Current returns the established connection, the problem of the last attempt, or ErrConnecting. It does no I/O.
func (p *Pool) Current(connection *natsv1beta1.NatsConnection) (*nats.Conn, error) {
	p.mu.Lock()
	e := p.entries[client.ObjectKeyFromObject(connection)]
	if !e.describes(connection) {
		e = &entry{}
	}

	state := *e
	p.mu.Unlock()
	switch {
	case state.isConnected():
		return state.conn, nil
	case state.err != nil:
		return nil, state.err
	case state.wasRejected():
		return nil, resource.Waiting(
			natsv1beta1.ReasonDisconnected,
			"The connection was closed: %v.",
			state.conn.LastError(),
		).With(wait.Do("Check that spec.servers lists NATS servers, and the controller's memory limit"))
	}
	return nil, ErrConnecting
}

// Sync rereads the Secrets and starts an attempt if the settings changed or the connection was lost. It returns the
// result of Current without waiting for that attempt. A missing or invalid Secret closes the connection.
func (p *Pool) Sync(ctx context.Context, connection *natsv1beta1.NatsConnection) (*nats.Conn, error) {
	if _, err := p.refresh(ctx, connection); err != nil {
		return nil, err
	}
	return p.Current(connection)
}

// Get is like Sync, but waits for the attempt to end.
func (p *Pool) Get(ctx context.Context, connection *natsv1beta1.NatsConnection) (*nats.Conn, error) {
	dialing, err := p.refresh(ctx, connection)
	if err != nil {
		return nil, err
	}
	if dialing != nil {
		select {
		case <-dialing:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return p.Current(connection)
}

// refresh updates the entry of connection. If an attempt is running, it returns a channel that signals its end.
func (p *Pool) refresh(ctx context.Context, connection *natsv1beta1.NatsConnection) (<-chan struct{}, error) {
	settings, err := Resolve(ctx, p.Secrets, connection)
	err = cmp.Or(checkURLs(connection.Spec.Servers), err)
	if resource.IgnoreProblem(err) != nil {
		return nil, err // an API server outage leaves the connection open
	}

	key := client.ObjectKeyFromObject(connection)
	sum := digest.Of([]any{settings, err})
	_, unusable := p.Current(connection)

	p.mu.Lock()
	defer p.mu.Unlock()

	e := p.entries[key]
	if !e.describes(connection) || e.settings != sum {
		e = &entry{uid: connection.UID, generation: connection.Generation, settings: sum, err: err}
		p.replace(key, e)
	} else if unusable == nil {
		return nil, nil
	}

	if err == nil && e.dialing == nil && !e.isConnected() && e.mayRedial() {
		e.end()
		leased, lease := memlimit.OpenFor(context.WithoutCancel(ctx), key.Namespace)
		e.dialing = make(chan struct{})
		e.lease = lease
		go p.attempt(leased, key, e, settings, e.wasRejected())
	}
	return e.dialing, err
}

// attempt dials and stores the outcome in e. It runs in its own goroutine.
func (p *Pool) attempt(
	ctx context.Context, key types.NamespacedName, e *entry, settings login.Settings, onProbation bool,
) {
	conn, err := p.dial(ctx, key, settings)
	if err == nil && onProbation {
		<-time.After(probation)
	}
	defer p.notify(key)
	p.mu.Lock()
	defer p.mu.Unlock()

	if err != nil {
		e.err = dialError(err, e.conn != nil)
		if isRefusedLogin(err) {
			e.err = refusedLoginError{e.err}
		}
		e.end()
	} else {
		e.conn = conn
		e.err = nil
	}

	close(e.dialing)
	e.dialing = nil
	e.dialedAt = time.Now()
	if !isLeafOnly(err) {
		e.leafOnlySince = time.Time{}
	} else if e.leafOnlySince.IsZero() {
		e.leafOnlySince = e.dialedAt
	}
}

func (p *Pool) dial(ctx context.Context, key types.NamespacedName, settings login.Settings) (*nats.Conn, error) {
	if err := memlimit.Keep(ctx, settingsCopies*memlimit.SizeOf(settings)); err != nil {
		return nil, err
	}

	options, err := settings.Options()
	if err != nil {
		return nil, err
	}

	options = append(options,
		nats.Name(fmt.Sprint(cmp.Or(p.Program, "nats-"+p.Preset), " ", key)),
		nats.CustomInboxPrefix("_INBOX."+p.Preset),
		nats.Timeout(dialTimeout),
		nats.PingInterval(pingInterval),
		nats.DontRandomize(), // keeps the error of a failed attempt stable
		nats.ClosedHandler(func(*nats.Conn) { p.notify(key) }),
		nats.ErrorHandler(jswire.HandleError),
	)
	var dialer nats.CustomDialer = &net.Dialer{Timeout: dialTimeout}
	if p.Dialer != nil {
		dialer = p.Dialer(key.Namespace)
		options = append(options, nats.SetCustomDialer(dialer))
	}

	conn, err := safeconn.Connect(ctx, settings.Servers, options...)
	if isRefusedLogin(err) {
		err = cmp.Or(probeAsLeaf(ctx, settings.Servers, options), err)
	}
	if err != nil && p.TryHeadless {
		options = append(options, nats.SetCustomDialer(headlessDialer(dialer.Dial)))
		if unready, err := safeconn.Connect(ctx, settings.Servers, options...); err == nil {
			return unready, nil
		}
	}
	return conn, err
}

// probeAsLeaf logs in at the path on which a WebSocket port serves leaf nodes. A server checks the login there, and
// turns a client away as its leaf node port does. The result is that error, or nil after any other outcome.
func probeAsLeaf(ctx context.Context, servers []string, options []nats.Option) error {
	for _, server := range lists.Filter(servers, login.IsWebSocket) {
		conn, err := safeconn.Connect(ctx, []string{strings.TrimSuffix(server, "/") + "/leafnode"}, options...)
		if isLeafOnly(err) {
			return err
		}
		if err == nil {
			conn.Close()
		}
	}
	return nil
}

// isLeafOnly reports whether a server has accepted the login, but expected a leaf node.
func isLeafOnly(err error) bool {
	return err != nil && strings.Contains(err.Error(), "attempted to connect to leaf node port")
}

func isRefusedLogin(err error) bool {
	return err != nil && strings.Contains(strings.ToLower(err.Error()), nats.AUTHORIZATION_ERR)
}

// A refusedLoginError wraps the problem of an attempt whose credentials a server has refused.
type refusedLoginError struct{ error }

func (e refusedLoginError) Unwrap() error { return e.error }

// WasLoginRefused reports whether an error of the Pool means that a server answered and refused the credentials.
func WasLoginRefused(err error) bool {
	_, isRefused := errors.AsType[refusedLoginError](err)
	return isRefused
}

// dialError turns the error of an attempt into a problem with a stable message.
func dialError(err error, wasConnected bool) error {
	if network, ok := errors.AsType[*net.OpError](err); ok {
		err = network.Err // drop the local port, which would change the message on every attempt
	}

	advice := wait.Do(adviceFor(err))
	lookup, isUnresolved := errors.AsType[*net.DNSError](err)
	if isUnresolved {
		// In a mistyped URL, the host name can be part of a password or token.
		err = errors.New("the host name of a server cannot be resolved: " + lookup.Err)
	}

	mismatch, isMisnamed := errors.AsType[x509.HostnameError](err)
	switch {
	case isLeafOnly(err):
		return resource.Waiting(natsv1beta1.ReasonLeafnodePort, "The server admits this connection only as a leaf node, "+
			"so only leafRemotes can use it. For other resources, use the client port, and check the credentials and "+
			"the connection types.")
	case isMisnamed && len(mismatch.Certificate.DNSNames) > 0:
		name := strings.Replace(mismatch.Certificate.DNSNames[0], "*", "nats", 1)
		return resource.Stalled(natsv1beta1.ReasonConnectionFailed, "Cannot connect: %v.", mismatch).
			With(wait.EditSpec("If that is your server's certificate, set spec.tls.serverName to " + name +
				". For a leaf remote, use a name of the certificate in spec.servers instead"))
	case wasConnected:
		return resource.Waiting(natsv1beta1.ReasonDisconnected, "The connection was lost. Cannot reconnect: %v.", err).
			With(advice)
	}
	return resource.Waiting(natsv1beta1.ReasonConnectionFailed, "Cannot connect: %v.", err).With(advice)
}

// adviceFor returns what to check after an attempt has failed with the error.
func adviceFor(err error) string {
	_, isUnresolved := errors.AsType[*net.DNSError](err)
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	isUnreachable := errors.Is(err, nats.ErrNoServers) || os.IsTimeout(err)
	switch {
	case isUnresolved:
		return "Check the host names in spec.servers, and that their Services exist. " +
			"A Service in another namespace needs the form SERVICE.NAMESPACE.svc"
	case isUntrusted:
		return "Check spec.tls.ca, and that the server's certificate is valid for the host in spec.servers"
	case isRefusedLogin(err):
		return "Check the credentials, and that their user has not expired or been revoked"
	case isUnreachable:
		return "Check that the servers run, the ports in spec.servers, and any NetworkPolicy"
	}
	return "Check the servers, the TLS settings and the credentials"
}

func (p *Pool) notify(key types.NamespacedName) {
	if p.OnChange != nil {
		p.OnChange(key)
	}
}

// Forget closes the connection of a deleted NatsConnection.
func (p *Pool) Forget(key types.NamespacedName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(key)
}

// Close closes every connection.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key := range p.entries {
		p.remove(key)
	}
}

func (p *Pool) replace(key types.NamespacedName, e *entry) {
	p.remove(key)
	if p.entries == nil {
		p.entries = map[types.NamespacedName]*entry{}
	}
	p.entries[key] = e
}

func (p *Pool) remove(key types.NamespacedName) {
	if e := p.entries[key]; e != nil {
		e.end()
	}
	delete(p.entries, key)
}
