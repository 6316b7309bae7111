package sources

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// settings is what a backup stores about a bucket.
type settings struct {
	Website   adminapi.Website         `json:"website,omitzero"`
	Quotas    adminapi.Quotas          `json:"quotas,omitzero"`
	Lifecycle []adminapi.LifecycleRule `json:"lifecycle,omitempty"`
	CORS      []adminapi.CORSRule      `json:"cors,omitempty"`
	// Marker names the GarageBucket that managed the bucket.
	Marker string `json:"marker,omitempty"`
	// Aliases has the global aliases, if there are several.
	Aliases []string `json:"aliases,omitempty"`
	// Keys is the result of undeclaredAccess.
	Keys []adminapi.BucketKey `json:"keys,omitempty"`
}

func settingsOf(target task.Target) (saved settings) {
	if json.Unmarshal(target.Settings, &saved) != nil {
		return settings{}
	}
	return saved
}

// undeclaredAccess returns the access to a bucket that no manifest brings back: that of the keys without a GarageKey,
// and that of a key which has its own name for a bucket without a GarageBucket, as after it has created one through S3.
func undeclaredAccess(bucket adminapi.Bucket, hasGarageBucket bool) (keys []adminapi.BucketKey) {
	for _, key := range bucket.Keys {
		label, marked := marker.SplitKey(key.Name)
		isOfJob := keyplan.LabelOf(adminapi.Key{Name: key.Name}) != "" || isRecordKey(key.Name)
		isOwnBucket := len(key.LocalAliases) > 0 && !hasGarageBucket
		if !isOfJob && (marked.IsZero() || isOwnBucket) {
			key.Name = label
			keys = append(keys, key)
		}
	}
	return keys
}

// A Shortfall is what a bucket had at its backup, and lacks after its restore.
type Shortfall struct {
	// Missing has what Garage has refused or not stored. Withheld has the access that a restore does not grant.
	Missing, Withheld []string
}

// RestoreSettings applies the saved settings of the buckets, and compares the result with them. began returns when a
// run began. Call it after the objects are restored, because a quota could refuse them.
func (c *Cluster) RestoreSettings(
	ctx context.Context, buckets []Bucket, began func(run string) time.Time,
) ([]Shortfall, error) {
	configured := &c.access.progress().configured
	nameOf := func(bucket Bucket) string { return c.Name.String() + " " + bucket.As }
	pending := lists.Filter(buckets, func(bucket Bucket) bool {
		_, isDone := configured.Load(nameOf(bucket))
		return !isDone && bucket.hasSavedSettings()
	})

	mayExist, err := c.findSavedKeys(ctx, pending)
	if err != nil {
		return nil, c.explain(err)
	}
	pending = slices.DeleteFunc(pending, func(bucket Bucket) bool {
		shortfall, isKnown := bucket.shortfallFromLists(began(bucket.Run), mayExist)
		if isKnown {
			configured.Store(nameOf(bucket), shortfall)
		}
		return isKnown
	})

	err = c.access.stepEach(len(pending), func(i int) error {
		shortfall, err := c.configure(ctx, pending[i], began(pending[i].Run))
		if err == nil {
			configured.Store(nameOf(pending[i]), shortfall)
		}
		return err
	})
	return lists.Map(buckets, func(bucket Bucket) Shortfall {
		stored, _ := configured.Load(nameOf(bucket))
		shortfall, _ := stored.(Shortfall)
		return shortfall
	}), c.explain(err)
}

// hasSavedSettings reports whether a new bucket would get anything.
func (b Bucket) hasSavedSettings() bool {
	saved := settingsOf(b.Target)
	b.observed = adminapi.Bucket{}
	return b.missingSettings(time.Time{}) != (adminapi.BucketUpdate{}) || len(saved.Aliases)+len(b.withheldAccess()) > 0
}

