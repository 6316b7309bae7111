package resource_test

import (
	"context"
	"errors"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// failingCreate returns an error for every Create.
type failingCreate struct {
	client.Client
	err error
}

func (c failingCreate) Create(context.Context, client.Object, ...client.CreateOption) error {
	return c.err
}

// A finalizer goes on to delete data if CancelDeletion returns nil.
func TestOnlyARefusalLetsACancelledDeletionContinue(t *testing.T) {
	g := gomega.NewWithT(t)
	for failure, continues := range map[error]bool{
		apierrors.NewForbidden(schema.GroupResource{}, "a", errors.New("exceeded quota")): true,
		apierrors.NewServiceUnavailable("try again"):                                      false,
		apierrors.NewInternalError(errors.New("failed calling webhook")):                  false,
		errors.New("connection reset"):                                                    false,
	} {
		f := newFixture(t)
		applied := f.get()
		applied.Annotations = map[string]string{"pending": string(applied.UID), corev1.LastAppliedConfigAnnotation: "{}"}
		g.Expect(f.api.Update(t.Context(), applied)).To(gomega.Succeed())

		var result error
		f.run = func(ctx context.Context, s *resource.Session) error {
			s.Client = failingCreate{Client: f.api, err: failure}
			result = s.CancelDeletion(ctx)
			return nil
		}

		g.Expect(f.again()).Error().NotTo(gomega.HaveOccurred())
		g.Expect(result == nil).To(gomega.Equal(continues), "%v", failure)
	}
}
