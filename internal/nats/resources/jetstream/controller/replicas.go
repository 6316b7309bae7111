package controller

import (
	"cmp"
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/hostname"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
)

// sendCreation creates the server object. It chooses the number of replicas for a stream whose spec has none. A
// consumer follows its stream.
func (s *session) sendCreation(ctx context.Context, desired config.Config) (*jsapi.Info, error) {
	name := s.Spec.ServerName()
	if s.IsConsumer() || desired.Int("num_replicas") > 0 {
		info, err := s.api.Create(ctx, name, desired)
		return info, s.explainRefusal(ctx, nil, desired, err)
	}

	around, err := s.readSurroundings(ctx, desired)
	if err != nil {
		return nil, err
	}

	choice := lifecycle.ChooseReplicas(desired, around)
	info, err := s.api.Create(ctx, name, lifecycle.WithReplicas(desired, choice.Count))
	if fewer, applies := choice.After(err); applies {
		choice = fewer
		info, err = s.api.Create(ctx, name, lifecycle.WithReplicas(desired, choice.Count))
	}
	if err != nil {
		request := s.describeRequest(ctx, nil, lifecycle.WithReplicas(desired, choice.Count))
		request.HasDefaultReplicas = choice.Count > 1
		return nil, request.Explain(ctx, err)
	}

	if choice.Count == 1 && info.IsClustered() && around.Members != 1 {
		s.Events.Warning(s.Object, nil, "Unreplicated", "Create", fmt.Sprintf("The %s has %s.", s.Title(), choice))
	}
	return info, nil
}

// readSurroundings returns what the number of replicas of a new stream depends on. In a preview, the servers may not
// exist yet.
func (s *session) readSurroundings(ctx context.Context, desired config.Config) (lifecycle.Surroundings, error) {
	connection := &natsv1beta1.NatsConnection{}
	if err := s.access.Client.Get(ctx, s.connection, connection); err != nil {
		return lifecycle.Surroundings{}, err
	}
	if s.isStandalone(connection.Spec.JetStreamDomain) {
		return lifecycle.Surroundings{Members: 1}, nil
	}

	var around lifecycle.Surroundings
	cluster, isCertain, err := s.readNatsCluster(ctx, connection)
	if err != nil {
		return around, err
	}
	if cluster != nil {
		around = surroundingsOf(cluster, connection.Spec.JetStreamDomain, isCertain)
	}
	if s.api.Transport == nil || around.IsTooSmall() {
		return around, nil
	}

	limited, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	info, _ := s.api.Account(limited) // without it, the server refuses a missing tier
	around.Account = info.Account

	if origins := discard.Origins(desired); desired["mirror"] != nil && len(origins) > 0 {
		if (config.Spec{Name: origins[0]}).CheckName() == nil { // otherwise the server rejects the stream
			around.Origin, err = s.api.Get(ctx, origins[0])
		}
	}
	return around, err
}

// isStandalone reports whether the connected server stores the domain's streams, and belongs to no cluster.
func (s *session) isStandalone(domain string) bool {
	if s.conn == nil {
		return false
	}
	hasJetStream, _ := s.conn.ConnectedServerJetStream()
	return hasJetStream && s.conn.ConnectedClusterName() == "" && (domain == "" || domain == s.conn.ConnectedDomain())
}

// readNatsCluster returns the NatsCluster that will store a stream, or nil if there is none. isCertain is false if it
// merely has the right name. The servers cannot tell a small cluster from one whose third server has yet to start.
func (s *session) readNatsCluster(
	ctx context.Context, connection *natsv1beta1.NatsConnection,
) (_ *clusterv1beta1.NatsCluster, isCertain bool, err error) {
	key, isAddressed := connect.ClusterOf(connection)
	if !isAddressed && s.conn != nil {
		key = client.ObjectKey{Namespace: connection.Namespace, Name: s.conn.ConnectedClusterName()}
	}
	pinned := s.PinnedCluster()
	mayBeRemote := hostname.HasCustomDomain(hostname.Of(cmp.Or(connection.Spec.Servers...)))
	isCertain = isAddressed && !mayBeRemote && (pinned == "" || pinned == key.Name)
	key.Name = cmp.Or(pinned, key.Name)
	if key.Namespace == "" || len(validation.IsDNS1123Subdomain(key.Name)) > 0 {
		return nil, false, nil
	}

	var cluster clusterv1beta1.NatsCluster
	err = s.access.Live.Get(preview.Optional(ctx), key, &cluster)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || meta.IsNoMatchError(err) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("reading the size of NatsCluster %s: %w", key, err)
	}
	return &cluster, isCertain, nil
}

// surroundingsOf describes a NatsCluster. One that merely has the right name is no reason for a single replica.
func surroundingsOf(cluster *clusterv1beta1.NatsCluster, domain string, isCertain bool) lifecycle.Surroundings {
	spec := cluster.Spec
	storesStreams := spec.JetStream != nil && (domain == "" || domain == spec.JetStream.Domain)
	if !storesStreams || (!isCertain && spec.Replicas < lifecycle.DefaultReplicas) {
		return lifecycle.Surroundings{}
	}

	progressing := meta.FindStatusCondition(cluster.Status.Conditions, clusterv1beta1.ConditionProgressing)
	isApplied := progressing != nil && progressing.ObservedGeneration == cluster.Generation &&
		progressing.Status == metav1.ConditionFalse
	isComplete := ptr.Deref(cluster.Status.ReadyReplicas, 0) >= spec.Replicas
	return lifecycle.Surroundings{
		Members:    int(spec.Replicas),
		IsChanging: !isApplied || !isComplete,
		FreeBytes:  freeBytes(cluster.Status.Servers),
	}
}

// freeBytes returns how much more each server can store in files, and still leave room for its publishers.
func freeBytes(servers []clusterv1beta1.ServerStatus) map[string]int64 {
	const usablePercent = 80
	free := map[string]int64{}
	for _, server := range servers {
		if usage := server.Storage; usage.LimitBytes > 0 {
			free[server.Name] = max(usage.LimitBytes/100*int64(usablePercent-usage.UsedPercent), 0)
		}
	}
	return free
}

// describeCreation names a new object for a preview, with the number of its replicas.
func (s *session) describeCreation(ctx context.Context, desired config.Config) (string, error) {
	if s.IsConsumer() {
		return s.Title(), nil
	}
	if declared := desired.Int("num_replicas"); declared > 0 {
		return s.Title() + " with " + lifecycle.ReplicaChoice{Count: declared}.String(), nil
	}

	around, err := s.readSurroundings(ctx, desired)
	return s.Title() + " with " + lifecycle.ChooseReplicas(desired, around).String(), err
}

// awaitReplicas returns the delay of a step that changes what a stream keeps.
func (s *session) awaitReplicas(
	ctx context.Context, state lifecycle.State, next lifecycle.Step, now time.Time,
) (lifecycle.Delay, error) {
	return decide(ctx, s, state, func(state lifecycle.State) (lifecycle.Delay, error) {
		return state.AwaitReplicas(next, now)
	})
}
