package sources

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	kitowner "github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

// annotationIssuedFor is KIND/NAMESPACE/NAME/UID on a temporary user. Unlike an owner reference, it crosses namespaces
// and survives a restore.
const annotationIssuedFor = "backup.holdfast.dev/issued-for"

// Manager names the backup controller in the labels and the managed fields of what it creates.
const Manager = "backup-controller"

var (
	// gateLogin waits for the user to choose a NatsConnection whose login a Job may get: none of a system account, and
	// none that would be copied to another namespace.
	gateLogin = wait.Gate{Name: "CredentialsShareable", Reason: v1alpha1.ReasonCredentialsNotShareable}
	// gateUser waits for the auth controller to issue the temporary NatsUser of a Job.
	gateUser = wait.Gate{Name: "TemporaryUser", Patience: wait.Brief, Reason: v1alpha1.ReasonJobPending}
)

// An Account is a NatsConnection that the owner may use.
type Account struct {
	// Name is that of the NatsConnection, and Select has the streams that a backup selects.
	Name   client.ObjectKey
	Select task.Selection
	// Err is why an account that Accounts returns cannot be used.
	Err error

	settings task.Connection
	// managed is the NatsAccount in which a temporary user can be created, or zero.
	managed authv1beta1.AccountReference
}

// Accounts returns the accounts that a schedule selects. A selector never selects a system account.
func (a Access) Accounts(ctx context.Context, sources []v1alpha1.NATSSource) ([]Account, error) {
	var accounts []Account
	for _, source := range sources {
		refs, err := a.selectConnections(ctx, source)
		if resource.ReasonOf(err) == v1alpha1.ReasonSourceNotReady {
			accounts = append(accounts, Account{Name: client.ObjectKey{Name: task.Any}, Err: err})
		} else if err != nil {
			return nil, err
		}
		for _, ref := range refs {
			if slices.ContainsFunc(accounts, func(other Account) bool { return other.Name.Name == ref.Name }) {
				return nil, Invalid("Remove one entry, or select a copy of that NatsConnection with another name",
					"spec.sources.nats selects two NatsConnections named %s, or one twice", ref.Name)
			}
			account, err := a.resolve(ctx, ref)
			if errors.Is(err, errSystemAccount) && source.ConnectionSelector != nil {
				continue
			}
			account.Select = task.Selection(source.Streams)
			account.Err = explainLogin(err, account.Name)
			accounts = append(accounts, account)
		}
	}
	return accounts, nil
}

func (a Access) selectConnections(
	ctx context.Context, source v1alpha1.NATSSource,
) ([]v1alpha1.ObjectReference, error) {
	if source.ConnectionSelector == nil {
		return []v1alpha1.ObjectReference{source.ConnectionRef}, nil
	}

	selector, err := parseSelector(source.ConnectionSelector)
	if err != nil {
		return nil, err
	}

	var list natsv1beta1.NatsConnectionList
	namespace := a.Owner.GetNamespace()
	err = a.Live.List(ctx, &list, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector})
	var refs []v1alpha1.ObjectReference
	for _, connection := range list.Items {
		refs = append(refs, v1alpha1.ObjectReference{Name: connection.Name})
	}
	return refs, explainRead(err, natsv1beta1.KindNatsConnection, namespace)
}

func (a Access) authorizeConnection(ctx context.Context, name client.ObjectKey) error {
	from := grants.Referrer{Group: v1alpha1.GroupVersion.Group, Kind: a.Kind, Namespace: a.Owner.GetNamespace()}
	to := grants.Referent{
		Group: natsv1beta1.GroupVersion.Group, Kind: natsv1beta1.KindNatsConnection,
		Namespace: name.Namespace, Name: name.Name,
	}
	admitted, err := grants.Admitted(ctx, a.Live, from, to)
	if err == nil && !admitted {
		return resource.Blocked(gateGrant.Closedf("The reference is not permitted: %s", grants.Refusal(from, to)).
			With(wait.Do("Create that NatsReferenceGrant in namespace " + name.Namespace)))
	}
	return explainRead(err, natsv1beta1.KindNatsReferenceGrant, name.Namespace)
}

// Account resolves a reference to a NatsConnection.
func (a Access) Account(ctx context.Context, ref v1alpha1.ObjectReference) (Account, error) {
	account, err := a.resolve(ctx, ref)
	return account, explainLogin(err, account.Name)
}

