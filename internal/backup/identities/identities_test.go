package identities

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

func secretOf(kind string, data map[string]string) *corev1.Secret {
	identity := owner.Identity{Kind: kind, Namespace: "shop", Name: "app"}
	secret := &corev1.Secret{Data: map[string][]byte{}, ObjectMeta: metav1.ObjectMeta{
		Namespace: "shop", Name: "app", Annotations: map[string]string{owner.Annotation: identity.String()},
	}}
	for field, value := range data {
		secret.Data[field] = []byte(value)
	}
	return secret
}

func TestCompareNamesCredentialsThatAreNotInUse(t *testing.T) {
	key := func(id, secret string) *corev1.Secret {
		return secretOf("GarageKey", map[string]string{"access-key-id": id, "secret-access-key": secret})
	}
	seed := func(kind, seed string) *corev1.Secret { return secretOf(kind, map[string]string{"seed": seed}) }
	scheme := runtime.NewScheme()
	gomega.NewWithT(t).Expect(corev1.AddToScheme(scheme)).To(gomega.Succeed())
	gomega.NewWithT(t).Expect(garagev1beta1.AddToScheme(scheme)).To(gomega.Succeed())

	for name, c := range map[string]struct {
		saved, live *corev1.Secret
		used, want  string
	}{
		"same key":     {saved: key("GK1", "a"), live: key("GK1", "a"), used: "GK1"},
		"replaced key": {saved: key("GK1", "a"), live: key("GK2", "b"), used: "GK2", want: "other credentials"},
		"other secret": {saved: key("GK1", "a"), live: key("GK1", "b"), used: "GK1", want: "other credentials"},
		"unused key":   {saved: key("GK1", "a"), live: key("GK1", "a"), want: "does not use"},
		"no Secret":    {saved: key("GK1", "a"), live: &corev1.Secret{}, want: "not found"},
		"same seed":    {saved: seed("NatsAccount", "a"), live: seed("NatsAccount", "a")},
		"other seed":   {saved: seed("NatsAccount", "a"), live: seed("NatsAccount", "b"), want: "another seed"},
		"renewed user": {saved: seed("NatsUser", "a"), live: seed("NatsUser", "b")},
	} {
		g := gomega.NewWithT(t)
		resource := &garagev1beta1.GarageKey{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "app"}}
		resource.Status.AccessKeyID = c.used
		live := fake.NewClientBuilder().WithScheme(scheme).WithObjects(resource, c.live).Build()
		want := gomega.BeEmpty()
		if c.want != "" {
			want = gomega.ConsistOf(gomega.ContainSubstring(c.want))
		}

		g.Expect(Compare(t.Context(), live, []corev1.Secret{*c.saved})).To(want, name)
	}
}
