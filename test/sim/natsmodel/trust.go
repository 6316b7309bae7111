package natsmodel

import (
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

// Names of the trust object and the credentials Secret.
const (
	trustName  = "main"
	systemName = "system"
	systemKey  = "user.creds"
)

// operator is shared by all histories, none of which depends on its random keys.
var operator = sync.OnceValue(func() *testjwt.Operator { return testjwt.NewOperator(trustName) })

// resigned returns two different JWTs for the system account.
var resigned = sync.OnceValue(func() []string {
	limited := testjwt.WithJetStream()
	return []string{operator().System.JWT, operator().Resign(operator().System, limited).JWT}
})

// Trusting adds operator trust and system credentials to cluster.
func Trusting(cluster *v1beta1.NatsCluster) *v1beta1.NatsCluster {
	cluster.Spec.SystemUser = v1beta1.SystemUser{}
	cluster.Spec.Auth = &v1beta1.Auth{
		TrustRef: natsv1beta1.ObjectReference{Name: trustName}, SystemCredentials: systemCredentials(),
	}
	return cluster
}

func systemCredentials() *natsv1beta1.Credentials {
	return &natsv1beta1.Credentials{SecretKeyRef: natsv1beta1.CredentialsSecretKey{Name: systemName, Key: systemKey}}
}

func operatorTrust() *natsv1beta1.NatsOperatorTrust {
	return &natsv1beta1.NatsOperatorTrust{
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: trustName},
		Spec:       natsv1beta1.NatsOperatorTrustSpec{OperatorJWT: operator().JWT, SystemAccountJWT: resigned()[0]},
	}
}

// systemUser returns the credentials Secret. The model ignores its contents.
func systemUser() *corev1.Secret {
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: systemName},
		Data:       map[string][]byte{systemKey: []byte("credentials")},
	}
}

// hasSystemUser reports whether the spec has system credentials.
func (w *Model) hasSystemUser() bool {
	auth := w.Cluster().Spec.Auth
	return auth != nil && auth.SystemCredentials != nil
}
