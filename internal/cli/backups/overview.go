package backups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/usage"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// An Overview has every stream and bucket with its last verified copy, the worst first.
type Overview struct {
	Items []Coverage `json:"items"`
	// Problems describes the servers and the kinds that could not be read. Items then lacks what only they show.
	Problems []string `json:"problems,omitempty"`
}

// A Coverage is a stream or bucket, and its newest verified copy in any schedule.
type Coverage struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Cluster   string `json:"cluster"`
	Account   string `json:"account,omitempty"`
	Name      string `json:"name"`
	// StartedAt, Run and Schedule are empty if no copy is known. Schedule has the form NAMESPACE/NAME.
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	Run       string       `json:"run,omitempty"`
	Schedule  string       `json:"schedule,omitempty"`
	// Unknown is true if a schedule can have a copy that its status does not show.
	Unknown bool   `json:"unknown,omitempty"`
	Note    string `json:"note,omitempty"`
}

// A location is a Garage cluster, or an account of a NATS cluster.
type location struct {
	kind task.Kind
	usage.Place
}

// copies has the newest verified copy of each name in each location.
type copies struct {
	newest map[location]map[string]Coverage
	// cut has, for the locations of a schedule with more copies than its status lists, the name of that schedule.
	cut map[location]string
}

// ReadOverview compares the streams and buckets on the servers with the copies in the statuses of all schedules.
func ReadOverview(ctx context.Context, s *kube.Session) (*Overview, error) {
	c := catalog.New(s)
	defer c.Close()
	streams := usage.ReadStreams(ctx, c)
	all := copies{newest: map[location]map[string]Coverage{}, cut: map[location]string{}}
	for _, schedule := range catalog.All[v1alpha1.HoldfastBackupSchedule](ctx, c) {
		for _, source := range schedule.Status.Sources {
			key := client.ObjectKey{Namespace: cmp.Or(source.Namespace, schedule.Namespace), Name: source.Name}
			if source.Kind == v1beta2.KindGarageCluster {
				all.add(garageLocation(ClusterOf(ctx, c, key)), schedule, source.Name)
				continue
			}
			place, hasAccount := streams.PlaceOf(ctx, key)
			all.add(location{kind: task.Stream, Place: place}, schedule, source.Name)
			if !hasAccount {
				all.add(anyAccountOf(place.Cluster), schedule, source.Name)
			}
		}
	}

	o := &Overview{Items: []Coverage{}, Problems: streams.Problems}
	for _, stream := range streams.Items {
		item := all.find(location{kind: task.Stream, Place: stream.Place}, stream.Namespace, stream.Name)
		item.Account = stream.Account
		o.Items = append(o.Items, item)
	}
	o.addBuckets(ctx, c, all)

	if denied := c.Denied(); len(denied) > 0 {
		o.Problems = append(o.Problems, "RBAC does not let you list these kinds in all namespaces: "+msgfmt.Names(denied))
	}
	seesSchedules := catalog.Sees[v1alpha1.HoldfastBackupSchedule](ctx, c, "")
	for i, item := range o.Items {
		o.Items[i].Unknown = item.Unknown || (item.StartedAt == nil && !seesSchedules)
	}
	slices.SortFunc(o.Items, worstFirst)
	return o, c.Err()
}

// anyAccountOf returns the location of the copies from a NATS cluster whose account is unknown.
func anyAccountOf(cluster string) location {
	return location{kind: task.Stream, Place: usage.Place{Cluster: cluster}}
}

func garageLocation(cluster client.ObjectKey) location {
	return location{kind: task.Bucket, Place: usage.Place{Cluster: cluster.String()}}
}

func (o *Overview) addBuckets(ctx context.Context, c *catalog.Catalog, all copies) {
	clusters := map[string]client.ObjectKey{}
	for _, cluster := range catalog.All[v1beta2.GarageCluster](ctx, c) {
		key := ClusterOf(ctx, c, client.ObjectKeyFromObject(cluster))
		clusters[key.String()] = key
	}
	for _, bucket := range catalog.All[v1beta1.GarageBucket](ctx, c) {
		if bucket.Status.BucketID != "" {
			key := clusterOfBucket(ctx, c, bucket)
			clusters[key.String()] = key
		}
	}

	for _, name := range slices.Sorted(maps.Keys(clusters)) {
		buckets, err := Buckets(ctx, c, clusters[name])
		if err != nil {
			o.Problems = append(o.Problems, catalog.Explain("GarageCluster "+name, err))
		}
		for _, bucket := range buckets {
			o.Items = append(o.Items, all.find(garageLocation(clusters[name]), bucket.Namespace, bucket.Names...))
		}
	}
}

