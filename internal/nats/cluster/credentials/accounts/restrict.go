package accounts

import (
	"slices"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// A restriction removes from the last applied spec.staticAuth the access that a blocked edit removes. It adds no user,
// permission or import, and changes nothing about JetStream. The edit may be invalid, but the result never is.
type restriction struct {
	// spec is the blocked one. Its StaticAuth is not nil.
	spec v1beta1.NatsClusterSpec
	// mapped has the types of connection that log in by certificate, for each server.
	mapped [][]v1beta1.ConnectionType
}

// apply returns applied with only the access that the blocked spec also grants, and with that spec's logins.
func (r restriction) apply(applied *v1beta1.StaticAuth) *v1beta1.StaticAuth {
	wanted := renamesOf(applied, r.spec.StaticAuth).undo(r.spec.StaticAuth)
	accounts := indexAccounts(wanted)
	out := applied.DeepCopy()
	if out.TokenSecretRef.Name != "" {
		out.TokenSecretRef = wanted.TokenSecretRef
	}

	system := render.StaticSystemAccount(v1beta1.NatsClusterSpec{StaticAuth: applied})
	out.Users = r.keepUsers(out, out.Users, wanted.Users)
	for i := range out.Accounts {
		account := &out.Accounts[i]
		next, stays := accounts[account.Name]
		account.Users = r.keepUsers(out, account.Users, next.Users)
		if !stays && len(account.Users) == 0 && string(account.Name) != system {
			account.MaxConnections = noConnections
		}
	}

	restrictImports(out, accounts)
	if service, _ := findUser(out, out.AuthCallout.User); service.Name == "" || wanted.AuthCallout.User == "" {
		out.AuthCallout = v1beta1.StaticAuthCallout{}
	}
	return out
}

func indexAccounts(auth *v1beta1.StaticAuth) byName {
	all := byName{}
	for _, account := range auth.Accounts {
		all[account.Name] = account
	}
	return all
}

// keepUsers returns the users of one account of applied that are also among the wanted users of that account.
func (r restriction) keepUsers(applied *v1beta1.StaticAuth, users, wanted []v1beta1.StaticUser) []v1beta1.StaticUser {
	var kept []v1beta1.StaticUser
	for _, user := range users {
		candidates := wanted
		if user.Name == applied.AuthCallout.User && r.spec.StaticAuth.AuthCallout.User != "" {
			candidates = render.StaticUsers(r.spec.StaticAuth) // the service cannot change its account until a restart
		}
		i := slices.IndexFunc(candidates, func(u v1beta1.StaticUser) bool { return u.Name == user.Name })
		if i < 0 {
			continue
		}

		next := candidates[i]
		types := lists.Filter(typesOf(user), func(t v1beta1.ConnectionType) bool { return slices.Contains(typesOf(next), t) })
		if len(types) == 0 || r.collides(applied, next) {
			continue
		}

		if r.canReplaceLogin(user, next) {
			user.PasswordSecretRef = next.PasswordSecretRef
			user.NKeySecretRef = next.NKeySecretRef
			user.Certificate = next.Certificate
			user.Anonymous = nil
		}
		if len(types) < len(typesOf(user)) {
			user.ConnectionTypes = types
		}
		user.Permissions = intersectPermissions(user.Permissions, next.Permissions)
		kept = append(kept, user)
	}
	return kept
}

// collides reports whether the user's new login is, or is about to be, that of another user. A server would refuse the
// file.
func (r restriction) collides(applied *v1beta1.StaticAuth, next v1beta1.StaticUser) bool {
	if current, _ := findUser(applied, next.Name); loginName(current) == loginName(next) {
		return false
	}
	others := slices.Concat(render.StaticUsers(applied), render.StaticUsers(r.spec.StaticAuth))
	return slices.ContainsFunc(others, func(other v1beta1.StaticUser) bool {
		return other.Name != next.Name && loginName(other) == loginName(next)
	})
}

// canReplaceLogin reports whether the user's new login can replace the old one now. One that the servers' listeners
// would refuse waits, as checkAccount reports. Becoming the anonymous user removes no access.
func (r restriction) canReplaceLogin(user, next v1beta1.StaticUser) bool {
	if isAnonymous(next) {
		return false
	}
	for _, mapped := range r.mapped {
		for _, kind := range expectedTypes(r.spec, next) {
			if accepted(user, kind, mapped) && !accepted(next, kind, mapped) {
				return false
			}
		}
	}
	return true
}

// intersectPermissions returns what both allow. Either can be nil, which allows everything.
func intersectPermissions(old, wanted *v1beta1.Permissions) *v1beta1.Permissions {
	if wanted == nil || equality.Semantic.DeepEqual(old, wanted) {
		return old
	}

	before := effectiveAccess(ptr.Deref(old, v1beta1.Permissions{}))
	after := effectiveAccess(*wanted)
	both := &v1beta1.Permissions{
		Publish:   specOfPermission(claims.Intersect(before.Pub, after.Pub)),
		Subscribe: specOfPermission(claims.Intersect(before.Sub, after.Sub)),
	}
	if (before.Resp != nil || after.Resp != nil) && mayRespond(before) && mayRespond(after) {
		both.AllowResponses = new(true)
	}
	return both
}

// effectiveAccess is like subjectsOf, and spells out that allowResponses denies what is not listed.
func effectiveAccess(spec v1beta1.Permissions) jwt.Permissions {
	access, _ := subjectsOf(spec) // invalid permissions deny everything
	if ptr.Deref(spec.AllowResponses, false) {
		access.Resp = &jwt.ResponsePermission{}
		if len(access.Pub.Allow) == 0 {
			access.Pub.Deny = jwt.StringList{">"}
		}
	}
	return access
}

// mayRespond reports whether the user can reply to every request.
func mayRespond(access jwt.Permissions) bool { return access.Resp != nil || access.Pub.Empty() }

func specOfPermission(permission jwt.Permission) *v1beta1.SubjectPermission {
	subject := func(text string) v1beta1.Subject { return v1beta1.Subject(text) }
	return &v1beta1.SubjectPermission{
		Allow: lists.Map([]string(permission.Allow), subject),
		Deny:  lists.Map([]string(permission.Deny), subject),
	}
}

// restrictImports keeps of each import the part that the wanted accounts still import and export. The exports stay,
// because they grant nothing without an import.
func restrictImports(applied *v1beta1.StaticAuth, wanted byName) {
	previous := indexAccounts(applied)
	for i := range applied.Accounts {
		account := &applied.Accounts[i]
		account.Imports = lists.Filter(account.Imports, func(from v1beta1.StaticImport) bool {
			return isAmong(from, wanted[account.Name].Imports) && wanted.permits(account.Name, from)
		})
	}

	// An import that the edit narrows continues in its new form, unless a server would refuse that beside the others.
	for i := range applied.Accounts {
		account := &applied.Accounts[i]
		for _, from := range wanted[account.Name].Imports {
			isNarrowed := isAmong(from, previous[account.Name].Imports) && !isAmong(from, account.Imports)
			if !isNarrowed || !wanted.permits(account.Name, from) {
				continue
			}
			account.Imports = append(account.Imports, from)
			if !hasValidImports(applied) {
				account.Imports = account.Imports[:len(account.Imports)-1]
			}
		}
	}
}

// isAmong reports whether one of the imports includes all subjects of from.
func isAmong(from v1beta1.StaticImport, imports []v1beta1.StaticImport) bool {
	return slices.ContainsFunc(imports, func(other v1beta1.StaticImport) bool {
		return other.Account == from.Account && other.Type == from.Type && wildcard.Covers(other.Subject, from.Subject)
	})
}

func hasValidImports(auth *v1beta1.StaticAuth) bool {
	all := indexAccounts(auth)
	return lists.All(auth.Accounts, func(a v1beta1.StaticAccount) bool { return all.validateImports(a) == nil })
}
