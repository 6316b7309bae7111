package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

// Keys in the metadata of streams and consumers.
const (
	// restoringKey has the ID of the restore that is writing the stream. A standalone server keeps a partial stream.
	// The JetStream controller leaves a stream with this key alone.
	restoringKey = "backup.holdfast.dev/restoring"
	// restoredKey replaces restoringKey when the stream is complete.
	restoredKey = "backup.holdfast.dev/restored"
	// metadataIncomplete replaces restoringKey when the restore has ended, and the stream lacks something.
	metadataIncomplete = "backup.holdfast.dev/incomplete"
	// metadataCopy identifies the archive, so that another restore of it can continue where this one has ended.
	metadataCopy = "backup.holdfast.dev/copy"

	// The JetStream controller's marker. The identity outlives a resource, and the owner is its UID.
	markerPrefix = "jetstream.nats.mikluko.io/"
	ownerKey     = markerPrefix + "owner"
	identityKey  = markerPrefix + "identity"
	clusterKey   = markerPrefix + "kubernetes-cluster"
	fieldsKey    = markerPrefix + "fields"
)

const (
	// pausedForever is a consumer's pause_until for a pause that does not end by itself.
	pausedForever = "2200-01-01T00:00:00Z"
	// unlimited is the value of a stream's limit that is not set.
	unlimited = -1
	// maxAdaptations bounds the attempts with an adapted configuration, because a cluster can repeat a refusal.
	maxAdaptations = 8
)

// A Restore restores one stream of a run.
type Restore struct {
	Client     *Client
	Repository *repository.Repository
	Item       repository.Item
	Target     task.Target
	// ID is task.Task.RestoreID.
	ID string
	// Clusters is task.NATS.Clusters.
	Clusters []string
	// Accepts reports whether the user has acknowledged an effect.
	Accepts func(task.Item) bool
	// Peers has the restores into the same account, by Target.As.
	Peers map[string]*Restore

	// rewound is the stream as of Target.Until, if that is set.
	rewound  *archive
	archived description
	// consumers are those of the archive, and expected is what the target must have in the end.
	consumers []savedConsumer
	expected  expectation
	// origins has the last sequence of each origin that is or was restored.
	origins map[string]uint64
	// wasUnused is true if the target had no message before any stream was restored.
	wasUnused bool
	// wasUntouched is the result of the last check of mayReplace. See overwrite.Stream.Untouched.
	wasUntouched bool
}

func (r *Restore) isRenamed() bool { return r.Target.As != r.Item.Name }

func (r *Restore) copyID() string {
	if r.rewound != nil {
		return digest.Of([]any{r.Item.Files, r.Target.Later, r.Target.Until})
	}
	return digest.Of(r.Item.Files)
}

// isFromCopy reports whether a stream, which may be nil, was written by any restore of the same copy.
func (r *Restore) isFromCopy(d *description) bool {
	return d != nil && d.Config.child("metadata")[metadataCopy] == r.copyID()
}

// facts describes a stream, which may be nil, for the decisions about it.
func (r *Restore) facts(d *description) overwrite.Stream {
	if d == nil {
		return overwrite.Stream{}
	}
	metadata := d.Config.child("metadata")
	isPartial := metadata[restoringKey] == r.ID || metadata[restoringKey] != nil && r.isFromCopy(d)
	s := overwrite.Stream{
		Messages: d.State.Msgs, FirstSequence: uint64(d.Config.number("first_seq")), LastSequence: d.State.LastSeq,
		LastWrite: d.State.LastTime, Copied: r.Item.Finished, Leaderless: d.isLeaderless(),
		Partial: isPartial, Restored: metadata[restoredKey] == r.ID,
		WasUnused: r.wasUnused, HasSubjects: d.Config["subjects"] != nil, Holder: metadata.text(clusterKey),
	}
	for _, link := range linksOf(d.Config) {
		s.Origins = append(s.Origins, r.peer(link) != nil)
	}
	return s
}

