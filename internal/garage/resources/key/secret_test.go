package key

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// The CRD rejects these types too, but not in objects that were stored before it did.
func TestTokenSecretsAreNeverWritten(t *testing.T) {
	for _, kind := range []corev1.SecretType{corev1.SecretTypeServiceAccountToken, corev1.SecretTypeBootstrapToken} {
		s := &syncer{editor: editor{key: &v1beta1.GarageKey{}}}
		s.key.Spec.SecretTemplate.Type = string(kind)
		if err := s.writeSecret(t.Context()); resource.ReasonOf(err) != v1beta1.ReasonInvalidSpec {
			t.Errorf("type %s: got %v, want InvalidSpec", kind, err)
		}
	}
}
