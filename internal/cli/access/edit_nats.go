package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/accounts"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

const everyAccount = "every account"

// allProtocols are the connection types of a user that lists none.
var allProtocols = []string{
	jwt.ConnectionTypeStandard, jwt.ConnectionTypeWebsocket, jwt.ConnectionTypeLeafnode, jwt.ConnectionTypeLeafnodeWS,
	jwt.ConnectionTypeMqtt, jwt.ConnectionTypeMqttWS,
}

// permit sets the subjects and the connection types of a user or role.
func (p *party) permit(permissions jwt.Permissions, protocols []string) {
	p.publish = filterOf(permissions.Pub)
	p.subscribe = filterOf(permissions.Sub)
	p.protocols = protocols
	if len(protocols) == 0 {
		p.protocols = allProtocols
	}
}

// permitAsSigned sets what the JWT for the spec would allow. It sets nothing for a preset that is not known.
func (p *party) permitAsSigned(spec natsauth.NatsUserSpec) {
	pair, _ := nkeys.CreateUser() // it fails only without a source of randomness
	key, _ := pair.PublicKey()
	if user, _ := claims.User("", key, "", spec); user != nil { // the user's own preview reports an invalid subject
		p.permit(user.Permissions, user.AllowedConnectionTypes)
	}
}

func (all parties) addUser(user *natsauth.NatsUser) {
	own := all.get(refs.Of(user).String())
	own.login = "to " + refs.AccountTarget(user, user.Spec.AccountRef).String()
	if user.Spec.Role == "" {
		own.permitAsSigned(user.Spec)
	} else {
		own.allow("act in", "role "+string(user.Spec.Role), "")
	}
	if user.Spec.IsBearer() {
		own.allow("log in with", "its JWT alone, as a bearer token", "")
	}
}

func (all parties) addAccount(account *natsauth.NatsAccount) {
	title := refs.Of(account).String()
	for _, role := range account.Spec.Roles {
		all.get("the users with role " + string(role.Name)).
			permitAsSigned(natsauth.NatsUserSpec{Permissions: role.Permissions, ConnectionTypes: role.ConnectionTypes})
	}

	for _, export := range account.Spec.Exports {
		importers := []string{everyAccount}
		if export.Access == natsauth.AccessPrivate {
			importers = lists.Map(export.Importers, func(ref natsauth.AccountReference) string {
				return refs.AccountTarget(account, ref).String()
			})
		}
		for _, importer := range importers {
			all.get(importer).allowImport(string(export.Type), cmp.Or(export.Subject, string(export.Preset)), title)
		}
	}

	for _, from := range account.Spec.Imports {
		if from.PublicKey != "" {
			all.get(title).allowImport(string(from.Type), from.Subject, "account "+from.PublicKey)
		} else {
			all.get(title).allowImport("export", from.Export, refs.AccountTarget(account, from.AccountRef).String())
		}
	}
}

func (p *party) allowImport(kind, subject, exporter string) {
	p.allow("import", fmt.Sprintf("the %s %s from %s", strings.ToLower(cmp.Or(kind, "export")), subject, exporter), "")
}

// addRoleBindings adds the roles of each namespace that either version of the account binds.
func (e Edit) addRoleBindings(all parties, account *natsauth.NatsAccount) {
	const anyRole = "any role or permissions"
	for _, version := range versions[*natsauth.NatsAccount](e) {
		for _, named := range version.Spec.RoleBindings {
			users := all.get(natsauth.KindNatsUser + " resources in namespace " + named.Namespace)
			binding := lists.Find(account.Spec.RoleBindings, func(binding natsauth.RoleBinding) bool {
				return binding.Namespace == named.Namespace
			})
			if binding == nil {
				users.allow("have", anyRole, "")
				continue
			}
			for _, role := range binding.Roles {
				users.allow("have", "role "+string(role), anyRole)
			}
		}
	}
}

func (all parties) addSystemAccount(account *natsauth.NatsSystemAccount) {
	if ptr.Deref(account.Spec.MonitoringExports, false) {
		all.get(everyAccount).allow("import", "its own monitoring data from "+refs.Of(account).String(), "")
	}
}

// addCluster adds the logins of spec.staticAuth, or anyone if the cluster has no authentication.
func (all parties) addCluster(cluster *natscluster.NatsCluster) {
	auth := cluster.Spec.StaticAuth
	if auth == nil {
		if cluster.Spec.Auth == nil && !mayDefineUsers(cluster.Spec.ExtraConfig) {
			all.get(anyone).allow("use", "every subject and stream without a login", "")
		}
		return
	}

	if token := auth.TokenSecretRef; token.Name != "" {
		all.get("the clients with the token").login = "with " + describeSecret(token)
	}
	if auth.AuthCallout.User != "" {
		all.get("the clients that the callout service admits").login = "through user " + auth.AuthCallout.User
	}
	for _, account := range accounts.All(auth) {
		all.addStaticAccount(account)
	}
}

func (all parties) addStaticAccount(account natscluster.StaticAccount) {
	title := "account " + cmp.Or(string(account.Name), render.GlobalAccount)
	for _, user := range account.Users {
		own := all.get(KindStaticUser + " " + user.Name)
		own.login = "to " + title + " " + describeCredential(user)
		protocols := lists.Map(user.ConnectionTypes, func(one natscluster.ConnectionType) string { return string(one) })
		permissions := accounts.PermissionsOf(user)
		own.permit(permissions, protocols)
		if permissions.Resp != nil {
			own.allow("reply to", "requests", "")
		}
	}

	for _, export := range account.Exports {
		importers := lists.Map(export.Importers, func(name natscluster.AccountName) string {
			return "account " + string(name)
		})
		if len(importers) == 0 {
			importers = []string{everyAccount}
		}
		for _, importer := range importers {
			all.get(importer).allowImport(string(export.Type), string(export.Subject), title)
		}
	}
	for _, from := range account.Imports {
		all.get(title).allow("use", fmt.Sprintf("its import %s from account %s", from.Subject, from.Account), "")
	}
}

func describeCredential(user natscluster.StaticUser) string {
	switch {
	case ptr.Deref(user.Anonymous, false):
		return "without credentials"
	case user.Certificate != "":
		return "with the certificate of " + user.Certificate
	}
	return "with " + describeSecret(cmp.Or(user.PasswordSecretRef, user.NKeySecretRef))
}

func describeSecret(ref natscluster.SecretKeyReference) string {
	if ref.Key == "" {
		return "Secret " + ref.Name
	}
	return "key " + ref.Key + " of Secret " + ref.Name
}

func (all parties) addNATSGrant(grant *natsv1beta1.NatsReferenceGrant) {
	for _, from := range grant.Spec.From {
		tenant := all.get(describeKind(from.Group, from.Kind) + " resources in namespace " + from.Namespace)
		for _, to := range grant.Spec.To {
			tenant.allowTarget("refer to", describeKind(to.Group, to.Kind), to.Name)
		}
	}
}

// describeKind adds the group only if Holdfast has no such kind in it, as after a typo.
func describeKind(group, kind string) string {
	named := schema.GroupKind{Group: group, Kind: kind}
	if slices.ContainsFunc(kube.Kinds(), func(own schema.GroupVersionKind) bool { return own.GroupKind() == named }) {
		return kind
	}
	return named.String()
}
