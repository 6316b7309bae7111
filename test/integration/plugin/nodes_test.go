//go:build integration

package plugin

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
)

const serverLog = "connected to nats://app:hunter2@hub"

// node returns the Node of the members with this ordinal. There are three, so a fourth member shares the first.
func (f *fixture) node(ordinal int) string { return fmt.Sprintf("%s-%d", f.Namespace, ordinal%3) }

// startNodes runs the namespace's Pods. The API server forwards log and port forwarding requests to a test server.
func (f *fixture) startNodes(servers map[string]string) {
	f.kubelet = kubelet.Start(f.TB, f.Env.Config, kubelet.Options{
		Namespace: f.Namespace, Servers: servers, Job: garageenv.RunTask,
		NodeOf: func(pod string) string { return f.node(int(pod[len(pod)-3] - '0')) },
	})
	routes := http.NewServeMux()
	routes.HandleFunc("/portForward/{namespace}/{pod}", f.servePortForward)
	routes.HandleFunc("/containerLogs/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, serverLog) })
	server := httptest.NewTLSServer(routes)
	f.Cleanup(server.Close)
	for i := range 3 {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: f.node(i)}}
		node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
		node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(server.Listener.Addr().(*net.TCPAddr).Port)
		f.Must(f.Client.Create(f.Context(), node))
	}
	f.Must(f.Client.Create(f.Context(), &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: f.Namespace}, Provisioner: "example.com/none", AllowVolumeExpansion: new(true),
	}))
}

func (f *fixture) servePortForward(w http.ResponseWriter, r *http.Request) {
	address := f.kubelet.Addr(r.PathValue("pod"))
	if f.unreachable.Load() || address == "" {
		http.Error(w, "the Pod is unreachable", http.StatusBadGateway)
		return
	}
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
		return
	}
	connection := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, sent <-chan struct{}) error {
		go func() {
			defer s.Close()
			<-sent
			if s.Headers().Get(corev1.StreamType) != corev1.StreamTypeData {
				return
			}
			if pod, err := net.Dial("tcp", net.JoinHostPort(address, s.Headers().Get(corev1.PortHeader))); err == nil {
				go func() {
					_, _ = io.Copy(pod, s)
					_ = pod.Close()
				}()
				_, _ = io.Copy(s, pod)
			}
		}()
		return nil
	})
	if connection != nil {
		<-connection.CloseChan()
	}
}

// stop deletes a Pod and keeps its successor from being scheduled.
func (f *fixture) stop(pod string) {
	f.kubelet.MarkUnschedulable(pod)
	f.Must(f.Client.Delete(f.Context(), env.Get(f, pod, &corev1.Pod{})))
}

// pods returns the UID of each member's Pod.
func (f *fixture) pods() map[string]types.UID {
	var list corev1.PodList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace),
		client.MatchingFields{"spec.restartPolicy": "Always"}))
	found := map[string]types.UID{}
	for _, pod := range list.Items {
		found[strings.TrimSuffix(pod.Name, "-0")] = pod.UID
	}
	return found
}

// podChanges returns the members that were created, restarted or removed since before.
func (f *fixture) podChanges(before map[string]types.UID) (changes []string) {
	after := f.pods()
	for name, uid := range after {
		if before[name] == "" {
			changes = append(changes, "Create "+name)
		} else if before[name] != uid {
			changes = append(changes, "Restart "+name)
		}
	}
	for name := range before {
		if after[name] == "" {
			changes = append(changes, "Drain "+name)
		}
	}
	return changes
}
