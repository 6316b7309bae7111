package controller

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/tenancy"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/user"
)

// A userRun is one reconcile of a NatsUser.
type userRun struct {
	*shared
	*resource.Session
	user.State
	accountID refs.ID
}

func (r *shared) startUser(s *resource.Session, object *v1beta1.NatsUser) resource.Handler {
	u := &userRun{shared: r, Session: s, accountID: refs.AccountTarget(object, object.Spec.AccountRef)}
	run := func(step func(context.Context) error) func(context.Context) error {
		return func(ctx context.Context) error {
			u.State = user.State{
				User:      object,
				Now:       s.Clock.Now(),
				IsTaken:   func(key string) bool { return resource.ReasonOf(u.checkKey(ctx, key)) != "" },
				Discarded: func(key, cause string) { s.Events.Discard(object, nil, cause, discard.UserKey(key)) },
			}
			journal := slices.Clone(object.Status.ReplacedKeys)
			err := step(ctx)
			// The loop writes nothing after a conflict, which a tenant can cause by updating the Secret.
			if resource.IgnoreProblem(err) != nil && !slices.Equal(journal, object.Status.ReplacedKeys) {
				saveErr := s.SaveStatus(ctx)
				return cmp.Or(saveErr, err)
			}
			return err
		}
	}

	syncAndPrune := func(ctx context.Context) error {
		syncErr := u.sync(ctx)
		pruneErr := u.pruneJournal(ctx)
		return cmp.Or(syncErr, pruneErr)
	}

	h := resource.Handler{Finalize: run(u.finalize), Sync: run(syncAndPrune)}
	h.Report = func(*resource.Problem) {
		expires, lifetime := user.Validity(object)
		r.expiry.setUser(refs.Of(object), expires, lifetime)
	}
	if key := object.Spec.PublicKey; key != "" && !isDeleting(object) {
		h.Done = r.claiming.lock(u.accountID.String() + " " + key) // until the status records the key
	}
	return h
}

// sync first revokes the access that has ended, and then signs the user if its account allows that.
func (u *userRun) sync(ctx context.Context) error {
	object := refs.EmptyAccount(u.accountID.Kind)
	err := refs.Resolve(ctx, u.Client, u.User, u.accountID, object)
	setReferences(u.Session, err)
	if denial := user.Denial(u.User, refs.View(object), err); denial != nil {
		withdrawErr := u.withdraw(ctx, denial)
		return cmp.Or(withdrawErr, denial)
	}

	creds, unusable := u.revokeOutdated(ctx)
	if err != nil {
		return err
	}

	err = refs.Authorize(ctx, u.Client, object, refs.View(object).Operator())
	if refs.IsDenied(err) {
		return resource.Waiting(v1beta1.ReasonAccountNotAdmitted, "%s is not admitted. %s", u.accountID,
			resource.WaitOf(err).Cause).With(resource.WaitOf(err).Remedies...)
	}

	accountErr := u.setAccount(ctx, object)
	if err := cmp.Or(err, accountErr); err != nil {
		return err
	}
	if err := u.CheckAccount(); err != nil {
		return u.unlessAccountIsQueued(err)
	}

	if creds.Key.Public == "" && u.IsReturning() {
		creds, unusable = u.readCredentials(ctx)
	}

	u.RemoveConditions(v1beta1.ConditionDistributed)
	if u.Account.LacksSystemConnection() {
		copyCondition(u.Session, v1beta1.ConditionDistributed, u.Account.Condition(v1beta1.ConditionDistributed))
	}
	if unusable != nil {
		return unusable
	}
	return u.issue(ctx, creds)
}

// revokeOutdated journals the recorded key if the spec or the Secret no longer matches it. It returns the user's
// current credentials, or the reason why its Secret is unusable.
func (u *userRun) revokeOutdated(ctx context.Context) (keys.Credentials, error) {
	u.RevokeOutdated()
	if key := u.User.Spec.PublicKey; key != "" {
		return keys.Credentials{Key: keys.Key{Public: key}, Token: revocation.IssuedJWT(u.User.Status)}, nil
	}
	if u.User.Status.SecretRef.Name == "" && !slices.Contains(u.User.Finalizers, v1beta1.FinalizerRevoke) {
		return keys.Credentials{}, nil // a new user. If its Secret exists, creating it fails and the retry reads it
	}
	return u.readCredentials(ctx)
}

