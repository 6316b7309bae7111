// Package leafrevocation closes the leaf node connections whose NatsReferenceGrant was withdrawn. On servers with a
// system user, it also closes those that were removed from the spec, or whose NatsConnection was deleted.
//
// It runs before every other step, and starts from the servers' ConfigMaps instead of the spec. A blocked or invalid
// spec, a paused rollout and a closed gate therefore do not delay it. It deletes the copied credentials, removes the
// remote from each ConfigMap, and reloads each server. After the loss of a grant, a server that cannot be reloaded is
// restarted with its present Pod template, unless that would lose data. Such a connection is reported in the operator's
// namespace.
//
// # Safety
//
// Crash: a ConfigMap is marked before the remote is removed from it, and keeps the mark until its server reports the
// new configuration or has a new Pod.
//
// Stale cache or two leaders: every write has a resourceVersion or UID precondition.
package leafrevocation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

var (
	// gateClosed waits for a server to close a leaf remote that has lost its grant.
	gateClosed = wait.Gate{Name: "RemoteClosed", Patience: 15 * time.Minute, Reason: v1beta1.ReasonReferenceNotPermitted}
	// gateRestart waits for a decision about a restart that closes a withdrawn leaf remote, but loses data.
	gateRestart = wait.Gate{Name: "RemoteRestartAllowed", Reason: v1beta1.ReasonReferenceNotPermitted}
)

// A Step withdraws the leaf remotes of one NatsCluster.
type Step struct {
	Applier *apply.Applier
	Events  events.Recorder
	Cluster *v1beta1.NatsCluster
	// Observe queries the servers. Its Reloader is nil if the system account is unavailable.
	Observe func(context.Context, observe.Servers) (settled.Verdict, observe.Reloader)
}

// Run withdraws the cluster's leaf remotes that lost their grant. It never stops the reconcile.
func Run(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) Result {
	s := Step{Applier: env.Applier, Events: env.Events, Cluster: cluster, Observe: env.NATS.CheckAnyway}
	result, err := s.Run(ctx, env.Clock.Now())
	if err != nil {
		log.FromContext(ctx).Error(err, "Cannot withdraw a leaf remote")
		result.Open = step.First(result.Open,
			gateClosed.Closed("A withdrawn remote may still be connected.").With(wait.Do("Check the controller's log")))
	}
	return result
}

// Result describes the remotes that have no grant.
type Result struct {
	// Denied lists the entries of spec.leafRemotes that no grant admits.
	Denied []render.LeafRemote
	// Open blocks while a withdrawn connection may still be open.
	Open wait.Wait
}

// Run performs every action that is due. It continues after an error, and sends no request to a server unless a
// connection may be open.
func (s Step) Run(ctx context.Context, now time.Time) (Result, error) {
	servers, known := observe.Read(ctx, s.Applier.Client, s.Applier.OwnerID, s.Cluster).Get()
	if !known {
		return Result{}, errors.New("cannot list the servers' objects")
	}

	var errs []error
	usesSecret := len(s.Cluster.Spec.LeafRemotes) > 0 ||
		slices.Contains(s.Cluster.Status.Inventory, "Secret/"+render.LeafSecretName(s.Cluster))
	if usesSecret {
		errs = append(errs, s.deleteCredentials(ctx))
	}

	var marked observe.Servers
	for _, server := range servers {
		if server.ConfigMap == nil {
			continue
		}
		withdrawn := func(connection client.ObjectKey) bool {
			return s.refusal(ctx, connection) != "" || s.isRemoved(ctx, server, connection)
		}
		if err := s.removeRemotes(ctx, server, withdrawn, now); err != nil {
			errs = append(errs, err)
		} else if server.ConfigMap.Annotations[v1beta1.AnnotationWithdrawn] != "" {
			marked = append(marked, server)
		}
	}

	result := Result{Denied: s.deniedInSpec(ctx)}
	if len(marked) > 0 {
		var err error
		result.Open, err = s.closeConnections(ctx, servers, marked, now)
		errs = append(errs, err)
	}
	return result, errors.Join(errs...)
}

// refusal returns why no grant admits the NatsConnection, or "" if one does or the grants cannot be read.
func (s Step) refusal(ctx context.Context, connection client.ObjectKey) string {
	from := grants.Referrer{
		Group: v1beta1.GroupVersion.Group, Kind: v1beta1.KindNatsCluster, Namespace: s.Cluster.Namespace,
	}

	to := grants.Referent{
		Group:     natsv1beta1.GroupVersion.Group,
		Kind:      natsv1beta1.KindNatsConnection,
		Namespace: connection.Namespace,
		Name:      connection.Name,
	}

	admitted, err := grants.Admitted(ctx, s.Applier.Client, from, to)
	if err != nil {
		return "" // a failed read does not show that the grant was withdrawn
	}
	if admitted {
		return ""
	}
	return grants.Refusal(from, to)
}

