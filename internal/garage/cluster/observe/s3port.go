package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

const (
	// portTimeout is short, because a closed port refuses a connection at once.
	portTimeout = time.Second
	// statusLag allows for a kubelet that reports the exit of a container only after it has started the next one.
	statusLag = 10 * time.Second
)

// portTransport ignores proxy environment variables.
var portTransport http.RoundTripper = &http.Transport{DisableKeepAlives: true}

// FindClosedS3Ports sets S3Closed of the nodes. It sends requests only to Garage containers that run and are not ready.
//
// The kubelet and the operator must agree, because a NetworkPolicy can refuse the operator alone, and a busy disk can
// fail a probe. A port that is only slow does not refuse a connection.
func (a Admin) FindClosedS3Ports(ctx context.Context, nodes Nodes) {
	ForEach(len(nodes), func(i int) {
		node := &nodes[i]
		if !node.runsUnready() {
			return
		}

		// Garage opens its ports only once its database is open, and the Admin port last.
		hasStarted := node.wasReady() || a.request(ctx, *node, render.PortAdmin) == nil
		node.S3Closed = hasStarted && errors.Is(a.request(ctx, *node, render.PortS3), syscall.ECONNREFUSED)
	})
}

// KeepClosedS3Ports copies S3Closed from an earlier reading of the nodes, where the same process is still unready.
func (n Nodes) KeepClosedS3Ports(earlier Nodes) {
	for i, node := range n {
		if before, _ := earlier.Get(node.Name()); before.S3Closed {
			n[i].S3Closed = node.runsUnready() && node.runs(Process{PodUID: before.Pod.UID, Restarts: before.Restarts()})
		}
	}
}

func (n Node) runsUnready() bool {
	garage := pods.Container(n.Pod, render.ContainerGarage)
	isRunning := garage != nil && garage.State.Running != nil && n.Pod.DeletionTimestamp == nil
	return isRunning && !garage.Ready && n.Address() != ""
}

// wasReady reports whether the kubelet has seen the current process ready.
func (n Node) wasReady() bool {
	condition := lists.FirstOrZero(n.Pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.ContainersReady && c.Status == corev1.ConditionFalse
	})
	return condition.LastTransitionTime.Sub(n.started()) > statusLag
}

// request returns nil if the named port of the node's Pod sends any HTTP response.
func (a Admin) request(ctx context.Context, node Node, name string) error {
	const noPort = 0
	port := node.Port(name, noPort)
	if port == noPort {
		return errors.New("the Pod has no port " + name)
	}

	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()
	address := net.JoinHostPort(node.Address(), strconv.Itoa(int(port)))
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, "http://"+address+"/", nil)
	if err != nil {
		return err
	}

	response, err := cmp.Or(a.Transport, portTransport).RoundTrip(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// NeedsRestart reports whether the operator replaces the Pod to reopen its S3 port. An EmptyDir would be lost.
func (n Node) NeedsRestart() bool { return n.S3Closed && render.EphemeralVolume(n.Pod.Spec) == "" }

// S3Problem returns the cause and what follows if Garage has closed its S3 port, and "" otherwise.
func (n Node) S3Problem() string {
	const cause = "Garage has closed its S3 port, as it can when it runs out of file descriptors"
	switch {
	case n.NeedsRestart():
		return cause
	case n.S3Closed:
		return fmt.Sprintf("%s; a new Pod would lose its EmptyDir, so restart only the container: "+
			"kubectl debug %s -n %s --image=busybox --profile=restricted --target=garage -- kill 1",
			cause, n.Pod.Name, n.Pod.Namespace)
	}
	return ""
}