// readCredentials reads the user's Secret, and journals the recorded key if the Secret lacks it. It reclaims a Secret
// that an earlier incarnation left.
func (u *userRun) readCredentials(ctx context.Context) (keys.Credentials, error) {
	creds, err := u.keys.ReadCredentials(ctx, u.OwnerID, u.User)
	if resource.IgnoreProblem(err) == nil {
		u.RevokeUnless(creds.Key.Public)
	}
	if err != nil {
		return creds, err
	}
	reclaimed, err := creds.Reclaim(ctx, u.applier, u.User)
	if reclaimed {
		u.Emit("Reclaimed", "Reclaimed Secret %s.", keys.CredentialsOf(u.User).Name)
	}
	return creds, err
}

// setAccount stores the account, its claims and its record in the state.
func (u *userRun) setAccount(ctx context.Context, object client.Object) (err error) {
	u.Account = refs.View(object)
	if u.Account.IsSystem {
		var operator v1beta1.NatsOperator
		err = client.IgnoreNotFound(u.Client.Get(ctx, u.Account.Operator().ObjectKey, &operator))
		u.Account = u.Account.In(&operator)
	}
	u.Claims = claims.DecodeAccount(u.Account.JWT, u.Account.Status.PublicKey)
	if err == nil {
		u.Issued, err = u.histories.issued(ctx, u.Account)
	}
	return err
}

// selectKey returns creds with the key to sign for, unless another user has it.
func (u *userRun) selectKey(
	ctx context.Context, creds keys.Credentials, signers keys.Signers,
) (keys.Credentials, error) {
	wrongAccount := u.CheckRestored(creds)
	notAdmitted := u.admit(ctx, creds.Key.Public)
	if err := cmp.Or(wrongAccount, notAdmitted); err != nil {
		return creds, err
	}

	u.RevokeChanged(creds)
	if u.User.Spec.PublicKey == "" {
		if kept := u.KeepOrRevokeKey(creds); !kept {
			var err error
			creds.Key, err = u.NextKey(signers)
			if err != nil {
				return creds, err
			}
		}
	}

	err := u.checkKey(ctx, creds.Key.Public)
	if resource.ReasonOf(err) != "" && u.User.Status.PublicKey == creds.Key.Public {
		u.ClearKey() // deleting this user must not revoke the key
	}

	notAdmitted = u.admit(ctx, creds.Key.Public)
	return creds, cmp.Or(err, notAdmitted)
}

// admit returns a problem if the key is new to the account, and the user's namespace has no room for another.
func (u *userRun) admit(ctx context.Context, key string) error {
	if tenancy.Of(u.User) == "" || key == "" || key == u.User.Status.PublicKey || u.Issued.IsOf(key, u.User) {
		return nil
	}

	var users v1beta1.NatsUserList
	limits, err := tenancy.Limits(ctx, u.Client, u.User, u.accountID)
	listErr := u.Client.List(ctx, &users, refs.To(u.accountID), client.UnsafeDisableDeepCopy)
	if err := cmp.Or(err, listErr); err != nil {
		return err
	}

	return tenancy.Usage{
		Users:       users.Items,
		Revocations: u.Account.Status.Revocations,
		Recorded:    len(u.Issued.Keys),
		Capacity:    revocation.SafeCapacity(u.Claims, u.maxSize(ctx, u.Account.Operator())),
	}.AdmitUser(u.User, limits)
}

