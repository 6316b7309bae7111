package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// A natsLogin is everything that a NATS client needs.
type natsLogin struct {
	// connection need not exist as a resource. Its namespace has the Secrets.
	connection  *natsv1beta1.NatsConnection
	settings    login.Settings
	inboxPrefix string
}

// UseNATSConnection sets the variables of the NATS CLI for the login of a NatsConnection.
func (c *Client) UseNATSConnection(ctx context.Context, name string) error {
	connection := &natsv1beta1.NatsConnection{}
	if err := c.Session.Get(ctx, c.key(name), connection); err != nil {
		return err
	}
	settings, err := connect.Resolve(ctx, c.Session, connection)
	if err != nil {
		return err
	}
	return c.useNATS(ctx, natsLogin{
		connection: connection, settings: settings, inboxPrefix: "_INBOX." + managed.FieldManager,
	})
}

// UseNATSUser is UseNATSConnection for a NatsUser, or for a user in the staticAuth of a NatsCluster. via optionally
// names the NatsConnection that leads to its servers.
func (c *Client) UseNATSUser(ctx context.Context, name, via string) error {
	all := catalog.New(c.Session)
	defer all.Close()

	user := &natsauth.NatsUser{}
	var found account
	err := c.Session.Get(ctx, c.key(name), user)
	switch {
	case err == nil:
		found, err = signedAccount(ctx, all, user)
	case apierrors.IsNotFound(err):
		found, err = staticAccount(ctx, all, name)
	}
	if err != nil {
		return err
	}

	own, err := connect.Resolve(ctx, c.Session, found.login)
	if err != nil {
		return err
	}
	if strings.HasPrefix(own.Password, "$2") && len(own.Password) == bcryptLength {
		return fmt.Errorf("the Secret of user %s has only the hash of its password; use a NatsConnection instead", name)
	}

	l, err := c.findServers(ctx, all, found, via)
	if err != nil {
		return err
	}
	l.settings.Credentials = own.Credentials
	l.settings.Seed = own.Seed
	l.settings.Username = own.Username
	l.settings.Password = own.Password
	l.inboxPrefix = inboxPrefix(found.subscribes)
	return c.useNATS(ctx, l)
}

// bcryptLength is the length of a bcrypt hash.
const bcryptLength = 60

// inboxPrefix returns a prefix for replies that the subjects allow, or "" for the default.
func inboxPrefix(allowed []string) string {
	if slices.Contains(allowed, ">") || slices.Contains(allowed, "_INBOX.>") {
		return ""
	}
	for _, subject := range allowed {
		if prefix, isTree := strings.CutSuffix(subject, ".>"); isTree && !strings.ContainsAny(prefix, "*{") {
			return prefix
		}
	}
	return ""
}

func (c *Client) useNATS(ctx context.Context, l natsLogin) error {
	tunnel, err := newNATSTunnel(c.Session.Dialer(l.connection.Namespace), l.settings)
	if err != nil {
		return err
	}
	address, err := c.listen(ctx, tunnel.open)
	if err != nil {
		return err
	}
	file, err := c.writeContext(l)
	if err != nil {
		return err
	}

	c.variables = map[string]string{
		"NATS_URL":     "nats://" + address,
		"NATS_CONTEXT": file,
		"NATS_TOKEN":   tunnel.token,

		"NATS_USER": "", "NATS_PASSWORD": "", "NATS_JWT": "", "NATS_SEED": "", "NATS_NKEY": "", "NATS_CREDS": "",
		"NATS_CA": "", "NATS_CERT": "", "NATS_KEY": "", "NATS_SOCKS_PROXY": "",
	}
	return nil
}

// writeContext writes the settings for which the NATS CLI has no variable. None is secret. The file also replaces the
// user's selected context, whose login would take precedence.
func (c *Client) writeContext(l natsLogin) (string, error) {
	file, err := os.CreateTemp("", "holdfast-*.json")
	if err != nil {
		return "", err
	}
	c.cleanups = append(c.cleanups, func() error { return os.Remove(file.Name()) })

	err = json.NewEncoder(file).Encode(map[string]string{
		"inbox_prefix": l.inboxPrefix, "jetstream_domain": l.connection.Spec.JetStreamDomain,
	})
	return file.Name(), errors.Join(err, file.Close())
}
