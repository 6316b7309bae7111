package kubelet

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
)

// PortForwardRoute is the pattern of the requests that ServePortForward handles.
const PortForwardRoute = "/portForward/{namespace}/{pod}"

// AddNodes creates Nodes for which the API server sends log and port forwarding requests to the handler.
func (k *Kubelet) AddNodes(handler http.Handler, names ...string) {
	k.t.Helper()
	server := httptest.NewTLSServer(handler)
	k.t.Cleanup(server.Close)
	address, _ := server.Listener.Addr().(*net.TCPAddr)

	for _, name := range names {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
		node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: nodeAddress}}
		node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(address.Port)
		if err := k.client.Create(k.t.Context(), node); err != nil {
			k.t.Fatal(err)
		}
	}
}

// ServePortForward connects the API server to the ports of a running Pod.
func (k *Kubelet) ServePortForward(w http.ResponseWriter, r *http.Request) {
	address := k.Addr(r.PathValue("pod"))
	if address == "" {
		http.Error(w, "the Pod is unreachable", http.StatusBadGateway)
		return
	}
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
		return
	}

	connection := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, sent <-chan struct{}) error {
		go forwardStream(s, sent, address)
		return nil
	})
	if connection != nil {
		<-connection.CloseChan()
	}
}

func forwardStream(s httpstream.Stream, replySent <-chan struct{}, address string) {
	defer func() { _ = s.Close() }()
	<-replySent
	if s.Headers().Get(corev1.StreamType) != corev1.StreamTypeData {
		return
	}

	pod, err := net.Dial("tcp", net.JoinHostPort(address, s.Headers().Get(corev1.PortHeader)))
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(pod, s)
		_ = pod.Close()
	}()
	_, _ = io.Copy(s, pod)
}
