package observe

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	// GateObserved waits for the controller to read the objects of a NatsCluster.
	GateObserved = wait.Gate{Name: "ObjectsListed", Patience: wait.Brief, Reason: v1beta1.ReasonObservationFailed}
	// GateSettled waits for every Raft group to have a leader, and every member to be online and current.
	GateSettled = wait.Gate{Name: "Settled", Patience: wait.Startup}
	// GateReady waits for every server's Pod to be Ready and connected to its peers.
	GateReady = wait.Gate{Name: "Ready", Patience: wait.Startup}
	// GateListed waits for a server to report all the streams that it stores.
	GateListed = wait.Gate{Name: "StreamsReported", Patience: wait.Startup}
	// GateChecked waits for every server to complete its health check, which shows write errors and stalled catch-ups.
	GateChecked = wait.Gate{Name: "HealthChecked", Patience: wait.Startup}
	// GateQuorum waits for the meta group to have a majority online without any one server of this cluster. Servers of
	// other members of a supercluster count, and so do deleted ones that were not removed from the group.
	GateQuorum = wait.Gate{Name: "QuorumWithoutServer", Patience: wait.Startup}
	// gateCredentials waits for the Secret in spec.auth.systemCredentials, without which the controller cannot observe,
	// reload or restart the servers. Rotating its NatsUser removes that Secret for a few seconds.
	gateCredentials = wait.Gate{
		Name: "SystemCredentialsPresent", Patience: time.Minute, Reason: v1beta1.ReasonObservationFailed,
	}
	// gateDowngraded waits for a decision about the streams that a downgraded server cannot load.
	gateDowngraded = wait.Gate{Name: "DowngradeResolved"}
)

// CheckHealthKnown blocks while a server that is not exempt has not completed its health check.
func CheckHealthKnown(verdict settled.Verdict, exempt func(server string) bool) wait.Wait {
	names := slices.DeleteFunc(slices.Clone(verdict.Unchecked), exempt)
	if len(names) == 0 {
		return wait.Wait{}
	}

	w := GateChecked.Closed(verdict.DescribeUnchecked(names)).On(names...)
	if verdict.Servers[names[0]].Health.Denied {
		return w.With(wait.Do("Allow the user of spec.auth.systemCredentials to publish to " + settled.HealthSubject))
	}

	return w.With(
		wait.Do("Check the server's log and load. It must keep up with the meta group, and check its streams in ten seconds"))
}

// CheckCredentials blocks if a cluster that has been ready lacks the Secret or the key in spec.auth.systemCredentials.
// A new cluster gets that Secret from the auth controller.
func (s Snapshot) CheckCredentials(ctx context.Context, live client.Reader) wait.Wait {
	auth := s.Cluster.Spec.Auth
	if auth == nil || auth.SystemCredentials == nil || s.NeverReady() || len(s.Known().Existing()) == 0 {
		return wait.Wait{}
	}

	ref := auth.SystemCredentials.SecretKeyRef
	var secret corev1.Secret
	err := live.Get(ctx, client.ObjectKey{Namespace: s.Cluster.Namespace, Name: ref.Name}, &secret)
	if client.IgnoreNotFound(err) != nil || len(secret.Data[ref.Key]) > 0 { // the observation reports other errors
		return wait.Wait{}
	}
	return gateCredentials.Closedf("Key %s of Secret %s is missing, so the controller cannot observe or change the "+
		"servers", ref.Key, ref.Name).With(wait.EditSpec("Correct spec.auth.systemCredentials, or restore its Secret"))
}

// CheckDowngrade blocks if the server may store streams that its version cannot load.
func (s Server) CheckDowngrade() wait.Wait {
	const key = v1beta1.AnnotationDowngradedFrom
	if s.PVC == nil || !NewerMinor(s.PVC.Annotations[key], s.ImageTag()) {
		return wait.Wait{}
	}
	giveUp := consent.Consent{On: s.PVC, Key: key}.Withdraw("Or give such streams up")
	return gateDowngraded.Closedf("%s may store streams that only nats-server %s can load", s.Name,
		s.PVC.Annotations[key]).On(s.Name).With(
		wait.EditSpec("Upgrade again"), giveUp.Discarding(loss.Whole("the unloaded streams of server", s.Name)))
}

// CheckNodesAlive returns a wait for each server that could start elsewhere, but whose Pod is on a Node that is down.
// live must bypass the cache.
func (s Servers) CheckNodesAlive(ctx context.Context, live client.Reader, now time.Time) []wait.Wait {
	waits := make([]wait.Wait, len(s))
	Concurrently(ctx, len(s), func(i int) {
		if !s[i].Ephemeral() {
			waits[i] = scheduling.CheckNodeAlive(ctx, live, s[i].Name, s[i].Pod, now)
		}
	})
	return wait.Closed(waits...)
}
