package access

import (
	"context"
	"errors"
	"fmt"
	"slices"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

var errNotOnServer = errors.New("the servers do not have it")

func ofStream(ctx context.Context, c *catalog.Catalog, resource managed.Resource) *Report {
	if resource.Status.Server.Created == "" {
		return nil
	}

	report := &Report{}
	key := catalog.ConnectionKey(resource)
	connection := &natsv1beta1.NatsConnection{}
	if err := c.Get(ctx, key, connection); err != nil {
		report.note(catalog.Explain("NatsConnection "+key.String(), err) + " The users are unknown.")
		report.Unknown = true
		return report
	}

	target, err := queryStream(ctx, c, connection, resource.Spec.ServerName())
	if err != nil {
		target = declaredStream(resource)
		report.note(catalog.Explain(resource.Title(), err) + " The subjects are those of the spec.")
	}

	cluster := c.ClusterOf(ctx, connection)
	found := readAccount(ctx, c, c.AccountOf(ctx, connection), cluster, resource.Object.GetNamespace(), key.Namespace)
	report.Account = found.name
	report.Unknown = found.isUnknown
	report.Notes = append(report.Notes, found.notes...)
	for _, p := range found.principals {
		report.add(p.Entry, target, p)
	}
	return report
}

// add adds the entry if the principal has any access to the stream.
func (r *Report) add(entry Entry, target stream, p principal) {
	allowed, details := target.accessOf(p)
	if len(allowed) > 0 {
		entry.Allowed = allowed
		entry.Details = slices.Concat(entry.Details, details)
		r.Entries = append(r.Entries, entry)
	}
}

func declaredStream(resource managed.Resource) stream {
	declared, _ := resource.Spec.Declared() // an invalid spec has only the defaults
	settings := config.Merge(resource.Spec.Defaults(), declared)
	found := streamOf(resource.Spec.ServerName(), settings)
	found.created = string(resource.Status.Server.Created)
	if len(found.subjects) == 0 && settings["mirror"] == nil && settings["sources"] == nil {
		found.subjects = []string{found.name}
	}
	return found
}

func queryStream(
	ctx context.Context, c *catalog.Catalog, connection *natsv1beta1.NatsConnection, name string,
) (stream, error) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	api, err := c.JetStream(ctx, connection)
	if err != nil {
		return stream{}, err
	}
	info, err := jsapi.Client{Transport: api}.Get(ctx, name)
	if err != nil {
		return stream{}, err
	}
	if info == nil {
		return stream{}, errNotOnServer
	}
	return withConsumers(ctx, api, info)
}

// withConsumers returns a stream with the deliver subjects of its durable consumers. Those of the others belong to the
// clients that created them.
func withConsumers(ctx context.Context, api jswire.Transport, info *jsapi.Info) (stream, error) {
	found := streamOf(info.Name(), info.Config)
	found.created = string(info.CreatedAt())
	if info.State.Consumers == 0 {
		return found, nil
	}

	err := jsapi.Client{Transport: api, Stream: found.name}.List(ctx, func(_ string, consumer *jsapi.Info) {
		if subject := consumer.Config.Text("deliver_subject"); subject != "" && consumer.Config.Text("durable_name") != "" {
			found.deliveries = append(found.deliveries, subject)
		}
	})
	if err != nil {
		return found, fmt.Errorf("list the consumers of %s: %w", found.name, err)
	}
	return found, nil
}
