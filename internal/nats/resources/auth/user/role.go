package user

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// Denial returns why a user may have no credentials for an account, or nil. unresolved is the result of resolving its
// reference.
func Denial(user *v1beta1.NatsUser, account refs.Account, unresolved error) error {
	if refs.IsDenied(unresolved) {
		return unresolved
	}
	if account.AllowsRoleOf(user) {
		return nil
	}
	return resource.Waiting(v1beta1.ReasonRoleNotPermitted,
		"%s confines the users of this namespace to the roles in its spec.roleBindings.", account.ID()).
		With(wait.EditSpec("Set spec.role to one of them"))
}

// CheckRole returns a problem if the user has a role that the account does not list.
func CheckRole(user *v1beta1.NatsUser, account refs.Account) error {
	role := user.Spec.Role
	if role == "" || slices.ContainsFunc(account.Spec.Roles, func(spec v1beta1.Role) bool { return spec.Name == role }) {
		return nil
	}
	return resource.Waiting(v1beta1.ReasonRoleNotFound, "%s has no role %s.", account.ID(), role).
		With(wait.Do("Add it to spec.roles, or choose another"))
}

// chooseSigner returns the account's signing key for the JWT that replaces one signed by issuer, and the key that
// signs it. The two differ for a user with a role.
func (s *State) chooseSigner(signers keys.Signers, issuer string) (listed, signer keys.Key, err error) {
	var accepted []string
	if s.Account.IsInEffect() {
		accepted = signers.Public()
	}

	role := s.User.Spec.Role
	if role == "" {
		listed = signers.Choose(issuer, accepted)
		return listed, listed, nil
	}
	if i := slices.IndexFunc(signers, func(key keys.Key) bool { return key.ForRole(role).Public == issuer }); i >= 0 {
		issuer = signers[i].Public
	}

	listed = signers.Choose(issuer, accepted)
	signer = listed.ForRole(role)
	if err := CheckRole(s.User, s.Account); err != nil {
		return listed, signer, err
	}

	if s.Claims.SigningKeys[signer.Public] == nil {
		return listed, signer, resource.Waiting(v1beta1.ReasonPending,
			"Role %s is not in the JWT of %s yet.", role, s.Account.ID()).With(s.Account.ID().Inspect(v1beta1.ConditionReady))
	}
	return listed, signer, nil
}

// isProven reports whether the JWT in the Secret shows which role and lifetime its key had. A tenant can write the
// Secret, and could otherwise pass off a key that has an unrestricted JWT.
func (s *State) isProven(creds keys.Credentials) bool {
	spec := s.User.Spec
	unrestricted := spec.Role == "" && spec.JWTTTL == ""
	return unrestricted || s.User.Status.PublicKey == creds.Key.Public || s.isGenuine(creds)
}
