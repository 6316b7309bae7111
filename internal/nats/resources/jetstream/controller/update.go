package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/streamscan"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/interest"
)

// update applies the declared fields and the ownership marker to an existing object.
func (s *session) update(ctx context.Context, current *jsapi.Info, next lifecycle.Step) (*jsapi.Info, error) {
	if next.AcceptsLoss {
		s.Events.Warning(s.Object, nil, "Recreated", "Update",
			fmt.Sprintf("The %s was lost with its messages. Continuing with the one that NATS created.", s.Title()))
		s.Status.Server = v1beta1.ServerStatus{}
	}

	request := next.Desired
	if len(config.Diff(current.Config, request)) == 0 {
		return current, nil
	}
	if current.IsClustered() {
		request = config.NextUpdate(current.Config, request)
	}

	if !s.IsConsumer() && !s.isPreview() && removesReplicas(current, request) {
		if err := s.verifyRemoval(ctx, current); err != nil {
			return nil, err
		}
	}

	if err := s.checkIdle(current, request); err != nil {
		return nil, err
	}
	if err := s.checkCopy(current, request); err != nil {
		return nil, err
	}

	info, err := s.send(ctx, current.Config, request)
	if !jswire.IsRefused(err) {
		s.Events.Discard(s.Object, nil, next.Cause, next.Loss)
	} else if next.OnlyMarks {
		log.FromContext(ctx).Error(err, "Cannot update the ownership marker; the next check tries again")
		s.unmarked = true
		return current, nil
	}
	if err != nil {
		return nil, s.explainRefusal(ctx, current.Config, request, err)
	}

	if next.Adopts && !lifecycle.ContentsOf(current).IsSameStream(s.identity, s.Status.Server) {
		s.Status.Server = v1beta1.ServerStatus{} // it describes the object that was replaced
	}
	s.recordChange(info, next.Declared)
	changed := config.Diff(current.Config.OwnedBy(info.Config.Owner()), info.Config)
	wasUnmarked := current.Config.Owner().UID == ""
	s.announce(next, s.Spec.FieldNames(changed), wasUnmarked)
	if len(config.Diff(request, next.Desired)) > 0 {
		return nil, s.reconfiguring()
	}
	return info, nil
}

// gateIdle waits for ten seconds without a write, before the limit per subject of a stream or bucket is lowered.
var gateIdle = wait.Gate{Name: "PublishersPaused", Patience: resource.Patience, Reason: v1beta1.ReasonWouldDiscard}

// checkIdle blocks a lower limit per subject while clients may publish.
func (s *session) checkIdle(current *jsapi.Info, request config.Config) error {
	const idleTime = 10 * time.Second
	if !discard.RacesWithWrites(current, request, idleTime) {
		return nil
	}

	busy := gateIdle.Closedf("The %s is receiving messages or has no leader. NATS can delete the newest message of a "+
		"subject or key if the limit is lowered meanwhile.", s.Title())
	return resource.Blocked(busy).After(idleTime / 2).
		With(wait.Do("Stop its publishers, and those of its origins, until the resource is synced. Or revert the edit"))
}

// checkCopy blocks an update that gives a busy Interest stream new replicas. An update that also ends that retention
// is safe, because NATS applies the new retention first.
func (s *session) checkCopy(current *jsapi.Info, request config.Config) error {
	scalesUp := request.Int("num_replicas") > current.Config.Int("num_replicas")
	copies := !s.IsConsumer() && current.IsClustered() && (scalesUp || changesPlacement(current, request))
	silence := current.Time.Sub(current.State.LastTime)
	staysInterest := config.Same(current.Config, request, "retention")
	isBusy := interest.IsBusy(current.Config.Text("retention"), int(current.State.Consumers), silence)
	if copies && staysInterest && isBusy {
		return resource.Blocked(interest.CheckIdle([]string{s.Title()})).After(time.Minute)
	}
	return nil
}

func changesPlacement(current *jsapi.Info, request config.Config) bool {
	return request["placement"] != nil && !config.Same(current.Config, request, "placement")
}

// removesReplicas reports whether an update can delete the message files of a replica.
func removesReplicas(current *jsapi.Info, request config.Config) bool {
	hasFiles := current.State.Messages > 0 && current.Config.Text("storage") != "memory"
	scalesDown := request.Int("num_replicas") < current.Config.Int("num_replicas")
	return current.IsClustered() && hasFiles && (scalesDown || changesPlacement(current, request))
}

// verifyRemoval blocks an update that removes replicas until their files have been checked.
func (s *session) verifyRemoval(ctx context.Context, current *jsapi.Info) error {
	group := current.Cluster
	clusters, err := s.access.ReadDamage(ctx, s.conn, group.Name, s.ConnectionRef.NamespaceFrom(s.key.Namespace))
	if err != nil {
		return err
	}

	followers := lists.Map(group.Replicas, func(p jsapi.Peer) string { return p.Name })
	w, unverified := s.access.VerifyRemoval(ctx, access.Removal{
		Stream: streamscan.Stream{
			Name:       current.Name(),
			Created:    current.CreatedAt(),
			Cluster:    group.Name,
			Members:    append(followers, group.Leader),
			Namespaces: clusters.Namespaces(group.Name),
			Witness:    access.WitnessOf(s.conn, group.Name),
		},
		Leader:    group.Leader,
		Requester: s.Object,
		Owner:     &s.Resource,
	})
	if w.Blocks() {
		return resource.Blocked(w).After(checkPollInterval)
	}

	if unverified != "" {
		s.Events.Warning(s.Object, nil, access.EventUnverified, "Update",
			fmt.Sprintf("Did not verify all replicas of %s: %s.", s.Title(), unverified))
	}
	return nil
}

