// Package garagedrainlosses is the story of a drain in the middle of which processes and a machine are lost.
package garagedrainlosses

import (
	"embed"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
)

//go:embed *.yaml
var files embed.FS

const source = garagelab.Name + "-storage-3"

// Tell tells the story.
func Tell(s *garagelab.Story) {
	ctx := s.Context()
	// The source comes last, so that it is the one that has to share a machine: the others would lose two copies with one.
	s.Apply(files, "cluster.yaml", 4*time.Minute)
	book := s.Load(s.Apply(files, "four.yaml", 4*time.Minute))
	destination := alone(s, s.AwayFromLedger(source))

	seen := s.WatchDrain(book)
	s.Must(book.Mark(ctx, "the process of the source"))
	s.Must(s.Lab.Apply(ctx, s.Namespace, files, "cluster.yaml"))
	under(s, "MovingMetadata", "CopyingBlocks", "WaitingForBlockGC")
	s.Kill(source)
	s.GoesOn(book)
	s.Must(book.EndWithEnough(ctx))

	s.Must(book.Mark(ctx, "the process of a destination"))
	under(s, "CopyingBlocks", "WaitingForBlockGC", "FlushingSource", "VerifyingSourceEmpty")
	s.Kill(destination)
	s.GoesOn(book)
	s.Must(book.EndWithEnough(ctx))

	s.Must(book.Mark(ctx, "the machine of a destination"))
	under(s, "CopyingBlocks", "WaitingForBlockGC", "FlushingSource", "VerifyingSourceEmpty", "VerifyingDestinations")
	back := s.Lose(destination)
	silent(s, destination)
	s.GoesOn(book)
	back()
	s.Must(book.EndWithEnough(ctx))

	s.Until(garagelab.LateRows, "ready", garagelab.Ready)
	s.Gone(source)
	if drain := seen(); drain.Said.CompletedAt == nil || drain.Said.GarageNodeName != source {
		s.Errorf("no proof of %s is on record: %+v", source, drain.Said)
	} else {
		s.Logf("the steps were %v", drain.Steps())
	}
	s.Resend()
	s.ReadThrough(s.Conclude(book), 3)
}

// alone is a node that shares its machine with no other.
func alone(s *garagelab.Story, nodes []string) string {
	s.Helper()
	on := map[string]int{}
	pods := s.Pods()
	for _, pod := range pods {
		on[pod.Spec.NodeName]++
	}
	at := slices.IndexFunc(nodes, func(node string) bool { return on[pods[node].Spec.NodeName] == 1 })
	if at < 0 {
		s.Fatalf("none of %v has a machine to itself: %v", nodes, on)
	}
	return nodes[at]
}

// under waits until the drain stands at one of these steps, with nothing proved.
func under(s *garagelab.Story, steps ...string) {
	s.Helper()
	at := s.Until(garagelab.LateRows, "in the middle of the drain", func(cluster *v1beta2.GarageCluster) (bool, string) {
		said := cluster.Status.StorageDrain
		return said.GarageNodeName == source && said.CompletedAt == nil && slices.Contains(steps, said.Step), garagelab.Summary(cluster)
	})
	s.Logf("at step %s", at.Status.StorageDrain.Step)
}

// silent waits until a person is told that the drain waits for a node.
func silent(s *garagelab.Story, node string) {
	s.Helper()
	said := s.Until(2*time.Minute, "waiting for "+node, func(cluster *v1beta2.GarageCluster) (bool, string) {
		c := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionStorageDrainReady)
		return c.Reason == v1beta2.ReasonDraining && strings.Contains(c.Message, node+": "), garagelab.Summary(cluster)
	})
	s.Logf("%s", meta.FindStatusCondition(said.Status.Conditions, v1beta2.ConditionStorageDrainReady).Message)
}
