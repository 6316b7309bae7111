package streams

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func (r *Restore) hasMark(current *description, key string) bool {
	return current != nil && r.ID != "" && current.Config.child("metadata").text(key) == r.ID
}

// mayReplace allows an acknowledged target, an unused one, and one to which no client has written: a partial restore,
// or a stream without subjects that has only just taken messages from a restored origin.
func (r *Restore) mayReplace(current *description) bool {
	if current == nil || r.Target.Overwrite || isUnused(current) {
		return true
	}
	isUnwritten := current.State.Msgs == 0 || !current.State.LastTime.After(r.Item.Finished)
	isPartial := r.hasMark(current, restoringKey) && !current.isLeaderless() && isUnwritten
	isDerived := r.wasUnused && current.Config["subjects"] == nil && r.restoresOriginsOf(current.Config)
	return isPartial || isDerived
}

// isUnused reports whether a stream has never had a message. Being empty is not enough: a busy work queue often is.
func isUnused(stream *description) bool {
	return !stream.isLeaderless() && stream.State.Msgs == 0 &&
		int64(stream.State.LastSeq) < max(stream.Config.number("first_seq"), 1)
}

func (r *Restore) restoresOriginsOf(config object) bool {
	links := linksOf(config)
	return len(links) > 0 && !slices.ContainsFunc(links, func(link object) bool { return r.peer(link) == nil })
}

// checkHolder refuses a target that belongs to a resource in another Kubernetes cluster.
func (r *Restore) checkHolder(current *description) error {
	if current == nil || r.Clusters == nil || r.hasMark(current, restoringKey) || r.hasMark(current, restoredKey) {
		return nil
	}
	if holder := current.Config.child("metadata").text(clusterKey); holder != "" && !slices.Contains(r.Clusters, holder) {
		return failure.New(task.HeldByOtherCluster, "Kubernetes cluster %.8q holds it. If this cluster replaces that one, "+
			"name it in the NatsConnection's annotation holdfast.dev/previous-cluster", holder)
	}
	return nil
}
