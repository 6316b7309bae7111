// Package garagedraincancel is the story of drains that are called off, before anything has changed and after the role has gone.
package garagedraincancel

import (
	"context"
	"embed"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/lab"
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

	s.Must(book.Mark(ctx, "called off before the role goes"))
	held(s)
	s.Must(book.EndWithEnough(ctx))
	whole(s, before, 1)

	s.Must(book.Mark(ctx, "called off after it"))
	seen := s.WatchDrain(book)
	s.Must(s.Lab.Apply(ctx, s.Namespace, files, "three.yaml"))
	s.Until(garagelab.LateRows, "copying", garagelab.Draining("garage-storage-3", "CopyingBlocks"))
	if node := s.Nodes()["garage-storage-3"]; *node.Status.InLayout {
		s.Error("garage-storage-3 still has its role")
	}
	put := time.Now()
	s.Apply(files, "cluster.yaml", garagelab.LateRows)
	s.Logf("whole again %.0f s after it was called off; the steps were %v", time.Since(put).Seconds(), seen().Steps())
	s.Must(book.EndWithEnough(ctx))
	whole(s, before, 3)
	s.ReadThrough(s.Conclude(book), 4)
}

// held has something staged, a node marked, and the mark taken off while the drain waits for what is staged.
func held(s *garagelab.Story) {
	s.Helper()
	ctx := s.Context()
	_, err := s.Kubectl(ctx, "exec", "-n", s.Namespace, "garage-storage-0-0", "--", "/garage", "layout", "config", "-r", "1")
	s.Must(err)
	s.Mark("garage-storage-1", true)
	s.Until(time.Minute, "held by what is staged", func(cluster *v1beta2.GarageCluster) (bool, string) {
		c := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionStorageDrainReady)
		begins := "garage-storage-1 is to be taken away, which cannot begin: StagingOwn (garage-storage-0 has something staged by somebody else"
		return c.Reason == v1beta2.ReasonWaitingForClusterHealth && strings.HasPrefix(c.Message, begins), garagelab.Summary(cluster)
	})
	s.Mark("garage-storage-1", false)
	cluster := s.Until(time.Minute, "without a drain", garagelab.Says(v1beta2.ConditionStorageDrainReady, v1beta2.ReasonIdle))
	staged, err := s.Kubectl(ctx, "exec", "-n", s.Namespace, "garage-storage-0-0", "--", "/garage", "layout", "show")
	s.Must(err)
	if !strings.Contains(staged, "STAGED") {
		s.Errorf("what somebody else had staged is gone:\n%s", staged)
	}
	before := cluster.DeepCopy()
	cluster.Annotations = map[string]string{v1beta2.AnnotationRevertLayout: "true"}
	s.Must(s.Client.Patch(ctx, cluster, client.MergeFrom(before), client.FieldOwner(lab.FieldOwner)))
	s.Until(time.Minute, "rid of what is staged", func(cluster *v1beta2.GarageCluster) (bool, string) {
		_, ordered := cluster.Annotations[v1beta2.AnnotationRevertLayout]
		ready, state := garagelab.Ready(cluster)
		return ready && !ordered, state
	})
}

// whole checks that every node is what it was, in a layout of that version.
func whole(s *garagelab.Story, before map[string]v1beta1.GarageNode, version int64) {
	s.Helper()
	cluster, err := s.Garage().Get(s.Context(), s.Namespace)
	s.Must(err)
	if *cluster.Status.LayoutVersion != version {
		s.Errorf("the layout is at version %d, want %d", *cluster.Status.LayoutVersion, version)
	}
	now := s.Nodes()
	for name, was := range before {
		is := now[name].Status
		same := is.NodeID == was.Status.NodeID && is.ObservedPodUID == was.Status.ObservedPodUID && *is.InLayout && *is.Partitions == *was.Status.Partitions
		if !same || is.DrainProof.NodeID != "" || meta.FindStatusCondition(is.Conditions, v1beta1.ConditionDrainPrepared) != nil {
			s.Errorf("%s was %+v, and is %+v", name, was.Status, is)
		}
	}
	s.Must(lab.Until(s.Context(), time.Minute, "every node to get requests", func(ctx context.Context) (bool, string) {
		serving, err := s.PodsWith(ctx, s.Namespace, v1beta2.LabelS3Member, "true")
		return err == nil && len(serving) == len(before), fmt.Sprintf("%d do, %v", len(serving), err)
	}))
}