// mayReplace reports whether the stream, which may be nil, can be deleted without a further acknowledgement.
func (r *Restore) mayReplace(ctx context.Context, current *description) (bool, error) {
	facts := r.facts(current)
	r.wasUntouched = false
	if r.Target.Overwrite || facts.IsUnused() || !r.isFromCopy(current) {
		return facts.MayReplace(r.Target.Overwrite), nil
	}
	isOwnAttempt := current.Config.child("metadata")[restoringKey] == r.ID
	if isOwnAttempt && facts.MayReplace(false /* isAcknowledged */) {
		return true, nil
	}

	// Clients may have used what another restore has left for any length of time.
	var t target
	err := patiently(ctx, func() (err error) {
		t, err = r.Client.readTarget(ctx, r.Target.As)
		return err
	})
	if err != nil {
		return false, err
	}
	r.wasUntouched = r.isFromCopy(t.description) && r.expected.isUntouched(t)
	facts.Untouched = r.wasUntouched
	facts.Partial = facts.Partial && !r.expected.mayHaveAdvanced(t)
	return facts.MayReplace(false /* isAcknowledged */), nil
}

// Conflicts returns the effects of the restore on this stream, and the target with its current size if that has data
// and no acknowledgement. Call it after Load, and before any other method.
func (r *Restore) Conflicts(ctx context.Context) ([]task.Item, error) {
	if !r.Client.readsArchives() && (!isLegacy(r.Item) || r.isRenamed()) {
		return nil, failure.New(task.SourceFailed, "nats-server %s can neither read the archives of 2.15 nor restore "+
			"under another name. Restore into 2.15 or later", r.Client.conn.ConnectedServerVersion())
	}

	current, err := r.Client.awaitLeader(ctx, r.Target.As)
	if err != nil {
		return nil, err
	}
	if err := r.facts(current).CheckHolder(r.Clusters); err != nil {
		return nil, err
	}

	if err := r.readCopy(ctx, current); err != nil {
		return nil, err
	}
	if r.facts(current).Restored {
		return nil, nil
	}

	r.wasUnused = r.wasUnused || current != nil && r.facts(current).IsUnused()
	mayReplace, err := r.mayReplace(ctx, current)
	if err != nil {
		return nil, err
	}

	// The predictions for other streams assume that this one can be restored.
	space, err := r.reserve(ctx, current)
	if err != nil {
		return nil, err
	}
	space.Release()
	if err := r.checkConsumers(ctx, current); err != nil {
		return nil, err
	}

	conflicts, err := r.predict(ctx)
	target := r.describeOverwrite()
	_, isUnloaded := r.Client.unloaded.Load(r.Target.As)
	if current != nil {
		isUnloaded = false
		target.Entries = int64(current.State.Msgs)
		target.Bytes = int64(current.State.Bytes)
	}
	if isUnloaded || !mayReplace {
		conflicts = append(conflicts, target)
	}
	return conflicts, err
}

// describeOverwrite returns the target, with what it may have and its copy lacks.
func (r *Restore) describeOverwrite() task.Item {
	target := task.Item{Kind: task.Stream, Source: r.Item.Source, Name: r.Target.As}
	switch {
	case r.Item.Lacks > 0:
		return target.Failed("its copy lacks at least %d messages, which the stream may still have", r.Item.Lacks)
	case r.Item.LacksConsumers:
		return target.Failed("its copy lacks consumers, which the stream may still have")
	case len(r.Target.Later) == 0 && r.Target.Until.After(r.Item.Finished):
		return target.Failed("its last copy is from %s, before the requested time. To keep the messages in between, "+
			"cancel this restore and run a backup first", r.Item.Finished.Format(time.RFC3339))
	}
	return target
}

// readCopy reads the description and the consumers of the copy.
func (r *Restore) readCopy(ctx context.Context, current *description) error {
	space, err := r.Repository.Reserve(ctx, legacyScratch(r.Item))
	if err != nil {
		return err
	}
	defer space.Release()

	a, err := r.fetch(ctx)
	if err != nil {
		return err
	}
	defer a.close()

	r.archived = a.description
	r.consumers, err = a.readConsumers(ctx, r.Repository.ScratchDir())
	r.expected = expect(r.Target.As, r.Item.LastSequence, r.consumers)
	if current != nil { // in case that an earlier attempt has restored it
		r.expected.activated = current.Created
	}
	return err
}

