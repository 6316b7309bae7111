package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// lookupTimeout bounds the request for one stream or bucket, including the connection.
const lookupTimeout = 30 * time.Second

func (r *Recovery) dataManifests() []*unstructured.Unstructured {
	return lists.Filter(r.Manifests, func(m *unstructured.Unstructured) bool {
		_, isData := declaredData(m)
		return isData
	})
}

// reportMissingCopies names the declared streams and buckets that can start empty, before the user consents. No server
// runs yet that could show which connections lead to the same account.
func (r *Recovery) reportMissingCopies(ctx context.Context) error {
	for _, f := range r.folders {
		copies := f.found.Items
		if slices.Contains(r.Skip, nameOf(f.schedule)) {
			var err error
			copies, err = r.restoredEarlier(ctx, f)
			if err != nil {
				return err
			}
		}
		r.coverage.add(f.schedule, copies, r.Manifests)
	}

	hasHeading := false
	for _, manifest := range r.dataManifests() {
		certain := r.coverage.judge(manifest, func(client.ObjectKey) bool { return false })
		if certain == restored {
			continue
		}
		if !hasHeading {
			r.Printer.Heading("Streams and buckets that can start empty")
			hasHeading = true
		}

		name := manifest.GetKind() + " " + nameOf(manifest)
		switch {
		case r.coverage.judge(manifest, func(client.ObjectKey) bool { return true }) == restored:
			r.Printer.Field(view.Yellow, "To check", name+" has a copy only if the schedule's source with that name is the "+
				"same account or cluster. The command checks that after the restore.")
		case certain == excluded:
			r.Printer.Field(view.Yellow, "Excluded", name+" starts empty, because its schedule excludes it.")
		default:
			r.Printer.Field(view.Red, "No copy", "No data is restored for "+name+".")
		}
	}
	return nil
}

// ownSuffix matches what Recovery.restore adds to a schedule's name.
var ownSuffix = regexp.MustCompile(`^-[0-9a-f]{8}$`)

// isOwnRestore reports whether a recovery has created the restore for this folder. Any other can select or rename.
func (f *folder) isOwnRestore(restore *v1alpha1.HoldfastRestore) bool {
	isOfFolder := restore.Spec.Path == f.spec.Path && restore.Spec.Destination == f.spec.Destination
	return isOfFolder && !restore.Spec.DryRun && ownSuffix.MatchString(strings.TrimPrefix(restore.Name, f.schedule.Name))
}

// restoredEarlier returns the copies that earlier attempts have restored from a folder that this one skips.
func (r *Recovery) restoredEarlier(ctx context.Context, f folder) (copies []task.Item, err error) {
	var list v1alpha1.HoldfastRestoreList
	if err := r.Session.List(ctx, &list, client.InNamespace(f.schedule.Namespace)); err != nil {
		return nil, err
	}

	for _, restore := range list.Items {
		status := restore.Status
		if !f.isOwnRestore(&restore) || !status.Phase.IsFinal() {
			continue
		}
		if status.Phase == v1alpha1.PhaseCompleted { // its status lists only the first items
			contents, err := r.readContents(ctx, &restore)
			if err == nil {
				copies = append(copies, contents.Items...)
				continue
			}
		}

		for _, item := range status.Items {
			failed := func(missing v1alpha1.Item) bool {
				return missing.Kind == item.Kind && missing.Source == item.Source && missing.Name == item.Name
			}
			if item.Found != nil && !slices.ContainsFunc(status.Missing, failed) {
				copies = append(copies, task.Item{Kind: task.Kind(item.Kind), Source: item.Source, Name: item.Name})
			}
		}
	}
	return copies, nil
}

// findUnrestored describes each declared stream or bucket that has not got its data back.
func (r *Recovery) findUnrestored(ctx context.Context) (problems []string) {
	l := lookup{Recovery: r, pool: r.Session.NATSConnections(r.Session), failed: map[place]error{}}
	defer l.pool.Close()

	for _, manifest := range r.dataManifests() {
		var unknown error
		reaches := func(source client.ObjectKey) bool {
			isSame, err := l.reaches(ctx, source, manifest)
			unknown = cmp.Or(unknown, err)
			return isSame
		}
		if r.coverage.judge(manifest, reaches) != lost {
			continue
		}

		declared, _ := declaredData(manifest)
		cause := fmt.Sprintf("No data was restored for %s in %s.", declared.name, declared.source)
		if unknown != nil {
			cause = fmt.Sprintf("It is unknown whether the data of %s is back, so check its entries: %v.",
				declared.name, unknown)
		}
		problems = append(problems, manifest.GetKind()+" "+nameOf(manifest)+": "+cause)
	}
	return problems
}

// A lookup finds streams and buckets through the sources of the schedules.
type lookup struct {
	*Recovery
	pool *connect.Pool
	// failed has the error of each source that did not answer, so that it costs only one timeout.
	failed map[place]error
}

// reaches reports whether a NatsConnection or GarageCluster leads to the very stream or bucket of a resource.
func (l lookup) reaches(
	ctx context.Context, source client.ObjectKey, manifest *unstructured.Unstructured,
) (bool, error) {
	declared, _ := declaredData(manifest)
	through := place{kind: declared.kind, source: source}
	if err := l.failed[through]; err != nil {
		return false, err
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	live := manifest.DeepCopy()
	if err := l.Session.Get(ctx, client.ObjectKeyFromObject(live), live); err != nil {
		return false, err
	}

	identify := l.identifyStream
	field := []string{"status", "server", "created"}
	if declared.kind == task.Bucket {
		identify = l.identifyBucket
		field = []string{"status", "bucketId"}
	}
	own, _, _ := unstructured.NestedString(live.Object, field...)
	if own == "" {
		return false, errors.New("the resource has not found or created it")
	}

	found, err := identify(ctx, source, declared.name)
	if err != nil {
		l.failed[through] = fmt.Errorf("looking it up through %s: %w", source, err)
	}
	return found == own, l.failed[through]
}

// identifyStream returns the stream's creation time, which is exact to the nanosecond, or "" if it does not exist.
func (l lookup) identifyStream(ctx context.Context, source client.ObjectKey, name string) (string, error) {
	connection := &natsv1beta1.NatsConnection{}
	if err := l.Session.Get(ctx, source, connection); err != nil {
		return "", err
	}
	conn, err := l.pool.Get(ctx, connection)
	if err != nil {
		return "", err
	}

	info, err := jsapi.Client{Transport: jswire.Over(conn).InDomain(connection.Spec.JetStreamDomain)}.Get(ctx, name)
	if err != nil || info == nil {
		return "", err
	}
	return string(info.CreatedAt()), nil
}

// identifyBucket returns the bucket's ID, or "" if it does not exist.
func (l lookup) identifyBucket(ctx context.Context, source client.ObjectKey, alias string) (string, error) {
	garage, err := l.Session.GarageAdmin(ctx, source)
	if err != nil {
		return "", err
	}
	bucket, err := garage.GetBucketByAlias(ctx, alias)
	return bucket.ID, adminapi.IgnoreNotFound(err)
}
