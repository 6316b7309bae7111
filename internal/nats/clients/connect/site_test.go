package connect

import (
	"testing"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

func TestSoleClusterRunsEveryServerAlone(t *testing.T) {
	g := gomega.NewWithT(t)
	scheme := runtime.NewScheme()
	g.Expect(clusterv1beta1.AddToScheme(scheme)).To(gomega.Succeed())
	g.Expect(natsv1beta1.AddToScheme(scheme)).To(gomega.Succeed())
	alone := &clusterv1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "demo"}}
	member := &clusterv1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "east"}}
	member.Spec.Gateway = &clusterv1beta1.Gateway{}

	for name, c := range map[string]struct {
		servers []string
		want    string
	}{
		"its Service":      {servers: []string{"nats://demo:4222"}, want: "demo"},
		"two clusters":     {servers: []string{"nats://demo:4222", "nats://east:4222"}},
		"a supercluster":   {servers: []string{"nats://east:4222"}},
		"external servers": {servers: []string{"nats://nats.example.com:4222"}},
	} {
		connection := &natsv1beta1.NatsConnection{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "system"}}
		connection.Spec.Servers = c.servers
		api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(alone, member, connection).Build()

		g.Expect(SoleCluster(t.Context(), api, api, client.ObjectKeyFromObject(connection))).
			To(gomega.HaveField("Name", c.want), name)
	}
}
