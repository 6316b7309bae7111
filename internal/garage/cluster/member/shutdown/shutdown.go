// Package shutdown keeps a stopping Garage process alive until its peers have noticed that it is gone.
//
// Garage ignores the end of an RPC connection and closes it only when a write fails. That requires a reset from the
// other side, which a deleted Pod no longer sends. Peers that write nothing while the Pod stops therefore keep the
// connection until five pings have failed, and a table sync that they send meanwhile waits for the RPC timeout.
//
// On SIGTERM, Garage closes its RPC connections at once and then waits for open HTTP connections, until it is killed
// after render.GracePeriodSeconds. The operator keeps one idle connection to the Admin port of every Pod at all times.
// When it sees the Pod terminate, it makes each peer write to the node, and closes the connection as soon as all of
// them report the node as down. If it cannot instruct a peer, it keeps the connection until the end. That peer notices
// in time if it has clients, or if it sends its periodic status or ping meanwhile.
//
// # Crash safety
//
// Nothing is written, and no gate depends on this package. It runs in every operator replica, because kubectl drain can
// evict the leader together with a Garage Pod. Without it, the catch-up after a restart only takes longer.
package shutdown

import (
	"context"
	"io"
	"net"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

const (
	dialTimeout = 3 * time.Second
	redialDelay = 2 * time.Second
	// maxDelay bounds the work for a terminating Pod. It exceeds the ten seconds that Garage waits.
	maxDelay = 15 * time.Second
	// forcedDelay replaces maxDelay after a forced deletion, because the next Pod is already starting on the same volumes.
	forcedDelay = time.Second
)

// A Delayer holds the connections. It is a manager.Runnable.
type Delayer struct {
	// Informers provides the Pods of all GarageClusters.
	Informers cache.Informers
	// Disconnect returns when the Pod may exit. Its context ends when the process has closed the connection.
	Disconnect func(ctx context.Context, pod *corev1.Pod)

	// held is used only by the informer's handler, whose calls do not overlap.
	held map[types.UID]hold
}

// hold is the goroutine that keeps a connection to one Pod.
type hold struct {
	address string
	// stopping receives one value when the Pod terminates: how long its exit may be delayed.
	stopping chan time.Duration
	cancel   context.CancelFunc
}

// NeedLeaderElection reports false.
func (*Delayer) NeedLeaderElection() bool { return false }

// Start holds the connections until ctx ends.
func (d *Delayer) Start(ctx context.Context) error {
	informer, err := d.Informers.GetInformer(ctx, &corev1.Pod{})
	if err != nil {
		return err
	}

	_, err = informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc:    func(object any) { d.observe(ctx, object, podExists) },
		UpdateFunc: func(_, object any) { d.observe(ctx, object, podExists) },
		DeleteFunc: func(object any) { d.observe(ctx, object, podDeleted) },
	})
	if err != nil {
		return err
	}

	<-ctx.Done()
	return nil
}

// The values of the last argument of observe.
const (
	podExists  = false
	podDeleted = true
)

// observe starts or ends the hold on a Pod. A Pod that becomes unready keeps its hold, because it may be stopping.
func (d *Delayer) observe(ctx context.Context, object any, deleted bool) {
	if missed, is := object.(toolscache.DeletedFinalStateUnknown); is {
		object = missed.Obj
	}
	pod, is := object.(*corev1.Pod)
	if !is {
		return
	}

	address := adminAddress(pod)
	stopping := deleted || pod.DeletionTimestamp != nil
	if held, found := d.held[pod.UID]; found {
		forced := pod.DeletionGracePeriodSeconds != nil && *pod.DeletionGracePeriodSeconds == 0
		switch {
		case deleted || forced:
			held.stopping <- forcedDelay
		case stopping:
			held.stopping <- maxDelay
		case held.address != address:
			held.cancel()
		default:
			return
		}
		delete(d.held, pod.UID)
	}

	if !stopping && address != "" && pods.Ready(pod) {
		d.begin(ctx, pod, address)
	}
}

// adminAddress returns the host:port of the Pod's Admin API, or "" if the Pod does not run Garage.
func adminAddress(pod *corev1.Pod) string {
	const noPort = 0
	node := observe.Node{Pod: pod}
	if pod.Status.Phase != corev1.PodRunning || node.Port(render.PortAdmin, noPort) == noPort {
		return ""
	}
	return strings.TrimPrefix(node.AdminURL(noPort), "http://")
}

// begin starts the goroutine that keeps a connection to the Pod, and reconnects until the Pod terminates.
func (d *Delayer) begin(ctx context.Context, pod *corev1.Pod, address string) {
	if d.held == nil {
		d.held = map[types.UID]hold{}
	}
	ctx, cancel := context.WithCancel(ctx)
	held := hold{address: address, stopping: make(chan time.Duration, 1), cancel: cancel}
	d.held[pod.UID] = held

	// The goroutine gets a small copy, because the cached object would stay in memory after its next update.
	identity := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
		Namespace: pod.Namespace,
		Name:      pod.Name,
		UID:       pod.UID,
		Labels:    pod.Labels,
	}}

	go func() {
		defer cancel()
		for {
			if stopping := d.connect(ctx, identity, held); stopping {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-held.stopping:
				return
			case <-time.After(redialDelay):
			}
		}
	}()
}

// connect keeps one connection open until it breaks or the Pod may exit. It reports whether the Pod is terminating.
func (d *Delayer) connect(ctx context.Context, pod *corev1.Pod, held hold) (stopping bool) {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", held.address)
	if err != nil {
		return false
	}

	defer func() { _ = conn.Close() }()

	open, closed := context.WithCancel(ctx)
	defer closed()

	go func() {
		defer closed()
		_, _ = io.ReadFull(conn, make([]byte, 1)) // Garage sends nothing without a request
	}()
	select {
	case <-open.Done():
		return false
	case delay := <-held.stopping:
		limited, cancel := context.WithTimeout(open, delay)
		defer cancel()
		d.Disconnect(limited, pod)
		return true
	}
}
