package resource_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clientevents "k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	//nolint:depguard // no built-in kind has status.waits
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

type object = natsv1beta1.NatsConnection

var key = client.ObjectKey{Namespace: "ns", Name: "a"}

type fixture struct {
	*testing.T
	api       client.Client
	clock     *clocktesting.FakeClock
	sent      *clientevents.FakeRecorder
	loop      reconcile.Reconciler
	run       func(context.Context, *resource.Session) error
	forgotten bool
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	stored := &object{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Generation: 3}}
	scheme := runtime.NewScheme()
	if err := natsv1beta1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}

	f := &fixture{
		T: t, api: fake.NewClientBuilder().WithScheme(scheme).WithObjects(stored).WithStatusSubresource(stored).Build(),
		clock: clocktesting.NewFakeClock(time.Unix(1000, 0)), sent: clientevents.NewFakeRecorder(10),
	}

	f.loop = resource.NewReconciler(resource.Env{
		Client: f.api, Live: f.api, Events: events.Recorder{Events: f.sent}, Clock: f.clock,
		Metrics:      metrics.New(prometheus.NewRegistry(), "test"),
		ResyncPeriod: time.Minute, RetryPeriod: 5 * time.Second, FailureReason: "Failed",
	}, resource.Kind[*object]{
		Name: "Test", Object: &object{}, Finalizer: "holdfast.dev/test", ReadyReason: "Synced",
		PendingAnnotation: "pending",
		Forget:            func(client.ObjectKey) { f.forgotten = true },
		Start: func(s *resource.Session, _ *object) resource.Handler {
			run := func(ctx context.Context) error { return f.run(ctx, s) }
			return resource.Handler{Sync: run, Finalize: run}
		},
	})
	return f
}

func (f *fixture) reconcile(err error) (reconcile.Result, error) {
	f.run = func(context.Context, *resource.Session) error { return err }
	return f.again()
}

func (f *fixture) again() (reconcile.Result, error) {
	f.clock.Step(40 * time.Second)
	return f.loop.Reconcile(f.Context(), reconcile.Request{NamespacedName: key})
}

func (f *fixture) get() *object {
	found := &object{}
	if err := f.api.Get(f.Context(), key, found); client.IgnoreNotFound(err) != nil {
		f.Fatal(err)
	}
	return found
}

func (f *fixture) conditions() string {
	var list []string
	for _, c := range f.get().Status.Conditions {
		list = append(list, fmt.Sprintf("%s=%s/%s", c.Type, c.Status, c.Reason))
	}
	return strings.Join(list, " ")
}

func TestAlternatingProblemsBecomeStalled(t *testing.T) {
	f := newFixture(t)
	missing := resource.Waiting("Missing", "m")
	down := resource.Waiting("Down", "m")

	expect := func(after time.Duration, err error, want string) {
		t.Helper()
		f.clock.Step(after)
		if _, _ = f.reconcile(err); f.conditions() != want {
			t.Fatalf("got %q, want %q", f.conditions(), want)
		}
	}

	expect(0, resource.Blocked(wait.Gate{Name: "Copying", Patience: wait.Measured}.Closed("m")), "Ready=False/Copying")
	expect(time.Hour, missing, "Ready=False/Missing")
	expect(resource.Patience/2, down, "Ready=False/Down")
	expect(resource.Patience/2, missing, "Ready=False/Missing Stalled=True/Missing")

	edited := f.get()
	edited.Generation++
	if err := f.api.Update(t.Context(), edited); err != nil {
		t.Fatal(err)
	}

	expect(0, down, "Ready=False/Down")
	expect(0, nil, "Ready=True/Synced")
}

func TestAddedWaitStallsAReadyResourceWithOneWrite(t *testing.T) {
	f := newFixture(t)
	f.run = func(_ context.Context, s *resource.Session) error {
		s.AddWaits(wait.Gate{Name: "Behind", Patience: 100 * time.Second}.Closed("m"))
		return nil
	}
	versions := map[string]string{}
	for range 6 {
		_, _ = f.again()
		versions[f.get().ResourceVersion] = f.conditions()
	}

	if len(versions) != 2 || f.conditions() != "Ready=True/Synced Stalled=True/Behind" {
		t.Errorf("wrote %v", versions)
	}
	if _, _ = f.reconcile(nil); f.conditions() != "Ready=True/Synced" || len(f.get().Status.Waits) > 0 {
		t.Errorf("the wait outlived its cause: %+v", f.get().Status)
	}
}

