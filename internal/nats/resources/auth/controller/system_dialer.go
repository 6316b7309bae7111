package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
)

// A systemDialer opens the system connection of one roster. Only that roster's goroutine uses it.
type systemDialer struct {
	cache    client.Reader
	pool     *connect.Pool
	operator refs.ID
	route    route

	// account is the public key of the account to which conn logs in, or "" if that is unknown. conn is the result of
	// the last attempt, and generation is the NatsConnection's at that time.
	account    string
	conn       *nats.Conn
	generation int64
}

// connect returns the system connection and its URLs. It keeps an open connection when the Secret changes, because the
// servers may need a push before they accept the new credentials. They close it when the old ones become invalid.
func (d *systemDialer) connect(ctx context.Context) (*nats.Conn, []string, error) {
	if d.route.refusal != "" {
		return nil, nil, fmt.Errorf("%w: %s", resolver.ErrNotConfigured, d.route.refusal)
	}

	name := d.route.connection
	connection := &natsv1beta1.NatsConnection{}
	err := d.cache.Get(ctx, name, connection)
	if apierrors.IsNotFound(err) {
		d.pool.Forget(name)
		return nil, nil, fmt.Errorf("%w: NatsConnection %s does not exist", resolver.ErrNotConfigured, name)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("reading NatsConnection %s: %w", name, err)
	}

	conn, failure := d.pool.Current(connection)
	if failure != nil {
		conn, failure = d.pool.Get(ctx, connection)
	}
	if d.account == "" || conn != d.conn || connection.Generation != d.generation {
		d.readAccount(ctx, connection)
	}

	d.conn = conn
	d.generation = connection.Generation
	if err := d.checkOwner(ctx); err != nil {
		return nil, nil, err
	}
	return conn, connect.Servers(connection), failure
}

// readAccount finds the account in the connection's credentials. It keeps the previous one if they are unreadable.
func (d *systemDialer) readAccount(ctx context.Context, connection *natsv1beta1.NatsConnection) {
	settings, err := connect.Resolve(ctx, d.pool.Secrets, connection)
	if err != nil {
		return
	}

	token, _ := jwt.ParseDecoratedJWT(settings.Credentials) // the servers reject malformed credentials
	user := claims.DecodeUser(token)
	d.account = cmp.Or(user.IssuerAccount, user.Issuer, noAccount)
}

// noAccount stands for a login without a JWT.
const noAccount = "none"

// checkOwner returns an error if the connection logs in to the system account of another NatsOperator, as the default
// connection does for all but one. Asking the servers is not enough, because they can claim to trust any key.
func (d *systemDialer) checkOwner(ctx context.Context) error {
	if d.account == "" {
		return nil
	}

	var systems v1beta1.NatsSystemAccountList
	err := d.cache.List(ctx, &systems, refs.WithKey(d.account), client.UnsafeDisableDeepCopy)
	isOwn := func(system v1beta1.NatsSystemAccount) bool { return refs.View(&system).Operator() == d.operator }
	if err != nil || len(systems.Items) == 0 || slices.ContainsFunc(systems.Items, isOwn) {
		return err
	}

	// Anyone can name a key in a NatsSystemAccount. That must not disconnect a NatsOperator from its servers.
	operator, err := peekOperator(ctx, d.cache, d.operator)
	if err != nil || indexOfConnection(operator, d.route.connection) >= 0 {
		return err
	}
	return fmt.Errorf("%w: NatsConnection %s logs in to the system account of another NatsOperator",
		resolver.ErrNotConfigured, d.route.connection)
}
