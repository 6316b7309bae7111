package access

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nats-io/nkeys"
	"k8s.io/utils/ptr"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// An account has the principals of a JWT or static account.
type account struct {
	// name is for display.
	name       string
	principals []principal
	// notes says who else may have access.
	notes []string
	// isUnknown is true if its users could not be read.
	isUnknown bool
}

// A link is an import in effect.
type link struct {
	importer, exporter Entry
	isService          bool
	// subject is in the exporter's account, and local in the importer's.
	subject, local string
}

// readAccount returns the account with the given public key or static name. cluster can be nil.
func readAccount(
	ctx context.Context, c *catalog.Catalog, id string, cluster *natscluster.NatsCluster, namespaces ...string,
) account {
	var found account
	switch {
	case nkeys.IsValidPublicAccountKey(id):
		found = readSignedAccount(ctx, c, id, namespaces)
	case cluster == nil:
		return account{name: id, isUnknown: true, notes: []string{
			"The users are unknown, because the NatsConnection does not name the Service of a NatsCluster that you can read.",
		}}
	case id == "" && (cluster.Spec.Auth != nil || cluster.Spec.StaticAuth != nil):
		return account{isUnknown: true, notes: []string{
			"The users are unknown, because the account of the NatsConnection cannot be read.",
		}}
	default:
		found = readStaticAccount(ctx, c, id, cluster)
	}

	spec := ptr.Deref(cluster, natscluster.NatsCluster{}).Spec
	if spec.Gateway != nil || spec.Leafnodes != nil || len(spec.LeafRemotes) > 0 {
		found.notes = append(found.notes, "Gateways and leaf nodes can add the clients of other NATS clusters.")
	}
	return found
}

// addLink adds the other end of an import if one end is the account, which is identified by own.
func (a *account) addLink(l link, own Entry) {
	isOwn := func(e Entry) bool { return e.Namespace == own.Namespace && e.Name == own.Name }
	switch {
	case isOwn(l.exporter) && l.isService:
		other := a.linked(l.importer, "imports from this account")
		other.publish.allow = append(other.publish.allow, l.subject)
	case isOwn(l.exporter):
		other := a.linked(l.importer, "imports from this account")
		other.subscribe.allow = append(other.subscribe.allow, l.subject)
	case isOwn(l.importer) && l.isService:
		other := a.linked(l.exporter, "exports to this account")
		other.subscribe.allow = append(other.subscribe.allow, cmp.Or(l.local, l.subject))
	case isOwn(l.importer):
		other := a.linked(l.exporter, "exports to this account")
		other.publish.allow = append(other.publish.allow, cmp.Or(l.local, l.subject))
	}
}

// linked returns the principal for another account, which it adds if necessary.
func (a *account) linked(other Entry, relation string) *principal {
	isSame := func(p principal) bool { return p.isAccount && p.Namespace == other.Namespace && p.Name == other.Name }
	if !slices.ContainsFunc(a.principals, isSame) {
		a.principals = append(a.principals, principal{Entry: other, isAccount: true})
	}
	found := lists.Find(a.principals, isSame)
	found.Details = lists.Unique(append(found.Details, relation))
	return found
}

// describeTypes returns the detail for a user that can connect with only some protocols.
func describeTypes[T ~string](types []T) []string {
	if len(types) == 0 {
		return nil
	}
	return []string{"connects only as " + strings.Join(lists.Map(types, func(t T) string { return string(t) }), " or ")}
}

const (
	noteSignedElsewhere = "Users and importing accounts that were signed elsewhere cannot be listed."
	noteCallout         = "An auth callout service can admit further clients, with permissions of its choice."
	noteMappings        = "The account's mappings can change the subject of a message before it is stored."
)
