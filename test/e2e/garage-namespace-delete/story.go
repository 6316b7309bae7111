// Package garagenamespacedelete is the story of a namespace that is deleted with a store in it.
package garagenamespacedelete

import (
	"context"
	"embed"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/lab"
	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
)

//go:embed *.yaml
var files embed.FS

// Tell tells the story.
func Tell(s *garagelab.Story) {
	ctx := s.Context()
	other := &garagelab.Story{Story: s.In(neighbour(s))}
	other.Apply(files, "cluster.yaml", 3*time.Minute)
	book := s.Load(s.Apply(files, "cluster.yaml", 3*time.Minute))
	s.GoesOn(book)
	before, volumes := other.UIDs(), len(s.Volumes("garage-storage-0"))
	if volumes != 2 {
		s.Fatalf("garage-storage-0 has %d volumes", volumes)
	}

	begun := time.Now()
	s.Must(s.Client.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.Namespace}}))
	s.Must(lab.Until(ctx, 5*time.Minute, "the namespace to be gone with its volumes", func(ctx context.Context) (bool, string) {
		namespace := &corev1.Namespace{}
		if err := s.Client.Get(ctx, client.ObjectKey{Name: s.Namespace}, namespace); !apierrors.IsNotFound(err) {
			return false, fmt.Sprint(err, namespace.Status.Conditions)
		}
		left := bound(s, s.Namespace)
		return left == 0, fmt.Sprintf("%d volumes are left", left)
	}))
	s.Logf("gone %.0f s after it was deleted", time.Since(begun).Seconds())

	other.Until(time.Minute, "ready", garagelab.Ready)
	if after := other.UIDs(); fmt.Sprint(before) != fmt.Sprint(after) || bound(s, other.Namespace) != 6 {
		s.Errorf("the store of the other namespace ran in %v, and runs in %v; %d volumes", before, after, bound(s, other.Namespace))
	}
}

// neighbour makes another namespace, which goes with the story.
func neighbour(s *garagelab.Story) string {
	s.Helper()
	made := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "garage-neighbour-"}}
	s.Must(s.Client.Create(s.Context(), made))
	s.Cleanup(func() {
		ctx, stop := context.WithTimeout(context.Background(), time.Minute)
		defer stop()
		if err := s.Client.Delete(ctx, made); err != nil {
			s.Error(err)
		}
	})
	return made.Name
}

// bound counts the volumes that are behind claims of a namespace.
func bound(s *garagelab.Story, namespace string) (count int) {
	s.Helper()
	var volumes corev1.PersistentVolumeList
	s.Must(s.Client.List(s.Context(), &volumes))
	for _, volume := range volumes.Items {
		if volume.Spec.ClaimRef != nil && volume.Spec.ClaimRef.Namespace == namespace {
			count++
		}
	}
	return count
}