// Apply restores the stream, unless an earlier attempt did. It checks the archive before it deletes any messages.
func (r *Restore) Apply(ctx context.Context) error {
	current, err := r.Client.awaitLeader(ctx, r.Target.As)
	if err != nil {
		return err
	}
	if r.facts(current).Restored {
		return nil
	}
	if r.isAlreadyComplete(ctx, current) {
		return r.finish(ctx, current.Config, true /* isComplete */)
	}

	space, err := r.reserve(ctx, current)
	if err != nil {
		return err
	}
	defer space.Release()

	a, err := r.open(ctx)
	if err != nil {
		return err
	}
	defer a.close()

	if err := r.checkArchive(ctx, a, current); err != nil {
		return err
	}
	if err := a.findDeadLetters(ctx, r.consumers); err != nil {
		return err
	}

	config := r.Client.withRoomForConsumers(ctx, a, r.config(a.Config, current))
	err = r.replaceOrPutBack(ctx, a, config, current)
	mayStay := failure.Reason(err) == task.Differs || failure.Reason(err) == task.WouldOverwrite
	if err != nil && !mayStay {
		return err
	}
	finishErr := r.finish(ctx, a.Config, err == nil)
	if failure.Reason(err) == task.Differs {
		return fmt.Errorf("%w. Repeat the restore with %s", err, r.selector())
	}
	return cmp.Or(err, finishErr)
}

// selector returns the plugin's flag that selects the same copy again.
func (r *Restore) selector() string {
	if r.rewound != nil {
		return "--until " + r.Target.Until.UTC().Format(time.RFC3339)
	}
	return "--run " + r.Item.Run
}

// isAlreadyComplete reports whether another restore of the copy has left nothing to do. That is never assumed of a
// stream with origins, because its origins may be replaced.
func (r *Restore) isAlreadyComplete(ctx context.Context, current *description) bool {
	if !r.isFromCopy(current) || r.Target.Overwrite || len(linksOf(current.Config)) > 0 {
		return false
	}
	if current.Config.child("metadata")[restoredKey] == nil || int64(current.State.Msgs) != r.Item.Entries {
		return false
	}

	t, err := r.Client.readTarget(ctx, r.Target.As)
	if err != nil || !r.expected.isUntouched(t) {
		return false
	}

	config := r.config(r.archived.Config, current)
	config["metadata"] = t.Config["metadata"] // which has the markers
	config["max_msg_size"] = r.archived.Config["max_msg_size"]
	changed := r.expected.changedSettings(t, config, func(consumer object) { delete(consumer, "metadata") })
	changed = append(changed, changedFields(t.Config, config)...) // those that the copy leaves unset
	lacking := r.expected.compare(t, r.expected.activated)        // a consumer that has expired since must return
	return len(changed)+len(lacking.lost)+len(lacking.pending) == 0
}

// checkArchive reads the whole archive if the target has something to lose, or if messages can expire. Otherwise the
// transfer checks the archive, and ends before the server completes a damaged one.
func (r *Restore) checkArchive(ctx context.Context, a *archive, current *description) error {
	if r.facts(current).IsUnused() && !r.mayExpire() {
		return nil
	}

	found, err := r.examine(ctx, a)
	if err != nil {
		return err
	}
	if expiry := r.expiry(found); found.expired > 0 && !r.Accepts(expiry) {
		return failure.New(task.WouldOverwrite, "%s", expiry.Problem)
	}
	return nil
}

// needsSnapshot reports whether the stream, which may be nil, is more than the result of an earlier attempt.
func (r *Restore) needsSnapshot(current *description) bool {
	return current != nil && !r.facts(current).Partial && !r.wasUntouched
}

// reserve reserves the scratch space for the archive, and for the snapshot of replaceOrPutBack.
func (r *Restore) reserve(ctx context.Context, current *description) (*repository.Reservation, error) {
	if !r.needsSnapshot(current) || current.State.Bytes == 0 {
		return r.Repository.Reserve(ctx, legacyScratch(r.Item))
	}
	space, err := r.Repository.Reserve(ctx, legacyScratch(r.Item)+int64(current.State.Bytes))
	if err != nil {
		return nil, fmt.Errorf("to put %s back if its restore fails, %w, or restore under another name", r.Target.As, err)
	}
	return space, nil
}

