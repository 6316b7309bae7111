package accounts

import (
	"cmp"
	"encoding/json"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func isAnonymous(user v1beta1.StaticUser) bool { return ptr.Deref(user.Anonymous, false) }

// loginName returns the name under which a server knows the user, unless it has an NKey.
func loginName(user v1beta1.StaticUser) string { return cmp.Or(user.Certificate, user.Name) }

// anonymousUser returns the name of the anonymous user, or "".
func anonymousUser(auth *v1beta1.StaticAuth) string {
	users := render.StaticUsers(auth)
	if i := slices.IndexFunc(users, isAnonymous); i >= 0 {
		return users[i].Name
	}
	return ""
}

// firstAnonymous returns the value of file.firstAnonymous for the data of a Secret that servers mount. A Secret without
// keyAnonymous gets the anonymous user of its file.
func firstAnonymous(data map[string][]byte) *string {
	var name string
	if err := json.Unmarshal(data[keyAnonymous], &name); err == nil {
		return &name
	}

	var applied v1beta1.StaticAuth
	if err := json.Unmarshal(data[keyApplied], &applied); err == nil {
		return new(anonymousUser(&applied))
	}
	return nil
}

// withAnonymous returns auth for a server that started with the given anonymous user, or with none if that is "". Such
// a server refuses any reload that names another, and with it every revocation.
//
// A renamed anonymous user keeps its old name. A new one is left out, and a removed one cannot connect over a network.
func withAnonymous(auth *v1beta1.StaticAuth, running string) *v1beta1.StaticAuth {
	if anonymousUser(auth) == running || auth.TokenSecretRef.Name != "" {
		return auth
	}

	hasName := func(user v1beta1.StaticUser) bool { return user.NKeySecretRef.Name == "" && loginName(user) == running }
	isRenamed := running != "" && anonymousUser(auth) != "" && !slices.ContainsFunc(render.StaticUsers(auth), hasName)
	adapt := func(users []v1beta1.StaticUser) []v1beta1.StaticUser {
		if !isRenamed {
			return slices.DeleteFunc(users, func(user v1beta1.StaticUser) bool { return isAnonymous(user) || hasName(user) })
		}
		if i := slices.IndexFunc(users, isAnonymous); i >= 0 {
			users[i].Name = running
		}
		return users
	}

	out := auth.DeepCopy()
	out.Users = adapt(out.Users)
	for i := range out.Accounts {
		out.Accounts[i].Users = adapt(out.Accounts[i].Users)
	}
	if running != "" && !isRenamed {
		out.Users = append(out.Users, v1beta1.StaticUser{
			Name: running, Anonymous: new(true), ConnectionTypes: []v1beta1.ConnectionType{render.ConnectionInProcess},
		})
	}
	return out
}
