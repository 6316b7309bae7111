package mover

import (
	"testing"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
)

func TestOwnerIsFoundByRaftGroup(t *testing.T) {
	scheme := runtime.NewScheme()
	gomega.NewWithT(t).Expect(v1beta1.AddToScheme(scheme)).To(gomega.Succeed())

	for name, test := range map[string]struct {
		recordedGroup string
		readyReason   string
		onServer      placement.Config
		wantOwner     string
	}{
		"same group":         {recordedGroup: "a", onServer: placement.Config{RaftGroup: "a"}, wantOwner: "orders"},
		"another group":      {recordedGroup: "a", onServer: placement.Config{RaftGroup: "b"}},
		"another marker":     {recordedGroup: "a", onServer: placement.Config{RaftGroup: "a", OwnerUID: "other"}},
		"no group on either": {},
		"released": {
			recordedGroup: "a", readyReason: v1beta1.ReasonReleased, onServer: placement.Config{RaftGroup: "a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			stream := &v1beta1.NatsStream{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "orders", UID: "uid"}}
			stream.Status.Server.RaftGroup = test.recordedGroup
			stream.Status.Conditions = []metav1.Condition{{Type: v1beta1.ConditionReady, Reason: test.readyReason}}
			env := resource.Env{Client: fake.NewClientBuilder().WithScheme(scheme).WithObjects(stream).Build()}
			p := pass{Session: &resource.Session{Env: env}, reconciler: &reconciler{options: Options{Env: env}}}
			group := &placement.Group{ID: placement.ID{Stream: "orders"}, Config: &test.onServer}

			g.Expect(p.resolveOwners(t.Context(), []*placement.Group{group})).To(gomega.Succeed())
			g.Expect(group.Owner.Name).To(gomega.Equal(test.wantOwner))
		})
	}
}
