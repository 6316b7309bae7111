package status

import (
	"context"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	recorders "k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
)

// A PVC stands in for a custom resource with conditions.
var kind = Kind[*corev1.PersistentVolumeClaim, corev1.PersistentVolumeClaimStatus]{
	Status: func(pvc *corev1.PersistentVolumeClaim) *corev1.PersistentVolumeClaimStatus { return &pvc.Status },
	Conditions: func(s corev1.PersistentVolumeClaimStatus) []metav1.Condition {
		var found []metav1.Condition
		for _, c := range s.Conditions {
			found = append(found, metav1.Condition{
				Type: string(c.Type), Status: metav1.ConditionStatus(c.Status), Reason: c.Reason, Message: c.Message,
			})
		}
		return found
	},
	EventRules: events.Rules{Types: []string{"Resizing"}},
}

func resizing(reason string) corev1.PersistentVolumeClaimStatus {
	return corev1.PersistentVolumeClaimStatus{
		Conditions: []corev1.PersistentVolumeClaimCondition{{Type: "Resizing", Status: corev1.ConditionTrue, Reason: reason}},
	}
}

func TestWrite(t *testing.T) {
	broken := errors.New("API server unavailable")
	for name, c := range map[string]struct {
		next    corev1.PersistentVolumeClaimStatus
		fails   error
		writes  int
		after   string
		emitted []string
	}{
		"nothing changed":   {next: resizing("Begun"), after: "Begun"},
		"something changed": {next: resizing("Ended"), writes: 1, after: "Ended", emitted: []string{"Normal Ended "}},
		"write fails":       {next: resizing("Ended"), fails: broken, writes: 1, after: "Begun"},
	} {
		t.Run(name, func(t *testing.T) {
			claim := &corev1.PersistentVolumeClaim{
				ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "c"}, Status: resizing("Begun"),
			}
			writes := 0

			api := fake.NewClientBuilder().WithObjects(claim.DeepCopy()).WithStatusSubresource(claim).
				WithInterceptorFuncs(interceptor.Funcs{
					SubResourceUpdate: func(
						ctx context.Context, c2 client.Client, sub string, obj client.Object, opts ...client.SubResourceUpdateOption,
					) error {
						writes++
						if c.fails != nil {
							return c.fails
						}
						return c2.SubResource(sub).Update(ctx, obj, opts...)
					},
				}).Build()

			if err := api.Get(t.Context(), client.ObjectKeyFromObject(claim), claim); err != nil {
				t.Fatal(err)
			}
			claim.Spec.VolumeName = "in-memory-default"
			sent := recorders.NewFakeRecorder(4)
			err := kind.Write(t.Context(), api, events.Recorder{Events: sent}, claim, c.next)
			close(sent.Events)
			var emitted []string
			for event := range sent.Events {
				emitted = append(emitted, event)
			}

			if !errors.Is(err, c.fails) {
				t.Errorf("err = %v, want %v", err, c.fails)
			}
			if writes != c.writes {
				t.Errorf("writes = %v, want %v", writes, c.writes)
			}
			if claim.Status.Conditions[0].Reason != c.after {
				t.Errorf("claim.Status.Conditions[0].Reason = %q, want %q", claim.Status.Conditions[0].Reason, c.after)
			}
			if claim.Spec.VolumeName != "in-memory-default" {
				t.Errorf("claim.Spec.VolumeName = %q, want the caller's value", claim.Spec.VolumeName)
			}
			if !slices.Equal(emitted, c.emitted) {
				t.Errorf("emitted = %q, want %q", emitted, c.emitted)
			}
		})
	}
}
