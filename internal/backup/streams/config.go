package streams

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

// fewestReplicas is what a stream gets in a cluster that is too small for it. Fewer would not survive a server's loss.
const fewestReplicas = 3

// config returns the configuration with which the stream is written.
func (r *Restore) config(archived object, current *description) object {
	config := maps.Clone(archived)
	config["name"] = r.Target.As
	config["max_msg_size"] = unlimited // the stream may have messages from before its limit was lowered
	metadata := r.removeOwner(config)
	delete(metadata, restoredKey)
	delete(metadata, metadataIncomplete)
	delete(metadata, metadataSpare)
	metadata[restoringKey] = r.ID
	metadata[metadataCopy] = r.copyID()
	if r.isRenamed() {
		r.detach(config)
	}

	if current == nil {
		return config
	}
	// The existing stream shows what suits this cluster, and which resource manages the name.
	if !r.hasOnlyDefaultReplicas(current) || replicasOf(current.Config) < archived.number("num_replicas") {
		config["num_replicas"] = json.Number(strconv.FormatInt(replicasOf(current.Config), 10))
	}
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

// hasOnlyDefaultReplicas reports whether the stream is the unused one of a resource that does not set replicas. That
// number is a default for new streams. The account may have no room for as many replicas of the copy.
func (r *Restore) hasOnlyDefaultReplicas(current *description) bool {
	marker := current.Config.child("metadata")
	isDeclared := slices.Contains(strings.Fields(marker.text(fieldsKey)), "num_replicas")
	return r.wasUnused && marker.text(identityKey) != "" && !isDeclared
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

// adapt changes what ties a configuration to its original cluster, and reports whether that addresses the error. The
// server wraps some of these errors, so that only their text is left.
func (r *Restore) adapt(config object, err error) bool {
	text := err.Error()
	switch {
	case strings.Contains(text, "not supported in non-clustered mode") && config["num_replicas"] != 1:
		config["num_replicas"] = 1
	case jswire.HasCode(err, jswire.CodeNoPeers) && !isUnavailable(err) && config["placement"] != nil:
		delete(config, "placement")
	case strings.HasSuffix(text, "no suitable peers for placement") && config.number("num_replicas") > fewestReplicas:
		// The server gives no further reason if the cluster is too small.
		config["num_replicas"] = json.Number(strconv.Itoa(fewestReplicas))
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