// add records the copies that a schedule has from its source with the name.
func (c copies) add(at location, schedule *v1alpha1.HoldfastBackupSchedule, source string) {
	name := client.ObjectKeyFromObject(schedule).String()
	if len(schedule.Status.Copies) == v1alpha1.MaxCopies {
		c.cut[at] = name
	}
	if c.newest[at] == nil {
		c.newest[at] = map[string]Coverage{}
	}

	for _, copied := range schedule.Status.Copies {
		if copied.Kind != string(at.kind) || copied.Source != source {
			continue
		}
		found := Coverage{Note: "the backups of schedule " + name + " have failed for it"}
		if copied.StartedAt != nil {
			found = Coverage{StartedAt: copied.StartedAt, Run: copied.Run, Schedule: name, Note: describeLacks(copied.Item)}
		}
		if known, isKnown := c.newest[at][copied.Name]; !isKnown || isNewer(found, known) {
			c.newest[at][copied.Name] = found
		}
	}
}

func describeLacks(item v1alpha1.Item) string {
	switch {
	case item.Lacks > 0:
		return fmt.Sprintf("the copy lacks %d of its entries", item.Lacks)
	case item.LacksConsumers:
		return "the copy lacks consumers"
	}
	return ""
}

func isNewer(a, b Coverage) bool {
	return a.StartedAt != nil && (b.StartedAt == nil || b.StartedAt.Before(a.StartedAt))
}

// find returns the coverage of a stream or bucket whose copies can have any of the names. It is shown under the first.
func (c copies) find(at location, namespace string, names ...string) Coverage {
	best := c.newest[at][names[0]]
	for _, name := range names[1:] {
		if other := c.newest[at][name]; isNewer(other, best) {
			best = other
		}
	}
	if schedule := c.cut[at]; best == (Coverage{}) && schedule != "" {
		best.Unknown = true
		best.Note = fmt.Sprintf("schedule %s lists only its %d oldest copies", schedule, v1alpha1.MaxCopies)
	}
	if other := c.newest[anyAccountOf(at.Cluster)][names[0]]; best.StartedAt == nil && other.StartedAt != nil {
		best.Unknown = true
		best.Note = "schedule " + other.Schedule + " has a copy of this name from an account that could not be identified"
	}

	best.Kind = string(at.kind)
	best.Namespace = namespace
	best.Cluster = at.Cluster
	best.Name = names[0]
	return best
}

func worstFirst(a, b Coverage) int {
	started := func(c Coverage) metav1.Time { return ptr.Deref(c.StartedAt, metav1.Time{}) }
	return cmp.Or(started(a).Compare(started(b).Time), cmp.Compare(a.age(), b.age()), // "none" precedes "unknown"
		cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Account, b.Account),
		cmp.Compare(a.Name, b.Name))
}

func (c Coverage) hasNoCopy() bool { return c.StartedAt == nil && !c.Unknown }

func (c Coverage) age() string {
	switch {
	case c.hasNoCopy():
		return "none"
	case c.StartedAt == nil:
		return "unknown"
	}
	return view.Age(c.StartedAt.Time)
}

// HasUncovered reports whether a stream or bucket is known to have no verified copy.
func (o *Overview) HasUncovered() bool { return slices.ContainsFunc(o.Items, Coverage.hasNoCopy) }

// IsInconclusive reports whether a stream or bucket without a verified copy can have been missed.
func (o *Overview) IsInconclusive() bool {
	return len(o.Problems) > 0 || slices.ContainsFunc(o.Items, func(c Coverage) bool { return c.Unknown })
}

// Print writes the table, and a count for each kind.
func (o *Overview) Print(p *view.Printer) {
	rows := [][]string{{"LAST VERIFIED", "KIND", "NAMESPACE", "NAME", "CLUSTER", "ACCOUNT", "SCHEDULE", "NOTE"}}
	for _, c := range o.Items {
		rows = append(rows, []string{c.age(), c.Kind, c.Namespace, c.Name, c.Cluster, c.Account, c.Schedule, c.Note})
	}
	if len(o.Items) > 0 {
		p.Table(rows)
		p.Line("")
	}

	for _, kind := range []task.Kind{task.Stream, task.Bucket} {
		items := lists.Filter(o.Items, func(c Coverage) bool { return c.Kind == string(kind) })
		covered := lists.Count(items, func(c Coverage) bool { return c.StartedAt != nil })
		if len(items) > 0 {
			p.Line(fmt.Sprintf("  Verified %ss: %d of %d", strings.ToLower(string(kind)), covered, len(items)))
		}
	}
	for _, problem := range o.Problems {
		p.Field(view.Yellow, "Warning", problem)
	}
}
