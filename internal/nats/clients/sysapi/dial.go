package sysapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/safeconn"
)

// dialTimeout bounds one connection attempt, including TLS and authentication.
const dialTimeout = 2 * time.Second

// A frozen or partitioned server does not close its connections. These settings detect that in about six seconds
// instead of the default six minutes.
const (
	pingInterval = 2 * time.Second
	pingsOut     = 2
)

// Options configures a connection to a cluster's system account.
type Options struct {
	// URLs lists the servers to try, such as "nats://10.0.0.7:4222".
	URLs []string
	// Cluster is the NATS cluster name, or "" for a standalone server.
	Cluster string
	// Credentials is the content of the system user's credentials file.
	Credentials []byte
	// Seed is the NKey seed of a user in the servers' configuration. It replaces Credentials.
	Seed []byte
	// Anonymous connects to the global account, without either.
	Anonymous bool
	// TLS verifies the servers' certificates. If it is nil, the connection is plaintext.
	TLS *tls.Config
	// Dialer, if set, opens the TCP connection.
	Dialer nats.CustomDialer
}

var errNoServers = errors.New("no server has an address yet")

// Dial connects to any server that accepts the credentials. The client never reconnects, because the Pod IPs may have
// been reassigned.
func Dial(ctx context.Context, options Options) (*Client, error) {
	if len(options.URLs) == 0 {
		return nil, errNoServers
	}

	login, err := options.login()
	if err != nil {
		return nil, err
	}

	client := &Client{filter: map[string]any{"cluster": options.Cluster}}
	client.send = client.sendCompressed
	settings := []nats.Option{
		nats.Name("nats-cluster-controller"),
		login,
		nats.CustomInboxPrefix(inbox),
		nats.Timeout(dialTimeout),
		nats.SetCustomDialer(options.Dialer),
		nats.PingInterval(pingInterval),
		nats.MaxPingsOutstanding(pingsOut),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			if errors.Is(err, nats.ErrPermissionViolation) {
				client.refused.Store(&violation{err: err, at: time.Now()})
			}
		}),
	}

	if options.TLS != nil {
		settings = append(settings, nats.Secure(options.TLS))
	}

	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, cancel) // ctx ends only the attempt
	defer stop()

	client.conn, err = safeconn.Connect(lifetime, options.URLs, settings...)
	if err != nil {
		return nil, fmt.Errorf("connect to the system account: %w", cmp.Or(ctx.Err(), err))
	}
	return client, nil
}

func (o Options) login() (nats.Option, error) {
	if o.Anonymous {
		return nats.UserInfo("", ""), nil
	}
	if o.Seed == nil {
		return nats.UserCredentialBytes(o.Credentials), CheckCredentials(o.Credentials)
	}
	pair, err := nkeys.FromSeed(o.Seed)
	if err != nil {
		return nil, errors.New("the NKey seed is invalid")
	}
	return nats.Nkey(PublicKey(o.Seed), pair.Sign), nil
}

// PublicKey returns the public key of a user's NKey seed, or "" if seed is anything else.
func PublicKey(seed []byte) string {
	pair, err := nkeys.FromSeed(seed)
	if err != nil {
		return ""
	}
	if key, _ := pair.PublicKey(); nkeys.IsValidPublicUserKey(key) {
		return key
	}
	return ""
}

// CheckCredentials validates the content of a credentials file. Errors never include that content.
func CheckCredentials(text []byte) error {
	token, err := jwt.ParseDecoratedJWT(text)
	if err != nil {
		return errors.New("the credentials contain no user JWT: use a credentials file in nsc format")
	}

	claims, err := jwt.DecodeUserClaims(token)
	if err != nil {
		return errors.New("the JWT in the credentials is not a user JWT")
	}

	pair, err := jwt.ParseDecoratedUserNKey(text)
	if err != nil {
		return errors.New("the credentials contain no user seed: use a credentials file in nsc format")
	}
	defer pair.Wipe()

	if public, err := pair.PublicKey(); err != nil || public != claims.Subject {
		return errors.New("the seed in the credentials does not match the user JWT")
	}
	return nil
}
