package accounts

import (
	"encoding/json"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// renames maps the new name of each renamed account to its old one. A rename removes no access, so it waits as a whole.
type renames map[v1beta1.AccountName]v1beta1.AccountName

// renamesOf finds the new accounts that have exactly the users of an account that the edit removes. The global account
// counts as removed if it loses all users. The system account cannot be renamed.
func renamesOf(applied, wanted *v1beta1.StaticAuth) renames {
	system := v1beta1.AccountName(render.StaticSystemAccount(v1beta1.NatsClusterSpec{StaticAuth: applied}))
	before := indexAccounts(applied)
	after := indexAccounts(wanted)

	found := renames{}
	for _, old := range withGlobal(applied) {
		_, stays := after[old.Name]
		if old.Name == render.GlobalAccount {
			stays = len(wanted.Users) > 0
		}
		if stays || old.Name == system || len(old.Users) == 0 {
			continue
		}

		for _, next := range wanted.Accounts {
			_, existed := before[next.Name]
			if !existed && next.Name != system && identities(next).Equal(identities(old)) {
				found[next.Name] = old.Name
			}
		}
	}
	return found
}

// An identity is a user with its login. The name alone is not enough: a team that replaces another can reuse its user
// names, and must not be admitted to its account.
type identity struct {
	name, certificate string
	password, nkey    v1beta1.SecretKeyReference
}

func identities(account v1beta1.StaticAccount) sets.Set[identity] {
	return sets.New(lists.Map(account.Users, func(user v1beta1.StaticUser) identity {
		return identity{
			name: user.Name, certificate: user.Certificate, password: user.PasswordSecretRef, nkey: user.NKeySecretRef,
		}
	})...)
}

// undo returns a copy of wanted in which the renamed accounts have their old names.
func (r renames) undo(wanted *v1beta1.StaticAuth) *v1beta1.StaticAuth {
	restore := func(name *v1beta1.AccountName) {
		if old, isRenamed := r[*name]; isRenamed {
			*name = old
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
		if account.Name == render.GlobalAccount {
			out.Users = append(out.Users, account.Users...)
		}
	}

	out.Accounts = slices.DeleteFunc(out.Accounts, func(a v1beta1.StaticAccount) bool {
		return a.Name == render.GlobalAccount
	})
	return out
}

// refuseNewLogins removes from f the passwords and NKeys of the renamed accounts that one of the revisions lacks, and
// returns the wait that names their users. Another team can reuse even the Secret keys, with new contents. Admitting it
// would open the old account, and applying the edit would move the clients of a true rename to an empty one.
func (r renames) refuseNewLogins(f file, record revisions, among []string) wait.Wait {
	if len(r) == 0 {
		return wait.Wait{}
	}

	renamed := slices.Collect(maps.Values(r))
	logins := f.grant().Logins
	var refused []string
	for _, account := range withGlobal(f.spec.StaticAuth) {
		if !slices.Contains(renamed, account.Name) {
			continue
		}
		for _, user := range account.Users {
			if f.logins.byUser[user.Name] != "" && record.isNewLogin(user.Name, logins[user.Name], among) {
				delete(f.logins.byUser, user.Name)
				refused = append(refused, user.Name)
			}
		}
	}

	return gateUnused.If(len(refused) > 0, "The servers refuse user "+msgfmt.Names(refused)+", whose login has "+
		"changed together with the name of its account").With(
		wait.EditSpec("To keep the user with the old account's streams, restore that account's name"),
		wait.EditSpec("To give the user the new account, also list the old one with jetstream and without users"))
}

// renamesAny reports whether wanted renames one of the accounts. record is the value of keyApplied.
func renamesAny(record []byte, wanted *v1beta1.StaticAuth, accounts limits) bool {
	var applied v1beta1.StaticAuth
	_ = json.Unmarshal(record, &applied) // empty if the Secret is new
	for _, old := range renamesOf(&applied, wanted) {
		if _, found := accounts[string(old)]; found {
			return true
		}
	}
	return false
}
