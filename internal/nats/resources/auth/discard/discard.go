// Package discard describes the credentials and claims that an edit of an auth resource discards. The controller
// reports them in events, and Preview predicts them for the kubectl plugin.
package discard

import (
	"cmp"
	"context"
	"reflect"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// The causes of a loss.
const (
	CauseSigningKeys = "the signing key is no longer listed"
	CauseTakeover    = "spec.takeover.droppedClaims is Accept"
	CauseSecret      = "the Secret in spec.credentials does not contain the key"
	CauseExpired     = "its JWT expired before it was renewed"
	CauseRoles       = "the role is no longer listed"
	CauseBinding     = "spec.roleBindings does not allow the user's role"
	CauseRecreated   = "the user was created again with other permissions"
)

// UserKey returns the loss of the credentials that were issued for a user key.
func UserKey(key string) loss.Loss { return loss.Loss{loss.Unknown("user key", key, "credential")} }

// SigningKeys returns the loss of the JWTs whose signing key is in before and not in after. They cannot be counted,
// because clients keep copies and anyone with the seed can issue more.
func SigningKeys(before, after []string) loss.Loss {
	return lists.Map(sets.List(sets.New(before...).Delete(after...)), func(key string) loss.Item {
		return loss.Unknown("signing key", key, "JWT")
	})
}

// Roles returns the loss of the JWTs of the users that have one of the roles.
func Roles(names []v1beta1.RoleName) loss.Loss {
	return lists.Map(names, func(name v1beta1.RoleName) loss.Item { return loss.Unknown("role", string(name), "JWT") })
}

// Claims returns the loss of the claims that an adoption drops.
func Claims(paths []string) loss.Loss {
	return lists.Map(paths, func(path string) loss.Item { return loss.Whole("claim", path) })
}

// Preview predicts what the controller would discard for an edited object, which includes its live status.
func Preview(ctx context.Context, reader client.Reader, object client.Object) (preview.Steps, error) {
	live, _ := reflect.TypeAssert[client.Object](reflect.New(reflect.TypeOf(object).Elem()))
	if err := reader.Get(ctx, client.ObjectKeyFromObject(object), live); err != nil {
		return previewNew(ctx, reader, object, err)
	}

	var steps preview.Steps
	var listed []string
	account := func(spec v1beta1.AccountSpec, status v1beta1.AccountStatus) {
		listed = status.SigningKeys
		if spec.Takeover.DroppedClaims == v1beta1.DroppedClaimsAccept {
			steps.Discard(CauseTakeover, Claims(status.DroppedClaims))
		}
	}

	switch o := object.(type) {
	case *v1beta1.NatsUser:
		before, _ := live.(*v1beta1.NatsUser)
		return previewUser(before, o), nil
	case *v1beta1.NatsAccount:
		var err error
		steps, err = previewRoles(ctx, reader, refs.View(live), refs.View(o))
		if err != nil {
			return nil, err
		}
		steps.Note(preview.Update, describeCallout(refs.View(live).Spec.AuthCallout, o.Spec.AuthCallout))
		account(o.Spec.AccountSpec, o.Status.AccountStatus)
	case *v1beta1.NatsSystemAccount:
		account(o.Spec.AccountSpec, o.Status.AccountStatus)
	case *v1beta1.NatsOperator:
		if signed, err := jwt.DecodeOperatorClaims(strings.TrimSpace(o.Spec.JWT)); err == nil {
			steps.Discard(CauseSigningKeys, SigningKeys(o.Status.SigningKeys, signed.SigningKeys))
			return steps, nil
		}
		listed = o.Status.SigningKeys
	}

	if len(listed) == 0 || !editsSigningKeys(live, object) {
		return steps, nil
	}

	// A Secret that does not exist yet is assumed to get a new key.
	signers, err := keys.NewStore(reader, nil).Signers(ctx, keys.OwnerOf(object))
	if err == nil {
		steps.Discard(CauseSigningKeys, SigningKeys(listed, signers.Public()))
	}
	return steps, err
}

// previewNew predicts the revocation of a key that an earlier incarnation of a user left. unread is the error of
// reading the object.
func previewNew(
	ctx context.Context, reader client.Reader, object client.Object, unread error,
) (preview.Steps, error) {
	var steps preview.Steps
	user, isUser := object.(*v1beta1.NatsUser)
	if !isUser || !apierrors.IsNotFound(unread) {
		return nil, client.IgnoreNotFound(unread)
	}

	secrets := keys.NewStore(reader, nil)
	account := refs.NamedAccount(refs.AccountTarget(user, user.Spec.AccountRef))
	stored, err := record.NewStore(secrets, nil).Load(ctx, account)
	if apierrors.IsForbidden(err) { // a tenant cannot read the account's namespace
		return nil, nil
	}

	for _, key := range stored.KeysOf(record.UserOwner(user)) {
		creds, _ := secrets.ReadCredentials(ctx, "", user) // it returns the content for any owner ID
		switch {
		case user.Spec.PublicKey != "" && user.Spec.PublicKey != key:
			steps.Discard("spec.publicKey changed", UserKey(key))
		case creds.Token != "" && revocation.Narrowed(user.Spec, creds.Key.Public, creds.Token):
			steps.Discard(revocation.CauseNarrowed, UserKey(key))
		case stored.Keys[key].Access != record.Access(user.Spec) && !record.MayKeep(user.Spec, key, creds):
			steps.Discard(CauseRecreated, UserKey(key))
		}
	}
	return steps, err
}

// previewRoles predicts the loss of removed roles, and of the users that a changed role binding no longer admits.
func previewRoles(ctx context.Context, reader client.Reader, live, edited refs.Account) (preview.Steps, error) {
	var steps preview.Steps
	removed := sets.New[v1beta1.RoleName]()
	for _, role := range live.Spec.Roles {
		removed.Insert(role.Name)
	}

	for _, role := range edited.Spec.Roles {
		removed.Delete(role.Name)
	}

	steps.Discard(CauseRoles, Roles(sets.List(removed)))
	if reflect.DeepEqual(live.Spec.RoleBindings, edited.Spec.RoleBindings) {
		return steps, nil
	}

	for _, binding := range edited.Spec.RoleBindings {
		var users v1beta1.NatsUserList
		if err := reader.List(ctx, &users, client.InNamespace(binding.Namespace)); err != nil {
			return nil, err
		}

		for i := range users.Items {
			user := &users.Items[i]
			ofAccount := refs.AccountTarget(user, user.Spec.AccountRef) == edited.ID()
			if ofAccount && user.Status.PublicKey != "" && !edited.AllowsRoleOf(user) {
				steps.Discard(CauseBinding, UserKey(user.Status.PublicKey))
			}
		}
	}
	return steps, nil
}

// describeCallout returns how an edit changes who can log in, or "".
func describeCallout(live, edited v1beta1.AuthCallout) string {
	switch {
	case reflect.DeepEqual(live.Users, edited.Users):
		return ""
	case len(edited.Users) == 0:
		return "the account's users log in without the callout service"
	}
	return "users that spec.authCallout.users does not list log in only if the callout service admits them"
}

func editsSigningKeys(live, edited client.Object) bool {
	before, after := keys.OwnerOf(live), keys.OwnerOf(edited)
	return live.GetGeneration() != edited.GetGeneration() &&
		(after.Role == keys.Operator || !reflect.DeepEqual(before.Keys.Signing, after.Keys.Signing))
}

func previewUser(live, edited *v1beta1.NatsUser) (steps preview.Steps) {
	status := edited.Status
	_, cause := revocation.Outdated(edited.Spec, status, time.Now())
	if status.SecretRef.Name != "" && keys.CredentialsOf(live) != keys.CredentialsOf(edited) &&
		edited.Spec.PublicKey == "" {
		cause = cmp.Or(cause, CauseSecret)
	}
	if cause != "" && status.PublicKey != "" {
		steps.Discard(cause, UserKey(status.PublicKey))
	}
	return steps
}
