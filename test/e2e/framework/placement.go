//go:build linux

package framework

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Placement counts the streams' leaders and replicas on each server.
type Placement struct {
	Leaders, Replicas map[string]int
}

// ReadPlacement queries the streams of an account.
func ReadPlacement(ctx context.Context, js jetstream.JetStream) (Placement, error) {
	found := Placement{Leaders: map[string]int{}, Replicas: map[string]int{}}
	streams := js.ListStreams(ctx)
	for stream := range streams.Info() {
		found.Leaders[stream.Cluster.Leader]++
		found.Replicas[stream.Cluster.Leader]++
		for _, replica := range stream.Cluster.Replicas {
			found.Replicas[replica.Name]++
		}
	}
	return found, streams.Err()
}

// PileLeaders makes one server the leader of all streams of an account, as a rolling restart can.
func PileLeaders(ctx context.Context, conn *nats.Conn, server string) error {
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}

	request := fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, server)
	return Until(ctx, 5*time.Minute, server+" to lead every stream", func(ctx context.Context) (bool, string) {
		var others []string
		streams := js.ListStreams(ctx)
		for stream := range streams.Info() {
			if stream.Cluster.Leader != server {
				others = append(others, stream.Config.Name)
				// The next listing shows the result.
				_, _ = conn.Request("$JS.API.STREAM.LEADER.STEPDOWN."+stream.Config.Name, request, 5*time.Second)
			}
		}
		return len(others) == 0 && streams.Err() == nil, fmt.Sprint(others, streams.Err())
	})
}
