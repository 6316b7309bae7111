package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A route leads the selected items of one source to a NatsConnection or a GarageCluster.
type route struct {
	kind      task.Kind
	source    string
	to        v1alpha1.ObjectReference
	selection v1alpha1.Selection
	rename    []v1alpha1.Rename
	targets   []task.Target
}

// routesOf returns the routes that the spec declares, or else one for each source of the items.
func routesOf(spec v1alpha1.HoldfastRestoreSpec, items []task.Item) (routes []route) {
	for _, t := range spec.NATS {
		routes = append(routes, route{
			kind: task.Stream, source: cmp.Or(t.Source, t.ConnectionRef.Name), to: t.ConnectionRef,
			selection: t.Streams, rename: t.Rename,
		})
	}
	for _, t := range spec.Garage {
		routes = append(routes, route{
			kind: task.Bucket, source: cmp.Or(t.Source, t.ClusterRef.Name), to: t.ClusterRef,
			selection: t.Buckets, rename: t.Rename,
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

func (r *route) filter() task.Filter {
	return task.Filter{Kind: r.kind, Source: r.source, Names: task.Selection(r.selection)}
}

// namespaceOf returns the namespace in which a schedule has the item's source, or "" for its own.
func namespaceOf(item task.Item, sources v1alpha1.Sources) string {
	for _, source := range sources.NATS {
		if item.Kind == task.Stream && source.ConnectionRef.Name == item.Source {
			return source.ConnectionRef.Namespace
		}
	}
	for _, source := range sources.Garage {
		if item.Kind == task.Bucket && source.ClusterRef.Name == item.Source {
			return source.ClusterRef.Namespace
		}
	}
	return ""
}

// planRestore returns the routes with their targets, and the selected items. An entry of the spec that selects nothing
// is an error, because the restore would look complete without the data that the user expects.
func planRestore(
	spec v1alpha1.HoldfastRestoreSpec, namespace string, items []task.Item,
) (routes []route, selected []task.Item, _ error) {
	routes, taken := routesOf(spec, items), map[string]bool{}
	for i := range routes {
		r := &routes[i]
		for _, item := range items {
			if !r.filter().Matches(item) {
				continue
			}
			target := task.Target{Name: item.Name, As: r.nameOf(item.Name), Settings: item.Settings}
			place := fmt.Sprintf("%s %s in %s/%s", r.kind, target.As, cmp.Or(r.to.Namespace, namespace), r.to.Name)
			// A conflict does not name its server, so one acknowledgement would cover two targets with the same origin.
			origin := fmt.Sprint(r.kind, "/", r.source, "/", target.As)
			if taken[place] || taken[origin] {
				return nil, nil, failure.New(v1alpha1.ReasonInvalidSpec,
					"%s collides with another target. Rename it, or use two HoldfastRestores.", place)
			}
			taken[place], taken[origin] = true, true
			r.targets, selected = append(r.targets, target), append(selected, item)
		}
		if err := cmp.Or(r.checkUsed(), r.checkPrefixes()); err != nil {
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

// doubtAbout returns why the named run, which is the newest verified one, must not be restored by default and how to
// choose one, or "". own is the UID of the restore's schedule, if it names one.
func doubtAbout(runs []task.Run, name, own string) string {
	const advice = ". Compare the entries in status.runs, and create a HoldfastRestore whose spec.run is the newest " +
		"verified run from before the loss that no rehearsal wrote."
	if fuller := fullerRun(runs, name); fuller != "" {
		return "has less than half the selected messages and objects of " + fuller + advice
	}
	// The copy of a schedule in a rehearsal cluster writes new runs with old data. A schedule that was recreated after a
	// loss backs up emptied servers, which fullerRun misses if a larger source is intact.
	if newest := runOf(runs, name); newest.Writer != own {
		for _, run := range slices.Backward(runs) {
			if run.Verified && run.Writer != newest.Writer {
				return fmt.Sprintf("is from another schedule object than %s, which is %s older. It may be a backup of "+
					"emptied servers, or a rehearsal's with old data",
					run.Name, duration.HumanDuration(newest.Started.Sub(run.Started))) + advice
			}
		}
	}
	return ""
}

// fullerRun returns the newest verified run with over twice the selected entries of the named one, or "". After a
// loss, the schedule may have backed up the empty servers before the user restores.
func fullerRun(runs []task.Run, name string) string {
	chosen := runOf(runs, name)
	for _, run := range slices.Backward(runs) {
		if run.Verified && run.Entries-run.Unselected > 2*(chosen.Entries-chosen.Unselected) {
			return run.Name
		}
	}
	return ""
}

func runOf(runs []task.Run, name string) task.Run {
	if i := slices.IndexFunc(runs, func(run task.Run) bool { return run.Name == name }); i >= 0 {
		return runs[i]
	}
	return task.Run{}
}
