package accounts

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/jsaccess"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

type object = map[string]any

// placeholder is a user that cannot connect over a network.
const placeholder = "$placeholder"

// file is the content of the servers' accounts file.
type file struct {
	spec   v1beta1.NatsClusterSpec
	logins logins
	// system is empty if no system users are generated.
	system render.SystemUsers
	// remoteAccounts must exist, even if the spec no longer has them.
	remoteAccounts []string
	// variables declares render.MappedVariable.
	variables bool
	// mapsGlobal is true once the global account has had mappings. A reload keeps them if the key is absent.
	mapsGlobal bool
	// applied is the value of keyApplied.
	applied *v1beta1.StaticAuth
	// firstAnonymous is the anonymous user of the Pods whose callout names none, or nil if that is the spec's.
	firstAnonymous *string
	// callout and services are set by variants. services has the users of the wanted and the running callouts.
	callout  callout
	services []string
}

// jetStream returns the value of keyJetStream.
func (f file) jetStream() []byte {
	record, _ := json.Marshal(render.JetStreamAccounts(f.spec)) // numbers and quantities
	return record
}

func (f file) hasToken() bool { return f.spec.StaticAuth.TokenSecretRef.Name != "" }

// encode returns the file. The metadata key is in upper case, so that it extends the one in nats.conf.
func (f file) encode(revision string) []byte {
	metadata := object{settled.AccountsRevisionKey: revision}
	settings := object{"SERVER_METADATA": metadata, "accounts": f.accounts()}

	// nats-server admits everyone if it has no user, or only those of the system account and no authorization block.
	users := f.users(f.spec.StaticAuth.Users)
	users = append(users, unusableUser(placeholder))
	if f.callout.User != "" && f.spec.StaticAuth.AuthCallout.User == "" {
		users = append(users, unusableUser(placeholder+"-2")) // a new user makes a server drop the callout's clients
	}
	authorization := object{"users": users}
	if f.callout.User != "" {
		authorization["auth_callout"] = f.callout.settings()
	}
	if timeout := f.spec.StaticAuth.AuthCallout.Timeout.Or(0); timeout > 0 {
		authorization["timeout"] = int32(timeout.Seconds())
	}

	settings["authorization"] = authorization
	if f.logins.token != "" { // while its Secret is missing, the placeholder keeps everyone out
		settings["authorization"] = object{"token": f.logins.token}
	}
	if name := anonymousUser(f.spec.StaticAuth); name != "" {
		settings["no_auth_user"] = name
	}

	var text []byte
	if f.mapsGlobal { // first, so that mappings in spec.extraConfig stay in effect while the combination is refused
		text = appendSettings(nil, object{"mappings": mappingsOf(f.spec.StaticAuth.Mappings)})
	}
	if f.variables {
		text = append(text, declareVariables(metadata)...)
	}

	text = append(text, render.IncludeConfig...)
	return appendSettings(text, settings)
}

func unusableUser(name string) object {
	return object{"user": name, "allowed_connection_types": []string{render.ConnectionInProcess}}
}

func (f file) accounts() object {
	name := render.StaticSystemAccount(f.spec)
	system := f.account(v1beta1.StaticAccount{})
	all := object{}
	for _, account := range f.remoteAccounts {
		all[account] = f.account(v1beta1.StaticAccount{})
	}

	for _, account := range f.spec.StaticAuth.Accounts {
		if string(account.Name) == name {
			system = f.account(account)
		} else {
			all[string(account.Name)] = f.account(account)
		}
	}

	if f.system.Controller != "" {
		add(system, "users", f.system.Entries(sysapi.Kick("*"))...)
		for _, account := range f.spec.StaticAuth.Accounts {
			if account.JetStream != nil {
				shareStepdown(all[string(account.Name)].(object), string(account.Name), system, name)
			}
		}
	}

	all[name] = system
	return all
}

// add appends values to the list under key.
func add(to object, key string, values ...any) {
	list, _ := to[key].([]any)
	to[key] = append(list, values...)
}

// shareStepdown lets balancers in the system account move the leaders of an account.
func shareStepdown(account object, name string, system object, systemName string) {
	for _, entry := range claims.StepdownImports(name) {
		add(account, "exports", object{"service": entry.Subject, "accounts": []string{systemName}})
		add(system, "imports", object{"service": object{"account": name, "subject": entry.Subject}, "to": entry.LocalSubject})
	}
}

