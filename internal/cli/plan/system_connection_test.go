package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func authController(args ...string) client.Object {
	deployment := &appsv1.Deployment{}
	deployment.Name = "auth"
	deployment.Labels = map[string]string{"app.kubernetes.io/name": kube.AuthController}
	maps.Copy(deployment.Labels, kube.OperatorLabels)
	deployment.Spec.Template.Spec.Containers = []corev1.Container{{Name: "controller", Args: args}}
	return deployment
}

func TestNatsOperatorWithAccountsNeedsAConnection(t *testing.T) {
	type objects = []client.Object
	object := func(kind, spec string) client.Object { return tenantObject(t, kind, "spec: {"+spec+"}") }
	operator := object("NatsOperator", "")
	naming := object("NatsOperator", "systemConnectionRef: {name: a}")
	account := object("NatsAccount", "operatorRef: {name: a}")
	loginOf := func(operator, host string) objects {
		return objects{
			object("NatsConnection", "servers: ["+host+"], credentials: {secretKeyRef: {name: a-creds}}"),
			object("NatsUser", "accountRef: {kind: NatsSystemAccount, name: a}"),
			object("NatsSystemAccount", "operatorRef: {name: "+operator+"}"),
		}
	}
	own := loginOf("a", "a.tenant.svc")
	plain := authController()
	withDefault := authController("--system-connection=tenant/a")

	for name, tc := range map[string]struct {
		planned, stored objects
		action          preview.Action
		text            string
	}{
		"no accounts": {planned: objects{operator}, stored: objects{plain}},
		"no reference": {
			planned: objects{operator, account}, stored: objects{plain}, action: preview.Blocked, text: "has no default",
		},
		"stored account": {planned: objects{operator}, stored: objects{plain, account}, action: preview.Blocked},
		"new account":    {planned: objects{account}, stored: objects{plain, operator}, action: preview.Blocked},
		"preloaded account": {
			planned: objects{operator, account, object("NatsAccountTrust", "accountRef: {name: a}")}, stored: objects{plain},
		},
		"unknown controller": {planned: objects{operator, account}, action: preview.Caution},
		"missing connection": {planned: objects{naming, account}, action: preview.Blocked, text: "does not exist"},
		"planned connection": {planned: slices.Concat(objects{naming, account}, own)},
		"own default":        {planned: objects{operator, account}, stored: slices.Concat(objects{withDefault}, own)},
		"another's default": {
			planned: objects{operator, account}, stored: append(loginOf("b", "a.tenant.svc"), withDefault),
			action: preview.Blocked, text: "NatsOperator tenant/b",
		},
		"address of another namespace": {
			planned: slices.Concat(objects{naming, account, object("NatsCluster", "")}, loginOf("a", "a.default.svc")),
			action:  preview.Caution, text: "a.tenant.svc",
		},
	} {
		builder := fake.NewClientBuilder().WithScheme(kube.Scheme)
		for _, stored := range tc.stored {
			builder.WithObjects(stored.DeepCopyObject().(client.Object))
		}
		api := builder.Build()
		p := Planner{Session: &kube.Session{Client: api}, commit: newCommit(api)}
		for _, planned := range tc.planned {
			p.commit.add(planned)
		}

		steps := p.previewSystemConnection(t.Context(), tc.planned[0])

		isExpected := len(steps) == 0
		if tc.action != "" {
			isExpected = steps.Has(tc.action) && strings.Contains(fmt.Sprint(steps), tc.text)
		}
		if !isExpected {
			t.Errorf("%s: steps = %v, want %q with %q", name, steps, tc.action, tc.text)
		}
	}
}
