//go:build integration

package chart

import (
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

func natsChart() chart {
	return chart{
		name:        "holdfast-nats",
		program:     "nats-cluster-controller",
		valuesKey:   "cluster",
		rules:       "cluster",
		controllers: []string{"cluster", "jetstream", "auth"},
		groups: []string{
			"auth.nats.mikluko.io", "cluster.nats.mikluko.io", "jetstream.nats.mikluko.io", "nats.mikluko.io",
		},
		invalidValues: map[string]invalidValue{
			"unknown exporter key": {
				values: within("cluster", "exporter", map[string]any{"images": map[string]any{}}),
				named:  "images",
			},
			"unknown exporter image key": {values: within("cluster", "exporter", within("image", "x", "y")), named: "x"},
			"an exporter without a tag":  {values: within("cluster", "exporter", within("image", "tag", "")), named: "tag"},
		},
		customValues: map[string]any{
			"exporter": map[string]any{
				"image": map[string]any{"repository": "registry.example.com/e", "tag": "2", "digest": "sha256:" + digits},
			},
		},
		newResource: func(namespace, name string) client.Object { return newCluster(namespace, name) },
		reasons:     []string{v1beta1.ReasonCreating, v1beta1.ReasonQuorumUnavailable},
		metric:      `nats_operator_condition{kind="NatsCluster",name="one"`,
		everywhere:  expectTrust,
		watching:    expectWatchedTrust,
	}
}

func newCluster(namespace, name string) *v1beta1.NatsCluster {
	return &v1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec:       v1beta1.NatsClusterSpec{Version: "2.15.4", Replicas: 3},
	}
}

// trusting returns a NatsCluster that references the NatsOperatorTrust "main" in the namespace trustee.
func trusting(namespace, name, trustee string) *v1beta1.NatsCluster {
	cluster := newCluster(namespace, name)
	cluster.Spec.Auth = &v1beta1.Auth{TrustRef: natsv1beta1.ObjectReference{Name: "main", Namespace: trustee}}
	return cluster
}

// trust creates the NatsOperatorTrust "main" and grants NatsClusters in the namespace from access to it.
func (in *installation) trust(namespace, from string) {
	in.Helper()
	operator := testjwt.NewOperator("main")
	meta := metav1.ObjectMeta{Namespace: namespace, Name: "main"}
	in.Must(in.env.Client.Create(in.Context(), &natsv1beta1.NatsOperatorTrust{
		ObjectMeta: meta, Spec: natsv1beta1.NatsOperatorTrustSpec{
			OperatorJWT: operator.JWT, SystemAccountJWT: operator.System.JWT,
		},
	}))

	in.Must(in.env.Client.Create(in.Context(), &natsv1beta1.NatsReferenceGrant{
		ObjectMeta: meta, Spec: natsv1beta1.NatsReferenceGrantSpec{
			From: []natsv1beta1.ReferenceGrantFrom{
				{Group: v1beta1.GroupVersion.Group, Kind: v1beta1.KindNatsCluster, Namespace: from},
			},
			To: []natsv1beta1.ReferenceGrantTo{
				{Group: natsv1beta1.GroupVersion.Group, Kind: natsv1beta1.KindNatsOperatorTrust},
			},
		},
	}))
}

// expectPlaceholderJWTs checks that the unedited auth sample creates no servers.
func (in *installation) expectPlaceholderJWTs(namespace string) {
	in.Helper()
	for _, object := range env.Samples(in.TB)["auth.yaml"] {
		object.SetNamespace(namespace)
		if object.GetKind() != v1beta1.KindNatsCluster {
			in.Must(in.env.Client.Create(in.Context(), object))
			continue
		}
		cluster := &v1beta1.NatsCluster{}
		in.Must(runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, cluster))

		in.expectCondition(cluster, v1beta1.ConditionProgressing, v1beta1.ReasonInvalidReference, "NatsOperatorTrust")
	}

	var sets appsv1.StatefulSetList
	in.Must(in.env.Client.List(in.Context(), &sets, client.InNamespace(namespace)))
	if len(sets.Items) != 0 {
		in.Errorf("got %d StatefulSets with an invalid trust, want none", len(sets.Items))
	}
}

// expectTrust checks a cross-namespace trust reference and the auth sample.
func expectTrust(in *installation) {
	in.Helper()
	trustee := in.env.Namespace(in.TB)
	apps := in.env.Namespace(in.TB)
	in.trust(trustee, apps)
	in.expectReasons(trusting(apps, "trusting", trustee), v1beta1.ReasonCreating)
	in.expectPlaceholderJWTs(in.env.Namespace(in.TB))
}

// expectWatchedTrust checks that a trust in an unwatched namespace blocks the NatsCluster despite a grant. It also
// checks that the exporter image comes from the chart values.
func expectWatchedTrust(in *installation, one, other, elsewhere string) {
	in.Helper()
	in.trust(other, one)
	in.trust(elsewhere, one)
	in.expectReasons(trusting(one, "trusting", other), v1beta1.ReasonCreating)

	held := trusting(one, "held", elsewhere)
	in.expectCondition(held, v1beta1.ConditionProgressing, v1beta1.ReasonReferenceNotReady, "NatsOperatorTrust")

	set := &appsv1.StatefulSet{}
	in.Must(in.env.Client.Get(in.Context(), client.ObjectKey{Namespace: one, Name: "one-0"}, set))
	if image := set.Spec.Template.Spec.Containers[1].Image; image != "registry.example.com/e:2@sha256:"+digits {
		in.Errorf("the exporter's image is %s", image)
	}
}
