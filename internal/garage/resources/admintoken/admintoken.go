// Package admintoken reconciles GarageAdminTokens. It only generates a Secret and never calls Garage. Deleting the
// Secret generates a new token, which the GarageCluster then rolls out.
package admintoken

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// tokenBytes is the number of random bytes in a token.
	tokenBytes = 32
	// fingerprintLength is the number of digits in status.tokenId.
	fingerprintLength = 12
	// handlePoll is the retry interval while external servers do not accept the token.
	handlePoll = 10 * time.Second
)

// Setup registers the reconciler with the manager.
func Setup(mgr ctrlmanager.Manager, options controller.Options, env managed.Env) error {
	watches := builder.ControllerManagedBy(mgr).
		For(&v1beta1.GarageAdminToken{}, managed.SpecChanges).
		Watches(&v1beta2.GarageCluster{}, env.EnqueueAll(&v1beta1.GarageAdminTokenList{}), managed.SpecChanges).
		Watches(&v1beta2.GarageCluster{}, env.EnqueueAll(&v1beta1.GarageAdminTokenList{}), managed.Moves)
	return managed.Complete(watches, options, env, managed.Kind[*v1beta1.GarageAdminToken]{
		Kind: resource.Kind[*v1beta1.GarageAdminToken]{
			Name:         v1beta1.KindGarageAdminToken,
			Object:       &v1beta1.GarageAdminToken{},
			Finalizer:    v1beta1.FinalizerAdminToken,
			ReadyReason:  v1beta1.ReasonSynced,
			ReadyMessage: "The GarageCluster refers to the token's Secret.",

			PendingAnnotation: v1beta1.AnnotationDeletionPending,
		},
		Sync:     sync,
		Finalize: finalize,
	})
}

func secretRef(token *v1beta1.GarageAdminToken) v1beta2.SecretKeyRef {
	t := token.Spec.SecretTemplate
	return v1beta2.SecretKeyRef{Name: cmp.Or(t.Name, token.Name), Key: cmp.Or(t.TokenKey, render.KeyAdminToken)}
}

func usesToken(cluster *v1beta2.GarageCluster, token *v1beta1.GarageAdminToken) bool {
	ref := ptr.Deref(cluster.Spec.Admin, v1beta2.AdminSpec{}).AdminTokenSecretRef
	if cluster.Spec.ConnectTo != nil {
		ref = cluster.Spec.ConnectTo.AdminTokenSecretRef
	}
	own := secretRef(token)
	return ref != nil && ref.Name == own.Name && cmp.Or(ref.Key, render.KeyAdminToken) == own.Key
}

