//go:build linux

package framework

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// Leader returns the Pod of the leading NATS cluster controller replica.
func (e *Env) Leader(ctx context.Context) (*corev1.Pod, error) { return e.LeaderOf(ctx, NATS()) }

// LeaderOf returns the Pod of the system's leading operator replica.
func (e *Env) LeaderOf(ctx context.Context, system System) (*corev1.Pod, error) {
	lease := &coordinationv1.Lease{}
	if err := e.Client.Get(ctx, client.ObjectKey{Namespace: Namespace, Name: system.Release + "-" + system.lease},
		lease); err != nil {
		return nil, err
	}
	name, _, _ := strings.Cut(ptr.Deref(lease.Spec.HolderIdentity, ""), "_")
	if name == "" {
		return nil, errors.New("the Lease has no holder")
	}
	pod := &corev1.Pod{}
	return pod, e.Client.Get(ctx, client.ObjectKey{Namespace: Namespace, Name: name}, pod)
}

// HasLeader reports whether the NATS cluster controller has a leader.
func (e *Env) HasLeader(ctx context.Context) (bool, string) {
	_, err := e.Leader(ctx)
	return err == nil, fmt.Sprint(err)
}

// UntilNewLeader waits until a different replica holds the Lease, and logs the failover time.
func (f *Test) UntilNewLeader(leader *corev1.Pod, within time.Duration) {
	f.Helper()
	lost := time.Now()
	f.Must(Until(f.Context(), within, "a leader other than "+leader.Name, func(ctx context.Context) (bool, string) {
		now, err := f.Leader(ctx)
		return err == nil && now.Name != leader.Name, fmt.Sprint(err)
	}))
	f.Logf("leader failover took %.1f s", time.Since(lost).Seconds())
}

// StartLoadAwayFrom starts the load generator on any Kubernetes node except the given one.
func (f *Test) StartLoadAwayFrom(node string, cluster *v1beta1.NatsCluster) *ledger.Client {
	f.Helper()
	f.cordon(node, true)
	defer f.cordon(node, false)
	return f.StartLoad(cluster)
}

func (f *Test) cordon(name string, to bool) {
	f.Helper()
	node := &corev1.Node{}
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Name: name}, node))
	before := node.DeepCopy()
	node.Spec.Unschedulable = to
	f.Must(f.Client.Patch(f.Context(), node, client.MergeFrom(before)))
}