func (f file) account(spec v1beta1.StaticAccount) object {
	out := object{"users": f.users(spec.Users)}
	if len(spec.Mappings) > 0 {
		out["mappings"] = mappingsOf(spec.Mappings)
	}
	if spec.MaxConnections != 0 {
		out["limits"] = object{"max_connections": max(spec.MaxConnections, 0)} // see noConnections
	}
	if js := spec.JetStream; js != nil {
		out["jetstream"] = object{
			"max_memory":    bytesOf(js.MaxMemoryStore),
			"max_file":      bytesOf(js.MaxFileStore),
			"max_streams":   cmp.Or(js.MaxStreams, unlimited),
			"max_consumers": cmp.Or(js.MaxConsumers, unlimited),
		}
	}

	for _, export := range spec.Exports {
		entry := object{strings.ToLower(string(export.Type)): export.Subject}
		if len(export.Importers) > 0 {
			entry["accounts"] = export.Importers
		}
		if export.ResponseType != "" {
			entry["response_type"] = export.ResponseType
		}
		add(out, "exports", entry)
	}

	for _, from := range spec.Imports {
		add(out, "imports", object{
			strings.ToLower(string(from.Type)): object{"account": from.Account, "subject": from.Subject},
			"to":                               cmp.Or(from.LocalSubject, from.Subject),
		})
	}
	return out
}

func mappingsOf(specs []natsv1beta1.SubjectMapping) object {
	mappings, _ := claims.Mappings(specs) // they were validated
	block := object{}
	for source, destinations := range mappings {
		for _, to := range destinations {
			add(block, string(source), object{"destination": to.Subject, "weight": to.Weight, "cluster": to.Cluster})
		}
	}
	return block
}

const unlimited = -1

func bytesOf(limit *resource.Quantity) int64 {
	if limit == nil {
		return unlimited
	}
	return limit.Value()
}

// users returns the settings of the users. It omits those whose Secret is missing or invalid.
func (f file) users(specs []v1beta1.StaticUser) []any {
	var users []any
	for _, spec := range specs {
		var user object
		login := f.logins.byUser[spec.Name]
		switch {
		case ptr.Deref(spec.Anonymous, false):
			user = object{"user": spec.Name, "allowed_connection_types": typesOf(spec)}
		case spec.Certificate != "":
			user = certificateUser(spec)
		case login == "":
			continue
		case spec.NKeySecretRef.Name != "":
			user = object{"nkey": login}
		default:
			user = object{"user": spec.Name, "password": login}
		}

		if len(spec.ConnectionTypes) > 0 && spec.Certificate == "" {
			user["allowed_connection_types"] = spec.ConnectionTypes
		}
		if allowed := f.permissionsOf(spec); allowed != nil {
			user["permissions"] = permissions(*allowed)
		}
		users = append(users, user)
	}
	return users
}

func permissions(spec v1beta1.Permissions) object {
	out := object{"allow_responses": ptr.Deref(spec.AllowResponses, false)}
	all, _ := subjectsOf(spec) // they were validated
	for key, subjects := range map[string]jwt.Permission{"publish": all.Pub, "subscribe": all.Sub} {
		entry := object{}
		if len(subjects.Allow) > 0 {
			entry["allow"] = subjects.Allow
		}
		if len(subjects.Deny) > 0 {
			entry["deny"] = subjects.Deny
		}
		if len(entry) > 0 {
			out[key] = entry
		}
	}
	return out
}

// subjectsOf returns the listed subjects, and those of the declared streams and buckets. After an error, they deny
// everything.
func subjectsOf(spec v1beta1.Permissions) (jwt.Permissions, error) {
	return jsaccess.Extend(jwt.Permissions{Pub: listed(spec.Publish), Sub: listed(spec.Subscribe)}, spec.JetStream)
}

func listed(spec *v1beta1.SubjectPermission) jwt.Permission {
	if spec == nil {
		return jwt.Permission{}
	}
	text := func(subject v1beta1.Subject) string { return string(subject) }
	return jwt.Permission{Allow: lists.Map(spec.Allow, text), Deny: lists.Map(spec.Deny, text)}
}

// appendSettings writes nats-server's own syntax, because its parser does not understand all escapes of JSON.
func appendSettings(text []byte, settings object) []byte {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		text = fmt.Appendf(text, "%q: ", key)
		text = appendValue(text, settings[key])
		text = append(text, '\n')
	}
	return text
}

func appendValue(text []byte, value any) []byte {
	if name, ok := value.(variable); ok {
		return append(text, "$"+name...)
	}

	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Map:
		text = append(text, "{\n"...)
		text = appendSettings(text, value.(object))
		return append(text, '}')
	case reflect.Slice:
		text = append(text, "[\n"...)
		for i := range v.Len() {
			text = appendValue(text, v.Index(i).Interface())
			text = append(text, '\n')
		}
		return append(text, ']')
	case reflect.String:
		return append(text, natsconf.Quote(v.String())...)
	default:
		return fmt.Append(text, value)
	}
}
