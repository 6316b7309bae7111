package claims

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// Roles are the permissions of an account's scoped signing keys, by name.
type Roles map[v1beta1.RoleName]jwt.UserPermissionLimits

// placeholder matches the templates that have a value for every NatsUser. Any other makes servers refuse the login.
var placeholder = regexp.MustCompile(`\{\{((account-)?(name|subject)\(\)|tag\(namespace\))\}\}`)

// buildRoles returns the validated roles of a spec.
func buildRoles(specs []v1beta1.Role) (Roles, error) {
	roles := Roles{}
	for _, spec := range specs {
		var user jwt.UserClaims
		user.NatsLimits = jwt.NewUserScope().Template.NatsLimits
		if err := setAccess(&user, spec.Permissions, spec.ConnectionTypes); err != nil {
			return nil, resource.Stalled(v1beta1.ReasonInvalidJWT, "In role %s, %v.", spec.Name, err).
				With(wait.EditSpec("Correct the spec"))
		}

		if err := checkRole(spec.Name, &user); err != nil {
			return nil, err
		}
		roles[spec.Name] = user.UserPermissionLimits
	}
	return roles, nil
}

// checkRole returns a problem unless servers can apply the user's permissions as those of a role.
func checkRole(name v1beta1.RoleName, user *jwt.UserClaims) error {
	for _, subject := range slices.Concat(user.Pub.Allow, user.Pub.Deny, user.Sub.Allow, user.Sub.Deny) {
		if !hasKnownTemplates(subject) {
			return resource.Stalled(v1beta1.ReasonInvalidJWT, "Role %s has an unknown template in %q.", name, subject).
				With(wait.EditSpec("Use name(), subject(), account-name(), account-subject() or tag(namespace)"))
		}
	}

	if slices.ContainsFunc([]jwt.StringList{user.Sub.Allow, user.Sub.Deny}, mixesTemplateAndQueue) {
		return resource.Stalled(v1beta1.ReasonInvalidJWT,
			"Role %s has a template and a queue group in one list, which servers cannot apply.", name).
			With(wait.EditSpec("Remove the templates or the queue groups from that list"))
	}
	return Validate(user)
}

func hasKnownTemplates(subject string) bool {
	return !strings.Contains(placeholder.ReplaceAllString(subject, "x"), "{{")
}

// mixesTemplateAndQueue reports whether servers would take a queue group for an invalid subject. They drop it from an
// allow list, and refuse the login if it is in a deny list.
func mixesTemplateAndQueue(subjects jwt.StringList) bool {
	return slices.ContainsFunc(subjects, placeholder.MatchString) &&
		slices.ContainsFunc(subjects, func(subject string) bool { return strings.Contains(subject, " ") })
}

// RolesOf returns the roles in an account JWT that the controller signed. account may be nil.
func RolesOf(account *jwt.AccountClaims) Roles {
	roles := Roles{}
	if account == nil || !IsManaged(account) {
		return roles
	}
	for _, scope := range account.SigningKeys {
		if role, ok := scope.(*jwt.UserScope); ok {
			roles[v1beta1.RoleName(role.Role)] = role.Template
		}
	}
	return roles
}

// signingKeys returns the signers, and a scoped key for each signer and role.
func (r Roles) signingKeys(signers keys.Signers) jwt.SigningKeys {
	all := jwt.SigningKeys{}
	for _, signer := range signers {
		all.Add(signer.Public)
		for name, template := range r {
			all.AddScopedSigner(&jwt.UserScope{
				Kind:     jwt.UserScopeType,
				Key:      signer.ForRole(name).Public,
				Role:     string(name),
				Template: template,
			})
		}
	}
	return all
}

// SigningKeys returns the sorted signing keys of an account, without the keys of its roles. Those are valid only as
// long as the key that they are derived from, so they need no record of their own.
func SigningKeys(account *jwt.AccountClaims) []string {
	listed := account.SigningKeys.Keys()
	managed := IsManaged(account)
	slices.Sort(listed)
	return slices.DeleteFunc(listed, func(key string) bool { return managed && account.SigningKeys[key] != nil })
}