// replaceOrPutBack holds a snapshot of the target meanwhile, because the server examines a restore only after the
// target is gone. A target that cannot be read is still replaced: that may be the reason for the restore.
func (r *Restore) replaceOrPutBack(ctx context.Context, a *archive, config object, current *description) error {
	var previous *archive
	var err error
	if r.needsSnapshot(current) {
		previous, err = r.Client.snapshot(ctx, r.Repository, scope{stream: r.Target.As, addsReplaced: r.Target.Overwrite})
		if failure.Reason(err) == task.NoRoom || failure.IsFull(err) {
			return failure.New(task.NoRoom, "taking the snapshot from which %s could be put back: %w", r.Target.As, err)
		}
		if err != nil {
			slog.Warn("The existing stream cannot be put back if the restore fails", "stream", r.Target.As, "error", err)
		} else {
			defer previous.close()
		}
	}

	err = failure.Retry(ctx, func() error { return r.replace(ctx, a, config) })
	if errors.Is(err, errNameInUse) && !r.Target.Overwrite { // its files may have messages
		r.Client.unloaded.Store(r.Target.As, true)
		err = failure.New(task.WouldOverwrite, "%s exists, but no server has loaded it", r.Target.As)
	}
	if err == nil || ctx.Err() != nil {
		return err
	}

	// A stream that differs is worth keeping, unless it is known to lack something and the earlier stream had messages.
	isWorse := errors.Is(err, errLost) && previous != nil && !r.facts(current).IsUnused()
	if failure.Reason(err) == task.Differs && !isWorse {
		return err
	}
	if previous == nil {
		return r.removePartial(ctx, err)
	}
	return r.putBack(ctx, previous, err)
}

// removePartial deletes the part of a stream that a standalone server keeps after a failed transfer. It returns the
// cause.
func (r *Restore) removePartial(ctx context.Context, cause error) error {
	current, err := r.Client.describeOnce(ctx, r.Target.As)
	facts := r.facts(current)
	if err == nil && facts.Partial && facts.MayReplace(false /* isAcknowledged */) {
		err = r.deleteTarget(ctx)
	}
	if err != nil {
		slog.Warn("A part of the stream may remain", "stream", r.Target.As, "error", err)
	}
	return cause
}

// putBack restores the target's snapshot, and returns the cause with the outcome.
func (r *Restore) putBack(ctx context.Context, previous *archive, cause error) error {
	consumers, err := previous.readConsumers(ctx, r.Repository.ScratchDir())
	if err == nil {
		err = previous.findDeadLetters(ctx, consumers)
	}
	if err != nil {
		slog.Warn("The earlier stream may lose consumers or dead letters", "stream", r.Target.As, "error", err)
	}

	current, err := r.Client.describe(ctx, r.Target.As)
	if err == nil && !r.facts(current).MayPutBack() {
		return cause
	}
	config := r.Client.withRoomForConsumers(ctx, previous, previous.Config)
	expected := expect(r.Target.As, previous.State.LastSeq, consumers)
	err = failure.Retry(ctx, func() error {
		if err := r.deleteTarget(ctx); err != nil {
			return err
		}
		_, err := r.Client.send(ctx, previous, config, edits{}, &expected)
		return err
	})
	if err == nil && config["max_consumers"] != previous.Config["max_consumers"] {
		err = failure.Retry(ctx, func() error {
			return r.Client.call(ctx, "STREAM.UPDATE."+r.Target.As, previous.Config, nil)
		})
	}
	if err != nil {
		return fmt.Errorf("%w. Putting the earlier stream back failed too: %w", cause, err)
	}
	return fmt.Errorf("%w. The earlier stream was put back", cause)
}

// open returns the archive, in the format of the target's server.
func (r *Restore) open(ctx context.Context) (*archive, error) {
	a, err := r.fetch(ctx)
	if err != nil {
		return a, err
	}
	if !a.legacy || !r.Client.readsArchives() {
		return a, nil
	}
	defer a.close()
	return convert(ctx, r.Repository, a)
}

// errNameInUse is worth a retry, unlike the server's error: the stream's resource may be creating it at that moment.
var errNameInUse = failure.New(task.SourceFailed, "the server reports that the name is in use")

