package key

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// A previewer runs the checks of a syncer against a forecast.
type previewer struct {
	syncer
	garage *managed.Forecast
}

// IsPending reports whether the operator has yet to create the key, or to see the present spec.
func IsPending(key *v1beta1.GarageKey) bool {
	return !hasKeyID(key) || key.Generation != ptr.Deref(key.Status.ObservedGeneration, 0)
}

// Preview returns what the operator would do with a GarageKey, beyond an ordinary creation or update. session must come
// from garage. PreviewRotation has the steps for a key that exists.
func Preview(
	ctx context.Context, session *managed.Session, garage *managed.Forecast, site owner.Site, key *v1beta1.GarageKey,
) (steps preview.Steps) {
	session.Client = withPendingBuckets{Client: session.Client}
	p := &previewer{syncer: syncer{editor: editor{Session: session, key: key.DeepCopy()}}, garage: garage}
	if !IsPending(key) {
		steps.Refuse(p.checkCreateBucket(ctx)) // the plan may have another grant
		return steps
	}

	var err error
	if !hasKeyID(key) {
		steps, err = p.previewReclaim(ctx, site)
	}
	if err == nil {
		err = p.check(ctx)
	}
	if err == nil && !hasKeyID(p.key) {
		steps, err = p.previewCreation(ctx, site)
	}

	steps.Refuse(err)
	return append(steps, p.previewSecret(ctx)...)
}

// previewReclaim returns the steps for a key that an earlier GarageKey has left, and puts that key into the status.
func (p *previewer) previewReclaim(ctx context.Context, site owner.Site) (steps preview.Steps, err error) {
	all, err := p.garage.Keys()
	if adminapi.IgnoreTooLarge(err) != nil {
		return nil, errors.New("the keys in Garage cannot be read: " + err.Error())
	}

	own, err := p.withoutFormerTeams(ctx, withIdentity(all, p.Identity(), p.key.Spec))
	if err != nil {
		return nil, err
	}

	id := marker.Current(own, "")
	left, found := lists.Lookup(own, func(key adminapi.Key) bool { return key.ID == id })
	if !found {
		return nil, nil
	}

	marked := marker.OfKey(left)
	if !site.Admits(marked.Cluster) {
		return nil, resource.Blocked(site.Refusal("key "+id, marked.Cluster))
	}

	p.key.Status.AccessKeyID = id
	p.key.Status.RotationRevision = marked.Revision
	steps.Add(preview.Adopt, "an earlier GarageKey with this name left key "+id, p.key.Name)
	return append(steps, PreviewRotation(p.key, p.Clock.Now())...), nil
}

// check runs the checks that every reconcile makes before it is Ready.
func (p *previewer) check(ctx context.Context) (err error) {
	p.secret = &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: p.key.Namespace, Name: secretName(p.key)}}
	if written := p.key.Status.SecretRef; written == nil || written.Name != p.secret.Name {
		p.secret, err = p.ReadSecret(ctx, p.secret.Name)
		if err != nil {
			return err
		}
	}

	p.declared = p.declareInForecast(ctx)
	if err := p.validate(ctx); err != nil {
		return err
	}

	p.observed.Expiration = ptr.Deref(p.key.Spec.ExpiresAt, metav1.Time{}).Time
	return cmp.Or(p.checkSecretIsFree(ctx), p.declared.blocked, p.checkExpiry())
}

