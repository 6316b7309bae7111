package connect

import (
	"strings"
	"testing"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

func TestOtherSecretsAreNotSentAsTokens(t *testing.T) {
	account, _ := nkeys.CreateAccount()
	seed, _ := account.Seed()
	const invalid = natsv1beta1.ReasonInvalidSecret
	for name, tc := range map[string]struct {
		kind        corev1.SecretType
		value, want string
	}{
		"opaque":         {kind: corev1.SecretTypeOpaque, value: "CANARY\r\n", want: ""},
		"basic auth":     {kind: corev1.SecretTypeBasicAuth, value: "CANARY", want: ""},
		"ServiceAccount": {kind: corev1.SecretTypeServiceAccountToken, value: "CANARY", want: invalid},
		"bootstrap":      {kind: corev1.SecretTypeBootstrapToken, value: "CANARY", want: invalid},
		"signing seed":   {kind: corev1.SecretTypeOpaque, value: string(seed) + "\n", want: invalid},
		"several lines":  {kind: corev1.SecretTypeOpaque, value: "CANARY\nmore", want: invalid},
		"empty":          {kind: corev1.SecretTypeOpaque, value: "\n", want: invalid},
	} {
		secrets := fake.NewClientBuilder().WithObjects(&corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: "x"}, Type: tc.kind, Data: map[string][]byte{"token": []byte(tc.value)},
		}).Build()
		var connection natsv1beta1.NatsConnection
		connection.Spec.Token.SecretKeyRef.Name = "x"

		got, err := Resolve(t.Context(), secrets, &connection)
		if reason := resource.ReasonOf(err); reason != tc.want {
			t.Errorf("%s: reason = %q, want %q; err = %v", name, reason, tc.want, err)
		}
		if hasToken := got.Token == "CANARY"; hasToken != (tc.want == "") {
			t.Errorf("%s: token = %q, want the Secret's token: %t", name, got.Token, tc.want == "")
		}
		if err != nil && got.Token != "" {
			t.Errorf("%s: token = %q, want none with an error", name, got.Token)
		}
		if err != nil && strings.Contains(err.Error(), "CANARY") {
			t.Errorf("%s: the error leaks the token: %v", name, err)
		}
	}
}
