package status

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// parts maps each request to the operations that carry it out. The operators publish the waits of both. The map has no
// cycle.
var parts = map[string][]string{
	"Retirement":      {"Drain", "LayoutChange"},
	"FactorMigration": {"Scaling", "LayoutChange"},
	"Recovery":        {"Replacement", "Repair", "Creation", "Scaling", "PoolChange", "LayoutChange", "Deletion"},
	"Replacement":     {"Creation", "Drain", "LayoutChange", "Deletion"},
	"PoolChange":      {"Drain", "LayoutChange", "Deletion"},
	"Scaling":         {"Creation", "Drain", "LayoutChange", "Deletion"},
	"Drain":           {"LayoutChange"},
	"VolumeExpansion": {"LayoutChange"},
	"Expansion":       {"Reload"},
	"CARotation":      {"RollingRestart", "Reload"},
	"RollingRestart":  {"Reload"},
}

// isPartOf reports whether the operation runs on behalf of the request. A drain that has begun restarts its source.
func (o Operation) isPartOf(request Operation) bool {
	restartsSource := request.Name == drain.Operation && request.Total > 0 && o.Name == rollout.Operation &&
		strings.HasPrefix(request.Step, o.Step+" ")
	isListed := !o.deletesCluster && slices.Contains(parts[request.Name], o.Name)
	return !o.Blocked && !request.Blocked && (restartsSource || isListed)
}

// asRequests returns one operation for each request, with the causes of its parts. It marks those that only wait for
// their turn. An operation that needs the user stays as it is.
func (c *Cluster) asRequests(all []Operation) (requests []Operation) {
	for i, o := range all {
		all[i].deletesCluster = o.Name == "Deletion" && c.Object.GetDeletionTimestamp() != nil
	}
	for i, o := range all {
		if requestOf(all, i) < 0 {
			requests = append(requests, o.withParts(all, i))
		}
	}

	isAnyAtWork := slices.ContainsFunc(requests, func(o Operation) bool { return !o.delegated && o.isPlanned() })
	for i := range requests {
		requests[i].Queued = requests[i].delegated && requests[i].isPlanned() && isAnyAtWork
	}
	return requests
}

// requestOf returns the index of the operation that all[i] is a part of, or -1.
func requestOf(all []Operation, i int) int { return slices.IndexFunc(all, all[i].isPartOf) }

// withParts adds the parts of all[parent], and theirs. The first that counts its steps becomes the current one.
func (o Operation) withParts(all []Operation, parent int) Operation {
	for i, part := range all {
		if requestOf(all, i) != parent {
			continue
		}

		if o.Total == 0 && o.Part == "" && part.Total > 0 {
			o.Part = part.title()
		}
		added := lists.Filter(part.Causes, func(cause string) bool { return !slices.Contains(o.Causes, cause) })
		o.Causes = slices.Concat(o.Causes, added)
		o.Progress = slices.Concat(o.Progress, part.Progress)
		o.delegated = o.delegated && part.delegated
		o = o.withParts(all, i)
	}
	return o
}

// nameLayoutChange calls a layout change that adds nodes by the name of what the user asked for.
func (c *Cluster) nameLayoutChange() {
	cluster, isGarage := c.Object.(*v1beta2.GarageCluster)
	change := lists.Find(c.Operations, func(o Operation) bool { return o.Name == layout.Operation && !o.Blocked })
	switch {
	case !isGarage || change == nil:
	case !cluster.Status.HasLayout():
		change.Name = "Creation"
		change.Step = ""
	case slices.ContainsFunc(c.Members, func(m Member) bool { return m.Activity == joining }):
		change.Name = "Scaling"
		change.Step = ""
	}
}
