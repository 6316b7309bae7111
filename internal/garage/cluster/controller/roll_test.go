package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/tuning"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
)

// A user's claim that is being deleted is there only as long as the Pod is.
func TestAClaimOfAUsersThatGoesWithThePod(t *testing.T) {
	claim := func(name string, deleted *metav1.Time) client.Object {
		return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: name, DeletionTimestamp: deleted, Finalizers: []string{"kubernetes.io/pvc-protection"},
		}}
	}
	now := metav1.Now()
	there := fake.NewClientBuilder().WithObjects(claim("stays", nil), claim("goes", &now)).Build()
	reader := interceptor.NewClient(there, interceptor.Funcs{
		Get: func(ctx context.Context, under client.WithWatch, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
			if key.Name == "unread" {
				return errors.New("no answer")
			}
			return under.Get(ctx, key, into, options...)
		},
	})
	p := newPass(&Reconciler{Live: reader}, &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns"}})
	node := observe.Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "a"}}, Pod: &corev1.Pod{}}
	for name, want := range map[string]string{
		"stays":  "",
		"goes":   "claim goes is being deleted, and would be gone with the Pod",
		"gone":   "",
		"unread": "whether claim unread is to stay is not known: no answer",
	} {
		rendered := render.Node{PodSpecHash: "new", Claims: []render.Claim{{Name: "stays", Existing: true}, {Name: name, Existing: true}}}
		one, err := p.rolloutNode(t.Context(), node, rendered, observe.Processes{}, identity.Plan{})
		if err != nil || one.Claims != want {
			t.Errorf("%s: %q, %v; want %q", name, one.Claims, err, want)
		}
	}
}

// sent keeps what events are related to, and their notes.
type sent struct {
	related []runtime.Object
	notes   []string
}

func (s *sent) Eventf(_, related runtime.Object, _, _, _, note string, args ...any) {
	s.related, s.notes = append(s.related, related), append(s.notes, fmt.Sprintf(note, args...))
}

// The event of a step of a node that has no Pod, or is gone, has nothing that it could trip over, and is not taken for another node's.
func TestAStepWithoutAPodIsTold(t *testing.T) {
	var told sent
	p := newPass(&Reconciler{Events: events.Recorder{Events: &told}}, &v1beta2.GarageCluster{})
	pod := &corev1.Pod{}
	p.nodes = observe.Nodes{
		{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "a"}}, Pod: pod},
		{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "b"}}},
	}
	for _, name := range []string{"a", "b", "gone"} {
		p.tellOfStep(rollout.Plan{Action: &rollout.Action{Kind: rollout.Release, Node: name}})
	}
	if want := []runtime.Object{pod, p.nodes[1].GarageNode, nil}; !slices.Equal(told.related, want) {
		t.Errorf("%#v", told.related)
	}
}

// What is set on one node is one event: of two that differ in their notes alone, the second would not be told.
func TestAllThatIsSetOnANodeIsToldTogether(t *testing.T) {
	var told sent
	p := newPass(&Reconciler{Events: events.Recorder{Events: &told}}, &v1beta2.GarageCluster{})
	for _, name := range []string{"a", "b", "c"} {
		p.nodes = append(p.nodes, observe.Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: name}}})
	}
	p.tellOfWorkers([]tuning.Setting{
		{Node: "a", Variable: "x", Value: "1", Was: "0"}, {Node: "b", Variable: "x", Value: "1", Was: "2"}, {Node: "a", Variable: "y", Value: "4", Was: "3"},
	})
	if want := []string{"x is 1 instead of 0, y is 4 instead of 3", "x is 1 instead of 2"}; !slices.Equal(told.notes, want) {
		t.Errorf("%q", told.notes)
	}
}
