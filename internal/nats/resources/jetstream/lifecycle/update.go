package lifecycle

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
)

// gateMirror waits for a mirror to catch up with its origin before it is promoted.
var gateMirror = wait.Gate{Name: "MirrorCaughtUp", Patience: resource.Patience, Reason: v1beta1.ReasonWouldDiscard}

// mirrorPoll is the interval while a promotion waits.
const mirrorPoll = 5 * time.Second

// update completes the step for an existing object. It returns a problem if the step would discard something that no
// edit of the spec asks for.
func (s State) update(next Step) (Step, error) {
	current := s.Current.Config
	if s.UpToDate {
		next.Desired = current
		next.Kept = s.Kept
		return next, nil
	}

	var marker config.Marker
	marker, next.Adopts = s.marker(next)
	if !next.Adopts && discard.PurgesAtRestart(s.Current) {
		current = current.With(config.Config{"first_seq": nil})
	}

	current = current.OwnedBy(marker)
	var err error
	next.Desired, next.Kept, err = s.desired(current, next.Declared)
	if err != nil {
		return next, err
	}

	next.OnlyMarks = s.Current.Config.Owner().UID == s.UID() &&
		len(config.Diff(s.Current.Config.OwnedBy(next.Desired.Owner()), next.Desired)) == 0
	effect, err := s.effectOf(next.Desired)
	if err != nil {
		return next, err
	}

	if next.OnlyMarks && len(effect.Fields) > 0 {
		next.Desired = s.Current.Config
		return next, nil
	}

	unmirrored, behind := s.checkCaughtUp(next.Desired)
	if len(unmirrored) > 0 { // the annotation covers the origin's messages, also for a stream that is reclaimed
		effect.Fields = slices.DeleteFunc(effect.Fields, func(field string) bool { return field == "mirror" })
	}
	if err := cmp.Or(behind, s.checkConsent(next, effect)); err != nil {
		if !next.Adopts {
			next.Repair = s.repair(current)
		}
		return next, err
	}

	if len(unmirrored) > 0 {
		effect.Fields = append(effect.Fields, "mirror")
		effect.Loss = append(effect.Loss.Without(unmirrored), unmirrored...)
	}
	next.Loss = effect.Loss
	next.Cause = "the spec changes " + s.Spec.FieldNames(effect.Fields)
	return next, nil
}

// marker returns the marker that makes the resource the owner, with the fields that were recorded so far.
func (s State) marker(next Step) (marker config.Marker, adopts bool) {
	marker = s.Current.Config.Owner()
	isKnown := isRecorded(s.Status.Server, s.Current.CreatedAt(), s.Current.Cluster.RaftGroup)
	switch {
	case marker.UID == s.UID(): // the resource already owns the object
	case next.Reclaims:
		marker.UID = s.UID()
		marker.Reclaimed = true
		if s.AdoptionPolicy == v1beta1.AdoptionAdopt || s.AdoptionPolicy == v1beta1.AdoptionAdoptOrCreate {
			// An omitted field may have been filled in, and recorded as the user's after a restore. It is not reset.
			marker.Fields = slices.DeleteFunc(marker.Fields, func(f string) bool { return next.Declared[f] == nil })
		}
	case marker.UID == "" && s.Status.Ownership.UID == s.UID() && isKnown:
		// A client has removed the marker.
		marker = config.Marker{Ownership: s.Status.Ownership}
	default:
		marker = config.Marker{Ownership: v1beta1.Ownership{UID: s.UID(), Origin: v1beta1.OriginAdopted}}
		adopts = true
	}

	marker.Identity = s.Identity.String()
	marker.Cluster = s.Site.Cluster
	return marker, adopts
}

// desired applies the declared fields and resets the removed ones. A removed field that the server cannot reset, or
// only by discarding data, keeps its value and stays in the marker. kept describes those.
func (s State) desired(current, declared config.Config) (desired config.Config, kept string, err error) {
	marker := current.Owner()
	removed := s.Spec.Removed(marker, declared)
	marker.AwaitsReplicas = s.awaitsReplicas(marker, declared)
	if marker.AwaitsReplicas {
		removed = slices.DeleteFunc(removed, func(f string) bool { return f == "num_replicas" })
	}

	reset := slices.DeleteFunc(slices.Clone(removed), func(f string) bool { return !s.Spec.CanReset(current, f) })
	merge := func() config.Config { return config.Merge(s.Spec.Reset(current, reset), declared) }
	if len(reset) > 0 {
		effect, err := s.effectOf(merge().OwnedBy(marker))
		if err := cmp.Or(err, s.checkPromotion(effect)); err != nil {
			return nil, "", err
		}
		harmful := slices.Concat(effect.Fields, discard.Later(s.Current, merge()).Fields)
		reset = slices.DeleteFunc(reset, func(f string) bool { return f != "mirror" && slices.Contains(harmful, f) })
	}

	desired = merge()
	stay := s.Spec.NonDefault(desired, removed)
	stay = slices.DeleteFunc(stay, func(f string) bool { return slices.Contains(reset, f) })
	if len(stay) > 0 {
		kept = fmt.Sprintf("The %s keeps %s, because a reset would discard data or replicas, or NATS does not allow it",
			s.Title(), s.Spec.Compare(stay, current))
	}

	recorded := append(s.resettable(current, declared), stay...)
	marker.Fields = slices.Sorted(slices.Values(recorded))
	return desired.OwnedBy(marker), kept, nil
}

