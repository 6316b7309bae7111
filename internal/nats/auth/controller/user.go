package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// A userRun is one reconcile of a NatsUser.
type userRun struct {
	*reconciler
	report
	user      *v1beta1.NatsUser
	next      *v1beta1.NatsUserStatus
	accountID objectID
}

// A userAccount is an account together with its JWT.
type userAccount struct {
	accountView
	// claims is nil if the account is not signed.
	claims *jwt.AccountClaims
	// inEffect is the result of isInEffect for that JWT.
	inEffect bool
}

func (r *reconciler) reconcileUser(ctx context.Context, user *v1beta1.NatsUser) (reconcile.Result, error) {
	u := &userRun{
		reconciler: r, report: newReport(user.Status.Conditions), user: user, next: user.Status.DeepCopy(),
		accountID: accountTarget(user, user.Spec.AccountRef),
	}
	if isDeleting(user) {
		if err := u.finalize(ctx); err != nil {
			return r.finish(ctx, &u.report, err, u.write)
		}
		return reconcile.Result{}, nil
	}
	if user.Spec.PublicKey != "" {
		defer lock(r.claiming, user.Spec.PublicKey)()
	}
	err := cmp.Or(u.sync(ctx), u.pruneReplacedKeys(ctx))
	// A conflict on the Secret would otherwise end the reconcile without the journal.
	if (apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)) &&
		!slices.Equal(u.next.ReplacedKeys, user.Status.ReplacedKeys) {
		err = cmp.Or(u.write(ctx), err)
	}
	return r.finish(ctx, &u.report, err, u.write)
}

func (u *userRun) write(ctx context.Context) error {
	return writeStatus(ctx, u.reconciler, u.user, &u.report, &u.user.Status, u.next.DeepCopy(),
		func(s *v1beta1.NatsUserStatus) (*[]metav1.Condition, *int64) {
			return &s.Conditions, &s.ObservedGeneration
		})
}

func (u *userRun) sync(ctx context.Context) error {
	object := emptyAccount(u.accountID.kind)
	err := u.resolve(ctx, u.user, u.accountID, object)
	u.setReferences(err)
	if isDenied(err) {
		return cmp.Or(u.withdraw(ctx, err), err)
	}
	creds, unusable := u.revokeOutdated(ctx)
	if err != nil {
		return err
	}
	if err := u.authorize(ctx, u.client, object, viewAccount(object).operatorID()); isDenied(err) {
		return blocked.Errorf(v1beta1.ReasonAccountNotAdmitted, "%s is not admitted. %v", u.accountID, err)
	} else if err != nil {
		return err
	}
	account, err := u.loadAccount(ctx, object)
	if err != nil {
		return err
	}
	if account.claims == nil {
		return notSigned(u.accountID)
	}
	if account.lacksSystemConnection() {
		found := findCondition(account.status.Conditions, v1beta1.ConditionDistributed)
		u.set(found.Type, found.Status, found.Reason, found.Message)
	} else {
		u.remove(v1beta1.ConditionDistributed)
	}
	if unusable != nil {
		return unusable
	}
	return u.issue(ctx, account, creds)
}

// revokeOutdated journals the recorded key if the spec or the Secret no longer matches it, whether or not a replacement
// can be issued. It returns the user's current credentials, or the reason why its Secret is unusable.
func (u *userRun) revokeOutdated(ctx context.Context) (credentials, error) {
	if key, cause := revocation.Outdated(u.user.Spec, *u.next, time.Now()); cause != "" {
		if err := u.discard(ctx, key, cause); err != nil {
			return credentials{}, err
		}
	}
	if key := u.user.Spec.PublicKey; key != "" {
		token := revocation.IssuedJWT(*u.next)
		return credentials{key: keys.Key{Public: key}, token: token, header: claims.Header(token)}, nil
	}
	creds, err := u.readCredentials(ctx)
	if blocked.Ignore(err) == nil && u.next.PublicKey != "" && u.next.PublicKey != creds.key.Public {
		err = cmp.Or(u.discard(ctx, revocation.Recorded(*u.next, time.Now()), discard.CauseSecret), err)
	}
	return creds, err
}

// discard moves a key from the status to the journal.
func (u *userRun) discard(ctx context.Context, key v1beta1.RevokedKey, cause string) error {
	if err := u.revoke(ctx, key.PublicKey, key.At.Time); err != nil {
		return err
	}
	u.clearKey()
	u.events.Discard(u.user, nil, cause, discard.UserKey(key.PublicKey))
	return nil
}

func (u *userRun) loadAccount(ctx context.Context, object client.Object) (userAccount, error) {
	view := viewAccount(object)
	var operator v1beta1.NatsOperator
	if view.isSystem {
		if err := u.client.Get(ctx, view.operatorID().ObjectKey, &operator); client.IgnoreNotFound(err) != nil {
			return userAccount{}, err
		}
	}
	token := view.token(&operator)
	return userAccount{view, claims.DecodeAccount(token, view.status.PublicKey), view.isInEffect(token)}, nil
}

