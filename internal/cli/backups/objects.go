package backups

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// ObjectFlags has the flags that choose objects within buckets, or entries within key-value buckets.
type ObjectFlags struct {
	Prefixes, Keys []string
	// OnlyMissing is for a restore, and After for a listing.
	OnlyMissing bool
	After       string
}

// IsSet reports whether any of the flags is used.
func (f ObjectFlags) IsSet() bool {
	return len(f.Prefixes)+len(f.Keys) > 0 || f.OnlyMissing || f.After != ""
}

// selection returns nil for all objects. It refuses an empty value, which is usually a variable that is not set.
func (f ObjectFlags) selection() (*v1alpha1.ObjectSelection, error) {
	values := slices.Concat(f.Prefixes, f.Keys)
	if slices.Contains(values, "") {
		return nil, errors.New("--prefix and --key cannot be empty; to select all objects, omit both")
	}
	for _, value := range append(values, f.After) {
		if !utf8.ValidString(value) { // JSON would turn it into another key
			return nil, fmt.Errorf("%s is not valid UTF-8, so it is not part of any key", QuoteKey(value))
		}
	}
	if len(values) == 0 {
		return nil, nil //nolint:nilnil // documented above
	}
	return &v1alpha1.ObjectSelection{Prefixes: f.Prefixes, Keys: f.Keys}, nil
}

// Narrow applies the flags to each bucket and key-value bucket of a restore.
func (f ObjectFlags) Narrow(spec *v1alpha1.HoldfastRestoreSpec) error {
	if !f.IsSet() {
		return nil
	}
	if len(spec.Garage)+len(spec.NATS) == 0 || !lists.All(spec.NATS, selectsOnlyKeyValueBuckets) {
		return errors.New("--prefix, --key and --only-missing need --bucket CLUSTER/NAME, or a key-value bucket as " +
			"--stream CONNECTION/KV_NAME. They cannot restore a part of any other stream")
	}

	selection, err := f.selection()
	if err != nil {
		return err
	}
	for i := range spec.Garage {
		target := &spec.Garage[i]
		target.OnlyMissing = target.OnlyMissing || f.OnlyMissing
		if selection != nil {
			target.Objects = selection
		}
	}
	for i := range spec.NATS {
		target := &spec.NATS[i]
		target.OnlyMissing = target.OnlyMissing || f.OnlyMissing
		if selection != nil {
			target.Entries = selection
		}
	}
	return nil
}

func selectsOnlyKeyValueBuckets(target v1alpha1.NATSTarget) bool {
	patterns := target.Streams.Include
	return len(patterns) > 0 && lists.All(patterns, func(pattern string) bool { return strings.HasPrefix(pattern, "KV_") })
}

// QueryEntries returns the listing of a key-value bucket, which is given as CONNECTION/KV_NAME.
func (f ObjectFlags) QueryEntries(stream string) (*v1alpha1.ObjectQuery, error) {
	source, name, _ := strings.Cut(stream, "/")
	if source == "" || !strings.HasPrefix(name, "KV_") || strings.ContainsAny(name, "*?=/") {
		return nil, errors.New("to list entries, name one key-value bucket with --stream CONNECTION/KV_NAME, such as " +
			"nats/KV_config")
	}
	selection, err := f.selection()
	return &v1alpha1.ObjectQuery{Source: source, Stream: name, Objects: selection, After: f.After}, err
}

// Query returns the listing of a bucket, which is given as CLUSTER/NAME.
func (f ObjectFlags) Query(bucket string) (*v1alpha1.ObjectQuery, error) {
	source, name, _ := strings.Cut(bucket, "/")
	if source == "" || name == "" || strings.ContainsAny(name, "*?=/") {
		return nil, errors.New("to list objects, name one bucket with --bucket CLUSTER/NAME, such as garage/data. " +
			"For the entries of a key-value bucket, use --stream")
	}
	selection, err := f.selection()
	return &v1alpha1.ObjectQuery{Source: source, Bucket: name, Objects: selection, After: f.After}, err
}

// QuoteKey returns an object's key as one word for bash or zsh. It escapes whatever a terminal would not show exactly,
// so that two keys never look the same in a table, and a copied key selects its object.
func QuoteKey(key string) string { return wait.Quote([]string{key}) }

