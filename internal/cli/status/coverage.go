package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/backups"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Backup describes the verified copies of a cluster's data in all schedules.
type Backup struct {
	// Schedule, Run and StartedAt belong to the stream or bucket whose last verified copy is oldest. They are empty if
	// nothing has a copy. Schedule has the form NAMESPACE/NAME.
	Schedule  string       `json:"schedule,omitempty"`
	Run       string       `json:"run,omitempty"`
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// Covered counts the streams or buckets that have a verified copy. It is 0 if a schedule has too many to list.
	Covered int `json:"covered,omitempty"`
	// Total counts all streams or buckets of the cluster, as far as they are known.
	Total int `json:"total,omitempty"`
	// Problem says what has no copy.
	Problem string `json:"problem,omitempty"`
}

// setBackups gives each cluster that stores data its last backup. A schedule can be in another namespace, so local, the
// schedules of the session's namespace, apply only if the user may not list all.
func (r *Report) setBackups(ctx context.Context, s *kube.Session, local []v1alpha1.HoldfastBackupSchedule) {
	none := "none: no HoldfastBackupSchedule includes this cluster"
	var visible v1alpha1.HoldfastBackupScheduleList
	if err := s.List(ctx, &visible); err != nil && !meta.IsNoMatchError(err) {
		visible.Items = local
		none = "none in " + Scope(s.Namespace)
	}
	if slices.Contains(r.Denied, v1alpha1.KindSchedule) {
		none = "unknown, because RBAC denies access to the schedules"
	}

	for i := range r.Clusters {
		c := &r.Clusters[i]
		all := coverage{kind: c.itemKind(), positions: map[itemID]int{}}
		for _, schedule := range visible.Items {
			all.add(&schedule, c.SourcesIn(ctx, s, &schedule))
		}

		c.Backup = all.summarize()
		if c.Backup == (Backup{}) && c.Verification != nil {
			c.Backup.Problem = none
		}
		if c.Backup.Covered > 0 {
			c.countItems(ctx, s, all.newest)
		}
	}
}

// countItems sets Backup.Total. For buckets, it queries Garage, whose operator does not report them.
func (c *Cluster) countItems(ctx context.Context, s *kube.Session, newest []scheduledCopy) {
	if c.itemKind() == task.Stream {
		c.Backup.Total = c.StreamCount
		return
	}

	isCopied := map[string]bool{}
	for _, copied := range newest {
		isCopied[copied.Name] = copied.StartedAt != nil
	}
	known := catalog.New(s)
	defer known.Close()
	buckets, err := backups.Buckets(ctx, known, client.ObjectKey{Namespace: c.Namespace, Name: c.Name})
	uncovered := lists.Count(buckets, func(bucket backups.Bucket) bool {
		return !slices.ContainsFunc(bucket.Names, func(name string) bool { return isCopied[name] })
	})
	if err == nil { // the copy of a bucket that was deleted must not stand in for another bucket
		c.Backup.Covered = len(buckets) - uncovered
	}
	c.Backup.Total = c.Backup.Covered + uncovered
}

// itemKind returns what the backups of the cluster consist of.
func (c *Cluster) itemKind() task.Kind {
	if c.Kind == natscluster.KindNatsCluster {
		return task.Stream
	}
	return task.Bucket
}

// A coverage collects the newest copy of each stream or bucket of one cluster.
type coverage struct {
	kind   task.Kind
	newest []scheduledCopy
	// positions has the index of each item in newest.
	positions map[itemID]int
	// pending names the schedules that have never verified a run, and empty those whose runs have nothing of the cluster.
	pending, empty []string
	// isCut is true if a schedule has more copies than its status lists.
	isCut bool
}

type scheduledCopy struct {
	v1alpha1.VerifiedCopy
	schedule string
}

// An itemID identifies a stream by its NatsConnection, because accounts can use the same names. A bucket has no source.
type itemID struct {
	source client.ObjectKey
	name   string
}