// issue signs the user. The finalizer is added before any credentials exist.
func (u *userRun) issue(ctx context.Context, account userAccount, creds credentials) (err error) {
	if u.user.Spec.PublicKey == "" {
		if creds.key, err = u.selectKey(ctx, account, creds); err != nil {
			return err
		}
	}
	if err := u.checkKey(ctx, creds.key.Public); err != nil {
		return err
	}
	token, issuer, err := u.sign(ctx, account, creds)
	if err != nil {
		return err
	}
	if err := u.setFinalizer(ctx, u.user, v1beta1.FinalizerRevoke, true); err != nil {
		return err
	}
	isNew := u.user.Status.PublicKey == ""
	if err := u.storeCredentials(ctx, creds, token); err != nil {
		return err
	}
	if token != creds.token && isNew {
		log.FromContext(ctx).Info("Signed the user JWT", "publicKey", creds.key.Public, "issuer", issuer)
	} else if token != creds.token {
		u.events.Action(u.user, nil, "JWTReissued", "Sign", "Issued a new JWT for the key "+creds.key.Public+".")
	}
	u.set(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonSigned, "The user is signed.")
	return nil
}

// selectKey returns the key in the Secret, or a new one if there is none or it was revoked by name. It first journals a
// key whose JWT allows more than the spec, which the status does not show after a crash.
func (u *userRun) selectKey(ctx context.Context, account userAccount, creds credentials) (keys.Key, error) {
	key := creds.key.Public
	_, revoked := account.claims.Revocations[key]
	if key == "" || revoked ||
		slices.ContainsFunc(u.next.ReplacedKeys, func(r v1beta1.RevokedKey) bool { return r.PublicKey == key }) {
		// The revocation may be older than the last JWT.
		if !u.isRevoked(account, key, claims.Header(u.next.IssuedJWT).IssuedAt) {
			if err := u.revoke(ctx, u.next.PublicKey, revocation.Recorded(*u.next, time.Now()).At.Time); err != nil {
				return keys.Key{}, err
			}
		}
		return keys.Generate(nkeys.PrefixByteUser)
	}
	if creds.token == u.next.IssuedJWT && creds.token != "" || !revocation.Narrowed(u.user.Spec, key, creds.token) {
		return creds.key, nil
	}
	at := metav1.Unix(max(time.Now().Unix(), creds.issuedAt(account.status.SigningKeys)), 0)
	if err := u.discard(ctx, v1beta1.RevokedKey{PublicKey: key, At: at}, revocation.CauseNarrowed); err != nil {
		return keys.Key{}, err
	}
	return keys.Generate(nkeys.PrefixByteUser)
}

// isRevoked reports whether a JWT for key that was issued at the given Unix time is, or is about to be, revoked.
func (u *userRun) isRevoked(account userAccount, key string, issued int64) bool {
	return account.claims.Revocations.IsRevoked(key, time.Unix(issued, 0)) ||
		slices.ContainsFunc(u.next.ReplacedKeys, func(replaced v1beta1.RevokedKey) bool {
			return replaced.PublicKey == key && replaced.At.Unix() >= issued
		})
}

func (u *userRun) sign(ctx context.Context, account userAccount, creds credentials) (token, issuer string, err error) {
	wanted, err := claims.User(u.user.Name, creds.key.Public, account.claims.Subject, u.user.Spec)
	if err != nil {
		return "", "", err
	}
	signers, err := u.listedSigners(ctx, account.owner(), account.claims.SigningKeys.Keys())
	if err != nil {
		return "", "", err
	}
	if u.isRevoked(account, creds.key.Public, time.Now().Unix()) {
		u.deadline = time.Now().Add(time.Second)
		return "", "", blocked.Errorf(v1beta1.ReasonPending,
			"A JWT issued now would be revoked. Signing resumes after the time in the account's status.revocations.")
	}
	if u.isRevoked(account, creds.key.Public, creds.header.IssuedAt) {
		creds.token = ""
	}
	var accepted []string
	if account.inEffect {
		accepted = signers.Public()
	}
	signer := signers.Choose(creds.header.Issuer, accepted)
	u.waiting = u.waiting || signer.Retiring
	token, err = claims.Sign(wanted, signer, creds.token)
	return token, signer.Public, err
}

// checkKey returns a blocked.Error if another user of the account has key. It then also drops this user's record of
// the key, so that deleting this user does not revoke it.
func (u *userRun) checkKey(ctx context.Context, key string) error {
	options := []client.ListOption{withKey(key)}
	if u.user.Spec.PublicKey == "" { // generated keys do not race, so do not wait for the writes of other users
		options = append(options, client.DisableReadYourWritesConsistency)
	}
	var holders v1beta1.NatsUserList
	if err := u.client.List(ctx, &holders, options...); err != nil {
		return fmt.Errorf("listing NatsUsers: %w", err)
	}
	recorded := u.next.PublicKey == key
	for i := range holders.Items {
		holder := &holders.Items[i]
		if accountTarget(holder, holder.Spec.AccountRef) == u.accountID && outranks(holder, u.user, recorded) {
			if recorded {
				u.clearKey()
			}
			return keyInUse(key, idOf(holder))
		}
	}
	return nil
}

func (u *userRun) clearKey() { u.recordKey("", "") }

func (u *userRun) recordKey(key, token string) {
	u.next.PublicKey, u.next.Issuer, u.next.JWT, u.next.IssuedJWT = key, claims.Header(token).Issuer, "", token
	if u.user.Spec.PublicKey != "" {
		u.next.JWT, u.next.IssuedJWT = token, ""
	}
}
