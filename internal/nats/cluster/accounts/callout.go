package accounts

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// calloutSubject receives the credentials of the clients that the callout service checks.
const calloutSubject = "$SYS.REQ.USER.AUTH"

// callout is the value of AnnotationAuthCallout. A server refuses any reload that changes it.
type callout struct {
	// User is the name of the service's user.
	User string `json:"user"`
	// Account must exist as long as a server runs with Settings.
	Account string `json:"account"`
	// Settings is the auth_callout block.
	Settings object `json:"settings"`
}

// accountOf returns the account of a user, or "" if there is no such user or it is anonymous.
func accountOf(auth *v1beta1.StaticAuth, user string) string {
	for _, account := range withGlobal(auth) {
		if slices.ContainsFunc(account.Users, func(u v1beta1.StaticUser) bool {
			return u.Name == user && !ptr.Deref(u.Anonymous, false)
		}) {
			return string(account.Name)
		}
	}
	return ""
}

func validateCallout(auth *v1beta1.StaticAuth) error {
	switch spec := auth.AuthCallout; {
	case spec.User == "":
	case accountOf(auth, spec.User) == "":
		return fmt.Errorf("authCallout.user %s is not a user with credentials", spec.User)
	case !nkeys.IsValidPublicAccountKey(spec.Issuer):
		return errors.New("authCallout.issuer is not a public account key")
	case spec.XKey != "" && !nkeys.IsValidPublicCurveKey(spec.XKey):
		return errors.New("authCallout.xkey is not a public curve key")
	}
	return nil
}

// wantedCallout returns the encoded callout of the spec, or "". No declared user depends on the service. nats-server
// delegates leaf nodes, the global account and at least one more account, so those users are exempted by name.
func (f file) wantedCallout() string {
	spec := f.spec.StaticAuth.AuthCallout
	if spec.User == "" {
		return ""
	}
	delegated := accountOf(f.spec.StaticAuth, spec.User)
	settings := object{"issuer": spec.Issuer, "account": delegated}
	if delegated == render.GlobalAccount {
		delegated = render.StaticSystemAccount(f.spec)
	}
	exempt := sets.New(placeholder, f.system.Controller, f.system.Balancer)
	for _, account := range withGlobal(f.spec.StaticAuth) {
		all := account.Name == render.GlobalAccount || string(account.Name) == delegated
		for _, user := range account.Users {
			if all || f.spec.Leafnodes != nil && !cannotBeLeaf(user) {
				exempt.Insert(f.loginName(user))
			}
		}
	}
	settings["allowed_accounts"], settings["auth_users"] = []string{delegated}, sets.List(exempt.Delete(""))
	if spec.XKey != "" {
		settings["xkey"] = spec.XKey
	}
	encoded, _ := json.Marshal(callout{User: spec.User, Account: delegated, Settings: settings}) // only strings
	return string(encoded)
}

// loginName returns the name under which the servers know a user.
func (f file) loginName(user v1beta1.StaticUser) string {
	if user.NKeySecretRef.Name != "" {
		return f.logins.byUser[user.Name]
	}
	return cmp.Or(user.Certificate, user.Name)
}

// variants returns the file without a callout, and with each one that a server has or is about to get, by Secret key.
// A server that still awaits its restart can therefore reload its users.
func (f file) variants(revision string, servers observe.Servers) map[string][]byte {
	callouts := sets.New("", f.wantedCallout())
	for _, server := range servers {
		if server.StatefulSet != nil {
			callouts.Insert(server.StatefulSet.Spec.Template.Annotations[v1beta1.AnnotationAuthCallout])
		}
		if server.Pod != nil {
			callouts.Insert(server.Pod.Annotations[v1beta1.AnnotationAuthCallout])
		}
	}
	files := map[string][]byte{}
	for encoded := range callouts {
		variant := f
		if json.Unmarshal([]byte(encoded), &variant.callout) == nil {
			variant.remoteAccounts = append([]string{variant.callout.Account}, f.remoteAccounts...)
		}
		files[render.AccountsKeyFor(encoded)] = variant.encode(revision)
	}
	return files
}

// permissionsOf keeps every user but the service from subscribing to the credentials of other clients.
func (c callout) permissionsOf(user v1beta1.StaticUser) *v1beta1.Permissions {
	if c.User == "" || c.User == user.Name {
		return user.Permissions
	}
	restricted := cmp.Or(user.Permissions.DeepCopy(), &v1beta1.Permissions{})
	restricted.Subscribe = cmp.Or(restricted.Subscribe, &v1beta1.SubjectPermission{})
	restricted.Subscribe.Deny = append(restricted.Subscribe.Deny, calloutSubject)
	return restricted
}