// isRemoved reports whether a remote of a server that can be reloaded has left the spec, or lost its NatsConnection.
// Any other server is left to the rollout, whose gates protect its streams.
func (s Step) isRemoved(ctx context.Context, server observe.Server, connection client.ObjectKey) bool {
	if !reload.HasSystemUser(s.Cluster, server) {
		return false
	}

	inSpec := slices.ContainsFunc(s.Cluster.Spec.LeafRemotes, func(remote v1beta1.LeafRemote) bool {
		return remote.ConnectionRef.KeyFrom(s.Cluster.Namespace) == connection
	})
	return !inSpec || apierrors.IsNotFound(s.Applier.Client.Get(ctx, connection, &natsv1beta1.NatsConnection{}))
}

// deniedInSpec returns the entries of spec.leafRemotes that no grant admits.
func (s Step) deniedInSpec(ctx context.Context) []render.LeafRemote {
	var denied []render.LeafRemote
	for _, remote := range s.Cluster.Spec.LeafRemotes {
		key := remote.ConnectionRef.KeyFrom(s.Cluster.Namespace)
		if why := s.refusal(ctx, key); why != "" {
			denied = append(denied, render.LeafRemote{Connection: key, Denied: why})
		}
	}
	return denied
}

// deleteCredentials deletes the copied credentials that have no grant, so that no server can connect again.
func (s Step) deleteCredentials(ctx context.Context) error {
	secret := &corev1.Secret{}
	key := client.ObjectKey{Namespace: s.Cluster.Namespace, Name: render.LeafSecretName(s.Cluster)}
	if err := s.Applier.Reader.Get(ctx, key, secret); err != nil {
		return client.IgnoreNotFound(err)
	}

	for _, file := range slices.Sorted(maps.Keys(secret.Data)) {
		connection := render.ConnectionOfFile(file)
		if !render.HoldsLogin(file) || connection.Name == "" || s.refusal(ctx, connection) == "" {
			continue
		}
		remove := func(secret *corev1.Secret) { delete(secret.Data, file) }
		if err := apply.Edit(ctx, s.Applier.Client, secret, remove, s.fieldOwner()); err != nil {
			return s.reportFailure(ctx, connection.String(), err)
		}
		s.Events.Action(s.Cluster, secret, "CredentialsWithdrawn", "Apply",
			"Deleted the copied credentials of NatsConnection "+connection.String())
	}
	return nil
}

// fieldOwner differs from the Applier's, so that other steps keep the mark.
func (s Step) fieldOwner() client.FieldOwner { return client.FieldOwner(s.Applier.Owner + "-withdraw") }

// removeRemotes marks the server's ConfigMap and removes the withdrawn remotes from it, in place.
func (s Step) removeRemotes(
	ctx context.Context, server observe.Server, withdrawn func(client.ObjectKey) bool, now time.Time,
) error {
	config := server.ConfigMap
	next, removed := render.WithoutRemotes(config, withdrawn)
	if len(removed) == 0 {
		return nil
	}
	if reload.HasSystemUser(s.Cluster, server) {
		next = reload.ToReload(next, now)
	}

	_, earlier := parseMark(config)
	remotes := lists.Unique(slices.Concat(removed, earlier))
	err := apply.Edit(ctx, s.Applier.Client, config, func(config *corev1.ConfigMap) {
		metav1.SetMetaDataAnnotation(&config.ObjectMeta, v1beta1.AnnotationWithdrawn,
			now.UTC().Format(time.RFC3339)+" "+strings.Join(remotes, " "))
	}, s.fieldOwner())
	if err != nil {
		return s.reportFailure(ctx, msgfmt.Names(removed), err)
	}
	if err := s.Applier.ApplyAt(ctx, s.Cluster, next, apply.At(config)); err != nil {
		return s.reportFailure(ctx, msgfmt.Names(removed), err)
	}

	config.Annotations[v1beta1.AnnotationConfigRevision] = next.Annotations[v1beta1.AnnotationConfigRevision]
	s.Events.Action(s.Cluster, config, "RemoteWithdrawn", "Apply",
		fmt.Sprintf("Removed leaf remote %s from ConfigMap %s, because it has no grant or was removed",
			msgfmt.Names(removed), config.Name))
	return nil
}

// parseMark returns when and which remotes were removed from the ConfigMap. An invalid time counts as long ago.
func parseMark(config *corev1.ConfigMap) (since time.Time, remotes []string) {
	stamp, rest, _ := strings.Cut(config.Annotations[v1beta1.AnnotationWithdrawn], " ")
	since, _ = time.Parse(time.RFC3339, stamp)
	return since, strings.Fields(rest)
}