// replace deletes the target, sends the archive, and compares the two. It adapts the configuration if the server
// refuses it.
func (r *Restore) replace(ctx context.Context, a *archive, config object) (err error) {
	for range maxAdaptations {
		if err = r.deleteTarget(ctx); err != nil {
			return err
		}
		changes := r.edits(a, config)
		var restored target
		restored, err = r.Client.sendQuickly(ctx, a, config, changes, &r.expected)
		if errors.Is(err, errSpareRefused) {
			continue
		}
		if jswire.HasCode(err, jswire.CodeRestoreNameInUse) {
			return errNameInUse
		}
		if err == nil {
			return r.checkSettings(restored, a, config, changes)
		}
		if strings.Contains(err.Error(), "exceeds maximum payload size") {
			return failure.Final(fmt.Errorf("%w. Raise max_payload, which is %d", err, r.Client.conn.MaxPayload()))
		}
		if strings.Contains(err.Error(), "maximum consumers limit") {
			return failure.Final(fmt.Errorf("%w. Raise the account's limit or the server's default_max_consumers to %d",
				err, a.State.Consumers))
		}
		if adapted := r.adapt(config, err); !adapted {
			return err
		}
		slog.Info("Restoring again", "stream", r.Target.As, "error", err)
	}
	return err
}

// checkSettings fails if the server has accepted a setting without keeping it. Another transfer would not help.
func (r *Restore) checkSettings(restored target, a *archive, config object, changes edits) error {
	if a.legacy { // the server takes the settings from the archive's own files
		return nil
	}
	changed := r.expected.changedSettings(restored, config, changes.consumer)
	if len(changed) > 0 {
		return failure.Final(failure.New(task.Differs, "the server has changed the setting %s", msgfmt.Names(changed)))
	}
	return nil
}

// deleteTarget deletes the stream, after checking once more that it may be replaced.
func (r *Restore) deleteTarget(ctx context.Context) error {
	return patiently(ctx, func() error {
		current, err := r.Client.awaitLeader(ctx, r.Target.As)
		if err != nil {
			return err
		}

		// A cluster can keep the name of a stream that it reports as not found. See Client.begun.
		_, begun := r.Client.begun.Load(r.Target.As)
		if current == nil && !begun && !r.Target.Overwrite {
			return nil
		}
		mayReplace, err := r.mayReplace(ctx, current)
		if err != nil {
			return err
		}
		if !mayReplace {
			return failure.New(task.WouldOverwrite, "%s has received messages or lost its leader during the restore",
				r.Target.As)
		}

		if current != nil {
			slog.Info("Deleting the existing stream", "stream", r.Target.As, "messages", current.State.Msgs)
		}
		r.Client.begun.Store(r.Target.As, true)
		err = r.Client.call(ctx, "STREAM.DELETE."+r.Target.As, nil, nil)
		if !jswire.HasCode(err, jswire.CodeStreamNotFound) {
			return err
		}
		return nil
	})
}

// finish gives the stream the limits of the copy, and hands it over to its resource. It marks only a complete stream as
// restored.
func (r *Restore) finish(ctx context.Context, limits object, isComplete bool) error {
	update := func() error {
		current, err := r.Client.awaitLeader(ctx, r.Target.As)
		if err != nil {
			return err
		}
		if current == nil {
			return failure.Final(failure.New(task.Differs, "the stream was deleted after its restore"))
		}

		if !isComplete && !r.facts(current).Partial { // it is the earlier stream, which was put back
			return nil
		}

		metadata := map[string]any{}
		maps.Copy(metadata, current.Config.child("metadata"))
		delete(metadata, restoringKey)
		if isComplete {
			metadata[restoredKey] = r.ID
		} else {
			metadata[metadataIncomplete] = r.ID
		}
		current.Config["metadata"] = metadata
		current.Config["max_msg_size"] = cmp.Or(limits.number("max_msg_size"), unlimited)
		current.Config["max_consumers"] = cmp.Or(limits.number("max_consumers"), unlimited)
		return r.Client.call(ctx, "STREAM.UPDATE."+r.Target.As, current.Config, nil)
	}
	return failure.Retry(ctx, func() error { return patiently(ctx, update) })
}
