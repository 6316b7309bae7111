//go:build integration

package chart

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

func natsAuthChart() chart {
	shared := natsChart()
	return chart{
		name:        shared.name,
		controllers: shared.controllers,
		groups:      shared.groups,
		program:     "nats-auth-controller",
		valuesKey:   "auth",
		rules:       "auth",
		invalidValues: map[string]invalidValue{
			"connection without a namespace": {
				values: within("auth", "systemConnection", "system"),
				named:  "systemConnection",
			},
		},
		newResource: func(namespace, name string) client.Object { return newNatsOperator(namespace, name, namespace) },
		reasons:     []string{v1beta1.ReasonReferenceNotFound},
		metric:      `nats_operator_condition{kind="NatsOperator",name="one"`,
		everywhere: func(in *installation) {
			denied := newNatsOperator(in.env.Namespace(in.TB), "denied", in.namespace)
			in.expectCondition(denied, v1beta1.ConditionReferencesResolved, v1beta1.ReasonNoGrant, "Grant")
		},
		watching: func(in *installation, one, _, elsewhere string) {
			in.expectReasons(newNatsOperator(one, "unwatched", elsewhere), v1beta1.ReasonReconcileFailed)
		},
	}
}

func newNatsOperator(namespace, name, systemNamespace string) *v1beta1.NatsOperator {
	return &v1beta1.NatsOperator{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec: v1beta1.NatsOperatorSpec{
			SystemAccountRef: natsv1beta1.ObjectReference{Name: "sys", Namespace: systemNamespace},
		},
	}
}
