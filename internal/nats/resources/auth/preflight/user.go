package preflight

import (
	"cmp"
	"context"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/tenancy"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/user"
)

// previewUser returns the refusal of a user, or what its applications notice. isRevoked is true if its key is replaced.
func (c Checker) previewUser(ctx context.Context, object *v1beta1.NatsUser, isRevoked bool) preview.Steps {
	id := refs.AccountTarget(object, object.Spec.AccountRef)
	account := refs.EmptyAccount(id.Kind)
	parent := refs.Resolve(ctx, c.Planned, object, id, account)
	var err error
	if parent == nil {
		err = c.checkUser(ctx, object, refs.View(account), isRevoked)
	}

	steps := verdictOf(err, parent)
	isEdited := object.Status.PublicKey != "" && object.Generation != object.Status.ObservedGeneration
	switch {
	case steps.Has(preview.Blocked) || !isEdited:
	case isRevoked:
		steps.Note(preview.Caution, "The servers disconnect the applications of a revoked user. They can connect again "+
			"once they have read the new credentials.")
	default:
		steps.Note(preview.Caution, "An edited user gets a new JWT. Its applications keep their old permissions until "+
			"they read the new credentials and reconnect.")
	}
	return steps
}

// checkUser follows the controller's sync of a user.
func (c Checker) checkUser(ctx context.Context, object *v1beta1.NatsUser, account refs.Account, isRevoked bool) error {
	denial := user.Denial(object, account, nil)
	if err := cmp.Or(denial, user.CheckRole(object, account)); err != nil {
		return err
	}

	status := object.Status
	if status.PublicKey != "" && object.Generation == status.ObservedGeneration {
		return nil
	}

	key := cmp.Or(object.Spec.PublicKey, throwaway(nkeys.PrefixByteUser).Public)
	issuer := cmp.Or(account.Status.PublicKey, throwaway(nkeys.PrefixByteAccount).Public)
	if _, err := claims.User(object.Name, key, issuer, object.Spec); err != nil {
		return err
	}
	if err := c.checkCredentials(ctx, object, account.ID()); err != nil {
		return err
	}

	if tenancy.Of(object) == "" || (status.PublicKey != "" && !isRevoked) {
		return nil
	}
	return c.admitUser(ctx, object, account, cmp.Or(claims.DecodeAccount(account.JWT, issuer), &jwt.AccountClaims{}))
}

// checkCredentials returns a problem if the user's Secret or supplied key belongs to something else.
func (c Checker) checkCredentials(ctx context.Context, object *v1beta1.NatsUser, account refs.ID) error {
	key := object.Spec.PublicKey
	if key == "" {
		err := keys.CheckTarget(object)
		if err == nil && keys.CredentialsOf(object).Name != object.Status.SecretRef.Name {
			_, err = keys.NewStore(c.Planned, nil).ReadCredentials(ctx, c.OwnerID, object)
		}
		return err
	}

	var holders v1beta1.NatsUserList
	err := c.Planned.List(ctx, &holders, refs.WithKey(key))
	for _, holder := range holders.Items {
		keepsKey := holder.Spec.PublicKey == key || holder.Status.JWT == ""
		if keepsKey && refs.AccountTarget(&holder, holder.Spec.AccountRef) == account {
			err = cmp.Or(err, refs.CheckHolder(key, &holder, object, object.Status.PublicKey == key))
		}
	}
	return err
}

func (c Checker) admitUser(
	ctx context.Context, object *v1beta1.NatsUser, account refs.Account, signed *jwt.AccountClaims,
) error {
	var users v1beta1.NatsUserList
	limits, err := tenancy.Limits(ctx, c.Planned, object, account.ID())
	listErr := c.Planned.List(ctx, &users, refs.To(account.ID()))
	if err := cmp.Or(err, listErr); err != nil {
		return err
	}

	now := time.Now()
	queueLast(object, now)
	for i := range users.Items {
		queueLast(&users.Items[i], now)
	}

	return tenancy.Usage{
		Users:       users.Items,
		Revocations: account.Status.Revocations,
		Capacity:    revocation.SafeCapacity(signed, revocation.MaxJWT),
	}.AdmitUser(object, limits)
}
