// Package garagenodeloss is the story of nodes that lose their power: one while another is replaced, and one while no operator runs.
package garagenodeloss

import (
	"context"
	"embed"
	"fmt"
	"maps"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/lab"
	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
)

//go:embed *.yaml
var files embed.FS

// still is how long nothing is touched while a node is away.
const still = 20 * time.Second

// Tell tells the story.
func Tell(s *garagelab.Story) {
	ctx := s.Context()
	cluster := s.Apply(files, "cluster.yaml", 3*time.Minute)
	book := s.Load(cluster)
	before := s.UIDs()

	s.Must(book.Mark(ctx, "another configuration, and the node of one that waits"))
	s.Must(s.Lab.Apply(ctx, s.Namespace, files, "compressed.yaml"))
	rolling := s.Until(2*time.Minute, "replacing a node's Pod", func(cluster *v1beta2.GarageCluster) (bool, string) {
		first := cluster.Status.StorageRollout.GarageNodeName
		pod, exists := s.Pods()[first]
		return first != "" && (!exists || pod.DeletionTimestamp != nil || pod.UID != before[first]), garagelab.Summary(cluster)
	})
	first := rolling.Status.StorageRollout.GarageNodeName
	away := s.AwayFromLedger(first)[0]
	back := s.Lose(away)
	held(s, first, away, before)
	s.GoesOn(book)
	back()
	s.Until(5*time.Minute, "ready", garagelab.Ready)
	s.Must(book.EndWithEnough(ctx))
	now := s.UIDs()
	for node, was := range before {
		if now[node] == was {
			s.Errorf("%s runs in the Pod that it had", node)
		}
	}

	s.Must(book.Mark(ctx, "a node while no operator runs"))
	operator(s, 0)
	away = s.AwayFromLedger()[0]
	back = s.Lose(away)
	s.GoesOn(book)
	back()
	s.Must(lab.Until(ctx, 2*time.Minute, away+" to be back", func(context.Context) (bool, string) {
		pod := s.Pods()[away]
		return lab.PodReady(&pod), string(pod.Status.Phase)
	}))
	operator(s, 2)
	s.Must(lab.Until(ctx, time.Minute, "an operator to lead", func(ctx context.Context) (bool, string) {
		_, err := s.LeaderOf(ctx, s.System)
		return err == nil, fmt.Sprint(err)
	}))
	untouched(s, now)
	s.Until(2*time.Minute, "ready", garagelab.Ready)
	s.Must(book.EndWithEnough(ctx))
	s.Resend()
	s.ReadThrough(s.Conclude(book), 3)
}

// held waits until the node whose step was under way is back, and a person is told that the rollout waits for the one that is away.
// Meanwhile nobody else is touched.
func held(s *garagelab.Story, first, away string, before map[string]types.UID) {
	s.Helper()
	said := s.Until(2*time.Minute, "held by "+away, func(cluster *v1beta2.GarageCluster) (bool, string) {
		c := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionStorageRolloutReady)
		told := c.Reason == v1beta2.ReasonRollingOut && strings.Contains(c.Message, away)
		pod := s.Pods()[first]
		return told && lab.PodReady(&pod) && pod.UID != before[first], garagelab.Summary(cluster)
	})
	s.Logf("%s", meta.FindStatusCondition(said.Status.Conditions, v1beta2.ConditionStorageRolloutReady).Message)
	others := maps.Clone(before)
	delete(others, first)
	delete(others, away) // which waits for nothing: it does not run
	untouched(s, others)
}

// untouched checks for a while that these Pods stay.
func untouched(s *garagelab.Story, pods map[string]types.UID) {
	s.Helper()
	over, tick := time.After(still), time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-over:
			return
		case <-tick.C:
		}
		now := s.UIDs()
		for node, uid := range pods {
			if now[node] != uid {
				s.Fatalf("the Pod of %s was replaced", node)
			}
		}
	}
}

// operator has so many replicas of the operator run, and waits until they do.
func operator(s *garagelab.Story, replicas int32) {
	s.Helper()
	var list appsv1.DeploymentList
	s.Must(s.Client.List(s.Context(), &list, client.InNamespace(lab.Namespace), client.MatchingLabels{"app.kubernetes.io/name": "garage-operator"}))
	if len(list.Items) != 1 {
		s.Fatalf("%d Deployments of the operator", len(list.Items))
	}
	deployment := &list.Items[0]
	before := deployment.DeepCopy()
	deployment.Spec.Replicas = &replicas
	s.Must(s.Client.Patch(s.Context(), deployment, client.MergeFrom(before), client.FieldOwner(lab.FieldOwner)))
	s.Must(lab.Until(s.Context(), 2*time.Minute, fmt.Sprintf("%d operators", replicas), func(ctx context.Context) (bool, string) {
		pods, err := s.PodsWith(ctx, lab.Namespace, "app.kubernetes.io/name", "garage-operator")
		ready := 0
		for _, pod := range pods {
			if lab.PodReady(&pod) {
				ready++
			}
		}
		return err == nil && len(pods) == int(replicas) && ready == len(pods), fmt.Sprintf("%d of %d are ready, %v", ready, len(pods), err)
	}))
}
