package streams

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"

	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// Keys in the metadata of streams and consumers.
const (
	// restoringKey has the ID of the restore that is writing the stream. A standalone server keeps a partial stream.
	restoringKey = "backup.holdfast.dev/restoring"
	// restoredKey replaces restoringKey when the stream is complete.
	restoredKey = "backup.holdfast.dev/restored"

	// The JetStream controller's marker. The identity outlives a resource, and the owner is its UID.
	markerPrefix = "jetstream.nats.mikluko.io/"
	ownerKey     = markerPrefix + "owner"
	identityKey  = markerPrefix + "identity"
	clusterKey   = markerPrefix + "kubernetes-cluster"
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

	archived description
	// origins has the last sequence of each origin that is or was restored.
	origins map[string]uint64
	// wasUnused is true if the target had no message before any stream was restored.
	wasUnused bool
}

func (r *Restore) isRenamed() bool { return r.Target.As != r.Item.Name }

// facts describes a stream, which may be nil, for the decisions about it.
func (r *Restore) facts(d *description) overwrite.Stream {
	if d == nil {
		return overwrite.Stream{}
	}
	metadata := d.Config.child("metadata")
	s := overwrite.Stream{
		Messages: d.State.Msgs, FirstSequence: uint64(d.Config.number("first_seq")), LastSequence: d.State.LastSeq,
		LastWrite: d.State.LastTime, Copied: r.Item.Finished, Leaderless: d.isLeaderless(),
		Partial: metadata[restoringKey] == r.ID, Restored: metadata[restoredKey] == r.ID,
		WasUnused: r.wasUnused, HasSubjects: d.Config["subjects"] != nil, Holder: metadata.text(clusterKey),
	}
	for _, link := range linksOf(d.Config) {
		s.Origins = append(s.Origins, r.peer(link) != nil)
	}
	return s
}

