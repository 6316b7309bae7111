package usage

import (
	"testing"

	"github.com/onsi/gomega"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

func TestStreamOnAnotherMemberOfASuperclusterIsCounted(t *testing.T) {
	g := gomega.NewWithT(t)
	read := func(gateway *natscluster.Gateway) *Report {
		cluster := &natscluster.NatsCluster{ObjectMeta: inTeam("demo")}
		cluster.Spec.JetStream = &natscluster.JetStream{}
		cluster.Spec.Gateway = gateway
		connection := &natsv1beta1.NatsConnection{ObjectMeta: inTeam("nats")}
		connection.Spec.Servers = []string{"nats://demo:4222"}
		stream := &natsjetstream.NatsStream{ObjectMeta: inTeam("orders")}
		stream.Spec.ConnectionRef.Name = connection.Name
		stream.Status.Server.Created = "2020-01-01T00:00:00Z"
		stream.Status.Server.Messages = 7

		r := newReader(t, cluster, connection, stream)
		r.readNATS(t.Context())
		return r.report
	}

	g.Expect(read(nil)).To(gomega.Equal(&Report{}), "a cluster without a gateway has lost the stream")
	g.Expect(read(&natscluster.Gateway{})).To(gomega.Equal(&Report{JetStream: []JetStreamUse{
		{Namespace: "team", Cluster: "team/demo", Streams: 1, Messages: 7, Source: Source{FromStatus: true}},
	}}))
}

func TestTierThatAnAccountLacksKeepsItsStreamLimit(t *testing.T) {
	var use AccountUse

	use.setLimits(map[string]jsapi.Limits{"R1": {}, "R3": {MaxStorage: 100, MaxStreams: 5}})

	gomega.NewWithT(t).Expect(use).To(gomega.Equal(AccountUse{
		Streams: Amount{Limit: new(int64(5))}, Disk: Amount{Limit: new(int64(300))}, Memory: Amount{Limit: new(int64(0))},
	}))
}