// resolve is like Account, but can return errSystemAccount.
func (a Access) resolve(ctx context.Context, ref v1alpha1.ObjectReference) (Account, error) {
	account := Account{Name: a.locate(ref)}
	connection := &natsv1beta1.NatsConnection{}
	if err := a.authorizeConnection(ctx, account.Name); err != nil {
		return account, err
	}

	repair := inspect(natsv1beta1.KindNatsConnection, account.Name)
	if err := a.Live.Get(ctx, account.Name, connection); apierrors.IsNotFound(err) {
		return account, notReady(repair, "NatsConnection %s does not exist", account.Name)
	} else if err != nil {
		return account, explainRead(err, natsv1beta1.KindNatsConnection, account.Name.Namespace)
	}

	managed, managedErr := a.managedAccount(ctx, connection)
	if errors.Is(managedErr, errSystemAccount) { // also while its Secret is missing
		return account, managedErr
	}
	s, err := connect.Resolve(ctx, a.Live, connection)
	if resource.ReasonOf(err) != "" {
		return account, notReady(repair, "NatsConnection %s is not usable. %v", account.Name, err)
	}
	if err := cmp.Or(err, managedErr); err != nil {
		return account, err
	}
	if managed.Name == "" {
		if err := a.checkNotSystem(ctx, connection, s); err != nil {
			return account, err
		}
	}

	account.settings = task.Connection{Settings: s, JetStreamDomain: connection.Spec.JetStreamDomain}
	account.managed = managed
	if account.Name.Namespace != a.Owner.GetNamespace() && account.copiesLogin() {
		return account, a.refuseLogin(connection)
	}
	return account, nil
}

// copiesLogin reports whether a Job needs a secret of the NatsConnection itself.
func (a Account) copiesLogin() bool {
	s := a.settings
	hasStaticSecret := s.PrivateKey != nil || s.Seed != nil || s.Password != "" || s.Token != ""
	return hasStaticSecret || (s.Credentials != nil && !a.hasTemporaryUsers())
}

// hasTemporaryUsers reports whether a Job gets a NatsUser of its own.
func (a Account) hasTemporaryUsers() bool {
	return a.managed.Name != ""
}

// managedAccount returns the account of the NatsUser that the connection logs in with. That user must be unrestricted,
// so that a temporary user can do nothing that the connection cannot.
func (a Access) managedAccount(
	ctx context.Context, connection *natsv1beta1.NatsConnection,
) (authv1beta1.AccountReference, error) {
	secret := connection.Spec.Credentials.SecretKeyRef.Name
	if secret == "" {
		return authv1beta1.AccountReference{}, nil
	}
	var users authv1beta1.NatsUserList
	if err := a.Live.List(ctx, &users, client.InNamespace(connection.Namespace)); err != nil && !meta.IsNoMatchError(err) {
		return authv1beta1.AccountReference{}, err
	}
	return accountOf(users.Items, secret)
}

// accountOf returns the account of the unrestricted user that has the Secret, or zero. It returns a problem while that
// user is not Ready, because the Job would otherwise get the user's own login. For a user of a system account, it
// returns errSystemAccount.
func accountOf(users []authv1beta1.NatsUser, secret string) (authv1beta1.AccountReference, error) {
	var problem error
	for _, user := range users {
		userSecret := cmp.Or(user.Status.SecretRef.Name, keys.CredentialsOf(&user).Name)
		if userSecret == secret && user.Spec.AccountRef.Kind == authv1beta1.KindNatsSystemAccount {
			return authv1beta1.AccountReference{}, errSystemAccount
		}
		if userSecret != secret || !isUnrestricted(user.Spec) {
			continue
		}
		if isReady(&user) {
			return user.Spec.AccountRef, nil
		}
		name := client.ObjectKeyFromObject(&user)
		problem = notReady(inspect("NatsUser", name),
			"Waiting for NatsUser %s to become Ready, so that the Job can get a temporary user in its account", name)
	}
	return authv1beta1.AccountReference{}, problem
}

func isUnrestricted(spec authv1beta1.NatsUserSpec) bool {
	return spec.Permissions == nil && spec.Preset == "" && spec.Role == "" && len(spec.ConnectionTypes) == 0 &&
		spec.AccountRef.Kind == "NatsAccount"
}

func isReady(user *authv1beta1.NatsUser) bool {
	return user.DeletionTimestamp == nil && meta.IsStatusConditionTrue(user.Status.Conditions, resource.ConditionReady)
}

