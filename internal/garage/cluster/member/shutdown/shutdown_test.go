package shutdown

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// garagePod returns a ready Pod, and a function that accepts the next connection to its Admin port.
func garagePod(t *testing.T) (*corev1.Pod, func() net.Conn) {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	deadline := time.Now().Add(time.Minute)
	_ = listener.SetDeadline(deadline)

	port := corev1.ContainerPort{Name: render.PortAdmin, ContainerPort: int32(listener.Addr().(*net.TCPAddr).Port)}
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{UID: "a"},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: render.ContainerGarage, Ports: []corev1.ContainerPort{port}}},
		},
		Status: corev1.PodStatus{
			Phase: corev1.PodRunning, PodIP: "127.0.0.1",
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
		},
	}

	return pod, func() net.Conn {
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(deadline)
		return conn
	}
}

func TestConnectionLastsUntilPeersHaveDisconnected(t *testing.T) {
	for name, c := range map[string]struct {
		end   func(*corev1.Pod) (object any, deleted bool)
		delay time.Duration
	}{
		"terminating": {
			end: func(p *corev1.Pod) (any, bool) {
				p.DeletionTimestamp = &metav1.Time{}
				return p, false
			},
			delay: maxDelay,
		},
		"forced": {
			end:   func(p *corev1.Pod) (any, bool) { return toolscache.DeletedFinalStateUnknown{Obj: p}, true },
			delay: forcedDelay,
		},
		"failed": {
			end: func(p *corev1.Pod) (any, bool) {
				p.Status.Phase = corev1.PodFailed
				return p, false
			},
			delay: 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			pod, accept := garagePod(t)
			var deadline atomic.Pointer[time.Time]
			d := &Delayer{Disconnect: func(ctx context.Context, _ *corev1.Pod) {
				at, _ := ctx.Deadline()
				deadline.Store(&at)
			}}
			d.observe(t.Context(), pod, false)
			conn := accept()
			pod.Status.Conditions = nil // an unready Pod keeps its connection
			d.observe(t.Context(), pod, false)
			object, deleted := c.end(pod)
			stopped := time.Now()
			d.observe(t.Context(), object, deleted)
			if _, err := io.ReadAll(conn); err != nil {
				t.Fatalf("the connection was not closed: %v", err)
			}

			switch at := deadline.Load(); {
			case (at == nil) != (c.delay == 0), len(d.held) > 0:
				t.Errorf("disconnected the peers: %t; %d holds are left", at != nil, len(d.held))
			case at != nil && (at.Sub(stopped) < c.delay || time.Until(*at) > c.delay):
				t.Errorf("the exit may be delayed by %s, want %s", at.Sub(stopped), c.delay)
			}
		})
	}
}

func TestReconnectsAfterContainerRestart(t *testing.T) {
	pod, expectConnection := garagePod(t)
	(&Delayer{}).observe(t.Context(), pod, false)
	first := expectConnection()

	_ = first.Close()

	expectConnection()
}

// fakePeer behaves like Garage: after the node has stopped, one request hangs and the next closes the connection.
type fakePeer struct {
	stopsAt time.Time
	writes  int
	others  []adminapi.NodeID
	silent  bool
}

func (p *fakePeer) GetNodeInfo(ctx context.Context) (info adminapi.Answer[adminapi.NodeInfo], err error) {
	if time.Now().Before(p.stopsAt) {
		return info, nil
	}
	p.writes++
	if p.writes == 1 {
		<-ctx.Done()
	}
	return info, errors.New("no reply")
}

func (p *fakePeer) GetClusterStatus(context.Context) (status adminapi.ClusterStatus, err error) {
	if p.silent {
		return status, errors.New("no reply")
	}
	status.Nodes = []adminapi.NodeStatus{{ID: "x", Up: p.writes < 2}}
	for _, id := range p.others {
		status.Nodes = append(status.Nodes, adminapi.NodeStatus{ID: id, Up: true})
	}
	return status, nil
}

func TestDisconnect(t *testing.T) {
	for name, c := range map[string]struct {
		peer            fakePeer
		unmanaged, want bool
	}{
		"managed peers":              {peer: fakePeer{others: []adminapi.NodeID{"a"}}, want: true},
		"a peer does not answer":     {peer: fakePeer{silent: true}},
		"a gateway from elsewhere":   {peer: fakePeer{others: []adminapi.NodeID{"a", "edge"}}},
		"external nodes in the spec": {unmanaged: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), maxDelay)
			defer cancel()
			c.peer.stopsAt = time.Now().Add(3 * time.Second)
			s := stop{id: "x", peers: []API{&fakePeer{}, &c.peer}, managed: []adminapi.NodeID{"a"}, unmanaged: c.unmanaged}
			if got := s.disconnect(ctx); got != c.want || c.peer.writes < 2 {
				t.Errorf("%s: confirmed %t after %d writes, want %t", name, got, c.peer.writes, c.want)
			}
		})
	}
}
