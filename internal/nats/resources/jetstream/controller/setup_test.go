package controller

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

func TestRecreatedBucketWakesTheConsumersThatNameItsStream(t *testing.T) {
	lost := &v1beta1.NatsKeyValue{}
	lost.Name = "kv"
	lost.Namespace = "a"
	lost.Spec.ConnectionRef.Name = "demo"
	lost.Status.Server.Created = "t1"
	recreated := lost.DeepCopy()
	recreated.Status.Server.Created = "t2"

	if streamChanged(event.UpdateEvent{ObjectOld: lost, ObjectNew: lost}) ||
		!streamChanged(event.UpdateEvent{ObjectOld: lost, ObjectNew: recreated}) {
		t.Error("only the recreation must pass the predicate")
	}

	consumer := func(name, connection, stream string) client.Object {
		c := &v1beta1.NatsConsumer{}
		c.Name = name
		c.Namespace = "a"
		c.Spec.ConnectionRef.Name = connection
		c.Spec.Stream = stream
		return c
	}

	scheme := runtime.NewScheme()
	if err := v1beta1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	cached := fake.NewClientBuilder().WithScheme(scheme).WithIndex(&v1beta1.NatsConsumer{}, index, indexKeys).WithObjects(
		consumer("watcher", "demo", "KV_kv"), consumer("elsewhere", "other", "KV_kv"), consumer("unrelated", "demo", "kv"),
	).Build()
	r := &reconciler{access: access.Connector{Client: cached}, kind: managed.Kind{List: &v1beta1.NatsConsumerList{}}}

	if woken := r.dependents(t.Context(), recreated); len(woken) != 1 || woken[0].Name != "watcher" {
		t.Errorf("woke %v", woken)
	}
}

func TestRecreatedResourceOwnsItsStreamBeforeItTakesItBack(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1beta1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	rival := &v1beta1.NatsStream{}
	rival.Name = "s"
	rival.Namespace = "b"
	rival.UID = "rival"

	// A successor that holds an object already has another one than this.
	for holds, want := range map[string]bool{"": true, "new": false} {
		successor := &v1beta1.NatsStream{}
		successor.Name = "s"
		successor.Namespace = "a"
		successor.UID = "new"
		successor.Status.Ownership.UID = holds
		cached := NewIndex().Over(fake.NewClientBuilder().WithScheme(scheme).WithObjects(successor).Build(), "")
		s := &session{
			reconciler: &reconciler{access: access.Connector{Client: cached}},
			Resource:   managed.View(rival), identity: owner.DefaultID.Of(v1beta1.KindNatsStream, rival),
		}

		marker := config.Marker{Ownership: v1beta1.Ownership{UID: "old"}, Identity: "default/NatsStream/a/s"}
		if got, err := s.ownerExists(
			t.Context(),
			s.Spec.ServerName(),
			observation{marker: marker},
		); got != want ||
			err != nil {
			t.Errorf("successor holds %q: got %t, %v", holds, got, err)
		}
	}
}
