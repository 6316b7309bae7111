package kube

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/hostname"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

const dialTimeout = 15 * time.Second

// A Dialer reaches Pod IPs and Service names by port forwarding, and any other address directly. Unlike the API
// server's proxy, port forwarding carries any protocol and is not subject to NetworkPolicies.
type Dialer struct {
	session   *Session
	namespace string
	byIP      map[string]*corev1.Pod
}

// Dialer returns a dialer that looks up Pod IPs and unqualified Service names in the namespace.
func (s *Session) Dialer(namespace string) *Dialer {
	return &Dialer{session: s, namespace: namespace, byIP: map[string]*corev1.Pod{}}
}

// Transport returns an HTTP transport that uses the dialer.
func (d *Dialer) Transport() http.RoundTripper {
	transport := &http.Transport{DialContext: d.DialContext}
	if guard := d.session.guard; guard != nil {
		return readOnlyTransport{next: transport, guard: guard}
	}
	return transport
}

// forNATS returns the dialer for package safeconn.
func (d *Dialer) forNATS() nats.CustomDialer {
	if guard := d.session.guard; guard != nil {
		return readOnlyDialer{Dialer: d, guard: guard}
	}
	return d
}

// Prepare connects to the running Pods with the label, so that this does not count against the controllers' short
// timeouts. It fails if there are such Pods and none can be reached. Call it before dialing.
func (d *Dialer) Prepare(ctx context.Context, label, value string) error {
	running, err := d.runningPods(ctx, d.namespace, client.MatchingLabels{label: value})
	if err != nil {
		return err
	}

	var group sync.WaitGroup
	errs := make([]error, len(running))
	for i := range running {
		d.byIP[running[i].Status.PodIP] = &running[i]
		group.Go(func() { _, errs[i] = d.session.connect(ctx, &running[i]) })
	}

	group.Wait()
	if slices.Contains(errs, nil) {
		return nil
	}
	return cmp.Or(errs...)
}

// Dial implements nats.CustomDialer.
func (d *Dialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

// DialContext opens a connection to host:port.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := latency.WithTimeout(ctx, dialTimeout)
	defer cancel()
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}

	pod := d.byIP[host]
	switch {
	case pod != nil:
		// Prepare has found the Pod.
	case net.ParseIP(host) != nil:
		pod, err = d.podWithIP(ctx, host)
	default:
		pod, port, err = d.podBehind(ctx, host, port)
	}
	if err != nil {
		return nil, err
	}

	if pod == nil {
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	return d.session.forward(ctx, pod, port)
}

func (d *Dialer) runningPods(ctx context.Context, namespace string, filter client.ListOption) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := d.session.List(ctx, &list, client.InNamespace(namespace), filter)
	return slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool { return pod.Status.Phase != corev1.PodRunning }), err
}

// podWithIP returns the Pod with the address, or nil. It prefers a running Pod, but also returns one that is not
// running, so that a token is never sent to a Pod's address on the local network.
func (d *Dialer) podWithIP(ctx context.Context, ip string) (*corev1.Pod, error) {
	var list corev1.PodList
	err := d.session.List(ctx, &list, client.InNamespace(d.namespace), client.MatchingFields{"status.podIP": ip})
	if err != nil {
		return nil, err
	}
	if len(list.Items) == 0 {
		return nil, nil
	}
	running := slices.IndexFunc(list.Items, func(pod corev1.Pod) bool { return pod.Status.Phase == corev1.PodRunning })
	if running < 0 {
		return &list.Items[0], nil
	}
	return &list.Items[running], nil
}

// podBehind returns a ready Pod of the Service that host names, and its port. The Pod is nil if there is no such
// Service.
func (d *Dialer) podBehind(ctx context.Context, host, port string) (*corev1.Pod, string, error) {
	key := hostname.Service(host, d.namespace)
	service := &corev1.Service{}
	if key.Name == "" {
		return nil, "", nil
	}
	if err := d.session.Get(ctx, key, service); err != nil {
		return nil, "", client.IgnoreNotFound(err)
	}
	if len(service.Spec.Selector) == 0 {
		return nil, "", nil
	}

	running, err := d.runningPods(ctx, key.Namespace, client.MatchingLabels(service.Spec.Selector))
	if err != nil {
		return nil, "", err
	}

	i := slices.IndexFunc(running, func(pod corev1.Pod) bool { return pod.DeletionTimestamp == nil && pods.Ready(&pod) })
	if i < 0 {
		return nil, "", fmt.Errorf("no Pod of Service %s is ready", key)
	}
	return &running[i], targetPort(service, &running[i], port), nil
}

// targetPort returns the number of the Pod's port to which a port of the Service leads.
func targetPort(service *corev1.Service, pod *corev1.Pod, port string) string {
	i := slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return fmt.Sprint(p.Port) == port })
	if i >= 0 {
		port = service.Spec.Ports[i].TargetPort.String()
	}

	for _, container := range pod.Spec.Containers {
		for _, named := range container.Ports {
			if named.Name == port {
				return fmt.Sprint(named.ContainerPort)
			}
		}
	}
	return port
}
