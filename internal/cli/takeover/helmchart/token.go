package helmchart

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// tokenName is the name of the temporary admin token in Garage.
const tokenName = "holdfast-takeover"

type adminToken struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Secret string `json:"secretToken"`
}

func (r *run) tokenSecret() *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: r.namespace, Name: r.set.Name + "-takeover-token"}}
}

// grantToken gives the operator access to the chart's Pods, which have no static admin token. The token does not
// expire, because a rollout can be blocked for any length of time.
func (r *run) grantToken(ctx context.Context) error {
	secret := r.tokenSecret()
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(secret), secret); client.IgnoreNotFound(err) != nil {
		return err
	}

	id, _, _ := strings.Cut(string(secret.Data[render.KeyAdminToken]), ".")
	pod, valid, err := r.revokeTokensExcept(ctx, id)
	if err != nil {
		return err
	}
	if valid {
		return nil
	}

	var token adminToken
	request := fmt.Sprintf(`{"name":%q,"neverExpires":true,"scope":["*"]}`, tokenName)
	if err := r.CLI.call(ctx, pod, "CreateAdminToken", request, &token); err != nil {
		return err
	}

	secret.Data = map[string][]byte{render.KeyAdminToken: []byte(token.Secret)}
	if secret.UID != "" {
		return r.Session.Update(ctx, secret, takeover.FieldOwner)
	}
	return r.Session.Create(ctx, secret, takeover.FieldOwner)
}

// revokeToken deletes the Secret last, because its absence shows that the takeover has ended.
func (r *run) revokeToken(ctx context.Context) error {
	if _, _, err := r.revokeTokensExcept(ctx, ""); err != nil {
		return err
	}
	return r.helm().DeleteIf(ctx, r.tokenSecret(), func() bool { return true })
}

// revokeTokensExcept revokes the takeover's other tokens, including those that an interrupted run created but did
// not store. It returns the Pod that it used, and whether the token with the given ID exists.
func (r *run) revokeTokensExcept(ctx context.Context, id string) (pod *corev1.Pod, exists bool, err error) {
	var list corev1.PodList
	if err := r.Session.List(ctx, &list, client.InNamespace(r.namespace)); err != nil {
		return nil, false, err
	}

	at := slices.IndexFunc(list.Items, func(pod corev1.Pod) bool {
		isRunning := pods.Ready(&pod) && pod.DeletionTimestamp == nil
		return isRunning && render.Image(pod.Spec) != "" && r.mountsPVC(&pod)
	})
	if at < 0 {
		return nil, false, takeover.Waiting("no Garage Pod is ready")
	}

	var tokens []adminToken
	pod = &list.Items[at]
	if err := r.CLI.call(ctx, pod, "ListAdminTokens", "null", &tokens); err != nil {
		return pod, false, r.unlessReplaced(ctx, pod, err)
	}

	for _, token := range tokens {
		if token.Name != tokenName {
			continue
		}
		if token.ID == id {
			exists = true
			continue
		}
		request := fmt.Sprintf(`{"id":%q}`, token.ID)
		if err := r.CLI.call(ctx, pod, "DeleteAdminToken", request, new(any)); err != nil {
			return pod, exists, r.unlessReplaced(ctx, pod, err)
		}
	}
	return pod, exists, nil
}

// unlessReplaced turns the failure of a command into a wait if its Pod has been stopped meanwhile.
func (r *run) unlessReplaced(ctx context.Context, pod *corev1.Pod, failure error) error {
	var live corev1.Pod
	err := r.Session.Get(ctx, client.ObjectKeyFromObject(pod), &live)
	isTerminating := err == nil && live.DeletionTimestamp != nil
	if apierrors.IsNotFound(err) || isTerminating {
		return takeover.Waiting("Pod %s is being replaced", pod.Name)
	}
	return failure
}
