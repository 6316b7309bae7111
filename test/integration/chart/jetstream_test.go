//go:build integration

package chart

import (
	"context"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func jetStreamChart() chart {
	c := natsChart()
	c.program = "nats-jetstream-controller"
	c.valuesKey = "jetstream"
	c.rules = "jetstream"
	c.invalidValues = nil
	c.customValues = nil
	c.newResource = func(namespace, name string) client.Object { return newStream(namespace, name) }
	c.reasons = []string{
		v1beta1.ReasonConnectionNotFound,
	}
	c.metric = `nats_operator_condition{kind="NatsStream",name="one"`
	c.everywhere = func(in *installation) {
		connection := newConnection(in.namespace, "nats://nats.invalid")
		connection.Spec.Credentials.SecretKeyRef.Name = "missing"
		in.expectReasons(connection, natsv1beta1.ReasonSecretNotFound)
	}
	c.watching = func(in *installation, one, other, _ string) {
		stream := newStream(one, "denied")
		stream.Spec.ConnectionRef.Namespace = other
		in.expectCondition(stream, v1beta1.ConditionReferencesResolved, v1beta1.ReasonNoGrant, "Grant")
	}
	return c
}

func newConnection(namespace, url string) *natsv1beta1.NatsConnection {
	return &natsv1beta1.NatsConnection{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "main"},
		Spec:       natsv1beta1.NatsConnectionSpec{Servers: []string{url}},
	}
}

func newStream(namespace, name string) *v1beta1.NatsStream {
	stream := &v1beta1.NatsStream{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	stream.Spec.ConnectionRef.Name = "main"
	stream.Spec.DeletionPolicy = v1beta1.DeletionDelete
	return stream
}

// With watchNamespaces, a namespace's deletion removes the controller's Role before the resources.
func TestControllerReleasesResourcesOfADeletedNamespace(t *testing.T) {
	c := jetStreamChart()
	in := newInstallation(t, c, "")
	home := in.env.Namespace(t)
	watched := in.env.Namespace(t)
	other := in.env.Namespace(t)

	found := c.rendered(t, home, map[string]any{"watchNamespaces": []any{watched}})
	for _, object := range found {
		if strings.HasPrefix(object.GetKind(), "Role") || strings.HasSuffix(object.GetName(), "-finalizers") ||
			strings.HasSuffix(object.GetName(), "-everywhere") {
			in.Must(in.env.Client.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(object.DeepCopy()),
				client.ForceOwnership, client.FieldOwner("helm")))
			t.Cleanup(func() { _ = in.env.Client.Delete(context.Background(), object) })
		}
	}

	config := rest.CopyConfig(in.env.Config)
	config.Impersonate.UserName = "system:serviceaccount:" + home + ":" + only[*corev1.ServiceAccount](t, found).Name
	as, err := client.New(config, client.Options{Scheme: env.NewScheme()})
	in.Must(err)
	stream := newStream(watched, "s")
	foreign := newStream(other, "s")
	stream.Finalizers = []string{v1beta1.Finalizer}
	in.Must(in.env.Client.Create(t.Context(), newConnection(watched, "nats://127.0.0.1:1")))
	in.Must(in.env.Client.Create(t.Context(), stream))

	in.Must(in.env.Client.Create(t.Context(), foreign))
	in.Eventually(func() error {
		return as.Patch(t.Context(), foreign, client.RawPatch(types.MergePatchType, []byte("{}")), client.DryRunAll)
	}).Should(gomega.MatchError(gomega.ContainSubstring("outside its watchNamespaces")))

	run := func() (stop func()) {
		return env.Run(t, config, must.Return(controller.NewProgram(nil))(t), env.Hooks{}, watched)
	}

	stop := run()
	get := func(c client.Client) error { return c.Get(t.Context(), client.ObjectKeyFromObject(stream), stream) }
	in.Eventually(func() ([]metav1.Condition, error) {
		err := get(in.env.Client)
		return stream.Status.Conditions, err
	}).ShouldNot(gomega.BeEmpty())

	in.Must(in.env.Client.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: watched}}))
	in.Must(in.env.Client.DeleteAllOf(t.Context(), &rbacv1.RoleBinding{}, client.InNamespace(watched)))
	in.Eventually(get).WithArguments(as).Should(gomega.MatchError(apierrors.IsForbidden, "IsForbidden"))
	stop()
	in.Must(in.env.Client.Delete(t.Context(), stream))
	run()
	in.Eventually(get).WithArguments(in.env.Client).Should(gomega.MatchError(apierrors.IsNotFound, "IsNotFound"))
}
