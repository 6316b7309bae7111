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

// dialIn connects from the network namespace of a process. The address must be numeric, because name resolution runs on
// other threads. A socket stays in the namespace in which it was created.
func dialIn(ctx context.Context, pid int, network, address string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result, 1)
	go func() {
		// The thread stays locked, so it exits with the goroutine and is not reused in the wrong namespace.
		runtime.LockOSThread()
		conn, err := dialHere(ctx, pid, network, address)
		results <- result{conn, err}
	}()
	r := <-results
	return r.conn, r.err
}

func dialHere(ctx context.Context, pid int, network, address string) (net.Conn, error) {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, fmt.Errorf("entering the cluster's network: %w", err)
	}
	return (&net.Dialer{}).DialContext(ctx, network, address)
}