// findSavedKeys returns a function that reports whether Garage may still have a key in the buckets' saved settings.
func (c *Cluster) findSavedKeys(ctx context.Context, buckets []Bucket) (func(adminapi.BucketKey) bool, error) {
	var listed []adminapi.Key
	var err error
	if slices.ContainsFunc(buckets, func(bucket Bucket) bool { return len(settingsOf(bucket.Target).Keys) > 0 }) {
		listed, err = c.garage.ListKeys(ctx)
	}
	ids := sets.New(lists.Map(listed, func(key adminapi.Key) string { return key.ID })...)
	return func(key adminapi.BucketKey) bool { return err != nil || ids.Has(key.ID) }, adminapi.IgnoreTooLarge(err)
}

// shortfallFromLists returns the result of configure, if the lists of buckets and keys decide it. They do for a bucket
// that keeps its own settings, and for one that lacks only the access of keys which were lost too.
func (b Bucket) shortfallFromLists(began time.Time, mayExist func(adminapi.BucketKey) bool) (Shortfall, bool) {
	if b.observed.Created.IsZero() || b.missingSettings(began) != (adminapi.BucketUpdate{}) {
		return Shortfall{}, false
	}
	if !b.replacesLostBucket(began) {
		return Shortfall{}, true
	}
	saved := settingsOf(b.Target)
	if len(saved.Aliases) > 0 || b.lacksWebsite() || slices.ContainsFunc(saved.Keys, mayExist) {
		return Shortfall{}, false
	}
	return Shortfall{Withheld: b.withheldAccess()}, true
}

func (b Bucket) replacesLostBucket(began time.Time) bool {
	return b.As == b.Name && !b.observed.Created.Before(began)
}

// A configuration is the restore of one bucket's settings. observed is always Garage's last reply about the bucket.
type configuration struct {
	Bucket
	Shortfall
	cluster *Cluster
}

func (c *Cluster) configure(ctx context.Context, bucket Bucket, began time.Time) (_ Shortfall, err error) {
	bucket.observed, err = c.garage.GetBucket(ctx, bucket.id)
	if err != nil {
		return Shortfall{}, err
	}

	r := &configuration{Bucket: bucket, cluster: c}
	err = r.applySettings(ctx, began)
	if err != nil || !bucket.replacesLostBucket(began) {
		return r.Shortfall, err
	}

	r.Withheld = r.withheldAccess()
	for _, alias := range settingsOf(bucket.Target).Aliases {
		if err := r.addAlias(ctx, alias); err != nil {
			return Shortfall{}, err
		}
	}
	return r.Shortfall, nil
}

// observe records the reply to a write. It ignores a refusal, after which the comparison finds what is missing.
func (r *configuration) observe(reply adminapi.Bucket, err error) error {
	if failure, failed := errors.AsType[*adminapi.Error](err); failed && failure.Class == adminapi.Refused {
		return nil
	}
	if err == nil {
		r.observed = reply
	}
	return err
}

func (r *configuration) applySettings(ctx context.Context, began time.Time) error {
	update := r.missingSettings(began)
	if update == (adminapi.BucketUpdate{}) {
		return nil
	}
	if err := r.observe(r.cluster.garage.UpdateBucket(ctx, r.id, update)); err != nil {
		return err
	}
	r.Missing = unapplied(update, r.observed)
	if len(r.Missing) == 0 {
		r.cluster.access.Emit("SettingsRestored", "Restored the settings of bucket %s", r.As)
	}
	return nil
}

// unapplied names the settings of an update that the bucket does not have. Garage 2.2 accepts rules and ignores them.
func unapplied(update adminapi.BucketUpdate, has adminapi.Bucket) (names []string) {
	equal := equality.Semantic.DeepEqual
	if update.Quotas != nil && !equal(*update.Quotas, has.Quotas) {
		names = append(names, "its quotas")
	}
	if update.Lifecycle != nil && !equal(*update.Lifecycle, has.Lifecycle) {
		names = append(names, "its lifecycle rules (which need Garage 2.3)")
	}
	if update.CORS != nil && !equal(*update.CORS, has.CORS) {
		names = append(names, "its CORS rules (which need Garage 2.3)")
	}
	return names
}

