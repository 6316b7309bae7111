package kubelet

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// nodeAddress and nodeName identify the single simulated Kubernetes node.
const (
	nodeAddress = "127.0.0.1"
	nodeName    = "sim"
)

// resync is the retry interval when no watch event arrives.
const resync = time.Second

// Options configures a Kubelet.
type Options struct {
	// Namespace is the namespace whose Pods are run. Required.
	Namespace string
	// Resolves lists further namespaces whose Pods and Services appear in DNS. Their names must be distinct.
	Resolves []string
	// Servers maps images, such as "nats:2.15.4" or "garage:v2.4.1", to binaries. An image's registry, path and digest
	// are ignored.
	Servers map[string]string
	// Job runs in place of every Pod with restartPolicy Never.
	Job Job
	// Init, if set, runs in place of each init container, before every start of the server. root has the server's mounts.
	Init func(container corev1.Container, root string) error
	// ReuseVolumes binds a PVC to the volume of the previous PVC with its name.
	ReuseVolumes bool
	// Volumes creates a PersistentVolume for each PVC. A PVC is then bound only while that volume's claimRef names it.
	Volumes bool
	// NodeOf, if set, names the Node that a Pod is bound to. All Pods still run on this host.
	NodeOf func(pod string) string
}

// Kubelet runs the Pods of one namespace until its test ends.
type Kubelet struct {
	t         testing.TB
	client    client.Client // uncached
	cache     cache.Cache
	namespace string
	servers   map[string]string
	job       Job
	init      func(container corev1.Container, root string) error
	reserved  map[string]string // volumes by PVC name, or nil; only the loop touches it
	volumes   bool
	nodeOf    func(pod string) string
	dir       string
	kick      chan struct{}
	workersWG sync.WaitGroup
	growing   map[types.UID]expansion // only the loop touches it

	mu            sync.Mutex
	workers       map[types.UID]*worker
	history       []Event
	troubles      map[string]string
	addresses     addresses
	disks         map[types.UID]string // directories of emptied or swapped PVCs
	unschedulable map[string]bool
}

// Start starts a Kubelet against an API server that has no controllers. config needs administrator permissions. Test
// cleanup stops all processes and, if the test failed, logs the event history and the servers' output.
func Start(tb testing.TB, config *rest.Config, options Options) *Kubelet {
	tb.Helper()
	k := &Kubelet{
		t: tb, namespace: options.Namespace, servers: options.Servers, job: options.Job, dir: tb.TempDir(),
		kick: make(chan struct{}, 1), nodeOf: options.NodeOf, init: options.Init, volumes: options.Volumes,
		workers: map[types.UID]*worker{}, troubles: map[string]string{},
		growing: map[types.UID]expansion{}, disks: map[types.UID]string{}, unschedulable: map[string]bool{},
	}

	if options.ReuseVolumes {
		k.reserved = map[string]string{}
	}
	scheme := runtime.NewScheme()
	err := clientgoscheme.AddToScheme(scheme)
	if err == nil {
		k.client, err = client.New(config, client.Options{Scheme: scheme})
	}

	if err == nil {
		namespaces := map[string]cache.Config{options.Namespace: {}}
		for _, name := range options.Resolves {
			namespaces[name] = cache.Config{}
		}
		k.cache, err = cache.New(config, cache.Options{Scheme: scheme, DefaultNamespaces: namespaces})
	}

	if err == nil {
		err = os.Mkdir(k.dir+"/claims", 0o755)
	}
	if err != nil {
		tb.Fatal("starting the simulated kubelet:", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		k.loop(ctx)
	}()
	cacheFinished := make(chan error, 1)
	go func() { cacheFinished <- k.cache.Start(ctx) }()
	tb.Cleanup(func() {
		cancel()
		<-finished
		k.workersWG.Wait()
		k.addresses.release()
		if err := <-cacheFinished; err != nil {
			tb.Error("the simulated kubelet's cache:", err)
		}
		if tb.Failed() {
			k.logHistory()
		}
	})
	return k
}

// loop reconciles the namespace after every change.
func (k *Kubelet) loop(ctx context.Context) {
	if err := k.watch(ctx); err != nil {
		if ctx.Err() == nil {
			k.t.Error("the simulated kubelet cannot watch:", err)
		}
		return
	}

	tick := time.NewTicker(resync)
	defer tick.Stop()
	for {
		k.sync(ctx)
		select {
		case <-ctx.Done():
			return
		case <-k.kick:
		case <-tick.C:
		}
	}
}

// poke schedules another reconcile.
func (k *Kubelet) poke() {
	select {
	case k.kick <- struct{}{}:
	default:
	}
}

func (k *Kubelet) watch(ctx context.Context) error {
	handler := toolscache.ResourceEventHandlerFuncs{
		AddFunc: func(any) { k.poke() }, UpdateFunc: func(any, any) { k.poke() }, DeleteFunc: func(any) { k.poke() },
	}
	objects := []client.Object{&appsv1.StatefulSet{}, &corev1.Pod{}, &corev1.PersistentVolumeClaim{}, &corev1.Service{}}
	for _, object := range append(objects, collectedObjects()...) {
		informer, err := k.cache.GetInformer(ctx, object)
		if err != nil {
			return err
		}
		if _, err := informer.AddEventHandler(handler); err != nil {
			return err
		}
	}
	return nil
}

// snapshot holds the cached objects for one reconcile.
type snapshot struct {
	sets   appsv1.StatefulSetList
	pods   corev1.PodList
	claims corev1.PersistentVolumeClaimList
}

func (k *Kubelet) sync(ctx context.Context) {
	var w snapshot
	for _, list := range []client.ObjectList{&w.sets, &w.pods, &w.claims} {
		if err := k.cache.List(ctx, list, client.InNamespace(k.namespace)); err != nil {
			k.recordError("", err)
			return
		}
	}
	k.syncClaims(ctx, &w)
	for i := range w.sets.Items {
		set := &w.sets.Items[i]
		k.recordError(set.Name, k.syncSet(ctx, set, &w))
	}
	k.syncPods(ctx, &w)
	k.recordError("", k.collect(ctx))
}

// recordError records the error of a step that will be retried. It ignores cancellation and write conflicts.
func (k *Kubelet) recordError(about string, err error) {
	if err == nil || errors.Is(err, context.Canceled) || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return
	}
	k.trouble(about, about, err.Error())
}

