package kube

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/holdfast-dev/holdfast/internal/kit/latency"
)

// ErrPortForward means that the API server did not open a port forward. It says nothing about the Pod's ports.
var ErrPortForward = errors.New("port forwarding")

// A tunnel is the port forwarding connection to one Pod. It opens no local port.
type tunnel struct {
	ready      chan struct{} // closed once connection or err is set
	connection httpstream.Connection
	err        error
	requests   atomic.Int64
}

// connect returns the Pod's tunnel, and opens it on first use.
func (s *Session) connect(ctx context.Context, pod *corev1.Pod) (*tunnel, error) {
	stored, exists := s.tunnels.LoadOrStore(pod.UID, &tunnel{ready: make(chan struct{})})
	t := stored.(*tunnel)
	if !exists {
		go func() { // the upgrade cannot be cancelled
			t.connection, t.err = s.upgrade(pod)
			close(t.ready)
			if t.err == nil {
				<-t.connection.CloseChan()
				s.tunnels.Delete(pod.UID)
			}
		}()
	}

	ctx, cancel := latency.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var err error
	select {
	case <-t.ready:
		err = t.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("%w to Pod %s: %w", ErrPortForward, pod.Name, err)
	}
	return t, nil
}

// upgrade tries WebSockets and then SPDY, as kubectl does.
func (s *Session) upgrade(pod *corev1.Pod) (httpstream.Connection, error) {
	url := s.Clientset.CoreV1().RESTClient().Post().
		Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("portforward").URL()
	transport, upgrader, err := spdy.RoundTripperFor(s.Config)
	if err != nil {
		return nil, err
	}

	websocket, err := portforward.NewSPDYOverWebsocketDialerForStreaming(url, s.Config)
	if err != nil {
		return nil, err
	}

	fallback := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, url)
	shouldFallBack := func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	}

	dialer := portforward.NewFallbackDialerForStreaming(websocket, fallback, shouldFallBack)
	connection, _, err := dialer.Dial(portforward.PortForwardProtocolV1Name)
	return connection, err
}

// forward opens a connection to a port of the Pod.
func (s *Session) forward(ctx context.Context, pod *corev1.Pod, port string) (net.Conn, error) {
	t, err := s.connect(ctx, pod)
	if err != nil {
		return nil, err
	}

	id := fmt.Sprint(t.requests.Add(1))
	open := func(kind string) (httpstream.Stream, error) {
		headers := http.Header{}
		headers.Set(corev1.StreamType, kind)
		headers.Set(corev1.PortHeader, port)
		headers.Set(corev1.PortForwardRequestIDHeader, id)
		return t.connection.CreateStream(headers)
	}

	problems, err := open(corev1.StreamTypeError)
	if err != nil {
		return nil, err
	}

	_ = problems.Close() // closes only the sending side
	data, err := open(corev1.StreamTypeData)
	if err != nil {
		return nil, err
	}

	local, remote := net.Pipe() // provides the deadlines that a stream lacks
	go func() {
		if n, _ := io.Copy(io.Discard, problems); n > 0 {
			_ = remote.Close()
		}
	}()
	go func() {
		_, _ = io.Copy(data, remote)
		_ = data.Close()
	}()
	go func() {
		_, _ = io.Copy(remote, data)
		_ = remote.Close()
		_ = data.Reset() // unread data would block the other streams
	}()
	return local, nil
}

// Close closes the connections to Pods.
func (s *Session) Close() {
	for _, stored := range s.tunnels.Range {
		t := stored.(*tunnel)
		select {
		case <-t.ready:
			if t.err == nil {
				_ = t.connection.Close()
			}
		default:
			// The tunnel is still being opened.
		}
	}
}