// issue signs the user. The finalizer is added before any credentials exist.
func (u *userRun) issue(ctx context.Context, creds keys.Credentials) error {
	signers, err := u.keys.Listed(ctx, u.Account.Object, claims.SigningKeys(u.Claims))
	if err != nil {
		return err
	}

	creds, err = u.selectKey(ctx, creds, signers)
	if err != nil {
		return err
	}

	key := creds.Key.Public
	status := &u.User.Status
	wanted, err := claims.User(u.User.Name, key, u.Claims.Subject, u.User.Spec)
	if err != nil {
		return err
	}

	token, signer, err := u.Sign(wanted, creds, signers)
	retryIf(u.Session, signer.Retiring)
	if err != nil {
		return err
	}

	changed := token != creds.Token
	isNew := status.PublicKey == "" && len(status.ReplacedKeys) == 0
	renewed := claims.IsRenewal(revocation.IssuedJWT(*status), token)
	creds.Token = token
	if err := u.store(ctx, creds, signer.Public, changed || creds.LacksBearerToken(u.User), renewed); err != nil {
		return err
	}

	if changed && (isNew || renewed) {
		log.FromContext(ctx).Info("Signed the user JWT", "publicKey", key, "issuer", signer.Public, "renewal", renewed)
	} else if changed {
		u.Events.Action(u.User, nil, "JWTReissued", "Sign", "Issued a new JWT for the key "+key+".")
	}
	if status.ExpiresAt != nil {
		u.RequeueAfter(claims.UserRenewalTime(claims.DecodeUser(token)).Sub(u.Clock.Now()))
	}

	u.SetCondition(v1beta1.ConditionReady, true, v1beta1.ReasonSigned, "The user is signed.")
	return nil
}

// store records the credentials in the status, writes the Secret if they changed, and deletes a Secret that the spec no
// longer names. renewed is true if the previous credentials stay valid, so that the user stays ready.
func (u *userRun) store(ctx context.Context, creds keys.Credentials, issuer string, changed, renewed bool) error {
	if err := u.AddFinalizer(ctx); err != nil {
		return err
	}

	name := keys.CredentialsOf(u.User).Name
	status := &u.User.Status
	changed = changed && name != ""
	// A tenant could copy the credentials, delete the Secret and make the status write fail. The dry run keeps a Secret
	// that cannot be written from costing a key and a revocation at each retry.
	if changed && u.User.Namespace != u.accountID.Namespace {
		if err := keys.WriteCredentials(ctx, client.NewDryRunClient(u.Client), u.OwnerID, u.User, creds); err != nil {
			return err
		}

		u.Record(creds.Key.Public, creds.Token, issuer)
		if !renewed {
			setUnknown(u.Session, v1beta1.ConditionReady, v1beta1.ReasonPending, "The Secret is being written.")
		}
		if err := u.SaveStatus(ctx); err != nil {
			return err
		}
	}

	if changed {
		if err := keys.WriteCredentials(ctx, u.Client, u.OwnerID, u.User, creds); err != nil {
			return err
		}
	}

	u.Record(creds.Key.Public, creds.Token, issuer)
	if status.SecretRef.Name != name {
		if err := u.keys.DeleteCredentials(ctx, u.OwnerID, u.User, status.SecretRef.Name); err != nil {
			return err
		}
	}

	status.SecretRef.Name = name
	return nil
}

// checkKey returns a problem if another user of the account has key.
func (u *userRun) checkKey(ctx context.Context, key string) error {
	options := []client.ListOption{refs.WithKey(key)}
	if u.User.Spec.PublicKey == "" { // generated keys do not race, so do not wait for the writes of other users
		options = append(options, client.DisableReadYourWritesConsistency)
	}

	var holders v1beta1.NatsUserList
	err := u.Client.List(ctx, &holders, options...)
	for i := range holders.Items {
		holder := &holders.Items[i]
		sameAccount := refs.AccountTarget(holder, holder.Spec.AccountRef) == u.accountID
		if sameAccount && record.MayName(u.Issued.Keys, key, holder) {
			err = cmp.Or(err, refs.CheckHolder(key, holder, u.User, u.User.Status.PublicKey == key))
		}
	}
	return cmp.Or(err, u.CheckRecorded(key))
}
