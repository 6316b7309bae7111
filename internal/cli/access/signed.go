package access

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// A signedAccount is a NatsAccount with the claims of its current JWT.
type signedAccount struct {
	*jwt.AccountClaims
	resource *v1beta1.NatsAccount
}

// readSignedAccount returns the account with the given public key. It searches the given namespaces if RBAC denies
// listing all.
func readSignedAccount(ctx context.Context, c *catalog.Catalog, key string, namespaces []string) account {
	users := catalog.All[v1beta1.NatsUser](ctx, c, namespaces...)
	all := map[string]signedAccount{}
	for _, resource := range catalog.All[v1beta1.NatsAccount](ctx, c, namespaces...) {
		if signed, err := jwt.DecodeAccountClaims(resource.Status.JWT); err == nil {
			all[signed.Subject] = signedAccount{AccountClaims: signed, resource: resource}
		}
	}

	found := account{name: key, notes: []string{noteSignedElsewhere}}
	own, isKnown := all[key]
	admitsNone := isKnown && own.Limits.Conn == 0 && own.Limits.LeafNodeConn == 0
	if admitsNone || isWithdrawn(ctx, c, key, own.resource, namespaces) {
		return account{name: key, notes: []string{
			"The account is disabled or deleted. A server that has received this change admits none of its users.",
		}}
	}
	if isKnown {
		found.name = own.resource.Namespace + "/" + own.resource.Name
		found.notes = append(found.notes, own.caveats()...)
		found.addImports(all, key)
	} else {
		found.isUnknown = true
		found.notes = append(found.notes,
			"No NatsAccount that you can read has this account, so its roles, revocations and imports are unknown.")
	}

	var undecided []string
	for _, user := range users {
		signed := claims.DecodeUser(cmp.Or(user.Status.JWT, user.Status.IssuedJWT))
		if catalog.AccountKeyOf(signed) != key {
			continue
		}
		if len(user.Status.ReplacedKeys) > 0 {
			found.notes = append(found.notes,
				"Earlier credentials of NatsUser "+user.Namespace+"/"+user.Name+" are still being revoked.")
		}
		if !isKnown && user.Spec.Role != "" {
			undecided = append(undecided, user.Namespace+"/"+user.Name)
		} else if p, isValid := principalOf(user, signed, own.AccountClaims); isValid {
			found.principals = append(found.principals, p)
		}
	}
	if len(undecided) > 0 {
		found.notes = append(found.notes,
			"The roles of these NatsUsers may also give access: "+strings.Join(undecided, ", ")+".")
	}
	return found
}

// isWithdrawn reports whether a NatsOperator has deleted or disabled the account with the given key. If a NatsAccount
// has the key, only its own NatsOperator counts, because the account may have moved from another one.
func isWithdrawn(
	ctx context.Context, c *catalog.Catalog, key string, resource *v1beta1.NatsAccount, namespaces []string,
) bool {
	isSame := func(deleted v1beta1.DeletedAccount) bool { return deleted.PublicKey == key }
	hasIt := func(operator *v1beta1.NatsOperator) bool {
		isOwn := resource == nil || (resource.Spec.OperatorRef.Name == operator.Name &&
			resource.Spec.OperatorRef.NamespaceFrom(resource.Namespace) == operator.Namespace)
		return isOwn && slices.ContainsFunc(operator.Status.DeletedAccounts, isSame)
	}
	return slices.ContainsFunc(catalog.All[v1beta1.NatsOperator](ctx, c, namespaces...), hasIt)
}

