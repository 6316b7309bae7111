package sources

import (
	"testing"

	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/login"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestStaticUsersOfTheSystemAccountAreRecognized(t *testing.T) {
	const static = "staticAuth: {systemAccount: SYS, accounts: [{name: app, users: [{name: app}]}, " +
		"{name: SYS, users: [{name: admin}, {name: monitor, nkeySecretRef: {name: monitor, key: public}}]}]}"
	const extra = "extraConfig: {inline: {accounts: {$SYS: {users: [{user: admin}]}, app: {users: [{user: app}]}}}}"
	monitor := must.Get(nkeys.CreateUser())
	generated := must.Get(must.Get(nkeys.CreateUser()).Seed())
	other := must.Get(must.Get(nkeys.CreateUser()).Seed())
	secret := func(name, key string, value []byte) *corev1.Secret {
		return &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: "nats", Name: name}, Data: map[string][]byte{key: value},
		}
	}
	scheme := runtime.NewScheme()
	must.Do(corev1.AddToScheme(scheme))
	must.Do(clusterv1beta1.AddToScheme(scheme))
	connection := &natsv1beta1.NatsConnection{}
	connection.Spec.Servers = []string{"nats://demo.nats.svc:4222"}

	for name, c := range map[string]struct {
		spec  string
		login login.Settings
		want  bool
	}{
		"a password":                  {spec: static, login: login.Settings{Username: "admin"}, want: true},
		"another account's password":  {spec: static, login: login.Settings{Username: "app"}},
		"an NKey":                     {spec: static, login: login.Settings{Seed: must.Get(monitor.Seed())}, want: true},
		"another NKey":                {spec: static, login: login.Settings{Seed: other}},
		"the generated balancer user": {login: login.Settings{Seed: generated}, want: true},
		"no login":                    {spec: static},
		"a user in extraConfig":       {spec: extra, login: login.Settings{Username: "admin"}, want: true},
		"another user in extraConfig": {spec: extra, login: login.Settings{Username: "app"}},
	} {
		cluster := &clusterv1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "nats", Name: "demo"}}
		must.Do(yaml.UnmarshalStrict([]byte("{"+c.spec+"}"), &cluster.Spec))
		live := fake.NewClientBuilder().WithScheme(scheme).WithObjects(cluster,
			secret("monitor", "public", []byte(must.Get(monitor.PublicKey())+"\n")),
			secret("demo-balancer-user", "seed", generated)).Build()
		a := Access{Session: &resource.Session{Env: resource.Env{Live: live}}}

		gomega.NewWithT(t).Expect(a.isStaticSystemUser(t.Context(), connection, c.login)).To(gomega.Equal(c.want), name)
	}
}
