package garageoperator

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// storedToken matches a token that Garage stores, and captures its ID.
var storedToken = regexp.MustCompile(`^([0-9a-f]{24})\.[-\w]+$`)

// operatorTokens returns the Secrets that the cluster controls, by the ID of the stored token in them. It omits the
// tokens that a spec refers to, of which such a Secret can be a copy.
func (s *Source) operatorTokens(ctx context.Context, c *cluster) (map[string]*corev1.Secret, error) {
	var list corev1.SecretList
	if err := s.Client.List(ctx, &list, client.InNamespace(c.Namespace)); err != nil {
		return nil, err
	}

	found := map[string]*corev1.Secret{}
	referenced := s.referencedSecrets(c.Namespace)
	var inUse []string
	for i, secret := range list.Items {
		for _, value := range secret.Data {
			match := storedToken.FindStringSubmatch(strings.TrimSpace(string(value)))
			switch {
			case match == nil:
				continue
			case slices.Contains(referenced, secret.Name):
				inUse = append(inUse, match[1])
			case controllerOf(&secret) == c.UID:
				found[match[1]] = &list.Items[i]
			}
		}
	}

	maps.DeleteFunc(found, func(id string, _ *corev1.Secret) bool { return slices.Contains(inUse, id) })
	return found, nil
}

func (s *Source) referencedSecrets(namespace string) (names []string) {
	for _, c := range s.clusters {
		admin := ptr.Deref(c.Spec.Admin, v1beta2.AdminSpec{})
		to := ptr.Deref(c.Spec.ConnectTo, v1beta2.ConnectToSpec{})
		refs := []*v1beta2.SecretKeyRef{admin.AdminTokenSecretRef, admin.MetricsTokenSecretRef, to.AdminTokenSecretRef}
		for _, remote := range c.Spec.RemoteClusters {
			refs = append(refs, remote.Connection.AdminTokenSecretRef)
		}

		for _, ref := range refs {
			if ref != nil && c.Namespace == namespace {
				names = append(names, ref.Name)
			}
		}
	}
	return names
}

// splitTokens returns garage-operator's tokens and the names of the others. A token whose Secret is lost is recognized
// by the cluster's UID in its name.
func splitTokens(
	ctx context.Context, c *cluster, api *adminapi.Client, secrets map[string]*corev1.Secret,
) (own []adminapi.AdminToken, others []string, err error) {
	tokens, err := api.ListAdminTokens(ctx)
	for _, token := range tokens {
		if secrets[token.ID] != nil || strings.Contains(token.Name, string(c.UID)) {
			own = append(own, token)
		} else {
			others = append(others, token.Name)
		}
	}
	return own, others, err
}

func (s *Source) noteTokens(ctx context.Context, plan *takeover.Plan, c *cluster, api *adminapi.Client) error {
	secrets, err := s.operatorTokens(ctx, c)
	if err != nil {
		return err
	}

	own, others, err := splitTokens(ctx, c, api, secrets)
	for _, token := range own {
		plan.Dropped = append(plan.Dropped, "Admin token "+token.Name+" of "+describe(c.saved))
	}
	if len(others) > 0 {
		plan.Note("These admin tokens of %s stay valid: %s. Delete those that you do not use with garage admin-token delete",
			describe(c.saved), strings.Join(others, ", "))
	}
	return err
}

