package claims

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/jsaccess"
)

// presetSubjects lists the subjects that each preset can publish to. Removing one revokes the preset's users.
var presetSubjects = map[v1beta1.UserPreset][]string{
	v1beta1.PresetClusterController: {
		"$SYS.REQ.SERVER.PING.JSZ", "$SYS.REQ.SERVER.PING.GATEWAYZ",
		"$SYS.REQ.SERVER.PING.LEAFZ", "$SYS.REQ.SERVER.PING.HEALTHZ", "$SYS.REQ.SERVER.PING.ACCOUNTZ",
		"$SYS.REQ.SERVER.*.VARZ", "$SYS.REQ.SERVER.*.RELOAD",
		"$JS.API.SERVER.EVACUATE", "$JS.API.SERVER.REMOVE", "$JS.API.META.LEADER.STEPDOWN", "$JS.API.META.RESCUE",
		"$JS.API.STREAM.NAMES", "$JS.API.STREAM.LIST", "$JS.API.CONSUMER.NAMES.*", "$JS.API.CONSUMER.LIST.*",
		"$SYS.REQ.CLAIMS.LIST",
		"acc.*." + streamStepdown, "acc.*." + consumerStepdown,
	},
	v1beta1.PresetAuthController: {
		"$SYS.REQ.CLAIMS.UPDATE", "$SYS.REQ.CLAIMS.DELETE", "$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP",
		"$SYS.REQ.SERVER.PING.STATSZ", "$SYS.REQ.SERVER.PING.CONNZ", "$SYS.REQ.SERVER.PING.JSZ", "$SYS.REQ.SERVER.*.KICK",
	},
	v1beta1.PresetJetStreamController: {
		"$SYS.REQ.SERVER.PING.STATSZ", "$SYS.REQ.SERVER.PING.JSZ", "$SYS.REQ.SERVER.*.JSZ",
		"$SYS.REQ.SERVER.PING.HEALTHZ", "$SYS.REQ.SERVER.PING.ACCOUNTZ",
		"$JS.API.ACCOUNT.STREAM.MOVE.*.*", "$JS.API.ACCOUNT.STREAM.CANCEL_MOVE.*.*",
		"acc.*." + streamStepdown, "acc.*." + consumerStepdown,
	},
	v1beta1.PresetReadonly: {
		"$JS.API.INFO", "$JS.API.STREAM.NAMES", "$JS.API.STREAM.LIST", "$JS.API.STREAM.INFO.*",
		"$JS.API.CONSUMER.NAMES.*", "$JS.API.CONSUMER.LIST.*", "$JS.API.CONSUMER.INFO.*.*",
	},
}

// Subjects returns the subjects that a preset can publish and subscribe to.
func Subjects(preset v1beta1.UserPreset) (publish []string, subscribe string) {
	return presetSubjects[preset], inbox(preset) + ".>"
}

// inbox returns the reply prefix that a client with the preset must use.
func inbox(preset v1beta1.UserPreset) string { return "_INBOX." + string(preset) }

// User returns the validated claims of a user of the given account. If only the subjects are invalid, it returns the
// claims together with the error.
func User(name, publicKey, account string, spec v1beta1.NatsUserSpec) (*jwt.UserClaims, error) {
	if !nkeys.IsValidPublicUserKey(publicKey) {
		return nil, resource.Stalled(v1beta1.ReasonInvalidKeys, "spec.publicKey is not a valid user key.").
			With(wait.EditSpec("Correct the spec"))
	}

	claims := jwt.NewUserClaims(publicKey)
	claims.Name = name
	claims.IssuerAccount = account
	subjects, known := presetSubjects[spec.Preset]

	var errAccess error
	switch {
	case known:
		claims.Pub.Allow.Add(subjects...)
		claims.Sub.Allow.Add(inbox(spec.Preset) + ".>")
	case spec.Preset == v1beta1.PresetLeafnode:
		claims.AllowedConnectionTypes.Add(jwt.ConnectionTypeLeafnode, jwt.ConnectionTypeLeafnodeWS)
	case spec.Preset != "":
		return nil, resource.Stalled(v1beta1.ReasonInvalidJWT, "Preset %s is unknown.", spec.Preset).
			With(wait.Do("Upgrade the controller"))
	default:
		errAccess = setAccess(claims, spec.Permissions, spec.ConnectionTypes)
	}

	claims.BearerToken = spec.IsBearer()
	if spec.Role != "" {
		claims.SetScoped(true)
		claims.Name = strings.ReplaceAll(name, ".", "_") // in a role's subject, a dot would shift the tokens after it
		claims.Tags.Add(roleTag + string(spec.Role))
	}

	ttl, err := time.ParseDuration(cmp.Or(spec.JWTTTL, "0s"))
	if err != nil {
		return claims, resource.Stalled(v1beta1.ReasonInvalidJWT, "spec.jwtTTL is invalid: %v.", err).
			With(wait.EditSpec("Correct the spec"))
	}
	if ttl > 0 {
		claims.Tags.Add(fmt.Sprint(lifetimeTag, int64(ttl/time.Second)))
	}

	if errAccess != nil {
		return claims, resource.Stalled(v1beta1.ReasonInvalidJWT, "spec.%v.", errAccess).
			With(wait.EditSpec("Correct the spec"))
	}
	if Size(claims) > maxUserSize {
		return claims, resource.Stalled(v1beta1.ReasonInvalidJWT, "The JWT would be too large for a login.").
			With(wait.EditSpec("Remove permissions"))
	}
	return claims, Validate(claims)
}

// SetNamespace lets the subjects of a user's role refer to its namespace.
func SetNamespace(user *jwt.UserClaims, namespace string) {
	if lists.AfterPrefix(user.Tags, roleTag) != "" {
		user.Tags.Add(namespaceTag + namespace)
	}
}

// setAccess sets the subjects and protocols of a user. After an error, the user can use no subject.
func setAccess(user *jwt.UserClaims, spec *v1beta1.Permissions, connectionTypes []v1beta1.ConnectionType) error {
	for _, connectionType := range connectionTypes {
		user.AllowedConnectionTypes.Add(string(connectionType))
	}
	if spec == nil {
		return nil
	}

	listed := jwt.Permissions{Pub: permission(spec.Publish), Sub: permission(spec.Subscribe)}
	var err error
	user.Permissions, err = jsaccess.Extend(listed, spec.JetStream)
	return err
}

func permission(spec *v1beta1.SubjectPermission) jwt.Permission {
	if spec == nil {
		return jwt.Permission{}
	}
	return jwt.Permission{Allow: spec.Allow, Deny: spec.Deny}
}