// add records the schedule's copies from the sources.
func (c *coverage) add(schedule *v1alpha1.HoldfastBackupSchedule, sources []string) {
	if len(sources) == 0 {
		return
	}

	name := client.ObjectKeyFromObject(schedule).String()
	listed := schedule.Status.Copies
	own := lists.Filter(listed, func(copied v1alpha1.VerifiedCopy) bool {
		return copied.Kind == string(c.kind) && slices.Contains(sources, copied.Source)
	})
	isCut := len(listed) == v1alpha1.MaxCopies
	c.isCut = c.isCut || isCut

	switch {
	case len(own) > 0:
	case isCut: // the copies that are left out are no older than the last in the list
		own = listed[len(listed)-1:]
	case schedule.Status.LastVerified.StartedAt == nil:
		c.pending = append(c.pending, name)
	default:
		c.empty = append(c.empty, name)
	}

	for _, copied := range own {
		id := itemID{name: copied.Name}
		if c.kind == task.Stream {
			id.source = sourceKey(schedule, copied.Source)
		}
		c.keepNewer(id, scheduledCopy{VerifiedCopy: copied, schedule: name})
	}
}

// sourceKey returns the NatsConnection that has the name in the schedule.
func sourceKey(schedule *v1alpha1.HoldfastBackupSchedule, name string) client.ObjectKey {
	source := lists.FirstOrZero(schedule.Status.Sources, func(source v1alpha1.SourceReference) bool {
		return source.Kind == natsv1beta1.KindNatsConnection && source.Name == name
	})
	return client.ObjectKey{Namespace: cmp.Or(source.Namespace, schedule.Namespace), Name: name}
}

func (c *coverage) keepNewer(id itemID, copied scheduledCopy) {
	i, isKnown := c.positions[id]
	switch {
	case !isKnown:
		c.positions[id] = len(c.newest)
		c.newest = append(c.newest, copied)
	case c.newest[i].StartedAt == nil, c.newest[i].StartedAt.Before(copied.StartedAt):
		c.newest[i] = copied
	}
}

// summarize returns the oldest of the copies, because one failing stream or bucket must not hide behind the others. The
// result is zero if no schedule includes the cluster.
func (c *coverage) summarize() (backup Backup) {
	verified := lists.Filter(c.newest, func(copied scheduledCopy) bool { return copied.StartedAt != nil })
	unused := c.pending
	label := "incomplete"
	if len(verified) == 0 {
		unused = slices.Concat(c.pending, c.empty)
		label = "none"
	} else {
		oldest := slices.MinFunc(verified, func(a, b scheduledCopy) int { return a.StartedAt.Compare(b.StartedAt.Time) })
		backup = Backup{Schedule: oldest.schedule, Run: oldest.Run, StartedAt: oldest.StartedAt}
	}
	if !c.isCut {
		backup.Covered = len(verified)
	}

	const lacks = "%s: schedule %s has no verified copy of %s"
	missing := lists.Find(c.newest, func(copied scheduledCopy) bool { return copied.StartedAt == nil })
	if missing != nil {
		backup.Problem = fmt.Sprintf(lacks, label, missing.schedule, backups.ItemName(missing.Item))
	} else if len(unused) > 0 {
		backup.Problem = fmt.Sprintf(lacks, label, unused[0], "its data yet")
	}
	return backup
}

func (c *Cluster) printBackup(p *view.Printer) {
	b := c.Backup
	if b.StartedAt == nil {
		p.Field(view.Yellow, "Backup", b.Problem)
		return
	}

	age := "verified " + view.Age(b.StartedAt.Time) + " ago"
	noun := strings.ToLower(string(c.itemKind()))
	if b.Covered < b.Total {
		age += fmt.Sprintf(" for %d of %s", b.Covered, counted(b.Total, noun))
	} else if b.Covered > 0 {
		age += " for " + counted(b.Covered, noun)
	}

	if b.Problem != "" {
		p.Field(view.Yellow, "Backup", b.Problem+"; "+age)
		return
	}
	p.Field(view.Plain, "Backup", fmt.Sprintf("%s: run %s of schedule %s", age, b.Run, b.Schedule))
}

// counted returns a number with a noun whose plural is regular.
func counted(count int, noun string) string {
	if count == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", count, noun)
}
