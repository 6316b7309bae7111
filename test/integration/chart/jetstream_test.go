//go:build integration

package chart

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

func jetStreamChart() chart {
	c := natsChart()
	c.program, c.valuesKey, c.rules = "nats-jetstream-controller", "jetstream", "jetstream"
	c.invalidValues, c.customValues = nil, nil
	c.newResource = func(namespace, name string) client.Object { return newStream(namespace, name) }
	c.reasons, c.metric = []string{
		v1beta1.ReasonConnectionNotFound,
	}, `nats_operator_condition{kind="NatsStream",name="one"`
	c.everywhere = func(in *installation) {
		connection := newConnection(in.namespace, "nats://nats.invalid")
		connection.Spec.Credentials.SecretKeyRef.Name = "missing"
		in.expectReasons(connection, natsv1beta1.ReasonSecretNotFound)
	}
	c.watching = func(in *installation, one, other, _ string) {
		stream := newStream(one, "denied")
		stream.Spec.ConnectionRef.Namespace = other
		in.expectReasons(stream, v1beta1.ReasonNoGrant)
	}
	return c
}

func newConnection(namespace, url string) *natsv1beta1.NatsConnection {
	return &natsv1beta1.NatsConnection{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "main"},
		Spec:       natsv1beta1.NatsConnectionSpec{Servers: []string{url}},
	}
}

func newStream(namespace, name string) *v1beta1.NatsStream {
	stream := &v1beta1.NatsStream{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	stream.Spec.ConnectionRef.Name, stream.Spec.DeletionPolicy = "main", v1beta1.DeletionDelete
	return stream
}
