package bucket

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/emptying"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/website"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// A previewer runs the checks of a syncer against a forecast.
type previewer struct {
	syncer
	garage *managed.Forecast
}

// Preview returns what the operator would do with a GarageBucket, beyond an ordinary creation or update. session must
// come from garage.
func Preview(
	ctx context.Context, session *managed.Session, garage *managed.Forecast, site owner.Site, bucket *v1beta1.GarageBucket,
) (steps preview.Steps) {
	p := &previewer{syncer: syncer{Session: session, bucket: bucket.DeepCopy()}, garage: garage}
	var err error
	p.limits, err = p.Limits(ctx, p.Client)
	if err == nil && DependsOnGarage(bucket) {
		steps, err = p.previewInGarage(ctx, site)
	}

	steps.Refuse(err)
	steps.Refuse(p.checkQuotas())
	if websiteOf(bucket.Spec.Website).Enabled && !p.Target.ServesWebsites() {
		steps.Refuse(p.checkWebsiteServed())
	} else {
		steps.Refuse(website.Preview(ctx, session, bucket))
	}
	return append(steps, p.previewKeys(ctx)...)
}

// BecomesPublic returns the step for a GarageBucket whose website is about to be enabled.
func BecomesPublic(bucket *v1beta1.GarageBucket) preview.Step {
	return preview.Step{
		Action:  preview.Gain,
		Targets: []string{"anyone"},
		Reason: "GarageBucket " + client.ObjectKeyFromObject(bucket).String() +
			" becomes public, because its website serves every object without a key",
	}
}

// DependsOnGarage reports whether the effect of applying a GarageBucket depends on what Garage has.
func DependsOnGarage(bucket *v1beta1.GarageBucket) bool {
	isEdited := bucket.Generation != ptr.Deref(bucket.Status.ObservedGeneration, 0)
	isRenamed := !slices.Contains(bucket.Status.ManagedGlobalAliases, aliasOf(bucket))
	isUnnamed := bucket.Status.GlobalAlias != "" && bucket.Status.GlobalAlias != aliasOf(bucket)
	hasSettings := len(declaredSettings(bucket.Spec)) > 0
	return !hasBucket(bucket) || isUnnamed || (isEdited && (isRenamed || hasSettings))
}

// previewInGarage returns the steps up to the first check that fails, and its error.
func (p *previewer) previewInGarage(ctx context.Context, site owner.Site) (steps preview.Steps, err error) {
	if err := p.readForecast(ctx); err != nil {
		return nil, err
	}

	marked := marker.OfBucket(p.observed)
	if !site.Admits(marked.Cluster) {
		return nil, resource.Blocked(site.Refusal("bucket "+p.observed.ID, marked.Cluster))
	}
	p.ClusterID = marked.Cluster // site has decided, and knows whether the user may read this cluster's ID

	if err := p.previewFormerTeam(ctx); err != nil {
		return nil, err
	}

	if p.observed.ID != "" && !hasBucket(p.bucket) {
		steps, err = p.previewAdoption(ctx)
		if err != nil {
			return nil, err
		}
		if websiteOf(p.bucket.Spec.Website).Enabled && !p.observed.Website.Enabled {
			steps = append(steps, BecomesPublic(p.bucket))
		}
	}
	steps = append(steps, p.previewSettings()...)

	if !slices.Contains(p.observed.GlobalAliases, p.alias()) {
		err = p.previewName(ctx)
	}
	if p.observed.ID != "" {
		return steps, err
	}
	if err == nil {
		err = p.previewCreation(ctx)
	}
	return steps, err
}

// readForecast sets p.observed to the bucket that the GarageBucket would manage, unless it would create one.
func (p *previewer) readForecast(ctx context.Context) (err error) {
	id := cmp.Or(p.bucket.Status.BucketID, p.bucket.Spec.BucketID)
	var all []adminapi.Bucket
	if !hasBucket(p.bucket) {
		all, err = p.garage.Buckets()
		if adminapi.IgnoreTooLarge(err) != nil {
			return unreadable(err)
		}
		id = cmp.Or(id, marker.FindBucket(all, p.Identity(), p.alias()))
	}
	if id == "" {
		return nil
	}

	p.observed, err = p.garage.Bucket(ctx, id)
	replacement, hasReplacement := lists.Lookup(all, func(other adminapi.Bucket) bool {
		return p.hasIdentity(other) && slices.Contains(other.GlobalAliases, p.alias())
	})
	if hasReplacement && errors.Is(err, adminapi.ErrNoSuchBucket) { // see findReplacement
		p.observed, err = p.garage.Bucket(ctx, replacement.ID)
	}
	if errors.Is(err, adminapi.ErrNoSuchBucket) && !hasBucket(p.bucket) {
		return noSuchID(id)
	}
	if len(p.observed.Markers) == 0 {
		p.observed.Markers, _ = marker.Listed(all, p.observed.ID)
	}
	return unreadable(err)
}

func unreadable(err error) error {
	if err == nil {
		return nil
	}
	return errors.New("the bucket cannot be compared with the spec: " + err.Error()) // never a Problem
}

// previewFormerTeam returns a Problem if the GarageBucket would not get a former team's bucket. If it would create
// another bucket instead, previewFormerTeam resets p.observed.
func (p *previewer) previewFormerTeam(ctx context.Context) error {
	if hasBucket(p.bucket) || !p.hasIdentity(p.observed) {
		return nil
	}

	err := p.checkFormerTeam(ctx)
	if p.bucket.Spec.BucketID == "" && p.leavesFormerBucket(err) {
		p.observed = adminapi.Bucket{}
		return nil
	}
	return err
}