func TestErrorBecomesConditionsEventAndRequeue(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		err               error
		conditions, event string
		after             time.Duration
		backoff           bool
	}{
		"success": {err: nil, conditions: "Ready=True/Synced", event: "Normal", after: time.Minute, backoff: false},
		"waiting": {
			err:        resource.Waiting("Missing", "m"),
			conditions: "Ready=False/Missing",
			event:      "Normal",
			after:      5 * time.Second,
			backoff:    false,
		},
		"wrapped with a delay": {
			err:        fmt.Errorf("w: %w", resource.Waiting("Missing", "m").After(time.Second)),
			conditions: "Ready=False/Missing",
			event:      "Normal",
			after:      time.Second,
			backoff:    false,
		},
		"stalled": {
			err:        resource.Stalled("Bad", "m"),
			conditions: "Ready=False/Bad Stalled=True/Bad",
			event:      "Warning",
			after:      time.Minute,
			backoff:    false,
		},
		"cause": {
			err:        resource.Waiting("Down", "m").Because(refused),
			conditions: "Ready=False/Down",
			event:      "Normal",
			after:      0,
			backoff:    true,
		},
		"failure": {err: refused, conditions: "Ready=False/Failed", event: "Warning", after: 0, backoff: true},
		"skip":    {err: resource.Skip(2*time.Second, "busy"), after: 2 * time.Second, backoff: false},
		"outage":  {err: apierrors.NewServiceUnavailable("etcd"), after: 0, backoff: true},
		"conflict": {
			err:     apierrors.NewConflict(schema.GroupResource{}, "a", refused),
			after:   time.Second,
			backoff: false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			result, err := f.reconcile(c.err)
			onTime := result.RequeueAfter >= c.after && result.RequeueAfter <= c.after+c.after/10
			got := f.conditions()
			if got != c.conditions {
				t.Errorf("f.conditions() = %q, want %q; result.RequeueAfter = %s", got, c.conditions, result.RequeueAfter)
			}
			if !onTime {
				t.Errorf("onTime = false, want true; result.RequeueAfter = %s", result.RequeueAfter)
			}
			if failed := err != nil; failed != c.backoff {
				t.Errorf("err = %v, want an error: %t; result.RequeueAfter = %s", err, c.backoff, result.RequeueAfter)
			}

			first := f.get()
			if c.event != "" && !strings.HasPrefix(<-f.sent.Events, c.event) {
				t.Errorf("expected a %s event", c.event)
			}
			if observed := first.Status.ObservedGeneration == 3; observed != (c.event != "" && name != "failure") {
				t.Errorf("observedGeneration is %d", first.Status.ObservedGeneration)
			}

			_, _ = f.again()
			if f.get().ResourceVersion != first.ResourceVersion || len(f.sent.Events) > 0 {
				t.Error("the same result was written or reported again")
			}
		})
	}
}

func TestStalledIsRemovedWhenTheProblemEnds(t *testing.T) {
	f := newFixture(t)
	_, _ = f.reconcile(resource.Stalled("Bad", "m"))
	_, _ = f.reconcile(resource.Waiting("Missing", "m"))
	if got := f.conditions(); got != "Ready=False/Missing" {
		t.Errorf(`f.conditions() = %q, want "Ready=False/Missing"`, got)
	}
}

func TestLastingOutageIsReported(t *testing.T) {
	f := newFixture(t)
	outage := apierrors.NewServiceUnavailable("etcd")
	for i, step := range []struct {
		err  error
		want string
	}{
		{err: outage, want: ""},
		{err: nil, want: "Ready=True/Synced"},
		{err: outage, want: "Ready=True/Synced"},
		{err: outage, want: "Ready=True/Synced"},
		{err: outage, want: "Ready=False/Failed"},
	} {
		if _, _ = f.reconcile(step.err); f.conditions() != step.want {
			t.Errorf("reconcile %d reported %q", i, f.conditions())
		}
	}
}

func TestShortestRequeueApplies(t *testing.T) {
	f := newFixture(t)
	f.run = func(_ context.Context, s *resource.Session) error {
		s.RequeueAfter(2 * time.Second)
		s.RequeueAfter(time.Hour)
		return resource.Waiting("Missing", "m")
	}

	if result, _ := f.again(); result.RequeueAfter != 2*time.Second {
		t.Errorf("result.RequeueAfter = %v, want %v", result.RequeueAfter, 2*time.Second)
	}
}

func TestFinalizerStaysUntilFinalizeSucceeds(t *testing.T) {
	f := newFixture(t)
	f.run = func(ctx context.Context, s *resource.Session) error { return s.AddFinalizer(ctx) }
	_, err := f.again()
	if err := errors.Join(err, f.api.Delete(t.Context(), f.get())); err != nil {
		t.Fatal(err)
	}

	_, _ = f.reconcile(resource.Waiting("InUse", "m"))
	got := f.conditions()
	if got != "Ready=False/InUse" {
		t.Fatalf(`f.conditions() = %q, want "Ready=False/InUse"`, got)
	}
	if actual := f.get().Finalizers; !slices.Contains(actual, "holdfast.dev/test") {
		t.Fatalf(`f.get().Finalizers = %q, want it to contain "holdfast.dev/test"`, actual)
	}

	_, _ = f.reconcile(nil)
	_, _ = f.again()
	if f.get().Name != "" || !f.forgotten {
		t.Error("the object still exists, or was not forgotten")
	}
}

func TestCheckCurrentDetectsAConcurrentEdit(t *testing.T) {
	f := newFixture(t)
	var before, after error
	f.run = func(ctx context.Context, s *resource.Session) error {
		before = s.CheckCurrent(ctx)
		edited := f.get()
		edited.Labels = map[string]string{"a": "b"}
		err := f.api.Update(ctx, edited)
		after = s.CheckCurrent(ctx)
		return errors.Join(err, after)
	}

	_, err := f.again()
	if err != nil {
		t.Fatalf("f.again() error = %v, want nil", err)
	}
	if before != nil {
		t.Fatalf("before = %v, want nil", before)
	}
	if !errors.Is(after, resource.ErrReadAgain) {
		t.Errorf("after = %v, want %v", after, resource.ErrReadAgain)
	}
}
