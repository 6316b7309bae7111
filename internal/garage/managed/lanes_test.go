package managed

import (
	"testing"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

func TestLanesAdmitInOrderOfArrival(t *testing.T) {
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[reconcile.Request]())
	defer queue.ShutDown()
	l := &lanes{width: 1}
	if err := l.Start(t.Context(), queue); err != nil {
		t.Fatal(err)
	}
	var a, b, c, late reconcile.Request
	a.Name, b.Name, c.Name, late.Name = "a", "b", "c", "late"
	if !l.enter("x", a) || l.enter("x", b) || l.enter("x", c) || !l.enter("y", c) {
		t.Fatal("each lane must admit only its first request")
	}
	l.leave(c, []string{"x"})
	l.leave(a, nil)
	l.leave(b, nil) // as after its object was deleted
	if queue.Len() != 2 || l.enter("x", late) || !l.enter("x", c) {
		t.Fatalf("the turn was not passed on: %v", l.byName)
	}
	l.leave(c, nil)
	if l.leave(late, nil); len(l.byName) > 0 {
		t.Errorf("lanes remain: %v", l.byName)
	}
}