// closeConnections reloads or restarts the marked servers, and returns Result.Open.
func (s Step) closeConnections(ctx context.Context, servers, marked observe.Servers, now time.Time) (wait.Wait, error) {
	verdict, reloader := s.Observe(ctx, servers)
	lostGrant := func(server observe.Server) bool { return s.lostGrant(ctx, server) }
	plan := decide(s.Cluster, servers, marked, verdict, now, lostGrant)
	var errs []error
	for _, server := range plan.closed {
		err := apply.Edit(ctx, s.Applier.Client, server.ConfigMap, func(config *corev1.ConfigMap) {
			delete(config.Annotations, v1beta1.AnnotationWithdrawn)
		}, s.fieldOwner())
		errs = append(errs, err)
	}

	var open []string
	for _, server := range plan.open {
		open = append(open, server.Name)
		if process, answers := verdict.Servers[server.Name]; answers && reloader != nil {
			_ = reloader(ctx, process.ID) // repeated until the server reports the configuration
		}
	}

	if plan.overdue != nil && plan.blocked == nil {
		_, remotes := parseMark(plan.overdue.ConfigMap)
		errs = append(errs, s.report(ctx, msgfmt.Names(remotes), plan.overdue.Name+" has not closed it in time"))
	}
	if plan.restart != nil {
		errs = append(errs, s.restart(ctx, *plan.restart, verdict))
	}

	var w wait.Wait
	switch {
	case plan.blocked != nil:
		_, remotes := parseMark(plan.blocked.ConfigMap)
		why := fmt.Sprintf("%s cannot be reloaded, and a restart would discard %s", plan.blocked.Name, plan.lost.Objects())
		errs = append(errs, s.report(ctx, msgfmt.Names(remotes), why))

		restart := wait.Do("To close it anyway, delete the Pod", wait.Kubectl("delete", plan.blocked.Pod)...)
		w = gateRestart.Closed("A withdrawn remote is still connected: " + why).With(restart.Discarding(plan.lost...))
	case len(open) > 0 && !slices.ContainsFunc(plan.open, lostGrant): // an ordinary edit raises no alarm
		var reloads reload.Plan
		for _, name := range open {
			reloads.Changes = append(reloads.Changes, reload.Change{Server: name, Need: reload.Confirm})
		}
		w = reloads.Wait(s.Cluster.Namespace)
	case len(open) > 0:
		w = gateClosed.Closedf("Closing the connections of %s to a withdrawn remote.", msgfmt.Names(open)).On(open...).
			With(wait.InspectPod(s.Cluster.Namespace, render.PodName(open[0])))
	}
	return w, errors.Join(errs...)
}

// lostGrant reports whether one of the remotes in the server's mark has no grant.
func (s Step) lostGrant(ctx context.Context, server observe.Server) bool {
	_, remotes := parseMark(server.ConfigMap)
	return slices.ContainsFunc(remotes, func(remote string) bool {
		namespace, name, _ := strings.Cut(remote, "/")
		return s.refusal(ctx, client.ObjectKey{Namespace: namespace, Name: name}) != ""
	})
}

// restart is no transaction, because a revocation must not wait for an observation that the remote can delay.
func (s Step) restart(ctx context.Context, server observe.Server, verdict settled.Verdict) error {
	_, remotes := parseMark(server.ConfigMap)
	if err := s.Applier.Delete(ctx, server.Pod, apply.At(server.Pod)); err != nil {
		return s.reportFailure(ctx, msgfmt.Names(remotes), err)
	}
	s.Events.Warning(s.Cluster, server.Pod, "RemoteWithdrawn", "Restart", fmt.Sprintf(
		"Restarting server %s to close leaf remote %s, because it cannot be reloaded", server.Name, msgfmt.Names(remotes)))
	s.Events.Discard(s.Cluster, server.Pod, "server "+server.Name+" restarts", disruption.StartLoss(server, verdict))
	return nil
}

// reportFailure returns err, and also reports the remote if the API server refuses the write for good.
func (s Step) reportFailure(ctx context.Context, remote string, err error) error {
	if !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) {
		return err
	}
	reportErr := s.report(ctx, remote, err.Error())
	return errors.Join(err, reportErr)
}

// report records in the operator's namespace that the remote could not be closed.
func (s Step) report(ctx context.Context, remote, cause string) error {
	recorder := pendingrevocation.Recorder{Client: s.Applier.Client, Events: s.Events}
	return recorder.Record(ctx, pendingrevocation.Credential{
		Kind:      v1beta1.KindNatsCluster,
		Namespace: s.Cluster.Namespace,
		Name:      s.Cluster.Name,
		ID:        remote,
		Server:    "the hub of that leaf remote",
		Cause:     cause,
	})
}