// checkReplicas blocks an update that adds, moves or removes replicas of a damaged stream. NATS keeps and copies the
// leader's replica, even if that is the damaged one.
func (s *session) checkReplicas(ctx context.Context, current *jsapi.Info, desired config.Config) error {
	keepsPlace := config.Same(current.Config, desired, "placement")
	isSingle := current.Config.Int("num_replicas") == 1 // it has no better replica, so verifyRemoval judges its move
	if config.Same(current.Config, desired, "num_replicas") && (keepsPlace || isSingle) {
		return nil
	}
	damage, err := s.access.ReadDamage(ctx, s.conn, current.Cluster.Name, s.ConnectionRef.NamespaceFrom(s.key.Namespace))
	if err != nil {
		return err
	}
	leader := current.Cluster.Leader
	if slices.Contains(damage.Lacking(current.Cluster.Name, current.Name(), current.CreatedAt()), leader) {
		return resource.Blocked(access.GateIntact.Closedf("The leader of %s, %s, may lack messages, so changing the number "+
			"or placement of its replicas could lose them.", s.Title(), leader)).With(access.LetFullerLead, access.AskForRepair)
	}
	if !damage.Includes(current.Cluster.Name, current.Name(), current.CreatedAt()) {
		return nil
	}
	return resource.Blocked(access.GateIntact.Closedf("The replicas of %s differ, so changing their number or placement "+
		"could lose messages.", s.Title())).With(access.AskForRepair)
}

// send requests an update, with the additional requests that some changes need.
func (s *session) send(ctx context.Context, current, request config.Config) (*jsapi.Info, error) {
	// This comes first, because the update removes the field from the marker.
	if current["pause_until"] != nil && request["pause_until"] == nil {
		if err := s.api.Resume(ctx, s.Spec.ServerName()); err != nil {
			return nil, err
		}
	}
	info, err := s.api.Update(ctx, s.Spec.ServerName(), request)
	if jsapi.IsSubjectOverlap(err) && current.Owner().UID == s.UID() {
		s.releaseSubjects(ctx, current, request.Texts("subjects"))
	}
	return info, err
}

// releaseSubjects gives up the subjects that the spec no longer has and that another NatsStream is waiting for. Two
// streams that exchange subjects would otherwise wait for each other forever.
func (s *session) releaseSubjects(ctx context.Context, current config.Config, desired []string) {
	var streams v1beta1.NatsStreamList
	ref := s.ConnectionRef
	key := "connection/" + ref.NamespaceFrom(s.key.Namespace) + "/" + ref.Name
	err := s.Client.List(ctx, &streams, client.MatchingFields{index: key}, client.UnsafeDisableDeepCopy)
	var wanted []string
	for _, other := range streams.Items {
		view := managed.View(&other)
		isWaiting := view.Ready().Reason == v1beta1.ReasonConflict || (s.isPreview() && !view.IsApplied())
		if other.UID != s.Object.GetUID() && isWaiting {
			wanted = append(wanted, other.Spec.Subjects...)
		}
	}

	subjects := current.Texts("subjects")
	if kept := discard.Release(subjects, desired, wanted); !slices.Equal(kept, subjects) {
		_, err = s.api.Update(ctx, s.Spec.ServerName(), current.With(config.Config{"subjects": kept}))
		if err == nil {
			s.Events.Action(s.Object, nil, "Updated", "Update",
				fmt.Sprintf("Released the subjects of %s that another NatsStream declares.", s.Title()))
		}
	}
	if err != nil {
		log.FromContext(ctx).Error(err, "Cannot release subjects; the next check tries again")
	}
}

// repair writes the marker while the rest of the step is blocked.
func (s *session) repair(ctx context.Context, next lifecycle.Step) {
	info, err := s.api.Update(ctx, s.Spec.ServerName(), next.Repair)
	if err != nil {
		log.FromContext(ctx).Error(err, "Cannot restore the ownership marker; the next check tries again")
		return
	}
	s.seen = observe(info)
	s.announce(next, "", false)
}

// announce reports an update. changed names its fields, and remarked is true if the object had no marker.
func (s *session) announce(next lifecycle.Step, changed string, remarked bool) {
	if next.Reclaims {
		s.Events.Action(s.Object, nil, "Reclaimed", "Adopt", fmt.Sprintf("Reclaimed %s.", s.Title()))
	} else if changed == "" && remarked {
		changed = "the ownership marker"
	}

	switch {
	case next.Adopts:
		s.Events.Action(s.Object, nil, "Adopted", "Adopt", fmt.Sprintf("Adopted %s.", s.Title()))
	case changed == "": // only the content of the marker changed, which needs no event
	case s.IsApplied():
		s.drift = fmt.Sprintf("The %s was changed outside Kubernetes. The controller restored: %s.", s.Title(), changed)
	default:
		s.Events.Action(s.Object, nil, "Updated", "Update", fmt.Sprintf("Updated %s: %s.", s.Title(), changed))
	}
}