// declareInForecast resolves the key's references, with the buckets of the forecast and the pending GarageBuckets.
func (p *previewer) declareInForecast(ctx context.Context) declaration {
	r := resolver{editor: editor{Session: p.Session, key: p.key.DeepCopy()}}
	r.checkpoint = func(context.Context) (err error) {
		p.Garage, err = p.garage.Connect()
		return err
	}
	r.key.Spec.AllBuckets = nil // it cannot be refused
	r.key.Status.ReclaimedAt = nil

	for i := range r.key.Spec.BucketPermissions {
		entry := &r.key.Spec.BucketPermissions[i]
		if entry.BucketRef != nil {
			continue
		}

		declaring, _ := p.ListBuckets(ctx, managed.DeclaringAlias(entry.GlobalAlias))
		if pending := lists.Find(declaring, isPendingBucket); pending != nil {
			entry.BucketRef = &v1beta1.ObjectReference{Namespace: pending.Namespace, Name: pending.Name}
			continue
		}

		all, _ := p.garage.Buckets() // otherwise the resolver asks Garage
		for _, bucket := range all {
			if bucket.ID == entry.BucketID || slices.Contains(bucket.GlobalAliases, entry.GlobalAlias) {
				known := adminapi.KeyBucket{ID: bucket.ID, GlobalAliases: bucket.GlobalAliases}
				r.observed.Buckets = append(r.observed.Buckets, known)
			}
		}
	}
	return r.declare(ctx)
}

// checkSecretIsFree is claimSecret without its writes.
func (p *previewer) checkSecretIsFree(ctx context.Context) error {
	isForeign := p.secret.UID != "" && p.Identity().Relation(p.key, p.secret) == owner.Unrelated
	if !isForeign || p.findRenaming(ctx) != nil {
		return nil
	}

	foreign := &apply.ForeignError{Kind: "Secret", Namespace: p.secret.Namespace, Name: p.secret.Name}
	return resource.Stalled(v1beta1.ReasonSecretNotReady, "%v. Set another spec.secretTemplate.name.", foreign)
}

// previewCreation returns the steps for a key that is generated or imported, and counts it.
func (p *previewer) previewCreation(ctx context.Context, site owner.Site) (steps preview.Steps, err error) {
	var id string
	all, unread := p.garage.Keys()
	if p.key.Spec.ImportKey != nil {
		id, err = p.checkImport(ctx, site, all)
		if err != nil {
			return nil, err
		}
	}
	if p.keyExists() {
		steps.Add(preview.Adopt, "spec.importKey names an existing key", p.key.Name)
		steps.Note(preview.Caution, "An imported key is renamed in Garage. Its credentials keep working, but a script "+
			"that looks it up by name must use its ID.")
	}

	limits, err := p.Limits(ctx, p.Client)
	if err != nil {
		return nil, err
	}
	if limits.Keys == nil && p.IsTenant() {
		limits.Keys = new(int64(policy.DefaultMaxKeys))
	}
	return steps, p.garage.Create(p.Session, limits.Keys, func() (int, error) {
		return policy.CountKeys(all, p.Identity(), id, p.key.Spec.ImportKey != nil), unread
	})
}

// checkImport returns the ID of the key to import. It sets p.observed if Garage has that key.
func (p *previewer) checkImport(ctx context.Context, site owner.Site, all []adminapi.Key) (string, error) {
	id, secret, err := p.readImport(ctx)
	if err != nil {
		return "", err
	}
	if err := p.checkClaimable(ctx, id, secret); err != nil {
		return "", err
	}
	if !slices.ContainsFunc(all, func(key adminapi.Key) bool { return key.ID == id }) {
		return id, nil
	}

	p.Garage, _ = p.garage.Connect() // it has answered the list
	if err := p.refresh(ctx, id); err != nil {
		return "", err
	}
	if marked := marker.OfKey(p.observed).Cluster; site.Admits(marked) {
		p.ClusterID = marked // site knows whether the user may read this cluster's ID
	}
	return id, p.authorizeExisting(ctx, secret)
}

