package observe

import (
	"context"
	"errors"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// An Observer queries the servers of one NatsCluster during one reconcile. It uses the system account if the spec has
// credentials, and the monitoring ports otherwise. It does not fall back: the ports may be closed, and a credentials
// problem would then be reported as unresponsive servers.
//
// A generated system user only sends commands, so that the rollout that adds or replaces it can be observed. The
// exception is a JetStream supercluster, where the user is preferred because it also reaches the other members.
type Observer struct {
	Cluster  *v1beta1.NatsCluster
	OwnerID  owner.ID
	Live     client.Reader
	Monitor  settled.MonitorAPI
	Accounts SystemAccounts
	// QueryTime limits each observation, and ReloadTime all reload requests together. Zero means no limit.
	QueryTime, ReloadTime time.Duration

	system  System  // nil until connected to the system account
	refused bool    // whether a server refused the login of the last query
	queried Servers // the servers of the last query
	// secrets maps the name of each Secret that the current query has read to its *secretRead.
	secrets sync.Map
}

// extraQueryTime limits a login or a query that comes on top of an observation.
func (o *Observer) extraQueryTime() time.Duration { return o.QueryTime / 2 }

// Snapshot reads the servers' objects and queries the servers. For a cluster that is being deleted, it bypasses reader
// and also reads objects by name, so that a stale cache or a missing label cannot release the finalizer.
func (o *Observer) Snapshot(ctx context.Context, reader client.Reader) Snapshot {
	return o.snapshot(ctx, o.withPVCs(ctx, o.read(ctx, reader)))
}

func (o *Observer) read(ctx context.Context, reader client.Reader) fact.Fact[Servers] {
	if o.Cluster.DeletionTimestamp.IsZero() {
		return Read(ctx, reader, o.OwnerID, o.Cluster)
	}

	listed := lists.Map(o.Cluster.Status.Servers, func(server v1beta1.ServerStatus) string { return server.Name })
	return ReadNamed(ctx, o.Live, o.OwnerID, o.Cluster, render.ServerNamesWith(o.Cluster, listed))
}

func (o *Observer) withPVCs(ctx context.Context, read fact.Fact[Servers]) fact.Fact[Servers] {
	if servers, known := read.Get(); known {
		return FindPVCs(ctx, o.Live, o.OwnerID, o.Cluster, servers)
	}
	return read
}

func (o *Observer) snapshot(ctx context.Context, read fact.Fact[Servers]) Snapshot {
	servers, _ := read.Get()
	snap := Snapshot{Cluster: o.Cluster, Servers: read, Settled: o.Check(ctx, servers), Disks: JournalledDisks(o.Cluster)}
	snap.Stranded = o.findStranded(ctx, snap)
	return snap
}

// A Rereader is the Reread of a transaction.
type Rereader func(context.Context) (Snapshot, error)

// Reread takes a snapshot from the API server. The error wraps transaction.ErrStale if the NatsCluster or a Pod has
// changed. Without an error, the snapshot's servers are known.
//
// The StatefulSets are read before the NatsCluster. If the NatsCluster is unchanged, no other leader has begun a step,
// and a step begun later invalidates the StatefulSet's resourceVersion.
func (o *Observer) Reread(ctx context.Context) (Snapshot, error) {
	servers := Read(ctx, o.Live, o.OwnerID, o.Cluster)
	if err := servers.Err(); err != nil {
		return Snapshot{}, err
	}

	snap := o.snapshot(ctx, servers)
	snap.Servers = o.confirmPods(ctx, snap.Servers)
	snap.Servers = o.withPVCs(ctx, snap.Servers)
	if err := snap.Servers.Err(); err != nil {
		return Snapshot{}, err
	}

	if err := apply.CheckUnchanged(ctx, o.Live, o.Cluster); err != nil {
		return Snapshot{}, err
	}
	return snap, nil
}

// confirmPods reads the servers' objects again, because a Pod can be evicted during a slow observation. The result is
// unknown if an observed Pod was deleted or replaced.
func (o *Observer) confirmPods(ctx context.Context, observed fact.Fact[Servers]) fact.Fact[Servers] {
	before, _ := observed.Get()
	read := Read(ctx, o.Live, o.OwnerID, o.Cluster)
	now, known := read.Get()
	if !known {
		return read
	}

	now.FindCauses(ctx, o.Live)
	for _, server := range before {
		pod := now.Get(server.Name).Pod
		lostPod := server.Pod != nil && (pod == nil || pod.UID != server.Pod.UID)
		if lostPod {
			return fact.Failed[Servers](transaction.Stale(server.Name + " lost its Pod"))
		}
	}
	return read
}

// Check sets the causes of stopped servers and returns the cluster's health.
func (o *Observer) Check(ctx context.Context, servers Servers) settled.Verdict {
	servers.FindCauses(ctx, o.Live)
	var verdict settled.Verdict
	err := o.Query(ctx, servers, func(ctx context.Context, api settled.MonitorAPI, targets []settled.Target) {
		verdict = o.check(ctx, api, targets)
	})
	if err != nil {
		return settled.NotObserved(err.Error())
	}
	if o.system == nil {
		return verdict
	}

	mostAreSilent := 2*len(verdict.Silent) > len(servers.Running())
	if mostAreSilent {
		o.system.MarkSuspect()
	}
	if denied := o.system.LastDenial(); denied != "" && !verdict.Known {
		return settled.NotObserved("the system user lacks permission: " + denied)
	}
	return verdict
}

func (o *Observer) check(ctx context.Context, api settled.MonitorAPI, targets []settled.Target) settled.Verdict {
	verdict := settled.Check(ctx, api, targets, o.Cluster.Spec.JetStream != nil, o.Cluster.Status.ToleratedDifferences...).
		WithMissedPurges(o.Cluster.Status.SuspectedStreams)
	verdict.MetaMembers = NamePeers(o.Cluster, verdict.MetaMembers)
	verdict.MetaOffline = NamePeers(o.Cluster, verdict.MetaOffline)
	return verdict
}

// CheckAnyway is like Check, but uses the monitoring ports if the system account fails. The Reloader is then nil.
func (o *Observer) CheckAnyway(ctx context.Context, servers Servers) (settled.Verdict, Reloader) {
	if verdict := o.Check(ctx, servers); verdict.Known || !o.hasCredentials() {
		return verdict, o.Reloader(len(servers))
	}
	return o.check(ctx, o.Monitor, targetsByAddress(servers)), nil
}

// Groups returns one observation of the servers' Raft groups.
func (o *Observer) Groups(ctx context.Context, servers Servers) (observed settled.Observation, err error) {
	err = o.Query(ctx, servers, func(ctx context.Context, api settled.MonitorAPI, targets []settled.Target) {
		observed = settled.Audit(ctx, api, targets)
	})
	return observed, err
}

// GroupsAnyway is like Groups, but uses the monitoring ports if the system account fails.
func (o *Observer) GroupsAnyway(ctx context.Context, servers Servers) (settled.Observation, error) {
	observed, err := o.Groups(ctx, servers)
	_, listed := observed.Streams().Get()
	if (err == nil && listed) || !o.hasCredentials() {
		return observed, err
	}

	ctx, cancel := WithTimeout(ctx, o.extraQueryTime())
	defer cancel()
	monitored := settled.Audit(ctx, o.Monitor, targetsByAddress(servers))
	if _, known := monitored.Streams().Get(); known {
		return monitored, nil
	}
	return observed, err
}

// Query connects to the running servers and calls query, all within the time for one observation.
func (o *Observer) Query(
	ctx context.Context, servers Servers, query func(context.Context, settled.MonitorAPI, []settled.Target),
) error {
	ctx, cancel := WithTimeout(ctx, o.QueryTime)
	defer cancel()
	o.queried = servers
	o.secrets.Clear()
	o.system = nil

	spec := o.Cluster.Spec
	if o.hasCredentials() {
		system, err := o.connect(ctx, servers)
		_, o.refused = errors.AsType[loginError](err)
		if err != nil {
			return err
		}
		o.system = system
	} else if spec.Gateway != nil && spec.JetStream != nil {
		_ = o.Connect(ctx) // the monitoring ports are used until a server has the user
	}

	if o.system == nil {
		query(ctx, o.Monitor, targetsByAddress(servers))
	} else {
		query(ctx, o.system, targetsByName(servers))
	}
	return nil
}

// targetsByName returns the running servers for queries through the system account.
func targetsByName(servers Servers) []settled.Target {
	return targetsAt(servers, func(server Server) string { return server.Name })
}

// targetsByAddress returns the running servers for queries to their monitoring ports.
func targetsByAddress(servers Servers) []settled.Target {
	return targetsAt(servers, Server.MonitorURL)
}

func targetsAt(servers Servers, at func(Server) string) []settled.Target {
	return lists.Map(servers.Running(), func(server Server) settled.Target {
		return settled.Target{Name: server.Name, At: at(server), ContainerStart: server.ContainerStart()}
	})
}

// hasCredentials reports whether the spec has system account credentials.
func (o *Observer) hasCredentials() bool {
	return o.Cluster.Spec.Auth != nil && o.Cluster.Spec.Auth.SystemCredentials != nil
}

// Membership returns the connection of the last query, and whether it can change the meta group.
func (o *Observer) Membership() (Membership, bool) {
	membership, ok := o.system.(Membership)
	return membership, ok
}

// Reloader reloads the servers of the last query. With spec.auth, it is nil unless that query used the system account.
// It limits the wait for each reply, so that all of the given number of servers get their request. A server completes
// its reload even if the wait ends first.
func (o *Observer) Reloader(servers int) Reloader {
	reload := o.reloadAsGeneratedUser
	if o.Cluster.Spec.Auth != nil {
		if o.system == nil {
			return nil
		}
		reload = o.system.Reload
	}

	var first sync.Once
	return func(ctx context.Context, id string) error {
		first.Do(func() { _ = o.Connect(ctx) }) // it may take longer than one server's share; reload reports the error
		ctx, cancel := WithTimeout(ctx, o.ReloadTime/time.Duration(max(1, servers)))
		defer cancel()
		return reload(ctx, id)
	}
}

// A Reloader reloads the process with the given server ID. It returns sysapi.ErrRefused if the server rejects that.
type Reloader func(ctx context.Context, id string) error

// WithTimeout is like context.WithTimeout, but zero means no limit.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}