// previewAdoption returns the step for a bucket that exists, and that the GarageBucket does not manage yet.
func (p *previewer) previewAdoption(ctx context.Context) (steps preview.Steps, err error) {
	if p.hasIdentity(p.observed) {
		restoreJournal(p.bucket, p.observed)
		steps.Add(preview.Adopt, "an earlier GarageBucket with this name left its bucket", p.bucket.Name)
		return steps, nil
	}

	steps.Add(preview.Adopt, "spec.bucketId names an existing bucket", p.bucket.Name)
	return steps, p.checkAdoptable(ctx)
}

// previewSettings returns what the declared settings discard, and which of them cannot be applied.
func (p *previewer) previewSettings() (steps preview.Steps) {
	allowed, blocked := unblockSettings(p.bucket, p.observed)
	steps.Refuse(blocked)
	if ignored := checkIgnored(pendingUpdate(p.bucket.Spec, allowed, p.observed)); ignored != nil {
		if isStored, err := p.garage.StoresRules(); err != nil {
			steps.Refuse(unreadable(err))
		} else if !isStored {
			steps.Refuse(ignored)
			allowed = slices.DeleteFunc(allowed, func(setting string) bool { return setting == marker.SettingLifecycle })
		}
	}

	if p.observed.ID != "" {
		steps.Discard(updateCause, updateLoss(p.bucket, p.observed, allowed))
	}
	return steps
}

// PossibleExpiry returns what the edit of a GarageBucket expires from a bucket with one object and one upload. It needs
// only the two versions of the resource.
func PossibleExpiry(stored, edited *v1beta1.GarageBucket) loss.Loss {
	if !hasBucket(stored) {
		return nil // an adoption that would discard anything is blocked
	}
	assumed := adminapi.Bucket{Lifecycle: lifecycle(stored.Spec.Lifecycle), Objects: 1, Uploads: 1}
	return policy.ExpiryLoss(aliasOf(edited), assumed, lifecycle(edited.Spec.Lifecycle))
}

// isValidAlias applies those of Garage's rules that the CRD lacks.
func isValidAlias(alias string) bool {
	return net.ParseIP(alias) == nil && !strings.HasSuffix(alias, "-s3alias")
}

// previewName returns a Problem if the bucket cannot get the name that the GarageBucket declares.
func (p *previewer) previewName(ctx context.Context) error {
	alias := p.alias()
	if !isValidAlias(alias) {
		return p.invalidAlias()
	}

	named, err := p.garage.Named(ctx, alias)
	switch {
	case errors.Is(err, adminapi.ErrNoSuchBucket):
		return nil
	case err != nil:
		return unreadable(err)
	case !hasBucket(p.bucket) && p.hasIdentity(named):
		return nil // a reclaim, although the list was too large to read
	case p.findRenaming(ctx, alias) != nil:
		return p.checkReserved(ctx, alias)
	}

	return nameTaken(alias, named.ID, p.observed.ID == "" && p.mayAdopt(ctx, named.ID))
}

// previewCreation returns a Problem if the namespace may not have the new bucket, and otherwise counts it.
func (p *previewer) previewCreation(ctx context.Context) error {
	var keys v1beta1.GarageKeyList
	all, unread := p.garage.Buckets()
	err := p.Client.List(ctx, &keys, client.InNamespace(p.bucket.Namespace), client.UnsafeDisableDeepCopy)
	if err := cmp.Or(err, checkLocalAliases(p.bucket, p.alias(), all, keys.Items)); err != nil {
		return err
	}

	return p.garage.Create(p.Session, p.limits.Buckets, func() (int, error) {
		return marker.CountBuckets(all, p.Identity()), unread
	})
}

// previewKeys names the GarageKeys that the bucket lists, and that do not exist.
func (p *previewer) previewKeys(ctx context.Context) (steps preview.Steps) {
	for _, name := range slices.SortedFunc(maps.Keys(managed.DeclaredAccess(p.bucket)), compareNames) {
		if err := p.Client.Get(ctx, name, &v1beta1.GarageKey{}); apierrors.IsNotFound(err) {
			steps.Note(preview.Caution, "GarageKey "+name.String()+" does not exist, so its permissions and local "+
				"aliases have no effect yet.")
		}
	}
	return steps
}

// PreviewDeletion returns the steps for a GarageBucket that is being deleted. A client-side apply always changes the
// annotation that cancels a deletion.
func PreviewDeletion(bucket *v1beta1.GarageBucket, isClientSide bool) (steps preview.Steps) {
	if isCancelled(bucket) || (isClientSide && isCancellable(bucket)) {
		return preview.Only(preview.Keep, "The deletion stops. Objects that it has deleted do not come back.")
	}
	if emptying.IsDeclared(bucket) {
		steps.Discard(emptyingCause, contentsOf(bucket))
	}
	return steps
}

// Risks returns what a later deletion of the GarageBucket would discard.
func Risks(bucket *v1beta1.GarageBucket) []string {
	if !emptying.IsDeclared(bucket) {
		return nil
	}
	return []string{
		"With deleteContents, deleting the GarageBucket or its namespace discards " + contentsOf(bucket).String(),
	}
}

// SharingGrant returns the name of a grant that would give other namespaces access to the bucket once a GarageBucket
// with the given name has adopted it, or "".
func SharingGrant(ctx context.Context, reader client.Reader, name client.ObjectKey) (string, error) {
	var grants v1beta1.GarageReferenceGrantList
	err := reader.List(ctx, &grants, client.InNamespace(name.Namespace))
	for _, grant := range grants.Items {
		if policy.SharesBucket(&grant, name.Name) {
			return grant.Name, nil
		}
	}
	return "", err
}
