package observe

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestPredecessorWithoutSecretKeepsTheRememberedToken(t *testing.T) {
	pod := &corev1.Pod{}
	pod.Annotations = map[string]string{v1beta2.AnnotationPredecessor: "true"}
	admin := Admin{Secret: "current", Token: "token"}
	if err := admin.RememberToken(t.Context(), pod); err != nil || admin.Secret != "current" || admin.Token != "token" {
		t.Errorf("got Secret %q, token %q and error %v", admin.Secret, admin.Token, err)
	}
}
