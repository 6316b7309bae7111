package accounts

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

const (
	// calloutSubject receives the credentials that the callout service checks.
	calloutSubject = "$SYS.REQ.USER.AUTH"
	// calloutReply receives its responses.
	calloutReply = "$SYS._INBOX.*.*"
)

// callout is the value of AnnotationAuthCallout. A server refuses any reload that changes it.
type callout struct {
	// User is the name of the service's user.
	User string `json:"user"`
	// Account is delegated to the service, and must exist as long as a server has this callout.
	Account string `json:"account"`
	// Home is the account of User.
	Home string `json:"home"`
	// Exempt lists the logins that the service does not decide about.
	Exempt []string `json:"exempt"`
	Issuer string   `json:"issuer"`
	XKey   string   `json:"xkey,omitempty"`
	// Anonymous is the anonymous user, or "" for none, if that is not file.firstAnonymous. It can be the only field.
	Anonymous *string `json:"anonymous,omitempty"`
}

// settings returns the auth_callout block.
func (c callout) settings() object {
	block := object{"issuer": c.Issuer, "account": c.Home, "allowed_accounts": []string{c.Account}, "auth_users": c.Exempt}
	if c.XKey != "" {
		block["xkey"] = c.XKey
	}
	return block
}

// runningCallout returns the callout of the server's Pod, which has no user if there is none.
func runningCallout(server observe.Server) callout {
	var c callout
	if server.Pod != nil {
		_ = json.Unmarshal([]byte(server.Pod.Annotations[v1beta1.AnnotationAuthCallout]), &c)
	}
	return c
}

// findUser returns a user and its account, or zero values.
func findUser(auth *v1beta1.StaticAuth, name string) (v1beta1.StaticUser, v1beta1.StaticAccount) {
	for _, account := range withGlobal(auth) {
		if i := slices.IndexFunc(account.Users, func(u v1beta1.StaticUser) bool { return u.Name == name }); i >= 0 {
			return account.Users[i], account
		}
	}
	return v1beta1.StaticUser{}, v1beta1.StaticAccount{}
}

func validateCallout(cluster v1beta1.NatsClusterSpec) error {
	spec := cluster.StaticAuth.AuthCallout
	if spec.User == "" {
		return nil
	}

	user, home := findUser(cluster.StaticAuth, spec.User)
	switch {
	case user.Name == "" || ptr.Deref(user.Anonymous, false):
		return fmt.Errorf("authCallout.user %s is not a user with credentials", spec.User)
	case !canServe(ptr.Deref(user.Permissions, v1beta1.Permissions{})):
		return fmt.Errorf("authCallout.user %s needs permissions to subscribe to %s and respond", spec.User, calloutSubject)
	case !nkeys.IsValidPublicAccountKey(spec.Issuer):
		return errors.New("authCallout.issuer is not a public account key")
	case spec.XKey != "" && !nkeys.IsValidPublicCurveKey(spec.XKey):
		return errors.New("authCallout.xkey is not a public curve key")
	case spec.XKey == "" && exposesRequests(cluster, string(home.Name)):
		return fmt.Errorf("a stream, export or leaf remote of account %s could capture the clients' passwords; set "+
			"authCallout.xkey, or give the service a user in an account without those, such as the system account", home.Name)
	}
	return nil
}

// canServe reports whether the permissions let a user receive callout requests and respond to them.
func canServe(p v1beta1.Permissions) bool {
	allows := func(rule jwt.Permission, subject string) bool {
		matches := func(pattern string) bool { return wildcard.Covers(pattern, subject) }
		allowed := len(rule.Allow) == 0 || slices.ContainsFunc(rule.Allow, matches)
		return allowed && !slices.ContainsFunc(rule.Deny, matches)
	}

	subjects, _ := subjectsOf(p) // validateUsers reports the error
	canRespond := ptr.Deref(p.AllowResponses, false) || allows(subjects.Pub, calloutReply)
	return allows(subjects.Sub, calloutSubject) && canRespond
}

// exposesRequests reports whether the account's messages can be read without a permission to subscribe to them.
func exposesRequests(cluster v1beta1.NatsClusterSpec, home string) bool {
	_, stores := render.JetStreamAccounts(cluster)[home]
	covers := func(e v1beta1.StaticExport) bool { return wildcard.Covers(e.Subject, calloutSubject) }
	exports := func(a v1beta1.StaticAccount) bool {
		return string(a.Name) == home && slices.ContainsFunc(a.Exports, covers)
	}
	links := func(r v1beta1.LeafRemote) bool { return cmp.Or(string(r.LocalAccount), render.GlobalAccount) == home }

	hasStreams := stores && cluster.JetStream != nil
	hasExport := slices.ContainsFunc(cluster.StaticAuth.Accounts, exports)
	hasLeafRemote := slices.ContainsFunc(cluster.LeafRemotes, links)
	return hasStreams || hasExport || hasLeafRemote
}

// wantedCallout returns the encoded callout of the spec, or "".
func (f file) wantedCallout() string {
	c := f.calloutOfSpec()
	if name := anonymousUser(f.spec.StaticAuth); name != ptr.Deref(f.firstAnonymous, name) {
		c.Anonymous = &name
	}
	if c.User == "" && c.Anonymous == nil {
		return ""
	}

	encoded, _ := json.Marshal(c) // only strings
	return string(encoded)
}

