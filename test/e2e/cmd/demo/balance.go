//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	jetstreamv1beta1 "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
)

// balanceNATS gives one server the leaders of all streams, and watches a NatsBalancer spread them again.
func balanceNATS(ctx context.Context, e *framework.Env) error {
	const busy = "demo-0"
	dial := func(network, address string) (net.Conn, error) { return e.Cluster.Dial(ctx, network, address) }
	conn, err := nats.Connect(name+"."+natsNamespace+".svc.cluster.local",
		nats.SetCustomDialer(clients.Dialer(dial)), nats.SkipHostLookup(), nats.Timeout(time.Minute))
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}

	logf("making %s the leader of every stream", busy)
	if err := framework.PileLeaders(ctx, conn, busy); err != nil {
		return err
	}

	logf("creating a NatsBalancer that moves a leader every two seconds")
	balancer := &jetstreamv1beta1.NatsBalancer{ObjectMeta: metav1.ObjectMeta{Namespace: natsNamespace, Name: name}}
	balancer.Spec.ConnectionRef.Name = name
	balancer.Spec.Interval = "2s"
	if err := e.Client.Create(ctx, balancer); err != nil {
		return err
	}
	return watchLeaders(ctx, js)
}

// watchLeaders prints each change of the leaders, until every server leads a stream and none leads most of them.
func watchLeaders(ctx context.Context, js jetstream.JetStream) error {
	var shown string
	return framework.Until(ctx, 5*time.Minute, "the leaders to be spread", func(ctx context.Context) (bool, string) {
		found, err := framework.ReadPlacement(ctx, js)
		if err != nil || found.Leaders[""] > 0 {
			return false, fmt.Sprint("an election is in progress: ", err)
		}

		var counts []string
		var streams, most int
		for _, server := range stayingServers {
			counts = append(counts, fmt.Sprintf("%s leads %d", server, found.Leaders[server]))
			streams += found.Leaders[server]
			most = max(most, found.Leaders[server])
		}
		if text := strings.Join(counts, ", "); text != shown {
			shown = text
			logf("streams: %s", text)
		}
		return len(found.Leaders) == len(stayingServers) && most <= streams/2, shown
	})
}