// previewSecret returns what applications lose from the Secret of an existing GarageKey.
func (p *previewer) previewSecret(ctx context.Context) (steps preview.Steps) {
	stored := &v1beta1.GarageKey{}
	if err := p.Live.Get(ctx, client.ObjectKeyFromObject(p.key), stored); err != nil || stored.Status.SecretRef == nil {
		return nil
	}

	dataKeys := func(key *v1beta1.GarageKey) sets.Set[string] {
		s := syncer{editor: editor{Session: p.Session, key: key}, secret: &corev1.Secret{}}
		s.declared.websiteURL = new("any")
		data, _ := s.secretData() // check reports an invalid template
		return sets.KeySet(data)
	}

	old := stored.Status.SecretRef.Name
	remaining := dataKeys(p.key)
	removed := sets.List(dataKeys(stored).Difference(remaining))
	if old != secretName(p.key) {
		steps.Note(preview.Caution, fmt.Sprintf("Secret %s is deleted. Pods that refer to it must use Secret %s instead.",
			old, secretName(p.key)))
	} else if len(removed) > 0 && len(remaining) > 0 {
		steps.Note(preview.Caution, fmt.Sprintf("Secret %s loses %s. Pods that refer to that cannot start.",
			old, msgfmt.Names(removed)))
	}
	return steps
}

// PreviewRotation returns the steps for the keys that the spec replaces. It needs only the status. A replaced key that
// keeps working during an overlap is not reported as a loss.
func PreviewRotation(key *v1beta1.GarageKey, now time.Time) (steps preview.Steps) {
	if key.DeletionTimestamp != nil {
		return nil
	}

	overdue := policy.Overdue(key, now)
	start := now
	if previous := key.Status.PreviousKey; previous != nil {
		end, _ := policy.OverlapEnd(key)
		if _, ends := overdue[previous.AccessKeyID]; ends && IsPending(key) {
			steps.Discard("the spec ends the overlap now", loss.Loss{loss.Whole("key", previous.AccessKeyID)})
		} else if end.After(now) {
			start = end
		}
	}

	replaced := policy.RotationLoss(key)
	if len(replaced) == 0 || key.Spec.ImportKey != nil {
		return steps
	}

	rotated := key.DeepCopy()
	rotated.Status.PreviousKey = &v1beta1.PreviousKey{ReplacedAt: &metav1.Time{Time: start}}
	end, _ := policy.OverlapEnd(rotated)
	if !end.After(now) {
		steps.Discard(rotationCause+" without an overlap", replaced)
		return steps
	}

	if start.After(now) {
		steps.Note(preview.Wait, "The rotation starts when the overlap of the previous one ends, at "+
			start.UTC().Format(time.RFC3339)+".")
	}
	steps.Note(preview.Update, fmt.Sprintf("Secret %s gets a new key. Key %s works for an overlap of %s, until about %s.",
		secretName(key), key.Status.AccessKeyID, end.Sub(start).Round(time.Second), end.UTC().Format(time.RFC3339)))
	steps.Note(preview.Caution, "Restart the applications of a rotated key before its overlap ends, unless they read "+
		"the Secret again by themselves.")
	return steps
}

// isPendingBucket reports whether the operator has yet to see the present spec of a GarageBucket.
func isPendingBucket(bucket v1beta1.GarageBucket) bool {
	return bucket.Generation != ptr.Deref(bucket.Status.ObservedGeneration, 0)
}

// withPendingBuckets lists the pending GarageBuckets as if they had their buckets. Their own previews show if not.
type withPendingBuckets struct{ client.Client }

// List implements client.Reader.
func (c withPendingBuckets) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	err := c.Client.List(ctx, into, options...)
	buckets, isBuckets := into.(*v1beta1.GarageBucketList)
	if !isBuckets {
		return err
	}

	buckets.Items = lists.Map(buckets.Items, func(bucket v1beta1.GarageBucket) v1beta1.GarageBucket {
		if isPendingBucket(bucket) && !isCreated(bucket) {
			bucket.Status.CreatedAt = &bucket.CreationTimestamp
			bucket.Status.BucketID = string(bucket.UID)
			bucket.Status.GlobalAlias = cmp.Or(bucket.Spec.GlobalAlias, bucket.Name)
		}
		return bucket
	})
	return err
}
