package preflight

import (
	"context"
	"errors"
	"testing"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestRemovingASigningKeyIsALossUnlessItHasRetired(t *testing.T) {
	scheme := runtime.NewScheme()
	must.Succeed(t, corev1.AddToScheme(scheme))
	must.Succeed(t, v1beta1.AddToScheme(scheme))

	for name, c := range map[string]struct {
		isRetiring bool
		inUse      metav1.ConditionStatus
		wantLoss   bool
	}{
		"active":       {inUse: metav1.ConditionFalse, wantLoss: true},
		"still in use": {isRetiring: true, inUse: metav1.ConditionTrue, wantLoss: true},
		"retired":      {isRetiring: true, inUse: metav1.ConditionFalse},
	} {
		meta := metav1.ObjectMeta{Namespace: "a", Name: "sys", Generation: 1}
		seeds := &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{}}
		stored := &v1beta1.NatsSystemAccount{ObjectMeta: meta}
		stored.Spec.Keys = &v1beta1.Keys{}
		stored.Status.Conditions = []metav1.Condition{
			{Type: v1beta1.ConditionRetiringKeysInUse, Status: c.inUse, ObservedGeneration: 1},
		}
		for _, field := range []string{"old", "new"} {
			key := throwaway(nkeys.PrefixByteAccount)
			seeds.Data[field] = must.Get(key.Pair.Seed())
			stored.Status.SigningKeys = append(stored.Status.SigningKeys, key.Public)
			stored.Spec.Keys.Signing = append(stored.Spec.Keys.Signing, v1beta1.SigningKey{
				SecretKeyRef: v1beta1.SeedSecretKeySelector{Name: "sys", Key: field},
			})
		}
		stored.Spec.Keys.Signing[0].Retiring = &c.isRetiring
		edited := stored.DeepCopy()
		edited.Generation++
		edited.Spec.Keys.Signing = edited.Spec.Keys.Signing[1:]
		api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(stored, seeds).Build()

		steps, err := Checker{Planned: api, Stored: api}.Preview(t.Context(), edited)

		if err != nil || steps.Has(preview.Discard) != c.wantLoss || steps.Has(preview.Caution) == c.wantLoss {
			t.Errorf("%s: got %+v, %v, want a loss to be %t", name, steps, err, c.wantLoss)
		}
	}
}

func TestRemovingARoleIsALossForATeamThatCanListOnlyItsOwnUsers(t *testing.T) {
	scheme := runtime.NewScheme()
	must.Succeed(t, v1beta1.AddToScheme(scheme))
	user := &v1beta1.NatsUser{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "app"}}
	user.Spec.AccountRef.Kind = v1beta1.KindNatsAccount
	user.Spec.AccountRef.Name = "shop"
	user.Spec.Role = "reader"
	user.Status.PublicKey = throwaway(nkeys.PrefixByteUser).Public
	api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(user).WithInterceptorFuncs(interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, into client.ObjectList, options ...client.ListOption) error {
			if (&client.ListOptions{}).ApplyOptions(options).Namespace == "" {
				return errors.New("forbidden")
			}
			return c.List(ctx, into, options...)
		},
	}).Build()
	account := refs.AccountTarget(user, user.Spec.AccountRef)

	for role, wantLoss := range map[v1beta1.RoleName]bool{"reader": true, "spare": false} {
		removal := preview.Step{Action: preview.Discard, Loss: discard.Roles([]v1beta1.RoleName{role})}

		steps := Checker{Planned: api}.withoutUnusedRoles(t.Context(), account, removal)

		if steps.Has(preview.Discard) != wantLoss || !steps.Has(preview.Unknown) {
			t.Errorf("%s: got %+v, want Unknown, and a loss to be %t", role, steps, wantLoss)
		}
	}
}
