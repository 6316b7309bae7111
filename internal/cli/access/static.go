package access

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/nats-io/jwt/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/accounts"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// KindStaticUser is the Entry.Kind of a user in spec.staticAuth.
const KindStaticUser = "static user"

// readStaticAccount returns an account of spec.staticAuth, or that of a cluster without authentication.
func readStaticAccount(ctx context.Context, c *catalog.Catalog, name string, cluster *v1beta1.NatsCluster) account {
	found := account{name: cmp.Or(name, render.GlobalAccount)}
	open, hasLogins := found.findOpenServers(ctx, c, cluster)
	if cluster.Spec.StaticAuth == nil && !hasLogins {
		found.addAnyone(cluster, "the cluster declares no authentication")
		return found
	}
	if len(open) > 0 {
		found.addAnyone(cluster, "through "+msgfmt.Names(open)+", until every server has the logins")
	}

	auth := found.readAuth(ctx, c, cluster)
	if auth.TokenSecretRef.Name != "" {
		holder := Entry{
			Kind: "token", Namespace: cluster.Namespace, Name: auth.TokenSecretRef.Name,
			Details: []string{"every client that has the token in this Secret"},
		}
		found.principals = []principal{userWith(holder, jwt.Permissions{})}
	}
	if auth.AuthCallout.User != "" {
		found.notes = append(found.notes, noteCallout)
	}

	entryOf := func(name v1beta1.AccountName) Entry {
		return Entry{Kind: "static account", Namespace: cluster.Namespace, Name: string(name)}
	}
	for _, declared := range accounts.All(auth) {
		for _, from := range declared.Imports { // the controller admits only those that match an export
			found.addLink(link{
				importer: entryOf(declared.Name), exporter: entryOf(from.Account), isService: from.Type == v1beta1.ExportService,
				subject: string(from.Subject), local: string(from.LocalSubject),
			}, entryOf(v1beta1.AccountName(name)))
		}
		if string(declared.Name) == name {
			found.addStaticUsers(declared, cluster.Namespace)
		}
	}
	return found
}

// addAnyone adds every client, unless spec.extraConfig can require a login.
func (a *account) addAnyone(cluster *v1beta1.NatsCluster, detail string) {
	if mayDefineUsers(cluster.Spec.ExtraConfig) {
		a.isUnknown = true
		a.notes = append(a.notes,
			"The users are unknown, because spec.extraConfig can define them. If it defines none, every client has access.")
		return
	}
	a.principals = append(a.principals,
		userWith(Entry{Kind: "client", Name: anyone, Details: []string{detail}}, jwt.Permissions{}))
}

// findOpenServers returns the servers that have started without spec.staticAuth, and whether any other has its logins.
// Adding or removing that field takes effect with each server's restart.
func (a *account) findOpenServers(
	ctx context.Context, c *catalog.Catalog, cluster *v1beta1.NatsCluster,
) (open []string, hasLogins bool) {
	var list corev1.PodList
	err := c.Session.List(ctx, &list, client.InNamespace(cluster.Namespace),
		client.MatchingLabels{v1beta1.LabelCluster: cluster.Name}, client.HasLabels{v1beta1.LabelServer})
	isChanging := cluster.Status.ObservedGeneration != cluster.Generation ||
		meta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta1.ConditionProgressing) || len(cluster.Status.Waits) > 0
	if err != nil && isChanging {
		a.notes = append(a.notes, catalog.Explain("the servers' Pods", err)+
			" If an edit has just added spec.staticAuth, anyone has access until every server has restarted.")
	}

	for _, pod := range list.Items {
		if render.MountsAccounts(pod.Spec) {
			hasLogins = true
		} else {
			open = append(open, pod.Labels[v1beta1.LabelServer])
		}
	}
	return open, hasLogins
}

// mayDefineUsers reports whether the extra configuration has, or as a Secret may have, settings for logins.
func mayDefineUsers(extra v1beta1.ExtraConfig) bool {
	var inline struct{ Accounts, Authorization any } // like the servers, this ignores the case of keys
	if extra.Inline != nil {
		_ = json.Unmarshal(extra.Inline.Raw, &inline) // the schema admits only objects
	}
	return extra.SecretKeyRef.Name != "" || inline.Accounts != nil || inline.Authorization != nil
}

// readAuth returns the users and accounts that the servers were given, or else those of the spec.
func (a *account) readAuth(ctx context.Context, c *catalog.Catalog, cluster *v1beta1.NatsCluster) *v1beta1.StaticAuth {
	isNotLoaded := func(w common.Wait) bool {
		return w.Reason == v1beta1.ReasonReloadPending || w.Reason == v1beta1.ReasonAccountsNotLoaded
	}
	if slices.ContainsFunc(cluster.Status.Waits, isNotLoaded) {
		a.notes = append(a.notes, "Some servers have not loaded the latest configuration, so earlier users may have access.")
	}

	var secret corev1.Secret
	key := client.ObjectKey{Namespace: cluster.Namespace, Name: render.AccountsSecretName(cluster.Name)}
	_ = c.Session.Get(ctx, key, &secret) // InEffect then returns nil
	if auth := accounts.InEffect(cluster, &secret); auth != nil {
		return auth
	}
	a.notes = append(a.notes, "The users are those of the NatsCluster's spec, because Secret "+key.String()+
		" cannot be read. The servers can have others while an edit is pending.")
	return cmp.Or(cluster.Spec.StaticAuth, &v1beta1.StaticAuth{})
}

func (a *account) addStaticUsers(declared v1beta1.StaticAccount, namespace string) {
	for _, user := range declared.Users {
		entry := Entry{
			Kind: KindStaticUser, Namespace: namespace, Name: user.Name, Details: describeTypes(user.ConnectionTypes),
		}
		if ptr.Deref(user.Anonymous, false) {
			entry.Details = append(entry.Details, "every client without credentials")
		}
		a.principals = append(a.principals, userWith(entry, accounts.PermissionsOf(user)))
	}
	if len(declared.Mappings) > 0 {
		a.notes = append(a.notes, noteMappings)
	}
}
