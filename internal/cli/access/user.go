package access

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/accounts"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

func ofUser(ctx context.Context, c *catalog.Catalog, user *natsauth.NatsUser) *Report {
	id := catalog.AccountKeyOf(claims.DecodeUser(cmp.Or(user.Status.JWT, user.Status.IssuedJWT)))
	if id == "" || user.Spec.AccountRef.Kind != natsauth.KindNatsAccount { // the system account has no streams
		return nil
	}

	found := readSignedAccount(ctx, c, id, []string{user.Namespace, user.Spec.AccountRef.NamespaceFrom(user.Namespace)})
	entry := Entry{Kind: natsauth.KindNatsUser, Namespace: user.Namespace, Name: user.Name}
	return reverse(ctx, c, found, entry, func(connection *natsv1beta1.NatsConnection) bool {
		return connection.Spec.Credentials.SecretKeyRef.Name != "" && c.AccountOf(ctx, connection) == id
	})
}

// OfStaticUser returns a report for each NatsCluster in the session's namespace that declares a user with this name.
func OfStaticUser(ctx context.Context, c *catalog.Catalog, name string) map[client.ObjectKey]*Report {
	reports := map[client.ObjectKey]*Report{}
	for _, cluster := range catalog.All[natscluster.NatsCluster](ctx, c) {
		auth := ptr.Deref(cluster.Spec.StaticAuth, natscluster.StaticAuth{})
		declared := lists.Find(accounts.All(&auth), func(account natscluster.StaticAccount) bool {
			return slices.ContainsFunc(account.Users, func(user natscluster.StaticUser) bool { return user.Name == name })
		})
		if declared == nil || cluster.Namespace != cmp.Or(c.Session.Namespace, cluster.Namespace) {
			continue
		}

		id := string(declared.Name)
		entry := Entry{Kind: KindStaticUser, Namespace: cluster.Namespace, Name: name}
		report := reverse(ctx, c, readStaticAccount(ctx, c, id, cluster), entry, func(to *natsv1beta1.NatsConnection) bool {
			return c.ClusterOf(ctx, to) == cluster && c.AccountOf(ctx, to) == id
		})
		report.finish(c)
		reports[client.ObjectKeyFromObject(cluster)] = report
	}
	return reports
}

// reverse lists what a user of the account can use. leadsThere reports whether a connection logs in to that account.
func reverse(
	ctx context.Context, c *catalog.Catalog, found account, user Entry, leadsThere func(*natsv1beta1.NatsConnection) bool,
) *Report {
	report := &Report{Account: found.name, isReverse: true}
	report.Notes = lists.Filter(found.notes, func(note string) bool { return note != noteSignedElsewhere })
	p, isAdmitted := lists.Lookup(found.principals, func(p principal) bool {
		return p.Kind == user.Kind && p.Namespace == user.Namespace && p.Name == user.Name
	})
	if !isAdmitted {
		report.note("The user's credentials are missing, expired or revoked, or its role is unknown.")
		return report
	}

	connections := lists.Filter(catalog.All[natsv1beta1.NatsConnection](ctx, c, user.Namespace), leadsThere)
	if len(connections) == 0 {
		report.note("The streams are unknown, because no NatsConnection that you can read logs in to the account.")
		report.Unknown = true
	}

	// An account has separate streams in each NATS cluster and domain.
	byServers := map[string][]*natsv1beta1.NatsConnection{}
	for _, connection := range connections {
		servers := strings.Join(connect.Servers(connection), " ") + " " + connection.Spec.JetStreamDomain
		if cluster := c.ClusterOf(ctx, connection); cluster != nil {
			servers = client.ObjectKeyFromObject(cluster).String()
		}
		byServers[servers] = append(byServers[servers], connection)
	}
	streams := map[streamID]stream{}
	for _, servers := range slices.Sorted(maps.Keys(byServers)) {
		for _, target := range report.findStreams(ctx, c, byServers[servers]) {
			streams[streamID{name: target.name, created: target.created}] = target
		}
	}
	report.addStreams(ctx, c, streams, p)

	for _, other := range found.principals {
		if other.isAccount {
			report.addLinked(other, p)
		}
	}
	return report
}