// calloutOfSpec returns the callout for spec.staticAuth.authCallout. No declared user depends on the service.
func (f file) calloutOfSpec() callout {
	spec := f.spec.StaticAuth.AuthCallout
	if spec.User == "" {
		return callout{}
	}

	_, home := findUser(f.spec.StaticAuth, spec.User)
	c := callout{User: spec.User, Home: string(home.Name), Issuer: spec.Issuer, XKey: spec.XKey}
	c.Account = c.Home
	if c.Home == render.GlobalAccount {
		c.Account = render.StaticSystemAccount(f.spec)
	}

	exempt := sets.KeySet(f.delegatedUsers(c)).Insert(placeholder, f.system.Controller, f.system.Balancer)
	exempt.Delete("") // there may be no system users
	c.Exempt = sets.List(exempt)
	return c
}

// delegatedUsers returns the users that need an exemption, by login. nats-server delegates leaf nodes, the global
// account and at least one more account.
func (f file) delegatedUsers(c callout) map[string]string {
	names := map[string]string{}
	for _, account := range withGlobal(f.spec.StaticAuth) {
		wholeAccount := account.Name == render.GlobalAccount || string(account.Name) == c.Account
		for _, user := range account.Users {
			login := loginName(user)
			if user.NKeySecretRef.Name != "" {
				login = f.logins.byUser[user.Name]
			}
			mayBeLeaf := f.spec.Leafnodes != nil && !cannotBeLeaf(user)
			if login != "" && (wholeAccount || mayBeLeaf) {
				names[login] = user.Name
			}
		}
	}
	return names
}

// checkRunningCallouts blocks accounts that do not fit the callout that a server keeps until it restarts.
func checkRunningCallouts(spec v1beta1.NatsClusterSpec, servers observe.Servers) wait.Wait {
	for _, server := range servers {
		c := runningCallout(server)
		auth := spec.StaticAuth
		if c.User != "" && c.XKey == "" && exposesRequests(spec, c.Home) {
			return step.GateSupported.Closedf("A stream, export or leaf remote of account %s could capture passwords from "+
				"servers that do not encrypt callout requests yet", c.Home).
				With(wait.EditSpec("Change only authCallout first, and the account after the servers have restarted"))
		}

		_, home := findUser(auth, c.User)
		moved := home.Name != "" && string(home.Name) != c.Home
		if auth.AuthCallout.User != "" && moved {
			return step.GateSupported.Closedf("Moving user %s out of account %s would cut off the auth callout service",
				c.User, c.Home).With(wait.EditSpec("Name a second user in authCallout.user, and keep this one until the " +
				"servers have restarted"))
		}
	}
	return wait.Wait{}
}

// checkCalloutLogins reports the logins that work only after a restart. It blocks nothing: a new key revokes the old
// one.
func (f file) checkCalloutLogins(servers observe.Servers) wait.Wait {
	for _, server := range servers {
		c := runningCallout(server)
		if c.User == "" {
			continue
		}

		names := sets.New[string]()
		for login, name := range f.delegatedUsers(c) {
			if !slices.Contains(c.Exempt, login) {
				names.Insert("user " + name)
			}
		}

		if service, _ := findUser(f.spec.StaticAuth, c.User); service.Name == "" || names.Has("user "+c.User) {
			names.Insert("all clients of the callout service")
		}
		if len(names) > 0 {
			return GateReloaded.Closedf("Until a server restarts with the new auth callout, it refuses %s",
				msgfmt.Names(sets.List(names))).With(wait.EditSpec("Let the rollout proceed, or revert the change"))
		}
	}
	return wait.Wait{}
}

// variants returns the file without a callout, and with each one that a server has or is about to get, by Secret key.
// A server that still awaits its restart can therefore reload its users. If the spec has no callout, the service of
// such a server gets no more requests.
func (f file) variants(revision string, servers observe.Servers) map[string][]byte {
	callouts := sets.New("", f.wantedCallout())
	f.services = []string{f.spec.StaticAuth.AuthCallout.User}
	for _, server := range servers {
		if f.spec.StaticAuth.AuthCallout.User != "" {
			f.services = append(f.services, runningCallout(server).User)
		}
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
		_ = json.Unmarshal([]byte(encoded), &variant.callout) // "" is the variant without a callout
		if variant.callout.User != "" {
			variant.remoteAccounts = append([]string{variant.callout.Account}, f.remoteAccounts...)
		}
		if running := cmp.Or(variant.callout.Anonymous, f.firstAnonymous); running != nil {
			variant.spec.StaticAuth = withAnonymous(f.spec.StaticAuth, *running)
		}
		files[render.AccountsKeyFor(encoded)] = variant.encode(revision)
	}
	return files
}

// permissionsOf keeps every user but the service from subscribing to the credentials of other clients.
func (f file) permissionsOf(user v1beta1.StaticUser) *v1beta1.Permissions {
	if f.callout.User == "" || slices.Contains(f.services, user.Name) {
		return user.Permissions
	}
	restricted := cmp.Or(user.Permissions.DeepCopy(), &v1beta1.Permissions{})
	restricted.Subscribe = cmp.Or(restricted.Subscribe, &v1beta1.SubjectPermission{})
	restricted.Subscribe.Deny = append(restricted.Subscribe.Deny, calloutSubject)
	return restricted
}
