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

// Intersect returns the logins, permissions and imports that both the running spec.staticAuth and the spec grant, which
// is what clients get while the spec is blocked. Removing spec.staticAuth removes none.
func Intersect(running *v1beta1.StaticAuth, spec v1beta1.NatsClusterSpec) *v1beta1.StaticAuth {
	if running == nil || spec.StaticAuth == nil {
		return running.DeepCopy()
	}
	return restriction{spec: spec}.apply(running)
}

// Reduced names the logins and imports of running that are missing or allow less in its result of Intersect.
func Reduced(running, both *v1beta1.StaticAuth) (names []string) {
	if running.TokenSecretRef.Name != "" && both.TokenSecretRef.Name == "" {
		names = append(names, "the token")
	}
	if running.AuthCallout.User != both.AuthCallout.User {
		names = append(names, "the auth callout")
	}

	kept := usersByName(both)
	for _, user := range render.StaticUsers(running) {
		next, stays := kept[user.Name]
		if !stays {
			names = append(names, "user "+user.Name)
		} else if len(typesOf(next)) < len(typesOf(user)) ||
			!equality.Semantic.DeepEqual(PermissionsOf(user), PermissionsOf(next)) {
			names = append(names, "permissions of user "+user.Name)
		}
	}

	for i, account := range running.Accounts {
		if !equality.Semantic.DeepEqual(account.Imports, both.Accounts[i].Imports) {
			names = append(names, "imports of account "+string(account.Name))
		}
	}
	return names
}

// apply returns applied with only the access that the blocked spec also grants, and with that spec's logins.
func (r restriction) apply(applied *v1beta1.StaticAuth) *v1beta1.StaticAuth {
	wanted := r.spec.StaticAuth
	accounts := indexAccounts(withOldNames(applied, wanted))
	out := applied.DeepCopy()
	if out.TokenSecretRef.Name != "" {
		out.TokenSecretRef = wanted.TokenSecretRef
	}

	out.Users = r.keepUsers(applied, v1beta1.StaticAccount{Name: render.GlobalAccount, Users: out.Users})
	for i := range out.Accounts {
		account := &out.Accounts[i]
		account.Users = r.keepUsers(applied, *account)
		if _, stays := accounts[account.Name]; !stays && len(account.Users) == 0 && account.Name != systemOf(applied) {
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

// keepUsers returns the users of one account of applied that the blocked spec still has. One that it moves to another
// account stays with its data, unless its login changes too, or it leaves the system account.
func (r restriction) keepUsers(applied *v1beta1.StaticAuth, account v1beta1.StaticAccount) []v1beta1.StaticUser {
	everyone := render.StaticUsers(r.spec.StaticAuth)
	wanted := lists.FirstOrZero(withGlobal(r.spec.StaticAuth), func(other v1beta1.StaticAccount) bool {
		return other.Name == account.Name
	})

	var kept []v1beta1.StaticUser
	for _, user := range account.Users {
		isUser := func(other v1beta1.StaticUser) bool { return other.Name == user.Name }
		next, stays := lists.Lookup(wanted.Users, isUser)
		if !stays {
			next = lists.FirstOrZero(everyone, isUser)
			isService := next.Name != "" && next.Name == applied.AuthCallout.User && r.spec.StaticAuth.AuthCallout.User != ""
			stays = isService || (hasSameLogin(user, next) && account.Name != systemOf(applied))
		}

		types := lists.Filter(typesOf(user), func(t v1beta1.ConnectionType) bool { return slices.Contains(typesOf(next), t) })
		if !stays || len(types) == 0 || r.collides(applied, next) {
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
	if _, err := subjectsOf(*wanted); err != nil { // an invalid value removes nothing, so only the denials count
		after = jwt.Permissions{Pub: listed(wanted.Publish), Sub: listed(wanted.Subscribe), Resp: before.Resp}
		after.Pub.Allow = nil
		after.Sub.Allow = nil
	}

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
	wanted.ignoreUnknownImporters(previous, systemOf(applied))
	wanted.ignoreUnknownImports(previous)
	for i := range applied.Accounts {
		account := &applied.Accounts[i]
		account.Imports = lists.Filter(account.Imports, func(from v1beta1.StaticImport) bool {
			return isAmong(from, wanted[account.Name].Imports) && wanted.permits(account.Name, from)
		})
	}

	// An import that the edit narrows continues in its new form, unless a server would refuse that beside the others.
	for i := range applied.Accounts {
		account := &applied.Accounts[i]
		for _, from := range wanted.importParts(previous[account.Name]) {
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

// importParts returns the account's wanted imports, and then the parts of them that it had and that are still exported.
func (all byName) importParts(previous v1beta1.StaticAccount) []v1beta1.StaticImport {
	wanted := all[previous.Name].Imports
	parts := slices.Clone(wanted)
	for _, from := range wanted {
		for _, old := range previous.Imports {
			parts = append(parts, all.sharedParts(previous.Name, old, from)...)
		}
	}
	return parts
}

// sharedParts returns the exported subjects that two imports have under the same local name. No two parts overlap,
// because a message would then arrive twice.
func (all byName) sharedParts(importer v1beta1.AccountName, old, from v1beta1.StaticImport) []v1beta1.StaticImport {
	shared, overlaps := wildcard.Intersect(old.Subject, from.Subject)
	if !overlaps {
		return nil
	}

	var parts []v1beta1.StaticImport
	for _, export := range all[from.Account].Exports {
		part := from
		part.Subject, overlaps = wildcard.Intersect(shared, export.Subject)
		if !overlaps {
			continue
		}
		name := wildcard.Rename(old.Subject, old.LocalSubject, part.Subject)
		if from.LocalSubject != "" {
			part.LocalSubject = wildcard.Rename(from.Subject, from.LocalSubject, part.Subject)
		}

		others := lists.Filter(parts, func(p v1beta1.StaticImport) bool { return !wildcard.Covers(part.Subject, p.Subject) })
		isApart := lists.All(others, func(p v1beta1.StaticImport) bool { return !wildcard.Overlap(part.Subject, p.Subject) })
		if isApart && local(part) == name && all.permits(importer, part) {
			parts = append(others, part) //nolint:gocritic // it replaces the parts that it covers
		}
	}
	return parts
}

// ignoreUnknownImporters clears each list of importers with an account that neither spec defines, because an invalid
// value removes nothing.
func (all byName) ignoreUnknownImporters(previous byName, system v1beta1.AccountName) {
	isKnown := func(name v1beta1.AccountName) bool {
		return all[name].Name != "" || previous[name].Name != "" || name == system
	}
	for _, account := range all {
		for i, export := range account.Exports {
			if !lists.All(export.Importers, isKnown) {
				account.Exports[i].Importers = nil
			}
		}
	}
}

// ignoreUnknownImports restores each list of imports with one that neither spec exports, for the same reason.
func (all byName) ignoreUnknownImports(previous byName) {
	for name, account := range all {
		isKnown := func(from v1beta1.StaticImport) bool { return all.permits(name, from) || previous.permits(name, from) }
		if !lists.All(account.Imports, isKnown) {
			account.Imports = slices.Concat(previous[name].Imports, account.Imports)
			all[name] = account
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