// syncPods starts a worker for each Pod, stops deleted Pods and updates /etc/hosts.
func (k *Kubelet) syncPods(ctx context.Context, w *snapshot) {
	var pods corev1.PodList
	var records corev1.ServiceList
	if err := errors.Join(k.cache.List(ctx, &pods), k.cache.List(ctx, &records)); err != nil {
		k.recordError("", err)
		return
	}

	names := hosts(pods.Items, records.Items)
	seen := map[types.UID]bool{}
	for i := range w.pods.Items {
		pod := &w.pods.Items[i]
		seen[pod.UID] = true
		if pod.Spec.RestartPolicy == corev1.RestartPolicyNever && k.job != nil {
			if !k.isUnschedulable(pod.Name) {
				k.recordError(pod.Name, k.syncJob(ctx, pod, w.pods.Items))
			}
			continue
		}
		if k.volumes && pod.Spec.NodeName == "" && !hasVolumes(pod, w) {
			continue
		}
		if err := k.syncPod(ctx, pod, names); err != nil {
			k.recordError(pod.Name, err)
		}
	}

	k.mu.Lock()
	defer k.mu.Unlock()

	for uid, w := range k.workers {
		if !seen[uid] {
			w.lost()
			delete(k.workers, uid)
		}
	}
}

func (k *Kubelet) syncPod(ctx context.Context, pod *corev1.Pod, names string) error {
	if pod.Spec.NodeName == "" {
		if k.isUnschedulable(pod.Name) {
			return nil
		}
		binding := &corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: nodeName}}
		if k.nodeOf != nil {
			binding.Target.Name = k.nodeOf(pod.Name)
		}
		return k.client.SubResource("binding").Create(ctx, pod.DeepCopy(), binding)
	}

	w, err := k.workerFor(ctx, pod)
	if err != nil {
		return err
	}
	if pod.DeletionTimestamp != nil {
		w.terminate(pod.DeletionTimestamp.Time)
	}

	if pod.DeletionTimestamp == nil || !w.hasFinished() {
		if pod.Status.PodIP == "" { // not in /etc/hosts yet
			return nil
		}
		return w.box.setHosts(names)
	}

	at := client.Preconditions{UID: &pod.UID}
	return client.IgnoreNotFound(k.client.Delete(ctx, pod.DeepCopy(), at, client.GracePeriodSeconds(0)))
}

// workerFor returns the Pod's worker, starting it if necessary.
func (k *Kubelet) workerFor(ctx context.Context, pod *corev1.Pod) (*worker, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	w, ok := k.workers[pod.UID]
	if ok {
		return w, nil
	}
	ip, err := k.addresses.next()
	if err != nil {
		return nil, err
	}
	w = newWorker(k, pod.DeepCopy(), ip)
	k.workers[pod.UID] = w
	own, cancel := context.WithCancel(ctx)
	w.lost = cancel
	k.workersWG.Go(func() {
		defer cancel()
		w.run(own)
	})
	return w, nil
}
