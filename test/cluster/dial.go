//go:build linux

package cluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/cluster/internal/layout"
)

// Dial connects from the host to a Pod, Service or node in the cluster. The address is an IP or a fully qualified
// Service name, such as "nats.default.svc.cluster.local:4222".
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if net.ParseIP(host) == nil {
		found, err := resolver(c.state.HubPID, layout.HubIP).LookupHost(ctx, host)
		if err != nil {
			return nil, err
		}
		host = found[0]
	}
	return dialIn(ctx, c.state.HubPID, network, net.JoinHostPort(host, port))
}

// Listen listens on a free loopback port of the control plane, for a webhook that runs in the test's process.
func (c *Cluster) Listen(ctx context.Context) (net.Listener, error) {
	return inNetworkOf(c.state.HubPID, func() (net.Listener, error) {
		return (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	})
}

// ListenForPods listens on an address that Pods can reach, and that is the same in every cluster.
func (c *Cluster) ListenForPods(ctx context.Context, port string) (net.Listener, error) {
	return inNetworkOf(c.state.HubPID, func() (net.Listener, error) {
		return (&net.ListenConfig{}).Listen(ctx, "tcp", net.JoinHostPort(layout.HubIP, port))
	})
}

// dialIn connects from the network namespace of a process. The address must be numeric, because name resolution runs on
// other threads.
func dialIn(ctx context.Context, pid int, network, address string) (net.Conn, error) {
	return inNetworkOf(pid, func() (net.Conn, error) { return (&net.Dialer{}).DialContext(ctx, network, address) })
}

// inNetworkOf opens a socket in the network namespace of a process. The socket stays in that namespace.
func inNetworkOf[T any](pid int, open func() (T, error)) (socket T, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		// The thread stays locked, so it exits with the goroutine and is not reused in the wrong namespace.
		runtime.LockOSThread()
		if err = enterNetwork(pid); err == nil {
			socket, err = open()
		}
	}()
	<-done
	return socket, err
}

func enterNetwork(pid int) error {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return err
	}
	defer namespace.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("entering the cluster's network: %w", err)
	}
	return nil
}
