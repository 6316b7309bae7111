// Package garagediskswap is the story of a machine that comes back with an empty disk in the place of its own.
package garagediskswap

import (
	"embed"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
)

//go:embed *.yaml
var files embed.FS

// Tell tells the story.
func Tell(s *garagelab.Story) {
	ctx := s.Context()
	cluster := s.Apply(files, "cluster.yaml", 3*time.Minute)
	book := s.Load(cluster)
	before := s.Nodes()
	victim := s.AwayFromLedger()[0]

	s.Must(book.Mark(ctx, "an empty disk"))
	swap(s, victim)
	s.Until(3*time.Minute, "with another disk", func(cluster *v1beta2.GarageCluster) (bool, string) {
		ready := meta.FindStatusCondition(s.Nodes()[victim].Status.Conditions, v1beta1.ConditionReady)
		return ready.Reason == v1beta1.ReasonReconcileFailed && strings.HasPrefix(ready.Message, "its metadata volume has changed"),
			fmt.Sprintf("%s: %s; %s", victim, ready.Message, garagelab.Summary(cluster))
	})
	s.GoesOn(book)
	same(s, before)
	s.Must(book.EndWithEnough(ctx))

	s.Must(book.Mark(ctx, "its own disk"))
	swap(s, victim)
	s.Until(3*time.Minute, "ready", garagelab.Ready)
	s.GoesOn(book)
	s.Must(book.EndWithEnough(ctx))
	same(s, before)
	s.Resend()
	s.ReadThrough(s.Conclude(book), 3)
}

// swap changes the disks of a node while its machine has no power.
func swap(s *garagelab.Story, node string) {
	s.Helper()
	on, volumes := s.Pods()[node].Spec.NodeName, s.Volumes(node)
	if len(volumes) != 2 {
		s.Fatalf("%s has the volumes %v", node, volumes)
	}
	back := s.Lose(node)
	for _, volume := range volumes {
		s.Must(s.Cluster.SwapVolume(on, volume))
	}
	back()
}

// same checks that every node is recorded as who it was, and that the layout is the one that was.
func same(s *garagelab.Story, before map[string]v1beta1.GarageNode) {
	s.Helper()
	cluster, err := s.Garage().Get(s.Context(), s.Namespace)
	s.Must(err)
	if *cluster.Status.LayoutVersion != 1 || cluster.Status.StorageDrain.GarageNodeName != "" {
		s.Errorf("the layout is at version %d, drain %+v", *cluster.Status.LayoutVersion, cluster.Status.StorageDrain)
	}
	now := s.Nodes()
	for name, was := range before {
		if is := now[name].Status; is.NodeID != was.Status.NodeID || !*is.InLayout {
			s.Errorf("%s was %s, and is %s, in the layout %t", name, was.Status.NodeID, is.NodeID, *is.InLayout)
		}
	}
}
