package statefulset

import (
	"context"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// deletionLog is a client that only records deletions, with their grace periods.
type deletionLog struct {
	client.Client
	deleted []string
}

func (l *deletionLog) Delete(_ context.Context, object client.Object, options ...client.DeleteOption) error {
	entry := object.GetName()
	if grace := new(client.DeleteOptions).ApplyOptions(options).GracePeriodSeconds; grace != nil {
		entry += fmt.Sprintf(" in %ds", *grace)
	}
	l.deleted = append(l.deleted, entry)
	return nil
}

func TestStopLimitsTheGracePeriod(t *testing.T) {
	for name, c := range map[string]struct {
		grace         int64
		isPredecessor bool
		want          []string
	}{
		"current Pod":                     {grace: 7, want: []string{"n"}},
		"Pod with a long period":          {grace: 60, want: []string{"n-0 in 7s", "n"}},
		"predecessor":                     {grace: 30, isPredecessor: true, want: []string{"n-0 in 7s"}},
		"predecessor with a short period": {grace: 3, isPredecessor: true, want: []string{"n-0 in 3s"}},
	} {
		t.Run(name, func(t *testing.T) {
			node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "n", UID: "node"}}
			sets := inventory{{ObjectMeta: metav1.ObjectMeta{
				Name: "n", UID: "set", OwnerReferences: []metav1.OwnerReference{{UID: node.UID, Controller: new(true)}},
			}}}
			owner := metav1.NewControllerRef(&sets[0], appsv1.SchemeGroupVersion.WithKind("StatefulSet"))
			pod := corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{
					Name: "n-0", Labels: map[string]string{v1beta2.LabelNode: "n"},
					OwnerReferences: []metav1.OwnerReference{*owner},
				},
				Spec: corev1.PodSpec{TerminationGracePeriodSeconds: &c.grace},
			}
			if c.isPredecessor {
				sets = nil
				pod.Annotations = map[string]string{v1beta2.AnnotationPredecessor: "true"}
			}
			workload, _ := sets.Locate(node, []corev1.Pod{pod})
			log := &deletionLog{}

			must.Succeed(t, workload.Stop(t.Context(), &apply.Applier{Client: log}))

			if !slices.Equal(log.deleted, c.want) {
				t.Errorf("deletions = %q, want %q", log.deleted, c.want)
			}
		})
	}
}