// addLinked adds another account if imports let the user send messages to it, or receive its messages.
func (r *Report) addLinked(other, user principal) {
	entry := other.Entry
	entry.Details = nil
	if sent := user.publish.within(other.subscribe.allow...); len(sent) > 0 {
		entry.Allowed = append(entry.Allowed, Publish)
		entry.Details = append(entry.Details, "publish: "+strings.Join(sent, " "))
	}
	if received := user.subscribe.within(other.publish.allow...); len(received) > 0 {
		entry.Allowed = append(entry.Allowed, Subscribe)
		entry.Details = append(entry.Details, "subscribe: "+strings.Join(received, " "))
	}
	if len(entry.Allowed) > 0 {
		r.Entries = append(r.Entries, entry)
	}
}

// A streamID identifies a stream, whichever address leads to it.
type streamID struct{ name, created string }

// findStreams returns the streams behind connections that all lead to the same account on the same servers.
func (r *Report) findStreams(
	ctx context.Context, c *catalog.Catalog, connections []*natsv1beta1.NatsConnection,
) []stream {
	streams, err := queryStreams(ctx, c, connections)
	if err == nil {
		return streams
	}

	r.note(catalog.Explain("the account's streams", err) + " The list has only those that resources declare.")
	keys := lists.Map(connections, func(connection *natsv1beta1.NatsConnection) client.ObjectKey {
		return client.ObjectKeyFromObject(connection)
	})
	return lists.Map(lists.Filter(c.Streams(ctx), func(resource managed.Resource) bool {
		return resource.Status.Ownership.UID != "" && slices.Contains(keys, catalog.ConnectionKey(resource))
	}), declaredStream)
}

// addStreams adds the streams to which the user has access.
func (r *Report) addStreams(ctx context.Context, c *catalog.Catalog, streams map[streamID]stream, user principal) {
	managers := map[streamID]managed.Resource{}
	for _, resource := range c.Streams(ctx) {
		if resource.Status.Ownership.UID != "" {
			managers[streamID{name: resource.Spec.ServerName(), created: string(resource.Status.Server.Created)}] = resource
		}
	}

	for id, target := range streams {
		entry := Entry{Kind: "stream", Name: target.name, ID: target.name}
		if manager, isManaged := managers[id]; isManaged {
			entry.Kind = manager.Kind()
			entry.Namespace = manager.Object.GetNamespace()
			entry.Name = manager.Object.GetName()
		}
		r.add(entry, target, user)
	}
}

// queryStreams lists the streams through the first connection that allows it. The connections share one timeout, so
// that the delay while the servers are down does not grow with their number.
func queryStreams(
	ctx context.Context, c *catalog.Catalog, connections []*natsv1beta1.NatsConnection,
) ([]stream, error) {
	listing, cancel := withTimeout(ctx)
	defer cancel()
	var failure error
	for _, connection := range connections {
		var listed []*jsapi.Info
		api, err := c.JetStream(listing, connection)
		if err == nil {
			err = jsapi.Client{Transport: api}.List(listing, func(_ string, info *jsapi.Info) { listed = append(listed, info) })
		}
		if err == nil {
			return allWithConsumers(ctx, api, listed)
		}
		failure = cmp.Or(failure, err)
	}
	return nil, failure
}

func allWithConsumers(ctx context.Context, api jswire.Transport, listed []*jsapi.Info) (streams []stream, err error) {
	streams = make([]stream, len(listed))
	for i, info := range listed {
		streams[i], err = withConsumers(ctx, api, info)
		if err != nil {
			return nil, err
		}
	}
	return streams, nil
}
