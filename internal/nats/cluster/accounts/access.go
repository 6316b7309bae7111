package accounts

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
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
	case user.Anonymous != nil && *user.Anonymous:
		return []v1beta1.ConnectionType{"STANDARD", "WEBSOCKET", "MQTT", "MQTT_WS"}
	}
	return slices.Sorted(maps.Keys(render.ListenerOf))
}

// access maps each account to its users that a listener accepts.
type access map[string][]string

// accessOf ignores the users' Secrets, because deleting one is a revocation.
func accessOf(spec v1beta1.NatsClusterSpec) access {
	found, listeners, mapped := access{}, render.ClientAuths(spec), render.MappedTypes(spec)
	for _, account := range withGlobal(spec.StaticAuth) {
		for _, user := range account.Users {
			if slices.ContainsFunc(typesOf(user), func(kind v1beta1.ConnectionType) bool {
				_, enabled := listeners[render.ListenerOf[kind]]
				return enabled && (user.NKeySecretRef.Name != "" || slices.Contains(mapped, kind) == (user.Certificate != ""))
			}) {
				found[string(account.Name)] = append(found[string(account.Name)], user.Name)
			}
		}
	}
	return found
}

// checkAccess blocks an edit after which no user can log in to an account, unless it removes the users that could.
// record is the value of keyAccess, and inUse is true if a server mounts the file.
func checkAccess(snap observe.Snapshot, f file, record []byte, inUse bool) wait.Wait {
	if len(snap.Known().Existing()) == 0 || snap.NeverReady() || f.hasToken() {
		return wait.Wait{}
	}
	previous, next := access{}, accessOf(f.spec)
	if !inUse {
		if f.spec.StaticAuth.AuthCallout.User == "" {
			delete(next, render.StaticSystemAccount(f.spec))
		}
		return gateAccessible.If(len(next) == 0, "spec.staticAuth would lock out every client, because no user outside "+
			"the system account could log in").With(wait.EditSpec("To keep admitting clients without credentials, add " +
			"{name: anonymous, anonymous: true} to spec.staticAuth.users"))
	}
	_ = json.Unmarshal(record, &previous) // empty if the Secret is new
	for _, account := range withGlobal(f.spec.StaticAuth) {
		for _, user := range account.Users {
			if name := string(account.Name); len(next[name]) == 0 && slices.Contains(previous[name], user.Name) {
				return gateAccessible.Closedf("No user could log in to account %s, because no listener would accept user %s",
					name, user.Name).With(wait.EditSpec("Add a user that fits the listeners. One with tls.clientAuth.mapUsers " +
					"accepts only certificates and NKeys. Or remove the account's users"))
			}
		}
	}
	return wait.Wait{}
}

// A variable is written as a reference to the setting with that name.
type variable string

func variableOf(kind v1beta1.ConnectionType) variable { return variable(render.MappedVariable + kind) }

// certificateUser returns a user without a password. A server that maps no certificates would admit anyone by that
// name, and servers differ during a rollout. The connection types therefore come from each server's own nats.conf.
func certificateUser(spec v1beta1.StaticUser) object {
	return object{"user": spec.Certificate, "allowed_connection_types": lists.Map(typesOf(spec), variableOf)}
}

// declareVariables returns their defaults, which allow no network connection. It uses each of them in metadata.
func declareVariables(metadata object) []byte {
	defaults := object{}
	for kind := range render.ListenerOf {
		name := string(variableOf(kind))
		defaults[name], metadata[name] = "IN_PROCESS", variable(name)
	}
	return appendSettings(nil, defaults)
}

// needsVariables reports whether the file uses them, or a server's nats.conf sets one now or will.
func (f file) needsVariables(servers observe.Servers) bool {
	return len(render.MappedTypes(f.spec)) > 0 || hasCertificateUser(f.spec) ||
		slices.ContainsFunc(servers, func(s observe.Server) bool {
			return s.ConfigMap != nil && strings.Contains(s.ConfigMap.Data[render.ConfigKey], render.MappedVariable)
		})
}

func hasCertificateUser(spec v1beta1.NatsClusterSpec) bool {
	return slices.ContainsFunc(render.StaticUsers(spec.StaticAuth), func(u v1beta1.StaticUser) bool {
		return u.Certificate != ""
	})
}
