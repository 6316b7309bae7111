package plan

import (
	"context"
	"errors"
	"strings"

	"github.com/nats-io/jwt/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	authclaims "github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/preflight"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/forecast"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// An accountID identifies the streams that a NatsConnection reaches. Connections share it if they are known to lead to
// the same account of the same servers.
type accountID struct {
	// owner is a NatsAccount or, for other credentials, the NatsConnection itself.
	owner           refs.ID
	servers, domain string
}

// A route leads from a NatsConnection to its account.
type route struct {
	id      accountID
	account *forecast.Account
	// limits is nil unless the commit creates or edits the account.
	limits *jsapi.Account
}

func (p Planner) previewJetStream(ctx context.Context, object client.Object) preview.Steps {
	id := p.Session.OwnerID(ctx, kube.JetStreamController, object.GetNamespace())
	c := p.forecasts.jetStreamIndex.Over(p.applied(object), object.GetNamespace())
	return jetstreamcontroller.Preview(ctx, c, p.nats, id, p.site(ctx), jetStreamCommit{commit: p.commit, p: p}, object)
}

// previewGrowth returns the streams that get more replicas because the edit of a NatsCluster adds servers.
func (p Planner) previewGrowth(ctx context.Context, object client.Object) preview.Steps {
	cluster, isCluster := object.(*natscluster.NatsCluster)
	if !isCluster || cluster.Spec.JetStream == nil {
		return nil
	}
	return jetstreamcontroller.PreviewGrowth(ctx, client.NewDryRunClient(p.Session), p.nats, cluster)
}

// jetStreamCommit implements the Commit of the JetStream controller.
type jetStreamCommit struct {
	commit
	p Planner
}

// Forecast implements the Commit of the JetStream controller.
func (c jetStreamCommit) Forecast(ctx context.Context, key client.ObjectKey) (*forecast.Account, *jsapi.Account) {
	found := c.p.routeOf(ctx, key)
	return found.account, found.limits
}

// Edits implements the Commit of the JetStream controller.
func (c jetStreamCommit) Edits(cluster *natscluster.NatsCluster) bool {
	planned := c.find(client.ObjectKeyFromObject(cluster), cluster)
	return planned != nil && planned.GetGeneration() != cluster.Generation
}

func (p Planner) routeOf(ctx context.Context, key client.ObjectKey) route {
	if known, isKnown := p.forecasts.routes[key]; isKnown {
		return known
	}

	found := route{id: accountID{owner: refs.ID{Kind: natsv1beta1.KindNatsConnection, ObjectKey: key}}}
	connection := &natsv1beta1.NatsConnection{}
	_, _ = p.commit.get(ctx, key, connection) // without it, the account is not known
	if user := p.userOf(ctx, connection); user != nil {
		found.id.owner = refs.AccountTarget(user, user.Spec.AccountRef)
		found.id.servers = strings.Join(connect.Servers(connection), ",")
		found.id.domain = connection.Spec.JetStreamDomain
		found.limits = p.plannedLimits(ctx, found.id.owner)
	}

	if p.forecasts.accounts[found.id] == nil {
		p.forecasts.accounts[found.id] = forecast.New(p.forecasts.scratch.Request)
	}
	found.account = p.forecasts.accounts[found.id]
	p.forecasts.routes[key] = found
	return found
}

// userOf returns the NatsUser whose credentials a connection uses, or nil if there is none that the user may read.
func (p Planner) userOf(ctx context.Context, connection *natsv1beta1.NatsConnection) *natsauth.NatsUser {
	secret := connection.Spec.Credentials.SecretKeyRef.Name
	if secret == "" {
		return nil
	}

	var users natsauth.NatsUserList
	_ = p.applied(connection).List(ctx, &users, client.InNamespace(connection.Namespace))
	return lists.Find(users.Items, func(user natsauth.NatsUser) bool { return keys.CredentialsOf(&user).Name == secret })
}

// plannedLimits returns the JetStream limits of an account that the commit creates or edits, and otherwise nil.
func (p Planner) plannedLimits(ctx context.Context, id refs.ID) *jsapi.Account {
	planned := p.commit.find(id.ObjectKey, refs.EmptyAccount(id.Kind))
	account, isAccount := planned.(*natsauth.NatsAccount)
	if !isAccount || account.Generation == account.Status.ObservedGeneration {
		return nil
	}

	limits, err := p.authChecker(ctx, account).Limits(ctx, account)
	if err != nil { // the account's own preview reports that
		return nil
	}

	result := &jsapi.Account{Usage: usageOf(limits.JetStreamLimits), Tiers: map[string]jsapi.Usage{}}
	for name, tier := range limits.JetStreamTieredLimits {
		result.Tiers[name] = usageOf(tier)
	}
	return result
}

func usageOf(limits jwt.JetStreamLimits) jsapi.Usage {
	return jsapi.Usage{Limits: jsapi.Limits{
		MaxMemory:        limits.MemoryStorage,
		MaxStorage:       limits.DiskStorage,
		MaxMemoryStream:  limits.MemoryMaxStreamBytes,
		MaxFileStream:    limits.DiskMaxStreamBytes,
		MaxStreams:       limits.Streams,
		MaxConsumers:     limits.Consumer,
		MaxAckPending:    limits.MaxAckPending,
		MaxBytesRequired: limits.MaxBytesRequired,
	}}
}

func (p Planner) authChecker(ctx context.Context, object client.Object) preflight.Checker {
	reader := p.applied(object)
	planned := p.forecasts.authIndex.Over(reader, object.GetNamespace())
	return preflight.Checker{
		Planned: planned,
		Stored:  reader.overlay,
		OwnerID: p.Session.OwnerID(ctx, kube.AuthController, object.GetNamespace()),
		Streams: func(ctx context.Context, id refs.ID) ([]authclaims.Stream, error) {
			return p.streamsOf(ctx, planned, id)
		},
	}
}

// streamsOf returns the planned streams of an account, through a stored NatsConnection of one of its users.
func (p Planner) streamsOf(ctx context.Context, planned client.Reader, account refs.ID) ([]authclaims.Stream, error) {
	var users natsauth.NatsUserList
	if err := planned.List(ctx, &users, refs.To(account)); err != nil {
		return nil, err
	}

	err := errors.New("no NatsConnection uses the credentials of one of its users")
	namespaces := lists.Map(users.Items, func(user natsauth.NatsUser) string { return user.Namespace })
	for _, namespace := range lists.Unique(namespaces) {
		var connections natsv1beta1.NatsConnectionList
		_ = p.Session.List(ctx, &connections, client.InNamespace(namespace)) // another namespace may have one
		for i := range connections.Items {
			connection := &connections.Items[i]
			if found := p.routeOf(ctx, client.ObjectKeyFromObject(connection)); found.id.owner == account {
				var streams []authclaims.Stream
				streams, err = p.readStreams(ctx, connection, found.account)
				if err == nil {
					return streams, nil
				}
			}
		}
	}
	return nil, err
}

func (p Planner) readStreams(
	ctx context.Context, connection *natsv1beta1.NatsConnection, account *forecast.Account,
) (streams []authclaims.Stream, err error) {
	conn, err := p.nats.Get(ctx, connection)
	if err != nil {
		return nil, err
	}

	api := account.Over(forecast.Source{Live: jswire.Over(conn).InDomain(connection.Spec.JetStreamDomain)})
	var failures []error
	missing, err := jsapi.Client{Transport: api}.ListAndFindMissing(ctx, func(name string, info *jsapi.Info) {
		stream := authclaims.Stream{Name: name}
		stream.Config.Storage = info.Config.Text("storage")
		stream.Config.Retention = info.Config.Text("retention")
		stream.Config.Replicas = int(info.Config.Int("num_replicas"))
		stream.Config.MaxBytes = info.Config.Int("max_bytes")
		if info.State.Consumers > 0 {
			failures = append(failures, jsapi.Client{Transport: api, Stream: name}.List(ctx, func(name string, c *jsapi.Info) {
				stream.Consumers = append(stream.Consumers, consumerOf(name, c))
			}))
		}
		streams = append(streams, stream)
	})
	if len(missing) > 0 {
		failures = append(failures, errors.New("some streams do not answer"))
	}
	return streams, errors.Join(err, errors.Join(failures...))
}

func consumerOf(name string, info *jsapi.Info) authclaims.Consumer {
	consumer := authclaims.Consumer{Name: name}
	consumer.Config.Durable = info.Config.Text("durable_name")
	consumer.Config.Replicas = int(info.Config.Int("num_replicas"))
	consumer.Config.MaxAckPending = info.Config.Int("max_ack_pending")
	return consumer
}
