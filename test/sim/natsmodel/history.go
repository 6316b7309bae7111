package natsmodel

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	k8sevents "k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

// Clients are a reconciler's dependencies. Tests wrap them to inject bugs that the Checker must detect.
type Clients struct {
	Client  client.Client
	Live    client.Reader
	Monitor settled.MonitorAPI
	System  observe.System
}

// A History is one simulation run: a model, its controller instances and a Checker.
type History struct {
	fault.Controllers
	Model   *Model
	Checker *Checker

	scheme         *runtime.Scheme
	readYourWrites bool
	wrap           func(Clients) Clients
}

// NewHistory creates a simulation of cluster. It must be called inside a testing/synctest bubble.
func NewHistory(cluster *v1beta1.NatsCluster, readYourWrites bool, wrap func(Clients) Clients) (*History, error) {
	scheme, err := Scheme()
	if err != nil {
		return nil, err
	}
	model, err := NewModel(scheme, time.Now)
	if err != nil {
		return nil, err
	}
	objects := []client.Object{cluster} // must be first: see controlled
	if cluster.Spec.Auth != nil {
		objects = append(objects, operatorTrust(), systemUser())
	}
	for _, object := range objects {
		if _, err := model.API.Create(user, user, object); err != nil {
			return nil, err
		}
	}
	scheduler := &fault.Scheduler{}
	h := &History{
		Model: model, Checker: NewChecker(model, scheduler), scheme: scheme, readYourWrites: readYourWrites, wrap: wrap,
	}
	h.Controllers = fault.Controllers{Scheduler: scheduler, After: func(*fault.Call) { h.Checker.Observe() }}
	return h, nil
}

// Start starts one more instance of the controller.
func (h *History) Start(ctx context.Context) *fault.Instance {
	return h.Add(ctx, InstancePrefix, h.reconcile)
}

// newReconciler returns a reconciler that makes its calls as the instance.
func (h *History) newReconciler(instance *fault.Instance) *controller.Reconciler {
	cached := func(object client.Object) bool {
		_, cluster := object.(*v1beta1.NatsCluster)
		_, trust := object.(*natsv1beta1.NatsOperatorTrust)
		_, labelled := object.GetLabels()[v1beta1.LabelCluster]
		return cluster || trust || labelled
	}

	api := fault.NewClient(h.Model.API, h.scheme, instance, fault.Options{
		Cached: cached, ReadYourWrites: h.readYourWrites, Now: time.Now,
	})
	with := Clients{
		Client: api, Live: api.Live(), Monitor: Monitor{Model: h.Model, Instance: instance},
		System: System{Model: h.Model, Instance: instance},
	}
	if h.wrap != nil {
		with = h.wrap(with)
	}

	return &controller.Reconciler{
		Client: with.Client, Live: with.Live, Monitor: with.Monitor, Clock: clock.RealClock{}, Namespace: "holdfast",
		System: func(context.Context, string, sysapi.Options, []byte) (observe.System, error) {
			return with.System, nil
		},
		Events:  events.Recorder{Events: &k8sevents.FakeRecorder{}},
		Metrics: metrics.New(prometheus.NewRegistry(), "nats_operator"),
	}
}

// reconcile runs one instance's reconcile loop, yielding to the scheduler between iterations.
func (h *History) reconcile(ctx context.Context, instance *fault.Instance) {
	reconciler := h.newReconciler(instance).ByName()
	for {
		request := reconcile.Request{NamespacedName: types.NamespacedName{Namespace: Namespace, Name: Name}}
		result, _ := reconciler.Reconcile(ctx, request) // errors are retried, as in controller-runtime
		rest := fault.Call{Verb: "rest", Class: fault.Idle, After: result.RequeueAfter}
		_ = instance.Do(rest, func() (func(), error) { return nil, nil })
	}
}

// Step runs the possible transition at index number, modulo their count. It returns false if there is none.
func (h *History) Step(number int) bool {
	transitions := h.Model.Transitions()
	if len(transitions) == 0 {
		return false
	}
	h.Model.Step(transitions[number%len(transitions)])
	h.Checker.Observe()
	return true
}