// Objects is the output of the backups command for one bucket.
type Objects struct {
	// Bucket is CLUSTER/NAME.
	Bucket string `json:"bucket"`
	v1alpha1.ObjectListing
}

// Print writes one row for each version of an object, and how to see what is left out.
func (o Objects) Print(p *view.Printer) {
	p.Heading("Objects of " + o.Bucket)
	if len(o.Versions) == 0 {
		p.Line("  No objects.")
		return
	}

	rows := [][]string{{"KEY", "SIZE", "MODIFIED", "RUNS", "FIRST RUN", "LAST RUN", "IN NEXT RUN"}}
	for _, v := range o.Versions {
		modified := ""
		if v.ModifiedAt != nil {
			modified = v.ModifiedAt.UTC().Format(time.RFC3339)
		}
		rows = append(rows, []string{
			QuoteKey(v.Key), msgfmt.Size(v.Bytes), modified, count(v.Runs), v.FirstRun, v.LastRun, v.InNextRun,
		})
	}
	p.Table(rows)

	if o.OmittedVersions > 0 {
		p.Line(fmt.Sprintf("  and %d older versions. To see an older run, add --run with its name.", o.OmittedVersions))
	}
	if o.ContinueAfter != "" {
		p.Line("  More objects follow. Use a longer --prefix, or repeat the command with: --after " +
			QuoteKey(o.ContinueAfter))
	}
}

// PrintFailedObjects writes the objects that a restore has not restored, if there are any.
func PrintFailedObjects(p *view.Printer, results v1alpha1.ObjectResults) {
	if len(results.Failures) == 0 {
		return
	}

	rows := [][]string{{"BUCKET", "KEY", "CAUSE"}}
	for _, object := range results.Failures {
		rows = append(rows, []string{object.Bucket, QuoteKey(object.Key), object.Problem})
	}
	p.Heading("Objects that are not restored")
	p.Table(rows)
	if more := results.Failed - int64(len(results.Failures)); more > 0 {
		p.Line(fmt.Sprintf("  and %d more. When these are restored, a repeat of the restore names the next ones.", more))
	}
}

// PrintSearchHint explains a restore of missing objects that has found none. The usual cause is a backup after the
// deletion, whose run no longer has the objects.
func PrintSearchHint(p *view.Printer, restore *v1alpha1.HoldfastRestore) {
	onlyMissing := slices.ContainsFunc(restore.Spec.Garage, func(t v1alpha1.GarageTarget) bool { return t.OnlyMissing })
	if onlyMissing && restore.Status.Objects.Restored == 0 {
		p.Field(view.Yellow, "Note", "No selected object of this run is missing. An object that was deleted before the run "+
			"is only in earlier runs: find them with the backups command and --bucket, and then add --run.")
	}
	onlyMissing = slices.ContainsFunc(restore.Spec.NATS, func(t v1alpha1.NATSTarget) bool { return t.OnlyMissing })
	if onlyMissing && restore.Status.Objects.Restored == 0 {
		p.Field(view.Yellow, "Note", "No selected key of this run is missing. A key that was deleted before the run is "+
			"only in earlier runs: find them with the backups command and --stream, and then add --run.")
	}
}

// DescribeOverwrite returns what the confirmation of a restore's conflicts does.
func DescribeOverwrite(spec v1alpha1.HoldfastRestoreSpec) string {
	const keep = " To restore only deleted objects, cancel and use --bucket with --only-missing."
	isWhole := func(t v1alpha1.GarageTarget) bool { return t.Objects == nil }
	selectsEntries := func(t v1alpha1.NATSTarget) bool { return t.Entries != nil }
	switch {
	case len(spec.NATS) > 0 && lists.All(spec.NATS, selectsEntries) && !slices.ContainsFunc(spec.Garage, isWhole):
		return "The selected keys that differ get their values from the backup, and other keys stay. To restore only " +
			"deleted keys, cancel and add --only-missing."
	case len(spec.Garage) == 0 && len(spec.NATS) > 0:
		return "A stream is replaced, with its consumers."
	case len(spec.Garage) > 0 && len(spec.NATS) == 0 && !slices.ContainsFunc(spec.Garage, isWhole):
		return "The selected objects that differ are replaced with those of the backup, and other objects stay." + keep
	}
	return "A stream is replaced, with its consumers. In a bucket, the objects of the backup replace those with the " +
		"same keys, and other objects stay." + keep
}