// users returns the GarageClusters that refer to the token's Secret. The caller must not modify them.
func users(
	ctx context.Context, reader client.Reader, token *v1beta1.GarageAdminToken,
) ([]v1beta2.GarageCluster, error) {
	var clusters v1beta2.GarageClusterList
	if err := reader.List(ctx, &clusters, client.InNamespace(token.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("listing GarageClusters: %w", err)
	}
	return slices.DeleteFunc(clusters.Items, func(c v1beta2.GarageCluster) bool { return !usesToken(&c, token) }), nil
}

// firstActiveUser returns the name of a cluster that is not being torn down, or "".
func firstActiveUser(clusters []v1beta2.GarageCluster) (user string) {
	for _, cluster := range clusters {
		if !cluster.MayTearDown() && (user == "" || cluster.Name < user) { // the cache lists in random order
			user = cluster.Name
		}
	}
	return user
}

// reportUse sets the condition that the admission policy reads before it allows a foreground deletion.
func reportUse(s *managed.Session, user string) {
	if user == "" {
		s.SetCondition(v1beta1.ConditionInUse, false, v1beta1.ReasonTokenNotUsed, "No GarageCluster needs the token.")
	} else {
		s.SetCondition(v1beta1.ConditionInUse, true, v1beta1.ReasonTokenInUse, "GarageCluster "+user+" uses the token.")
	}
}

func sync(ctx context.Context, s *managed.Session, token *v1beta1.GarageAdminToken) error {
	clusters, err := users(ctx, s.Client, token)
	if err != nil {
		return err
	}

	reportUse(s, firstActiveUser(clusters))
	name := managed.Locate(token, token.Spec.ClusterRef)
	if name.Namespace != token.Namespace {
		return resource.Stalled(v1beta1.ReasonInvalidSpec, "spec.clusterRef must be in the same namespace.").
			With(wait.Do("Create the GarageAdminToken in namespace " + name.Namespace))
	}

	target, err := connect.Resolve(ctx, s.Client, name)
	if err != nil {
		return managed.ClusterNotReady(name, err)
	}
	if err := s.AddFinalizer(ctx); err != nil {
		return err
	}
	if err := writeSecret(ctx, s, token, target.Cluster); err != nil {
		return err
	}

	if !usesToken(target.Cluster, token) {
		ref := secretRef(token)
		return resource.Waiting(v1beta1.ReasonTokenNotUsed, "GarageCluster %s does not use the token.", target.Cluster.Name).
			With(wait.Do(fmt.Sprintf("Set its adminTokenSecretRef to {name: %s, key: %s}", ref.Name, ref.Key)))
	}
	if target.Cluster.Spec.ConnectTo != nil &&
		!meta.IsStatusConditionTrue(target.Cluster.Status.Conditions, v1beta2.ConditionManagementHandleReady) {
		return resource.Waiting(v1beta1.ReasonClusterNotReady,
			"The servers of GarageCluster %s do not accept the token, or do not answer.", target.Cluster.Name).
			With(wait.Do("Copy it from Secret " + secretRef(token).Name + " to their admin_token")).
			After(handlePoll)
	}
	return nil
}

func writeSecret(
	ctx context.Context, s *managed.Session, token *v1beta1.GarageAdminToken, cluster *v1beta2.GarageCluster,
) error {
	t := token.Spec.SecretTemplate
	ref := secretRef(token)
	endpoints, err := connect.Endpoints(cluster)
	if err != nil {
		return err
	}

	live, err := s.ReadSecret(ctx, ref.Name)
	if err != nil {
		return err
	}

	value := cmp.Or(string(live.Data[ref.Key]), managed.RandomHex(tokenBytes))
	data := map[string][]byte{ref.Key: []byte(value)}
	if ptr.Deref(t.IncludeEndpoint, true) {
		external := ptr.Deref(cluster.Spec.ConnectTo, v1beta2.ConnectToSpec{}).AdminAPIEndpoint
		data[cmp.Or(t.EndpointKey, "admin-endpoint")] = []byte(cmp.Or(external, endpoints.Admin))
	}
	if err := s.WriteSecret(ctx, live, t.SecretMetadata, corev1.SecretTypeOpaque, data); err != nil {
		return err
	}

	if token.Status.TokenID != "" && len(live.Data[ref.Key]) == 0 {
		s.Events.Warning(token, nil, "TokenReplaced", "Replace", "Secret "+ref.Name+" had lost its token and has a new one")
	}

	token.Status.SecretRef = &v1beta1.ObjectReference{Namespace: token.Namespace, Name: ref.Name}
	token.Status.TokenID = fingerprint(value)
	return nil
}

func fingerprint(token string) string { return digest.Of(token)[:fingerprintLength] }

func finalize(ctx context.Context, s *managed.Session, token *v1beta1.GarageAdminToken) error {
	err := release(ctx, s, s.Live, token)
	if apierrors.IsForbidden(err) && token.Status.SecretRef != nil { // a watched namespace is being deleted
		return release(ctx, s, s.Client, token)
	}
	return err
}

// release blocks the deletion while a GarageCluster needs the token, and records a token that stays valid.
func release(ctx context.Context, s *managed.Session, reader client.Reader, token *v1beta1.GarageAdminToken) error {
	if token.Status.SecretRef == nil {
		ref := secretRef(token)
		live, err := s.ReadSecret(ctx, ref.Name)
		if apierrors.IsForbidden(err) {
			return nil // the Secret is deleted with its namespace
		}
		if err != nil {
			return err
		}
		if s.Identity().Relation(token, live) == owner.Unrelated {
			return nil // the Secret belongs to the user
		}
		token.Status.TokenID = fingerprint(string(live.Data[ref.Key]))
	}

	clusters, err := users(ctx, reader, token)
	if err != nil {
		return err
	}
	if user := firstActiveUser(clusters); user != "" {
		reportUse(s, user)
		if err := cancelDeletion(ctx, s, token); err != nil {
			return err
		}
		return resource.Waiting(v1beta1.ReasonTokenInUse, "GarageCluster %s still uses the token.", user).
			With(wait.Do("Change or remove its adminTokenSecretRef"), canceldeletion.Remedy)
	}

	// Where the operator runs the Pods, deleting them ends the token. Only external servers keep accepting it.
	for _, cluster := range clusters {
		if cluster.Spec.ConnectTo != nil {
			return s.RecordUnrevoked(ctx, token.Status.TokenID, managed.NoHolder, v1beta1.ObjectReference{Name: cluster.Name},
				"the token is in the configuration of servers that the operator does not run")
		}
	}
	return nil
}

// cancelDeletion keeps the Secret, so that the cluster's token does not change.
func cancelDeletion(ctx context.Context, s *managed.Session, token *v1beta1.GarageAdminToken) error {
	secret, err := s.ReadSecret(ctx, secretRef(token).Name)
	if apierrors.IsForbidden(err) { // a watched namespace is being deleted
		return nil
	}
	if err != nil {
		return err
	}
	return s.CancelDeletion(ctx, secret)
}
