package render

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
)

// DefaultSystemAccount is the system account of a server whose configuration names none. Its name is part of the path
// of the JetStream Raft logs, so users are added to it instead of to a new account.
const DefaultSystemAccount = "$SYS"

// KeySeed is the key of the NKey seed in the Secret of a generated system user.
const KeySeed = "seed"

// SystemUsers are the public keys of the generated system users.
type SystemUsers struct{ Controller, Balancer string }

// SystemUserSecretName returns the name of the Secret with the seed of the cluster controller's generated user.
func SystemUserSecretName(cluster string) string { return cluster + "-system-user" }

// BalancerSecretName returns the name of the Secret with the seed of the generated user for balancers.
func BalancerSecretName(cluster string) string { return cluster + "-balancer-user" }

// SystemUserOf returns the public key of the generated user that the Pod's server accepts, or "". pod may be nil.
func SystemUserOf(pod *corev1.Pod) string {
	if pod == nil {
		return ""
	}
	key, _, _ := strings.Cut(pod.Annotations[v1beta1.AnnotationSystemUser], " ")
	return key
}

// HasSystemUser reports whether the spec, apart from spec.extraConfig, gives the controller a system user.
func HasSystemUser(spec v1beta1.NatsClusterSpec) bool { return WhyNoSystemUser(spec) == "" }

// WhyNoSystemUser returns why the controller has no system user and how to provide one, or "". It does not consider
// spec.extraConfig, as Output.NoSystemUser does.
func WhyNoSystemUser(spec v1beta1.NatsClusterSpec) string {
	switch {
	case spec.Auth != nil && spec.Auth.SystemCredentials == nil:
		return "create a user in the system account, store its credentials file in a Secret, and name that in " +
			"spec.auth.systemCredentials"
	case spec.StaticAuth != nil && spec.StaticAuth.TokenSecretRef.Name != "":
		return "nats-server accepts none beside a token, so replace spec.staticAuth.tokenSecretRef with spec.staticAuth.users"
	case spec.Auth == nil && !defaultTrue(spec.SystemUser.Enabled):
		return "set spec.systemUser.enabled to true"
	}
	return ""
}

// Entries returns the users for the configuration of the system account. The controller can also publish to extra.
func (u SystemUsers) Entries(extra ...string) []any {
	entry := func(key string, preset authv1beta1.UserPreset, more ...string) any {
		publish, subscribe := claims.Subjects(preset)
		publish = slices.Concat(publish, more)
		return object{
			"nkey":                     key,
			"permissions":              object{"publish": publish, "subscribe": []string{subscribe}},
			"allowed_connection_types": []string{ConnectionStandard},
		}
	}

	return []any{
		entry(u.Controller, authv1beta1.PresetClusterController, extra...),
		entry(u.Balancer, authv1beta1.PresetJetStreamController),
	}
}

// planSystemUsers adds the generated users to the system account, wherever the extra configuration has put the
// accounts. If there is no other account and no authorization, nats-server keeps admitting clients without credentials.
func (p *plan) planSystemUsers(users SystemUsers, secret object) {
	p.noSystemUser = WhyNoSystemUser(p.cluster.Spec)
	if p.noSystemUser != "" || p.cluster.Spec.Auth != nil {
		return
	}
	if setting := conflictingSetting(p.sections, secret); setting != "" {
		advice := "use spec.staticAuth instead"
		if setting == pathHandshakeFirst {
			advice = "set it to auto"
		} else if strings.HasPrefix(setting, "tls.") {
			advice = "remove it. For client certificates, use spec.tls.clientAuth"
		}
		p.noSystemUser = "the controller cannot add one beside " + setting + " in spec.extraConfig, so " + advice
		return
	}

	p.generatesUsers = true
	if users.Controller == "" {
		return
	}

	p.systemUser = users.Controller
	if p.cluster.Spec.StaticAuth != nil {
		return // they are in the file of package accounts
	}

	file := p.sections
	if secret["accounts"] != nil {
		file = secret
		p.hasSecretPresets = true
		p.systemUser += " " + users.Balancer // any change of that file restarts the servers
	}

	p.onlyGenerated = file["accounts"] == nil && len(lookUp([]any{p.sections, secret}, "authorization")) == 0
	accounts := child(file, "accounts")
	account := child(accounts, DefaultSystemAccount)
	existing, _ := account["users"].([]any)
	account["users"] = append(existing, users.Entries()...)
}

// child returns the object under key, which it creates if necessary.
func child(parent object, key string) object {
	if _, ok := parent[key].(object); !ok {
		parent[key] = object{}
	}
	return parent[key].(object)
}

// conflictingPaths are the settings that conflict with a generated user unless they are false.
var conflictingPaths = strings.Fields(`authorization.token authorization.user authorization.username
	authorization.auth_callout authorization.auth_hook authorization.proxy_required
	websocket.authorization mqtt.authorization websocket.authentication mqtt.authentication
	tls.verify tls.verify_and_map`)

// conflictingSetting names a setting of the extra configuration with which a server would reject a further user, lock
// it out, or stop admitting other clients. It returns "" if there is none.
func conflictingSetting(inline, secret object) string {
	for _, path := range conflictingPaths {
		values := lookUp([]any{inline, secret}, strings.Split(path, ".")...)
		if slices.ContainsFunc(values, func(v any) bool { return v != false }) {
			return path
		}
	}

	if requiresHandshakeFirst(inline) {
		return pathHandshakeFirst
	}

	all := maps.Clone(inline)
	maps.Copy(all, secret)
	accounts, isMap := all["accounts"].(object)
	system, _ := accounts[DefaultSystemAccount].(object)
	notAMap := all["accounts"] != nil && !isMap
	usersNotLowerCase := len(lookUp([]any{system}, "users")) > 0 && system["users"] == nil
	switch {
	case notAMap || usersNotLowerCase:
		return "this form of accounts"
	case all["accounts"] == nil && all["authorization"] == nil:
		return ""
	}

	blocks := append(slices.Collect(maps.Values(accounts)), all["authorization"])
	for _, users := range lookUp(blocks, "users") {
		if list, _ := users.([]any); len(list) > 0 {
			return ""
		}
	}
	return "accounts or authorization without users"
}

// lookUp returns the values at path in the objects among from. Like nats-server, it ignores the case of keys.
func lookUp(from []any, path ...string) []any {
	if len(path) == 0 {
		return from
	}

	var found []any
	for _, value := range from {
		section, _ := value.(object)
		for key, inner := range section {
			if strings.EqualFold(key, path[0]) {
				found = append(found, inner)
			}
		}
	}
	return lookUp(found, path[1:]...)
}

// presetPermissions matches the permissions of a generated user in an encoded configuration.
var presetPermissions = regexp.MustCompile(
	`"publish": \[[^\]]*\],\s*"subscribe": \[\s*"_INBOX\.(cluster|jetstream)-controller\.>"\s*\]`)

// withoutPresets returns the configuration without the permissions of the generated users. An upgrade of the operator
// can change those, and must restart no server. They are part of the revision instead, which a reload applies.
func withoutPresets(file []byte) []byte { return presetPermissions.ReplaceAll(file, nil) }
