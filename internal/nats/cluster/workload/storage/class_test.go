package storage

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	clientevents "k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// fullQuota refuses to create anything.
type fullQuota struct{ client.Client }

func (fullQuota) Create(_ context.Context, object client.Object, _ ...client.CreateOption) error {
	return apierrors.NewForbidden(corev1.Resource("statefulsets"), object.GetName(), errors.New("exceeded quota"))
}

func serverWithClass(ordinal int, requested, admitted string) observe.Server {
	server := serverOn(ordinal, "20Gi/20Gi")
	server.StatefulSet.Spec.VolumeClaimTemplates[0].Spec.StorageClassName = &requested
	server.PVC.Annotations = map[string]string{
		apply.AnnotationRequested: `{"spec":{"storageClassName":"` + requested + `"}}`,
	}
	server.PVC.Spec.StorageClassName = &admitted
	return server
}

func TestFullQuotaLearnsTheAdmittedClassFromAReplacedServer(t *testing.T) {
	for name, tc := range map[string]struct {
		other observe.Server
		kept  bool
	}{
		"no server was replaced yet": {other: serverWithClass(1, "slow", "local"), kept: false},
		"the change had an effect":   {other: serverWithClass(1, "fast", "fast"), kept: false},
		"the change had no effect":   {other: serverWithClass(1, "fast", "local"), kept: true},
	} {
		t.Run(name, func(t *testing.T) {
			server := serverWithClass(0, "slow", "local")
			env := step.Env{Client: fullQuota{}, DryRun: true, Events: events.Recorder{Events: &clientevents.FakeRecorder{}}}
			class := new("fast")

			err := recordEquivalents(t.Context(), env, &v1beta1.NatsCluster{}, observe.Servers{server, tc.other}, class)
			if err != nil {
				t.Fatal(err)
			}
			if kept := keepsClass(server, class); kept != tc.kept {
				t.Errorf("the server keeps its volume: %t, want %t", kept, tc.kept)
			}
		})
	}
}
