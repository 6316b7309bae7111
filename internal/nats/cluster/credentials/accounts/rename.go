package accounts

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// keepBothAccounts is the way to move users out of an account that has streams.
var keepBothAccounts = wait.EditSpec(
	"To give the users the new account, also list the old one with jetstream and without users")

func systemOf(auth *v1beta1.StaticAuth) v1beta1.AccountName {
	return v1beta1.AccountName(render.StaticSystemAccount(v1beta1.NatsClusterSpec{StaticAuth: auth}))
}

// hasSameLogin reports whether two users are the same client. The name alone is not enough: a team that replaces
// another can reuse its user names, and must not be admitted to its account.
func hasSameLogin(a, b v1beta1.StaticUser) bool {
	return a.Name == b.Name && a.Certificate == b.Certificate &&
		a.PasswordSecretRef == b.PasswordSecretRef && a.NKeySecretRef == b.NKeySecretRef
}

// successors maps each account that wanted no longer lists, but of which it keeps a login, to that login's new account.
func successors(applied, wanted *v1beta1.StaticAuth) map[v1beta1.AccountName]v1beta1.AccountName {
	listed := indexAccounts(wanted)
	found := map[v1beta1.AccountName]v1beta1.AccountName{}
	for _, old := range applied.Accounts {
		if _, stays := listed[old.Name]; stays || old.Name == systemOf(applied) {
			continue
		}
		for _, user := range old.Users {
			if next, account := findUser(wanted, user.Name); hasSameLogin(user, next) {
				found[old.Name] = account.Name
				break
			}
		}
	}
	return found
}

// strandsLogins reports whether wanted would move a login out of a removed account that is retained for its streams.
func strandsLogins(applied, wanted *v1beta1.StaticAuth, retained limits) bool {
	for old := range successors(applied, wanted) {
		if _, isRetained := retained[string(old)]; isRetained {
			return true
		}
	}
	return false
}

// withOldNames returns a copy of wanted in which each new account that succeeds a removed one has that one's name.
func withOldNames(applied, wanted *v1beta1.StaticAuth) *v1beta1.StaticAuth {
	existing := indexAccounts(applied)
	next := successors(applied, wanted)
	restore := func(name *v1beta1.AccountName) {
		i := slices.IndexFunc(applied.Accounts, func(old v1beta1.StaticAccount) bool { return next[old.Name] == *name })
		if _, existed := existing[*name]; i >= 0 && !existed {
			*name = applied.Accounts[i].Name
		}
	}

	out := wanted.DeepCopy()
	for i := range out.Accounts {
		account := &out.Accounts[i]
		restore(&account.Name)
		for j := range account.Imports {
			restore(&account.Imports[j].Account)
		}
		for _, export := range account.Exports {
			for j := range export.Importers {
				restore(&export.Importers[j])
			}
		}
	}
	return out
}

// refuseNewLogins removes from f the passwords and NKeys that one of the revisions lacks, of the users that wanted has
// only in another account. It returns the wait that names them. Another team can reuse even the Secret keys, with new
// contents, and must not be admitted to the old account.
func (f file) refuseNewLogins(wanted *v1beta1.StaticAuth, record revisions, among []string) wait.Wait {
	homes := map[string][]v1beta1.AccountName{}
	for _, account := range withGlobal(wanted) {
		for _, user := range account.Users {
			homes[user.Name] = append(homes[user.Name], account.Name)
		}
	}

	logins := f.grant().Logins
	var refused []string
	for _, account := range withGlobal(f.spec.StaticAuth) {
		for _, user := range account.Users {
			hasMoved := !slices.Contains(homes[user.Name], account.Name) && user.Name != f.spec.StaticAuth.AuthCallout.User
			if hasMoved && f.logins.byUser[user.Name] != "" && record.isNewLogin(user.Name, logins[user.Name], among) {
				delete(f.logins.byUser, user.Name)
				refused = append(refused, user.Name)
			}
		}
	}

	return gateUnused.If(len(refused) > 0, "The servers refuse user "+msgfmt.Names(refused)+", whose login has "+
		"changed together with the name of its account").With(
		wait.EditSpec("To keep the user with the old account's streams, restore that account's name"),
		keepBothAccounts)
}
