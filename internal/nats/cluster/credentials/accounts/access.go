package accounts

import (
	"encoding/json"
	"maps"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// gateAccessible waits for a spec that does not lock every user out of an account as a side effect.
var gateAccessible = wait.Gate{Name: "AccountKeepsUsers", Reason: v1beta1.ReasonAccountInUse}

// withGlobal returns the accounts, followed by the global account.
func withGlobal(auth *v1beta1.StaticAuth) []v1beta1.StaticAccount {
	return append(slices.Clone(auth.Accounts),
		v1beta1.StaticAccount{Name: render.GlobalAccount, Users: auth.Users, Mappings: auth.Mappings})
}

// typesOf returns the connection types that the user is allowed.
func typesOf(user v1beta1.StaticUser) []v1beta1.ConnectionType {
	switch {
	case len(user.ConnectionTypes) > 0:
		return user.ConnectionTypes
	case ptr.Deref(user.Anonymous, false):
		return []v1beta1.ConnectionType{
			render.ConnectionStandard, render.ConnectionWebSocket, render.ConnectionMQTT, render.ConnectionMQTTWS,
		}
	}
	return slices.Sorted(maps.Keys(render.ListenerOf))
}

// accepted reports whether the user can connect as kind to a server that maps certificates for the given types.
func accepted(user v1beta1.StaticUser, kind v1beta1.ConnectionType, mapped []v1beta1.ConnectionType) bool {
	fits := user.PasswordSecretRef.Name != "" || ptr.Deref(user.Anonymous, false)
	if slices.Contains(mapped, kind) {
		fits = user.Certificate != ""
	}
	return (fits || user.NKeySecretRef.Name != "") && slices.Contains(typesOf(user), kind)
}

// checkAccess blocks an edit that locks clients out, or lets everyone in, as a side effect. record is the value of
// keyApplied, and inUse is true if a server mounts the file.
func checkAccess(snap observe.Snapshot, f file, record []byte, inUse bool) wait.Wait {
	if len(snap.Known().Existing()) == 0 || snap.NeverReady() || f.hasToken() {
		return wait.Wait{}
	}
	if !inUse {
		return checkFirstUsers(f.spec)
	}

	var applied v1beta1.StaticAuth
	_ = json.Unmarshal(record, &applied) // empty if the Secret is new
	if opened := checkExposure(snap.Cluster, &applied); opened.Blocks() && len(record) > 0 {
		return opened
	}

	previous := usersByName(&applied)
	for _, server := range snap.Known().Existing() {
		if server.ConfigMap == nil {
			continue
		}
		for _, account := range withGlobal(f.spec.StaticAuth) {
			if w := f.checkAccount(account, previous, render.MappedTypesIn(server.ConfigMap)); w.Blocks() {
				return w
			}
		}
	}
	return wait.Wait{}
}

// checkFirstUsers blocks adding spec.staticAuth without a way in for the present clients.
func checkFirstUsers(spec v1beta1.NatsClusterSpec) wait.Wait {
	mapped := render.MappedTypes(spec)
	for _, account := range withGlobal(spec.StaticAuth) {
		for _, user := range account.Users {
			isSystem := string(account.Name) == render.StaticSystemAccount(spec)
			isCalloutService := user.Name == spec.StaticAuth.AuthCallout.User
			if (!isSystem || isCalloutService) && accepted(user, render.ConnectionStandard, mapped) {
				return wait.Wait{}
			}
		}
	}

	return gateAccessible.Closed("spec.staticAuth would lock out every client, because no user outside the system " +
		"account could use the client port").With(wait.EditSpec("Add one. For clients without credentials, add " +
		"{name: anonymous, anonymous: true} to spec.staticAuth.users"))
}

// expectedTypes returns how the user is assumed to connect: as it states, or else to the client port.
func expectedTypes(spec v1beta1.NatsClusterSpec, user v1beta1.StaticUser) []v1beta1.ConnectionType {
	if len(user.ConnectionTypes) == 0 {
		return []v1beta1.ConnectionType{render.ConnectionStandard}
	}
	return lists.Filter(user.ConnectionTypes, func(kind v1beta1.ConnectionType) bool {
		_, enabled := render.ClientAuths(spec)[render.ListenerOf[kind]]
		return enabled
	})
}

// checkAccount blocks if a user that stays in the spec loses a listener, and no other user of its account takes over.
// Users are reloaded at once, so they must fit both the types that a server maps now and those after its restart.
func (f file) checkAccount(
	account v1beta1.StaticAccount, previous map[string]v1beta1.StaticUser, running []v1beta1.ConnectionType,
) wait.Wait {
	planned := render.MappedTypes(f.spec)
	inFile := lists.Filter(account.Users, func(u v1beta1.StaticUser) bool {
		return !hasSecret(u) || f.logins.byUser[u.Name] != ""
	})
	for _, user := range account.Users {
		// Any user of the account can replace this one, unless this one is the callout service.
		candidates := []v1beta1.StaticUser{user}
		if user.Name != f.spec.StaticAuth.AuthCallout.User {
			candidates = append(candidates, inFile...)
		}

		for _, kind := range expectedTypes(f.spec, user) {
			open := func(mapped []v1beta1.ConnectionType) bool {
				return slices.ContainsFunc(candidates, func(u v1beta1.StaticUser) bool { return accepted(u, kind, mapped) })
			}
			if accepted(previous[user.Name], kind, running) && (!open(running) || !open(planned)) {
				return gateAccessible.Closedf("The %s port would refuse user %s of account %s, and no other user replaces it",
					render.ListenerOf[kind], user.Name, account.Name).With(wait.EditSpec(
					"While tls.clientAuth.mapUsers changes, keep its login and add a second user with the new one, or use an " +
						"NKey, as a callout service must. If it does not use that port, set its connectionTypes or remove it"))
			}
		}
	}
	return wait.Wait{}
}

func hasSecret(user v1beta1.StaticUser) bool {
	return user.PasswordSecretRef.Name != "" || user.NKeySecretRef.Name != ""
}

func usersByName(auth *v1beta1.StaticAuth) map[string]v1beta1.StaticUser {
	found := map[string]v1beta1.StaticUser{}
	for _, user := range render.StaticUsers(auth) {
		found[user.Name] = user
	}
	return found
}

// A variable is written as a reference to the setting with that name.
type variable string

func variableOf(kind v1beta1.ConnectionType) variable { return variable(render.MappedVariable + kind) }

// certificateUser returns a user without a password. A server that maps no certificates would admit anyone by that
// name, and servers differ during a rollout. The connection types therefore come from each server's own nats.conf.
func certificateUser(spec v1beta1.StaticUser) object {
	return object{"user": spec.Certificate, "allowed_connection_types": lists.Map(typesOf(spec), variableOf)}
}

// declareVariables returns the defaults of the connection type variables, which allow no network connection. It adds a
// reference to each to metadata, because nats-server takes an unused variable for an unknown setting.
func declareVariables(metadata object) []byte {
	defaults := object{}
	for kind := range render.ListenerOf {
		name := string(variableOf(kind))
		defaults[name] = render.ConnectionInProcess
		metadata[name] = variable(name)
	}
	return appendSettings(nil, defaults)
}

// mappedTypes returns the types of connection that log in by certificate, for each server's nats.conf.
func mappedTypes(servers observe.Servers) (mapped [][]v1beta1.ConnectionType) {
	for _, server := range servers {
		if server.ConfigMap != nil {
			mapped = append(mapped, render.MappedTypesIn(server.ConfigMap))
		}
	}
	return mapped
}

// mapsUsers reports whether a server's nats.conf maps certificates.
func mapsUsers(servers observe.Servers) bool { return len(slices.Concat(mappedTypes(servers)...)) > 0 }

// checkCertificateUsers reports users that no server accepts. They block nothing, since they can outlast mapUsers.
func (f file) checkCertificateUsers(servers observe.Servers) wait.Wait {
	unused := hasCertificateUser(f.spec) && len(render.MappedTypes(f.spec)) == 0 && !mapsUsers(servers)
	return step.GateSupported.If(unused, "Users with a certificate cannot log in").With(
		wait.EditSpec("Set tls.clientAuth.mapUsers on a listener, or remove them"))
}

func hasCertificateUser(spec v1beta1.NatsClusterSpec) bool {
	return slices.ContainsFunc(render.StaticUsers(spec.StaticAuth), func(u v1beta1.StaticUser) bool {
		return u.Certificate != ""
	})
}