// addAlias gives the bucket a further name, such as the domain of its website. A tenant can write any name into its
// backup, so it gets none.
func (r *configuration) addAlias(ctx context.Context, alias string) error {
	what := "the global alias " + alias
	if slices.Contains(r.observed.GlobalAliases, alias) {
		return nil
	}
	if r.cluster.isTenant() {
		r.Withheld = append(r.Withheld, what)
		return nil
	}

	err := r.observe(r.cluster.garage.AddBucketAlias(ctx, adminapi.Alias{BucketID: r.id, Global: alias}))
	if !slices.Contains(r.observed.GlobalAliases, alias) {
		r.Missing = append(r.Missing, what+" (which another bucket may have)")
	}
	return err
}

// withheldAccess describes the saved access that the bucket lacks and that no manifest decides about. A restore grants
// none of it: a lost bucket leaves no trace of what was withdrawn after the backup.
func (b Bucket) withheldAccess() (withheld []string) {
	saved := settingsOf(b.Target)
	if b.lacksWebsite() {
		site := saved.Website
		withheld = append(withheld,
			fmt.Sprintf("the public website (index %.64q, error page %.64q)", site.IndexDocument, site.ErrorDocument))
	}

	for _, key := range saved.Keys {
		if !hasAccess(b.observed, key) {
			withheld = append(withheld, describeAccess(key))
		}
	}
	return withheld
}

// lacksWebsite reports whether the bucket lacks a saved website that no manifest decides about.
func (b Bucket) lacksWebsite() bool {
	isDeclared := b.declared.Website != nil || slices.Contains(savedMarker(b.Target).Settings(), marker.SettingWebsite)
	return settingsOf(b.Target).Website.Enabled && !isDeclared && !b.observed.Website.Enabled
}

// describeAccess names a key with all that an administrator needs to grant its access again.
func describeAccess(key adminapi.BucketKey) string {
	details := []string{fmt.Sprintf("%.64q", key.Name)}
	if key.Permissions.Read {
		details = append(details, "read")
	}
	if key.Permissions.Write {
		details = append(details, "write")
	}
	if key.Permissions.Owner {
		details = append(details, "owner")
	}
	for _, alias := range key.LocalAliases {
		details = append(details, fmt.Sprintf("local alias %.64q", alias))
	}
	return fmt.Sprintf("the access of key %s (%s)", key.ID, strings.Join(details, ", "))
}

// hasAccess reports whether a key has at least the wanted permissions and local aliases.
func hasAccess(bucket adminapi.Bucket, want adminapi.BucketKey) bool {
	has := lists.FirstOrZero(bucket.Keys, func(key adminapi.BucketKey) bool { return key.ID == want.ID })
	hasAliases := lists.All(want.LocalAliases, func(name string) bool { return slices.Contains(has.LocalAliases, name) })
	return hasAliases && keyplan.Without(want.Permissions, has.Permissions) == adminapi.Permissions{}
}

// missingSettings returns the saved settings that neither the bucket nor its GarageBucket has. A bucket from before the
// backup keeps its own. The objects of a copy under another name do not expire. For the website, see withheldAccess.
func (b Bucket) missingSettings(began time.Time) (update adminapi.BucketUpdate) {
	saved := settingsOf(b.Target)
	has := b.observed
	if has.Created.Before(began) {
		return update
	}
	if b.As != b.Name {
		saved = settings{Quotas: saved.Quotas}
	}

	// A setting that a GarageBucket managed at the backup may have been removed from its manifest since.
	wasManaged := savedMarker(b.Target).Settings()
	if slices.Contains(wasManaged, marker.SettingCORS) {
		saved.CORS = nil
	}
	hasGarageBucket := b.declared.ClusterRef.Name != ""
	if hasGarageBucket && slices.Contains(wasManaged, marker.SettingLifecycle) {
		saved.Lifecycle = nil
	}

	var noQuotas adminapi.Quotas
	if saved.Quotas != noQuotas && b.declared.Quotas == nil && has.Quotas == noQuotas {
		update.Quotas = &saved.Quotas
	}
	if len(saved.Lifecycle) > 0 && b.declared.Lifecycle == nil && len(has.Lifecycle) == 0 {
		update.Lifecycle = &saved.Lifecycle
	}

	if len(saved.CORS) > 0 && b.declared.CORS == nil && len(has.CORS) == 0 {
		update.CORS = &saved.CORS
	}
	return update
}