// Conflicts returns the effects of the restore on this stream, and the target with its current size if that has data
// and no acknowledgement. Call it before any other method.
func (r *Restore) Conflicts(ctx context.Context) ([]task.Item, error) {
	if !r.Client.readsArchives() && (!isLegacy(r.Item) || r.isRenamed()) {
		return nil, failure.New(task.SourceFailed, "nats-server %s can neither read the archives of 2.15 nor restore "+
			"under another name. Restore into 2.15 or later", r.Client.conn.ConnectedServerVersion())
	}

	current, err := r.Client.describe(ctx, r.Target.As)
	if err != nil {
		return nil, err
	}
	if err := r.facts(current).CheckHolder(r.Clusters); err != nil {
		return nil, err
	}

	r.archived, err = fetchDescription(ctx, r.Repository, r.Item)
	if err != nil {
		return nil, err
	}
	if r.facts(current).Restored {
		return nil, nil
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
	target := task.Item{Kind: task.Stream, Source: r.Item.Source, Name: r.Target.As}
	if r.Item.Lacks > 0 {
		target = target.Failed("its copy lacks at least %d messages, which the stream may still have", r.Item.Lacks)
	} else if r.Item.LacksConsumers {
		target = target.Failed("its copy lacks consumers, which the stream may still have")
	}

	_, isUnloaded := r.Client.unloaded.Load(r.Target.As)
	if current != nil {
		isUnloaded = false
		r.wasUnused = r.wasUnused || r.facts(current).IsUnused()
		target.Entries = int64(current.State.Msgs)
		target.Bytes = int64(current.State.Bytes)
	}
	if isUnloaded || !r.facts(current).MayReplace(r.Target.Overwrite) {
		conflicts = append(conflicts, target)
	}
	return conflicts, err
}

// Apply restores the stream, unless an earlier attempt did. It checks the archive before it deletes the target.
func (r *Restore) Apply(ctx context.Context) error {
	current, err := r.Client.describe(ctx, r.Target.As)
	if err != nil {
		return err
	}
	if r.facts(current).Restored {
		return nil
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

	config := r.Client.withRoomForConsumers(ctx, a, r.config(a.Config, current))
	found, err := r.examine(ctx, a)
	if err != nil {
		return err
	}
	if expiry := r.expiry(found); found.expired > 0 && !r.Accepts(expiry) {
		return failure.New(task.WouldOverwrite, "%s", expiry.Problem)
	}

	if err := a.findDeadLetters(ctx); err != nil {
		return err
	}
	if err := r.replaceOrPutBack(ctx, a, config, current); err != nil {
		return err
	}
	return failure.Retry(ctx, func() error { return r.finish(ctx, a.Config) })
}

// reserve reserves the scratch space for the archive, and for the snapshot of replaceOrPutBack.
func (r *Restore) reserve(ctx context.Context, current *description) (*repository.Reservation, error) {
	if current == nil || current.State.Bytes == 0 || r.facts(current).Partial {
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
	if current != nil && !r.facts(current).Partial {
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
	if err == nil {
		return nil
	}
	if previous == nil || ctx.Err() != nil {
		return err
	}
	return r.putBack(ctx, previous, err)
}

// putBack restores the target's snapshot, and returns the cause with the outcome.
func (r *Restore) putBack(ctx context.Context, previous *archive, cause error) error {
	if err := previous.findDeadLetters(ctx); err != nil {
		slog.Warn("The earlier stream may lose its dead letters", "stream", r.Target.As, "error", err)
	}

	current, err := r.Client.describe(ctx, r.Target.As)
	if err == nil && !r.facts(current).MayPutBack() {
		return cause
	}
	config := r.Client.withRoomForConsumers(ctx, previous, previous.Config)
	err = failure.Retry(ctx, func() error {
		if err := r.deleteTarget(ctx); err != nil {
			return err
		}
		return r.Client.send(ctx, previous, config, edits{})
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
	a, err := fetch(ctx, r.Repository, r.Item)
	if err != nil {
		return a, err
	}
	if !a.legacy || !r.Client.readsArchives() {
		return a, nil
	}
	defer a.close()
	return convert(ctx, r.Repository, a)
}

// config returns the configuration with which the stream is written.
func (r *Restore) config(archived object, current *description) object {
	config := maps.Clone(archived)
	config["name"] = r.Target.As
	config["max_msg_size"] = unlimited // the stream may have messages from before its limit was lowered
	metadata := r.removeOwner(config)
	delete(metadata, restoredKey)
	metadata[restoringKey] = r.ID
	if r.isRenamed() {
		r.detach(config)
	}

	if current == nil {
		return config
	}
	// The existing stream shows what suits this cluster, and which resource manages the name.
	config["num_replicas"] = current.Config["num_replicas"]
	config["placement"] = current.Config["placement"]
	if marked := current.Config.child("metadata"); marked.text(identityKey) != "" {
		maps.DeleteFunc(metadata, isMarker)
		for key, value := range marked {
			if isMarker(key, value) {
				metadata[key] = value
			}
		}
	}
	return config
}

// detach keeps a copy apart from the live streams. A mirror or sources would repeat what happened after the backup, and
// could share the original's consumer. Its messages do not expire, so that an old backup can be read.
func (r *Restore) detach(config object) {
	r.moveSubjects(config, "subjects")
	if kind, bucket := r.newBucket(); kind != "" && config["mirror"] != nil {
		config["subjects"] = []string{kind + bucket + ".>"}
	}
	for _, field := range []string{"republish", "sources", "mirror", "mirror_direct", "max_age"} {
		delete(config, field)
	}
}

func isMarker(key string, _ any) bool { return strings.HasPrefix(key, markerPrefix) }

// removeOwner edits and returns the metadata of a stream or consumer. A resource of the same identity can then reclaim
// the object, whatever its UID. A copy under another name belongs to no resource.
func (r *Restore) removeOwner(config object) map[string]any {
	metadata := map[string]any{}
	maps.Copy(metadata, config.child("metadata"))
	delete(metadata, ownerKey)
	if r.isRenamed() {
		maps.DeleteFunc(metadata, isMarker)
	}
	config["metadata"] = metadata
	return metadata
}

// errNameInUse is worth a retry, unlike the server's error: the stream's resource may be creating it at that moment.
var errNameInUse = failure.New(task.SourceFailed, "the server reports that the name is in use")

// replace deletes the target and sends the archive. It adapts the configuration if the server refuses it.
func (r *Restore) replace(ctx context.Context, a *archive, config object) (err error) {
	for range maxAdaptations {
		if err = r.deleteTarget(ctx); err != nil {
			return err
		}
		err = r.Client.send(ctx, a, config, r.edits(a, config))
		if hasCode(err, codeNameInUse) {
			return errNameInUse
		}
		if err == nil {
			return nil
		}
		if strings.Contains(err.Error(), "maximum consumers limit") {
			advice := fmt.Sprintf("%v. Raise the account's limit or the server's default_max_consumers to %d", err,
				a.State.Consumers)
			// The server's own status would make failure.Retry send the archive again.
			return failure.Wrap(task.SourceFailed, &apiError{Status: http.StatusBadRequest, Description: advice})
		}
		if adapted := r.adapt(config, err); !adapted {
			return err
		}
		slog.Info("Restoring again", "stream", r.Target.As, "error", err)
	}
	return err
}

// deleteTarget deletes the stream, after checking once more that it may be replaced.
func (r *Restore) deleteTarget(ctx context.Context) error {
	current, err := r.Client.describe(ctx, r.Target.As)
	if err != nil {
		return err
	}

	// A cluster can keep the name of a stream that it reports as not found. See Client.begun.
	_, begun := r.Client.begun.Load(r.Target.As)
	if current == nil && !begun && !r.Target.Overwrite {
		return nil
	}
	if !r.facts(current).MayReplace(r.Target.Overwrite) {
		return failure.New(task.WouldOverwrite, "%s has received messages or lost its leader during the restore",
			r.Target.As)
	}

	if current != nil {
		slog.Info("Deleting the existing stream", "stream", r.Target.As, "messages", current.State.Msgs)
	}
	if err := r.Client.call(ctx, "STREAM.DELETE."+r.Target.As, nil, nil); !hasCode(err, codeStreamNotFound) {
		return err
	}
	return nil
}

// adapt changes what ties a configuration to its original cluster, and reports whether that addresses the error. The
// server wraps some of these errors, so that only their text is left.
func (r *Restore) adapt(config object, err error) bool {
	text := err.Error()
	switch {
	case strings.Contains(text, "not supported in non-clustered mode") && config["num_replicas"] != 1:
		config["num_replicas"] = 1
	case hasCode(err, codeNoPeers) && config["placement"] != nil:
		delete(config, "placement")
	case strings.Contains(text, "subjects overlap") && r.isRenamed():
		// The original still has the subjects. A cluster can repeat this error in its reply to the next attempt.
		delete(config, "subjects")
		delete(config, "subject_transform")
	default:
		return false
	}
	return true
}

// edits returns the changes that fit the archive's consumers and messages to the target.
func (r *Restore) edits(a *archive, config object) edits {
	changes := edits{consumer: func(consumer object) {
		r.removeOwner(consumer)
		if config["num_replicas"] != a.Config["num_replicas"] {
			inheritReplicas(consumer)
		}
		r.moveSubjects(consumer, "filter_subject", "filter_subjects")
		if r.isRenamed() && consumer.text("deliver_subject") != "" {
			consumer["pause_until"] = pausedForever // its subscribers belong to the original
		}
	}}
	if r.isRenamed() {
		changes.message = func(m *backup.Message) error {
			ttlErr := editHeader(m, ttlHeader, func(string) string { return "never" })
			moveErr := r.moveMessage(m)
			return cmp.Or(ttlErr, moveErr)
		}
	} else if len(r.origins) > 0 {
		changes.message = func(m *backup.Message) error { return editHeader(m, sourceHeader, r.relink) }
	}
	return changes
}

// newBucket returns the first token, with its dot, and the second token of the subjects of a renamed key-value bucket
// or object store. Both are empty for any other stream.
func (r *Restore) newBucket() (kind, bucket string) {
	for stream, subject := range map[string]string{"KV_": "$KV.", "OBJ_": "$O."} {
		name, ok := strings.CutPrefix(r.Target.As, stream)
		if ok && strings.HasPrefix(r.Item.Name, stream) && r.isRenamed() {
			return subject, name
		}
	}
	return "", ""
}

// move replaces whichever bucket a subject names, because a mirror has the subjects of its origin.
func (r *Restore) move(subject string) string {
	kind, bucket := r.newBucket()
	named, isOfKind := strings.CutPrefix(subject, kind)
	_, key, hasKey := strings.Cut(named, ".")
	if kind != "" && isOfKind && hasKey {
		return kind + bucket + "." + key
	}
	return subject
}

// moveSubjects applies move to fields that have a subject or a list of them.
func (r *Restore) moveSubjects(config object, fields ...string) {
	for _, field := range fields {
		switch value := config[field].(type) {
		case string:
			config[field] = r.move(value)
		case []any:
			moved := make([]string, len(value))
			for i, subject := range value {
				text, _ := subject.(string)
				moved[i] = r.move(text)
			}
			config[field] = moved
		}
	}
}

// moveMessage renames the bucket in a message's subject, and in the description of an object.
func (r *Restore) moveMessage(message *backup.Message) error {
	message.Subject = r.move(message.Subject)
	bucket := strings.TrimPrefix(r.Target.As, "OBJ_")
	if !strings.HasPrefix(message.Subject, "$O."+bucket+".M.") {
		return nil
	}

	body, err := io.ReadAll(message.Body)
	if err != nil {
		return err
	}

	payload, err := editJSON(body[message.HdrSize:], func(info object) {
		for _, named := range []object{info, info.child("options").child("link")} {
			if "OBJ_"+named.text("bucket") == r.Item.Name {
				named["bucket"] = bucket
			}
		}
	})
	if err == nil { // a message that is no description stays unchanged
		body = append(body[:message.HdrSize], payload...)
		message.PayloadSize = int64(len(payload))
	}
	message.Body = bytes.NewReader(body)
	return nil
}

// finish marks the stream as complete.
func (r *Restore) finish(ctx context.Context, archived object) error {
	var current description
	if err := r.Client.call(ctx, "STREAM.INFO."+r.Target.As, nil, &current); err != nil {
		return err
	}
	metadata := map[string]any{restoredKey: r.ID}
	maps.Copy(metadata, current.Config.child("metadata"))
	delete(metadata, restoringKey)
	current.Config["metadata"] = metadata
	current.Config["max_msg_size"] = cmp.Or(archived.number("max_msg_size"), unlimited)
	current.Config["max_consumers"] = cmp.Or(archived.number("max_consumers"), unlimited)
	return r.Client.call(ctx, "STREAM.UPDATE."+r.Target.As, current.Config, nil)
}
