// Package garagedrain is the story of a node that is drained to the end, on the server as it is released.
package garagedrain

import (
	"context"
	"embed"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/lab"
	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
)

//go:embed *.yaml
var files embed.FS

const (
	source = garagelab.Name + "-storage-3"
	// blocks are how many the source is to hold at least.
	blocks = 1000
	// deletion is how long Garage keeps a block to which nothing refers.
	deletion = 10 * time.Minute
)

// Tell tells the story.
func Tell(s *garagelab.Story) {
	ctx := s.Context()
	// Two thousand objects at once, then four writes a second: Garage looks at every block that was written in the last ten minutes,
	// so that more of them would measure the machine.
	book := s.Load(s.Apply(files, "cluster.yaml", 3*time.Minute), "--first=480", "--keys=650", "--rate=1")
	s.Apply(files, "four.yaml", 5*time.Minute)
	fill(s)
	mine := s.Volumes(source)

	seen := s.WatchDrain(book)
	s.Must(book.Mark(ctx, "the drain of "+source))
	begun := time.Now()
	s.Apply(files, "cluster.yaml", garagelab.LateRows+25*time.Minute)
	s.Must(book.EndWithEnough(ctx))
	tellOf(s, begun, seen())
	gone(s, mine)
	s.ReadThrough(s.Conclude(book), 3)
}

// fill waits until the source has as many blocks as it is to have.
func fill(s *garagelab.Story) {
	s.Helper()
	begun, count := time.Now(), 0
	s.Must(lab.Until(s.Context(), 8*time.Minute, fmt.Sprintf("%d blocks on %s", blocks, source), func(ctx context.Context) (bool, string) {
		var err error
		count, err = s.Garage().Blocks(ctx, s.Namespace, source)
		return err == nil && count >= blocks, fmt.Sprintf("%d, %v", count, err)
	}))
	s.Logf("%s has %d blocks, by its Admin API, %.0f s after it came", source, count, time.Since(begun).Seconds())
}

// tellOf tells what the drain did, and checks that nothing of the proof was left out: what is waited for, or done, in each of these
// steps is seen in the status. The layout may have settled, and the tables be empty, by the first look; and copying may take longer than
// Garage keeps blocks.
func tellOf(s *garagelab.Story, begun time.Time, seen garagelab.Drain) {
	s.Helper()
	for _, phase := range seen.Phases {
		s.Logf("step %s: %.1f s, %d writes acknowledged", phase.Step, phase.End.Sub(phase.Begin).Seconds(), phase.Acknowledged)
	}
	steps := slices.DeleteFunc(seen.Steps(), func(step string) bool {
		return step == "SettlingLayout" || step == "MovingMetadata" || step == "WaitingForBlockGC"
	})
	if want := []string{"RemovingRole", "CopyingBlocks", "FlushingSource", "VerifyingSourceEmpty", "VerifyingDestinations", "FinalCheck"}; !slices.Equal(steps, want) {
		s.Errorf("the steps were %v, want at least %v, in this order", seen.Steps(), want)
	}
	if seen.Said.CompletedAt == nil || seen.Said.QuietSince == nil {
		s.Fatalf("no proof is on record: %+v", seen.Said)
	}
	copied, proved := seen.Copied().Sub(begun), seen.Said.CompletedAt.Sub(begun)
	s.Logf("copied after %.0f s; Garage keeps blocks %.0f s more; proved after %.0f s, %.0f s later than that", copied.Seconds(), deletion.Seconds(),
		proved.Seconds(), (proved - copied - deletion).Seconds())
	if early := seen.Said.CompletedAt.Sub(seen.Said.QuietSince.Time); early < deletion {
		s.Errorf("it was proved %s after the source's tables were empty: it had not deleted its blocks", early)
	}
}

// gone checks that the source is gone with everything that was its own.
func gone(s *garagelab.Story, volumes []string) {
	s.Helper()
	if _, exists := s.Nodes()[source]; exists || len(volumes) != 2 {
		s.Errorf("GarageNode %s is still there, or had not two volumes: %v", source, volumes)
	}
	s.Must(lab.Until(s.Context(), 2*time.Minute, "everything of "+source+" to be gone", func(ctx context.Context) (bool, string) {
		pods, err := s.PodsWith(ctx, s.Namespace, v1beta2.LabelCluster, garagelab.Name)
		if err != nil || len(pods) != 3 {
			return false, fmt.Sprintf("%d Pods, %v", len(pods), err)
		}
		if claims := s.Volumes(source); len(claims) > 0 {
			return false, fmt.Sprintf("claims of %v", claims)
		}
		for _, volume := range volumes {
			if err := s.Client.Get(ctx, client.ObjectKey{Name: volume}, &corev1.PersistentVolume{}); client.IgnoreNotFound(err) != nil || err == nil {
				return false, fmt.Sprintf("volume %s, %v", volume, err)
			}
		}
		return true, ""
	}))
}
