package streamscan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// observeTimeout bounds one observation of a stream's servers.
const observeTimeout = time.Minute

var (
	errNotManaged = errors.New("no NatsCluster with sidecars runs its servers")
	notManaged    = Result{Verdict: Unverifiable, Cause: errNotManaged.Error()}
)

// A location is a stream in the NatsCluster that stores it.
type location struct {
	cluster v1beta1.NatsCluster
	// servers has the Pods of the stream's members.
	servers observe.Servers
	id      settled.Group
}

// locate finds the stream's NatsCluster, or returns errNotManaged. Names do not suffice: they repeat between
// namespaces, and a tenant's own server can report any.
func (a attempt) locate(ctx context.Context) (location, error) {
	var found []location
	failure := errNotManaged
	for _, namespace := range a.stream.Namespaces {
		at, err := a.locateIn(ctx, namespace)
		if err == nil {
			found = append(found, at)
		} else if !errors.Is(err, errNotManaged) {
			failure = fmt.Errorf("NatsCluster %s/%s: %w", namespace, a.stream.Cluster, err)
		}
	}

	if len(found) == 0 {
		return location{}, failure
	}
	if len(found) > 1 {
		return location{}, errors.New("several NatsClusters have a copy of the stream")
	}
	return found[0], nil
}

// locateIn is like locate, for one namespace.
func (a attempt) locateIn(ctx context.Context, namespace string) (at location, err error) {
	err = a.Live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: a.stream.Cluster}, &at.cluster)
	if err != nil {
		return at, err
	}

	at.servers, err = a.readServers(ctx, &at.cluster, a.stream.Members...)
	if err != nil {
		return at, err
	}
	if !slices.ContainsFunc(at.servers, at.mayHaveSidecar) {
		return at, errNotManaged
	}

	if err := a.checkWitness(ctx, &at.cluster); err != nil {
		return at, err
	}
	at.id, err = a.stream.findIn(at.observe(ctx))
	return at, err
}

// mayHaveSidecar is also true for a server of the NatsCluster whose Pod is missing.
func (l location) mayHaveSidecar(server observe.Server) bool {
	if server.Pod != nil {
		return server.HasScrub()
	}
	listed := l.cluster.Status.Servers
	return slices.ContainsFunc(listed, func(s v1beta1.ServerStatus) bool { return s.Name == server.Name })
}

// readServers returns the named servers, each with its Pod if the NatsCluster has one.
func (a attempt) readServers(
	ctx context.Context, cluster *v1beta1.NatsCluster, names ...string,
) (observe.Servers, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()

	servers := make(observe.Servers, len(names))
	for i, name := range names {
		var pod corev1.Pod
		err := a.Live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: render.PodName(name)}, &pod)
		if client.IgnoreNotFound(err) != nil {
			return nil, err
		}

		servers[i].Name = name
		if pod.Labels[v1beta1.LabelCluster] == cluster.Name {
			servers[i].Pod = &pod
		}
	}
	return servers, nil
}

// checkWitness returns errNotManaged if the stream's witness does not belong to the NatsCluster. If it has restarted
// instead, the next call of Request has another witness, and discards this result.
func (a attempt) checkWitness(ctx context.Context, cluster *v1beta1.NatsCluster) error {
	witness := a.stream.Witness
	if witness == (Process{}) {
		return nil
	}

	servers, err := a.readServers(ctx, cluster, witness.Name)
	if err != nil {
		return err
	}
	url := servers[0].MonitorURL()
	if url == "" {
		return errNotManaged
	}

	ctx, lease := memlimit.OpenFor(ctx, cluster.Namespace)
	defer lease.Release()
	varz, err := monitorapi.Client{}.Varz(ctx, url)
	if err != nil {
		return silenceOf(witness.Name)
	}
	if varz.ID != witness.ID {
		return errNotManaged
	}
	return nil
}

// findIn returns the ID of the stream, which has its account.
func (s Stream) findIn(verdict settled.Verdict) (settled.Group, error) {
	if len(verdict.Silent) > 0 {
		return settled.Group{}, silenceOf(verdict.Silent...)
	}

	hasCreationTime := func(r replicas.Replica) bool {
		return r.Created.UTC().Format(time.RFC3339Nano) == string(s.Created)
	}
	var found []settled.Group
	for id, g := range verdict.Replicas {
		if id.Stream == s.Name && id.Consumer == "" && slices.ContainsFunc(g.Replicas, hasCreationTime) {
			found = append(found, id)
		}
	}

	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) == 0 && s.Witness == Process{}:
		return settled.Group{}, errNotManaged
	}
	return settled.Group{}, fmt.Errorf("its servers report %d streams with its name and creation time", len(found))
}

func silenceOf(servers ...string) error {
	return fmt.Errorf("port %d of %s does not respond", render.PortMonitor, msgfmt.Names(servers))
}

// observe compares the replicas on the stream's servers.
func (l location) observe(ctx context.Context) settled.Verdict {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	ctx, lease := memlimit.OpenFor(ctx, l.cluster.Namespace)
	defer lease.Release()

	targets := lists.Map(l.servers, func(server observe.Server) settled.Target {
		return settled.Target{Name: server.Name, At: server.MonitorURL()}
	})
	return settled.Check(ctx, monitorapi.Client{}, targets, settled.WithJetStream,
		l.cluster.Status.ToleratedDifferences...).WithMissedPurges(l.cluster.Status.SuspectedStreams)
}
