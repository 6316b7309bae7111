// Package controller reconciles HoldfastBackupSchedules, HoldfastBackups, HoldfastRestores and HoldfastCopies. It never
// touches the data or the destination: package jobs runs the agent for that.
package controller

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// Owner is the controller's field owner and the source of its events.
const Owner = sources.Manager

// retryPeriod is the longest interval while an object waits for a source or a Secret, which are not watched.
const retryPeriod = 10 * time.Second

// A Controller reconciles the four kinds.
type Controller struct {
	// Agent.Logs defaults to the API server.
	Agent        jobs.Agent
	OwnerID      owner.ID
	ClusterID    owner.Cluster
	ResyncPeriod time.Duration
	Registry     prometheus.Registerer
	Clock        clock.PassiveClock
	// Namespaces are the watched namespaces. Empty means all.
	Namespaces []string
	// DNS defaults to the resolver of the process.
	DNS sources.Resolver
	// Transport carries the requests to Garage. It defaults to direct connections.
	Transport http.RoundTripper

	locator      locator
	pool         *connect.Pool
	gauges       gauges
	preparations sources.Preparations
	// starting keeps two backups of one schedule from both finding that none runs.
	starting sync.Mutex
}

// Setup registers the reconcilers with the manager.
func (c *Controller) Setup(mgr ctrlmanager.Manager, options controller.Options) error {
	core, err := corev1client.NewForConfigAndClient(mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return err
	}
	if c.Agent.Logs == nil {
		c.Agent.Logs = func(ctx context.Context, pod *corev1.Pod, options *corev1.PodLogOptions) (io.ReadCloser, error) {
			return core.Pods(pod.Namespace).GetLogs(pod.Name, options).Stream(ctx)
		}
	}

	c.locator = c.newLocator(mgr.GetAPIReader())
	c.pool = connect.NewPool(mgr.GetAPIReader(), mgr.GetAPIReader(), c.Transport)
	c.gauges = newGauges(c.Registry)
	env := resource.Env{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Clock: c.Clock, OwnerID: c.OwnerID, ClusterID: c.ClusterID,
		Events:       events.Recorder{Events: mgr.GetEventRecorder(Owner), Log: mgr.GetLogger()},
		Metrics:      metrics.New(c.Registry, "holdfast_backup"),
		ResyncPeriod: c.ResyncPeriod, RetryPeriod: min(c.ResyncPeriod, retryPeriod),
		FailureReason: v1alpha1.ReasonReconcileFailed,
	}

	watch := func(kind client.Object) *builder.Builder {
		return builder.ControllerManagedBy(mgr).For(kind, builder.WithPredicates(manager.IgnoreStatusUpdates))
	}
	complete := func(b *builder.Builder, r reconcile.Reconciler) error {
		options.RateLimiter = manager.RateLimiter()
		return fairqueue.ByNamespace(options).Complete(b, r)
	}

	schedule := &v1alpha1.HoldfastBackupSchedule{}
	backup := &v1alpha1.HoldfastBackup{}
	restore := &v1alpha1.HoldfastRestore{}
	copied := &v1alpha1.HoldfastCopy{}
	watchWithJobs := func(object client.Object, kind string) *builder.Builder {
		return watch(object).Owns(&batchv1.Job{}).Watches(&corev1.Pod{}, jobs.EnqueueOwner(env.Client, kind))
	}

	scheduleErr := complete(watch(schedule).Watches(backup, handler.EnqueueRequestsFromMapFunc(scheduleOf)),
		resource.NewReconciler(env, resource.Kind[*v1alpha1.HoldfastBackupSchedule]{
			Name: v1alpha1.KindSchedule, Object: schedule, Start: c.startSchedule, Forget: c.gauges.forget,
			EventRules: scheduleEvents,
		}))
	backupErr := complete(watchWithJobs(backup, v1alpha1.KindBackup),
		resource.NewReconciler(env, resource.Kind[*v1alpha1.HoldfastBackup]{
			Name: v1alpha1.KindBackup, Object: backup, Start: c.startBackup, Finalizer: v1alpha1.Finalizer,
		}))
	restoreErr := complete(watchWithJobs(restore, v1alpha1.KindRestore),
		resource.NewReconciler(env, resource.Kind[*v1alpha1.HoldfastRestore]{
			Name: v1alpha1.KindRestore, Object: restore, Start: c.startRestore, Finalizer: v1alpha1.Finalizer,
		}))
	copyErr := complete(watchWithJobs(copied, v1alpha1.KindCopy),
		resource.NewReconciler(env, resource.Kind[*v1alpha1.HoldfastCopy]{
			Name: v1alpha1.KindCopy, Object: copied, Start: c.startCopy, Finalizer: v1alpha1.Finalizer,
		}))
	revokerErr := revoker{env: env, pool: c.pool}.setup(mgr, options)
	return errors.Join(scheduleErr, backupErr, restoreErr, copyErr, revokerErr)
}

func (c *Controller) newLocator(reader client.Reader) locator {
	network := sources.Network{Reader: reader, Namespaces: c.Namespaces, DNS: c.DNS}
	if c.DNS == nil {
		network.DNS = net.DefaultResolver
	}
	return locator{network: network, known: utilcache.NewExpiring()}
}

func scheduleOf(_ context.Context, object client.Object) []reconcile.Request {
	name := object.(*v1alpha1.HoldfastBackup).Spec.ScheduleName
	return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: object.GetNamespace(), Name: name}}}
}
