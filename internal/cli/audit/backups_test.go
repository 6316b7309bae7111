package audit

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

func TestAScheduleNeedsItsSecretsAndConnections(t *testing.T) {
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "apps", Name: name} }
	connection := func(ready metav1.ConditionStatus) client.Object {
		c := &natsv1beta1.NatsConnection{ObjectMeta: named("demo")}
		c.Status.Conditions = []metav1.Condition{{Type: resource.ConditionReady, Status: ready}}
		return c
	}
	one := schedule{ObjectMeta: named("nightly")}
	password := &corev1.Secret{ObjectMeta: named("password")}
	one.Spec.Destination.Encryption.SecretRef.Name = password.Name
	one.Status.Sources = []v1alpha1.SourceReference{
		{Kind: "GarageCluster", ObjectReference: v1alpha1.ObjectReference{Name: "garage"}},
		{Kind: natsv1beta1.KindNatsConnection, ObjectReference: v1alpha1.ObjectReference{Name: "demo"}},
	}

	for name, tc := range map[string]struct {
		objects []client.Object
		want    gomega.OmegaMatcher
	}{
		"complete":    {objects: []client.Object{password, connection("True")}, want: gomega.BeEmpty()},
		"no password": {objects: []client.Object{connection("True")}, want: gomega.ContainSubstring("Secret password")},
		"refused login": {
			objects: []client.Object{password, connection("False")},
			want:    gomega.ContainSubstring("apps/demo"),
		},
		"no connection": {objects: []client.Object{password}, want: gomega.ContainSubstring("apps/demo")},
	} {
		reader := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(tc.objects...).Build()
		gomega.NewWithT(t).Expect(brokenReference(t.Context(), reader, one)).To(tc.want, name)
	}
}