// checkPromotion returns a problem if removing a mirror is known to endanger messages. An origin that is remote or down
// must not prevent a failover, so checkCaughtUp asks for consent instead.
func (s State) checkPromotion(effect discard.Effect) error {
	for name, origin := range s.Origins {
		if slices.Contains(effect.Fields, "mirror") && origin != nil && origin.IsAuthoritative() {
			return resource.Stalled(v1beta1.ReasonWouldDiscard, "Promoting %s could discard messages that Interest stream %s "+
				"keeps for it.", s.Title(), name).With(wait.Do("Change that stream's retention to Limits, or revert the edit"))
		}
	}
	return nil
}

// checkCaughtUp returns the messages that a promotion gives up with the user's consent, or a problem without it.
func (s State) checkCaughtUp(desired config.Config) (loss.Loss, error) {
	if s.Current.Config["mirror"] == nil || desired["mirror"] != nil {
		return nil, nil
	}
	missing := discard.Unmirrored(s.Current, s.Origins)
	if len(missing) == 0 {
		return nil, nil
	}

	// The origin's name is known in advance, so one edit can both request and permit a failover. It may stay in the
	// manifest, so it covers neither an origin that is known to be ahead nor a promotion that already waits.
	origin := missing[0]
	isWaiting := slices.ContainsFunc(s.Status.Waits, func(w common.Wait) bool { return w.Gate == gateMirror.Name })
	hasWaited := isWaiting || s.Status.LastBlockedGeneration == s.Object.GetGeneration()
	if !hasWaited && origin.Count == nil && consent.Value(s.Object, v1beta1.AnnotationAcceptMirrorLag) == origin.Name {
		return missing, nil
	}

	cause := "the controller cannot compare it with"
	check := "Compare their last sequences yourself, or revert the edit"
	if origin.Count != nil {
		cause = "its last sequence is behind that of"
		check = "Stop the origin's publishers and check status.server.origins, or revert the edit"
		origin.Count = nil // the count of a busy stream would rewrite the status
	}

	token := origin.Name + "/" + string(s.Current.CreatedAt())
	accept := consent.Consent{On: s.Object, Key: v1beta1.AnnotationAcceptMirrorLag, Token: token, Loss: loss.Loss{origin}}
	if accept.Given() {
		return missing, nil
	}

	behind := gateMirror.Closedf("The %s stays a mirror, because %s stream %s.", s.Title(), cause, origin.Name)
	return nil, resource.Blocked(behind).After(mirrorPoll).With(wait.Do(check), accept.Remedy("To promote it now, run"))
}

// resettable returns the declared fields that are reset when they are removed. A backup of an adopting resource has the
// fields that were filled in, and a restore makes them look like the user's. After reclaiming an object, a field
// therefore counts only if it was recorded before or the resource changes its value.
func (s State) resettable(current, declared config.Config) []string {
	marker := current.Owner()
	fields := s.SetByUser(declared)
	if !marker.Reclaimed || (s.AdoptionPolicy == v1beta1.AdoptionNever && marker.Origin == v1beta1.OriginCreated) {
		return fields
	}
	known := slices.Concat(marker.Fields, config.Differences(current, declared))
	return slices.DeleteFunc(fields, func(f string) bool { return !slices.Contains(known, f) })
}

// checkConsent returns a problem unless an edit of the spec causes everything that the step discards.
func (s State) checkConsent(next Step, effect discard.Effect) error {
	if slices.Contains(effect.Fields, "inactive_threshold") && next.Desired.Int("inactive_threshold") == 0 {
		return resource.Stalled(v1beta1.ReasonWouldDiscard, "Any update gives %s the consumerLimits.inactiveThreshold of "+
			"stream %s, so that the server deletes it when it is unused.", s.Title(), s.Parent.Name()).
			With(wait.EditSpec("Remove that limit, or set the threshold yourself: in the spec if this resource owns the " +
				"consumer, and otherwise on the server"))
	}

	applied := s.Status.Applied
	cause := "was changed on the server"
	if next.Reclaims || !discard.HasRecord(applied) {
		applied = v1beta1.AppliedSpec{}
		cause = "existed before this resource"
		if len(effect.Fields) == 0 {
			effect = discard.Later(s.Current, next.Desired)
		}
	}

	fields := effect.Drifted(applied, s.Current.Config)
	if len(fields) == 0 {
		return nil
	}

	advice := "Set the server's values in the manifest that you apply, not with kubectl edit: changing them back " +
		"afterwards, as a GitOps tool would, discards the data"
	declared := slices.DeleteFunc(slices.Clone(fields), func(field string) bool { return next.Declared[field] == nil })
	if locked := config.Unreachable(next.Declared, s.Current.Config, declared); len(locked) > 0 {
		advice += ". Remove " + s.Spec.FieldNames(locked) + " instead, which cannot be edited"
	}

	return resource.Stalled(v1beta1.ReasonWouldDiscard, "The %s %s, and applying %s would discard data of %s.",
		s.Title(), cause, s.Spec.Compare(fields, s.Current.Config), effect.Loss[:1].Objects()).
		With(wait.Do(advice))
}

// repair returns the configuration if applying it changes something and discards nothing, and otherwise nil.
func (s State) repair(repaired config.Config) config.Config {
	effect, err := s.effectOf(repaired)
	if err != nil || len(effect.Fields) > 0 || len(config.Diff(s.Current.Config, repaired)) == 0 {
		return nil
	}
	return repaired
}
