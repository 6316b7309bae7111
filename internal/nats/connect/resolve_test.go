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
		"opaque":         {corev1.SecretTypeOpaque, "CANARY\r\n", ""},
		"basic auth":     {corev1.SecretTypeBasicAuth, "CANARY", ""},
		"ServiceAccount": {corev1.SecretTypeServiceAccountToken, "CANARY", invalid},
		"bootstrap":      {corev1.SecretTypeBootstrapToken, "CANARY", invalid},
		"signing seed":   {corev1.SecretTypeOpaque, string(seed) + "\n", invalid},
		"several lines":  {corev1.SecretTypeOpaque, "CANARY\nmore", invalid},
		"empty":          {corev1.SecretTypeOpaque, "\n", invalid},
	} {
		secrets := fake.NewClientBuilder().WithObjects(&corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: "x"}, Type: tc.kind, Data: map[string][]byte{"token": []byte(tc.value)},
		}).Build()
		var connection natsv1beta1.NatsConnection
		connection.Spec.Token.SecretKeyRef.Name = "x"
		got, err := Resolve(t.Context(), secrets, &connection)
		if resource.ReasonOf(err) != tc.want || (got.Token == "CANARY") != (tc.want == "") ||
			err != nil && (got.Token != "" || strings.Contains(err.Error(), "CANARY")) {
			t.Errorf("%s: got %q, %v", name, got.Token, err)
		}
	}
}