// Login returns the settings with which the current Job connects. It may only read, unless restored lists streams.
func (a Access) Login(ctx context.Context, account Account, restored []task.Target) (task.Connection, error) {
	if !account.hasTemporaryUsers() {
		_, err := a.journal(ctx, v1alpha1.ConnectionLogin, account.Name, "")
		return account.settings, err
	}

	subjects := allowedSubjects(account.settings.JetStreamDomain, restored)
	user := &authv1beta1.NatsUser{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: account.Name.Namespace,
			Name:      a.Status.Job.Name + "-" + digest.Of([]any{account.Name, account.managed, subjects})[:8],
			Labels: map[string]string{
				v1alpha1.LabelOperation: "Login", LabelNoVelero: "true", podspec.LabelManagedBy: Manager,
			},
			Annotations: map[string]string{
				annotationIssuedFor: path.Join(a.Kind, a.Owner.GetNamespace(), a.Owner.GetName(), string(a.Owner.GetUID())),
			},
		},
		Spec: authv1beta1.NatsUserSpec{
			AccountRef: account.managed, JWTTTL: (a.Timeout + ExpiryMargin).String(),
			Permissions: &authv1beta1.Permissions{
				Publish:   &authv1beta1.SubjectPermission{Allow: subjects},
				Subscribe: &authv1beta1.SubjectPermission{Allow: []string{task.InboxPrefix + ".>"}},
			},
		},
	}

	if _, err := a.journal(ctx, v1alpha1.TemporaryUser, account.Name, user.Name); err != nil {
		return task.Connection{}, err
	}
	credentials, err := a.ensureUser(ctx, user)
	account.settings.Credentials = credentials
	return account.settings, err
}

func (a Access) ensureUser(ctx context.Context, user *authv1beta1.NatsUser) ([]byte, error) {
	name := client.ObjectKeyFromObject(user)
	err := a.Live.Get(ctx, name, user)
	if apierrors.IsNotFound(err) {
		if err := a.deleteAbandoned(ctx, user.Namespace); err != nil { // the next login tries again
			log.FromContext(ctx).Error(err, "Cannot delete the temporary NatsUsers of deleted backups and restores")
		}
		_ = controllerutil.SetOwnerReference(a.Owner, user, a.Client.Scheme()) // it fails only across namespaces
		err = a.Client.Create(ctx, user)
	}
	if err != nil {
		return nil, err
	}

	if !isReady(user) {
		return nil, resource.Blocked(gateUser.Closedf("Waiting for the temporary NatsUser %s to become Ready", name).
			With(wait.Do("If that lasts, check its conditions", wait.Kubectl("describe", user)...))).After(userPoll)
	}

	var secret corev1.Secret
	err = a.Live.Get(ctx, client.ObjectKey{Namespace: user.Namespace, Name: user.Status.SecretRef.Name}, &secret)
	return secret.Data[cmp.Or(user.Spec.Credentials.SecretKeyRef.Key, "user.creds")], err
}

// deleteAbandoned deletes the temporary users whose backup or restore no longer exists.
func (a Access) deleteAbandoned(ctx context.Context, namespace string) error {
	var users authv1beta1.NatsUserList
	failed := a.Live.List(ctx, &users, client.InNamespace(namespace), client.HasLabels{v1alpha1.LabelOperation})
	for _, user := range users.Items {
		if user.DeletionTimestamp == nil && a.isGone(ctx, user.Annotations[annotationIssuedFor]) {
			err := a.Client.Delete(ctx, &user, client.Preconditions{UID: &user.UID})
			failed = errors.Join(failed, client.IgnoreNotFound(err))
		}
	}
	return failed
}

// isGone reports whether the object in a value of annotationIssuedFor is known not to exist.
func (a Access) isGone(ctx context.Context, issuedFor string) bool {
	parts := strings.Split(issuedFor, "/")
	if len(parts) != 4 {
		return false
	}
	kind := parts[0]
	name := client.ObjectKey{Namespace: parts[1], Name: parts[2]}
	uid := parts[3]

	owner := &metav1.PartialObjectMetadata{}
	owner.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind(kind))
	if err := a.Live.Get(ctx, name, owner); err != nil {
		return apierrors.IsNotFound(err)
	}
	return string(owner.UID) != uid
}

// revokeUser deletes a temporary NatsUser, whose own finalizer revokes it.
func (a Access) revokeUser(ctx context.Context, credential v1alpha1.Credential) error {
	user := &authv1beta1.NatsUser{}
	err := a.Live.Get(ctx, client.ObjectKey{Namespace: credential.Source.Namespace, Name: credential.ID}, user)
	isOwn, _ := path.Match("*/"+a.Owner.GetNamespace()+"/*/*", user.Annotations[annotationIssuedFor])
	if err == nil && isOwn { // the journal may have been edited
		err = a.Client.Delete(ctx, user, client.Preconditions{UID: &user.UID})
	}
	return client.IgnoreNotFound(err)
}

// SiteOf returns the site of a NatsConnection, for markers that name any cluster.
func SiteOf(
	ctx context.Context, live client.Reader, name client.ObjectKey, own kitowner.Cluster,
) (kitowner.Site, error) {
	return connect.Site(ctx, live, live, name, kitowner.Site{Cluster: own}, task.Any)
}