// caveats returns the reasons why others than the listed users and importers may have access.
func (a signedAccount) caveats() (notes []string) {
	distribution := ptr.Deref(a.resource.Status.Distribution, v1beta1.Distribution{})
	if len(distribution.Behind) > 0 {
		notes = append(notes, "These servers may still admit revoked users, because they lack the account's current JWT: "+
			msgfmt.Names(distribution.Behind)+".")
	}
	for _, kind := range []string{v1beta1.ConditionOrphanedKeys, v1beta1.ConditionHistoryLost} {
		if meta.IsStatusConditionTrue(a.resource.Status.Conditions, kind) {
			notes = append(notes, "Users without a NatsUser may have access. See the NatsAccount's condition "+kind+".")
		}
	}
	if a.HasExternalAuthorization() {
		notes = append(notes, noteCallout)
	}
	if len(a.Mappings) > 0 {
		notes = append(notes, noteMappings)
	}

	var public []string
	for _, export := range a.Exports {
		if !export.TokenReq {
			public = append(public, string(export.Subject))
		}
	}
	if len(public) > 0 {
		notes = append(notes, "Every account of the same NATS operator can import "+msgfmt.Names(public)+".")
	}
	return notes
}

// principalOf returns the permissions that servers give a user, and whether they admit it. signedBy is nil if the
// account is unknown.
func principalOf(user *v1beta1.NatsUser, signed *jwt.UserClaims, signedBy *jwt.AccountClaims) (principal, bool) {
	entry := Entry{Kind: v1beta1.KindNatsUser, Namespace: user.Namespace, Name: user.Name}
	limits := signed.UserPermissionLimits
	if signed.Expires != 0 && signed.Expires < time.Now().Unix() {
		return principal{}, false
	}

	if signedBy != nil {
		scope, isSigner := signedBy.SigningKeys.GetScope(signed.Issuer)
		if signedBy.IsClaimRevoked(signed) || (!isSigner && signed.Issuer != signedBy.Subject) {
			return principal{}, false
		}
		if role, isRole := scope.(*jwt.UserScope); isRole {
			entry.Details = []string{"role " + role.Role}
			limits = role.Template
			limits.Permissions = expand(limits.Permissions, strings.NewReplacer(
				"{{name()}}", signed.Name, "{{subject()}}", signed.Subject, "{{tag(namespace)}}", user.Namespace,
				"{{account-name()}}", signedBy.Name, "{{account-subject()}}", signedBy.Subject))
		}
	}

	entry.Details = append(entry.Details, describeTypes(limits.AllowedConnectionTypes)...)
	return userWith(entry, limits.Permissions), true
}

// expand fills in the templates of a role.
func expand(template jwt.Permissions, values *strings.Replacer) jwt.Permissions {
	fill := func(p jwt.Permission) jwt.Permission {
		return jwt.Permission{Allow: lists.Map(p.Allow, values.Replace), Deny: lists.Map(p.Deny, values.Replace)}
	}
	return jwt.Permissions{Pub: fill(template.Pub), Sub: fill(template.Sub)}
}

// addImports adds the accounts that import from the account with the given key, or export to it.
func (a *account) addImports(all map[string]signedAccount, key string) {
	entryOf := func(key string) Entry {
		if known, isKnown := all[key]; isKnown {
			return Entry{Kind: v1beta1.KindNatsAccount, Namespace: known.resource.Namespace, Name: known.resource.Name}
		}
		return Entry{Kind: "account", Name: key}
	}

	for _, importer := range all {
		for _, from := range importer.Imports {
			if exporter, isKnown := all[from.Account]; isKnown && !exporter.admits(importer.Subject, from) {
				continue
			}
			a.addLink(link{
				importer: entryOf(importer.Subject), exporter: entryOf(from.Account), isService: from.IsService(),
				subject: string(from.Subject), local: string(from.LocalSubject.ToSubject()),
			}, entryOf(key))
		}
	}
}

// admits reports whether one of the account's exports permits another account's import.
func (a signedAccount) admits(importer string, from *jwt.Import) bool {
	return slices.ContainsFunc(a.Exports, func(export *jwt.Export) bool {
		if export.Type != from.Type || !wildcard.Covers(export.Subject, from.Subject) {
			return false
		}
		if !export.TokenReq {
			return true
		}
		activation, err := jwt.DecodeActivationClaims(from.Token)
		return err == nil && activation.Subject == importer && !export.IsClaimRevoked(activation)
	})
}
