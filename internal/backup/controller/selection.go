package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A route leads the selected items of one source to a NatsConnection or a GarageCluster.
type route struct {
	kind      task.Kind
	source    string
	to        v1alpha1.ObjectReference
	selection v1alpha1.Selection
	rename    []v1alpha1.Rename
	// objects and onlyMissing narrow the restore of buckets, or of key-value buckets.
	objects     task.ObjectSelection
	onlyMissing bool
	targets     []task.Target
}

// fillsBuckets reports whether the route gives buckets every key of their copies. A selection of objects neither leaves
// a bucket half restored, nor finishes one that is.
func (r *route) fillsBuckets() bool { return r.kind == task.Bucket && r.objects.IsAll() }

// restoresSettings reports whether the route brings back buckets as they were. Any other changes only objects.
func (r *route) restoresSettings() bool { return r.fillsBuckets() && !r.onlyMissing }

// isNarrowed reports whether the route writes single objects or entries.
func (r *route) isNarrowed() bool { return r.onlyMissing || !r.objects.IsAll() }

// routesOf returns the routes that the spec declares, or else one for each source of the items.
func routesOf(spec v1alpha1.HoldfastRestoreSpec, items []task.Item) (routes []route) {
	for _, t := range spec.NATS {
		routes = append(routes, route{
			kind: task.Stream, source: cmp.Or(t.Source, t.ConnectionRef.Name), to: t.ConnectionRef,
			selection: t.Streams, rename: t.Rename, objects: objectsOf(t.Entries), onlyMissing: t.OnlyMissing,
		})
	}

	for _, t := range spec.Garage {
		routes = append(routes, route{
			kind: task.Bucket, source: cmp.Or(t.Source, t.ClusterRef.Name), to: t.ClusterRef,
			selection: t.Buckets, rename: t.Rename, objects: objectsOf(t.Objects), onlyMissing: t.OnlyMissing,
		})
	}
	if len(routes) > 0 {
		return routes
	}

	for _, item := range items {
		if !slices.ContainsFunc(routes, func(r route) bool { return r.kind == item.Kind && r.source == item.Source }) {
			to := v1alpha1.ObjectReference{Namespace: item.Namespace, Name: item.Source}
			routes = append(routes, route{kind: item.Kind, source: item.Source, to: to})
		}
	}
	return routes
}

func (r *route) selects(item task.Item) bool {
	isNamed := item.Name == task.Any || task.Selection(r.selection).Matches(item.Name)
	return isNamed && item.Covers(task.Item{Kind: r.kind, Source: r.source, Name: item.Name})
}

// selectedAmong returns the items that the spec selects, among those that have no copy to restore.
func selectedAmong(spec v1alpha1.HoldfastRestoreSpec, missing []task.Item) []task.Item {
	routes := routesOf(spec, missing)
	return slices.DeleteFunc(slices.Clone(missing), func(item task.Item) bool {
		return !slices.ContainsFunc(routes, func(r route) bool { return r.selects(item) })
	})
}

// planRestore returns the routes with their targets, and the selected items. An entry of the spec that selects nothing
// is an error, because the restore would look complete without the data that the user expects.
func planRestore(
	spec v1alpha1.HoldfastRestoreSpec, namespace string, items []task.Item,
) (routes []route, selected []task.Item, err error) {
	routes = routesOf(spec, items)
	taken := map[string]bool{}
	for i := range routes {
		r := &routes[i]
		for _, item := range items {
			if !r.selects(item) {
				continue
			}
			if item.Vanished && slices.Contains(r.selection.Include, item.Name) { // the user has asked for it by name
				item.Problem = ""
			}
			target := task.Target{
				Name: item.Name, Run: item.Run, As: r.nameOf(item.Name), Settings: item.Settings,
				Objects: r.objects, OnlyMissing: r.onlyMissing,
				Until: ptr.Deref(spec.Until, metav1.Time{}).Time, Later: item.Later,
			}
			place := fmt.Sprintf("%s %s in %s/%s", r.kind, target.As, cmp.Or(r.to.Namespace, namespace), r.to.Name)
			// A conflict does not name its server, so one acknowledgement would cover two targets with the same origin.
			origin := fmt.Sprint(r.kind, "/", r.source, "/", target.As)
			if taken[place] || taken[origin] {
				return nil, nil, failure.New(v1alpha1.ReasonInvalidSpec,
					"%s collides with another target. Rename it, or use two HoldfastRestores.", place)
			}
			taken[place] = true
			taken[origin] = true
			r.targets = append(r.targets, target)
			selected = append(selected, item)
		}

		if err := r.checkUsed(); err != nil {
			return nil, nil, err
		}
		if err := cmp.Or(r.checkPrefixes(), r.checkEntries()); err != nil {
			return nil, nil, err
		}
	}
	if len(selected) == 0 {
		return nil, nil, failure.New(v1alpha1.ReasonNothingSelected, "The run has no streams and no buckets.")
	}
	return routes, selected, nil
}

func (r *route) nameOf(name string) string {
	for _, rename := range r.rename {
		if rename.From == name {
			return rename.To
		}
	}
	return name
}

// checkUsed fails if the route, one of its include patterns or one of its renames matches no target.
func (r *route) checkUsed() error {
	patterns := append(slices.Clone(r.selection.Include), "*")
	for _, rename := range r.rename {
		patterns = append(patterns, rename.From)
	}
	for _, pattern := range patterns {
		selection := task.Selection{Include: []string{pattern}}
		if !slices.ContainsFunc(r.targets, func(target task.Target) bool { return selection.Matches(target.Name) }) {
			return failure.New(v1alpha1.ReasonNothingSelected, "No selected %s of source %s matches %s. "+
				"See status.items for the contents of the run.", r.kind, r.source, pattern)
		}
	}
	return nil
}

// checkPrefixes refuses a new name under which clients would not find a key-value bucket or an object store.
func (r *route) checkPrefixes() error {
	for prefix, what := range map[string]string{"KV_": "a key-value bucket", "OBJ_": "an object store"} {
		for _, target := range r.targets {
			if r.kind == task.Stream && strings.HasPrefix(target.Name, prefix) && !strings.HasPrefix(target.As, prefix) {
				bucket := strings.TrimPrefix(strings.TrimPrefix(target.As, "KV_"), "OBJ_")
				return failure.New(v1alpha1.ReasonInvalidSpec, "%s is %s, but %s would not be one. Restore it under "+
					"a name with the same prefix, such as %s.", target.Name, what, target.As, prefix+bucket)
			}
		}
	}
	return nil
}

// checkEntries refuses a selection of entries in a stream that has no keys.
func (r *route) checkEntries() error {
	for _, target := range r.targets {
		if r.kind == task.Stream && r.isNarrowed() && !strings.HasPrefix(target.Name, "KV_") {
			return failure.New(v1alpha1.ReasonInvalidSpec, "%s is not a key-value bucket, so entries and onlyMissing "+
				"(--key, --prefix and --only-missing) do not apply. Select only streams whose names start with KV_, or "+
				"restore it under another name.", target.Name)
		}
	}
	return nil
}

func runOf(runs []task.Run, name string) task.Run {
	return lists.FirstOrZero(runs, func(run task.Run) bool { return run.Name == name })
}