// revokeTokens revokes garage-operator's admin tokens. It deletes each Secret after its token, because the Secret
// may be the only way to identify that token.
func (s *Source) revokeTokens(ctx context.Context) error {
	for _, c := range s.clusters {
		secrets, err := s.operatorTokens(ctx, c)
		if err != nil {
			return err
		}
		if c.IsHandle() && len(secrets) == 0 {
			continue
		}

		if err := s.revoke(ctx, c, secrets); err != nil { // the rollout restarts the Pods meanwhile
			return takeover.Waiting("%s: %v", describe(c.saved), err)
		}
		for _, secret := range secrets {
			if err := s.Client.Delete(ctx, secret); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Source) revoke(ctx context.Context, c *cluster, secrets map[string]*corev1.Secret) error {
	var live v1beta2.GarageCluster
	if err := s.Client.Get(ctx, client.ObjectKeyFromObject(c), &live); err != nil {
		return client.IgnoreNotFound(err)
	}

	pool := connect.NewPool(s.Client, s.Client, s.Transport(c.Namespace))
	api, err := pool.Connect(ctx, &live)
	if err != nil {
		return err
	}

	own, _, err := splitTokens(ctx, c, api.Client, secrets)
	for _, token := range own {
		deleteErr := api.DeleteAdminToken(ctx, token.ID)
		err = cmp.Or(err, deleteErr)
	}
	return err
}

func (s *Source) awaitRollout(ctx context.Context) error {
	for _, c := range s.clusters {
		pods, err := s.podsOf(ctx, c.Namespace, &metav1.LabelSelector{
			MatchLabels: map[string]string{v1beta2.LabelCluster: c.Name},
		})

		var old []string
		for _, pod := range pods {
			if pod.Annotations[annotationReplaced] != "" {
				old = append(old, pod.Name)
			}
		}

		var live v1beta2.GarageCluster
		clusterErr := s.Client.Get(ctx, client.ObjectKeyFromObject(c), &live)
		err = cmp.Or(err, clusterErr)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return err
		}

		const details = "For details, run kubectl holdfast status %s -n %s"
		if len(old) > 0 {
			return takeover.Waiting("Not replaced yet: %s. "+details, msgfmt.Names(old), c.Name, c.Namespace)
		}
		if live.Status.StorageRollout.GarageNodeUID != "" ||
			!meta.IsStatusConditionTrue(live.Status.Conditions, v1beta2.ConditionReady) {
			return takeover.Waiting("%s is not Ready yet. "+details, describe(c.saved), c.Name, c.Namespace)
		}
	}
	return nil
}

// awaitResources waits for the buckets and keys that worked before. The handover has removed their conditions, so Ready
// means that Holdfast's operator has compared their settings, permissions and Secrets with Garage.
func (s *Source) awaitResources(ctx context.Context) error {
	for _, saved := range s.objects.of(v1beta1.KindGarageBucket, v1beta1.KindGarageKey) {
		wasReady := text(saved, "status", "phase") == "Ready" || readyOf(saved).Status == metav1.ConditionTrue
		if !wasReady {
			continue
		}

		live := &object{}
		live.SetGroupVersionKind(saved.GroupVersionKind())
		err := s.Client.Get(ctx, client.ObjectKeyFromObject(saved), live)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return err
		}

		if ready := readyOf(live); ready.Status != metav1.ConditionTrue {
			why := msgfmt.Because(describe(saved)+" is not Ready", strings.TrimSuffix(ready.Message, "."))
			return takeover.Waiting("%s. For the remedy, run kubectl holdfast status -n %s", why, saved.GetNamespace())
		}
	}
	return nil
}

// readyOf returns the Ready condition of a resource, or the zero value.
func readyOf(resource *object) metav1.Condition {
	conditions := kube.StatusOf(*resource).Conditions
	return ptr.Deref(meta.FindStatusCondition(conditions, v1beta1.ConditionReady), metav1.Condition{})
}

// cleanUp removes garage-operator's keys from the Nodes, and deletes the records. It deletes recordDone last, so
// that no earlier step can run again, and recordObjects first, because converting them needs the saved CRDs.
func (s *Source) cleanUp(ctx context.Context) error {
	var ours []string
	for _, c := range s.clusters {
		for _, pool := range c.Spec.Storage.NodeLocalPools {
			keys := hostpath.KeysOf(c.GarageCluster)
			ours = append(ours, keys.Activation(pool.Name), keys.Claim(pool.Name), keys.NodeID(pool.Name))
		}
	}

	for _, saved := range typed[corev1.Node](s.objects, kindNode) {
		isObsolete := func(key, _ string) bool {
			wasSaved := saved.Labels[key] != "" || saved.Annotations[key] != ""
			return wasSaved && strings.HasPrefix(key, v1beta2.NodeKeyPrefix) && !slices.Contains(ours, key)
		}

		err := takeover.Edit(ctx, s.Client, saved, func(live *corev1.Node) {
			maps.DeleteFunc(live.Labels, isObsolete)
			maps.DeleteFunc(live.Annotations, isObsolete)
		})
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}

	for _, name := range []string{recordObjects, recordOperator, recordDone} {
		if err := s.record(name).Delete(ctx); err != nil {
			return err
		}
	}
	return nil
}
