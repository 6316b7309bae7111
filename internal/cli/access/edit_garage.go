package access

import (
	"cmp"
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	garagebucket "github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

const everyBucket = "every bucket"

func keyTitle(key client.ObjectKey) string { return v1beta1.KindGarageKey + " " + key.String() }

func bucketTitle(key client.ObjectKey) string { return v1beta1.KindGarageBucket + " " + key.String() }

func (p *party) allowOnBucket(bucket string, permissions v1beta1.Permissions) {
	if permissions.Read {
		p.allow("read", bucket, everyBucket)
	}
	if permissions.Write {
		p.allow("write", bucket, everyBucket)
	}
	if permissions.Owner {
		p.allow("administer", bucket, everyBucket)
	}
}

func (all parties) addBucket(bucket *v1beta1.GarageBucket) {
	for _, entry := range bucket.Spec.KeyPermissions {
		key := all.get(keyTitle(managed.Locate(bucket, entry.KeyRef)))
		key.allowOnBucket(bucketTitle(client.ObjectKeyFromObject(bucket)), entry.Permissions)
	}
}

func (all parties) addKey(key *v1beta1.GarageKey) {
	own := all.get(keyTitle(client.ObjectKeyFromObject(key)))
	own.allowOnBucket(everyBucket, ptr.Deref(key.Spec.AllBuckets, v1beta1.Permissions{}))
	for _, entry := range key.Spec.BucketPermissions {
		bucket := "bucket " + cmp.Or(entry.GlobalAlias, entry.BucketID)
		if entry.BucketRef != nil {
			bucket = bucketTitle(managed.Locate(key, *entry.BucketRef))
		}
		own.allowOnBucket(bucket, entry.Permissions)
	}
	if key.Spec.Permissions.CreateBucket {
		own.allow("create", "buckets", "")
	}
}

// addKeysOfBucket adds what the keys of an edited bucket declare for it. A key has what either resource gives it.
func (e Edit) addKeysOfBucket(ctx context.Context, all parties, others client.Reader) {
	if e.Before == nil {
		return
	}

	title := bucketTitle(client.ObjectKeyFromObject(e.After))
	for _, bucket := range versions[*v1beta1.GarageBucket](e) {
		for _, entry := range bucket.Spec.KeyPermissions {
			key := &v1beta1.GarageKey{}
			name := managed.Locate(bucket, entry.KeyRef)
			if err := others.Get(ctx, name, key); err == nil { // otherwise only the bucket's spec is compared
				declared := parties{}
				declared.addKey(key)
				all.get(keyTitle(name)).inherit(declared.get(keyTitle(name)), title)
			}
		}
	}
}

// addBucketsOfKey is addKeysOfBucket for an edited key.
func (e Edit) addBucketsOfKey(ctx context.Context, all parties, others client.Reader) {
	if e.Before == nil {
		return
	}

	title := keyTitle(client.ObjectKeyFromObject(e.After))
	for _, key := range versions[*v1beta1.GarageKey](e) {
		for _, entry := range key.Spec.BucketPermissions {
			if entry.BucketRef == nil {
				continue
			}

			bucket := &v1beta1.GarageBucket{}
			name := managed.Locate(key, *entry.BucketRef)
			if err := others.Get(ctx, name, bucket); err == nil { // otherwise only the key's spec is compared
				declared := parties{}
				declared.addBucket(bucket)
				all.get(title).inherit(declared.get(title), bucketTitle(name))
			}
		}
	}
}

// inherit adds the rights that another declaration gives the party on one bucket.
func (p *party) inherit(from *party, bucket string) {
	for _, declared := range from.rights {
		if declared.object == bucket || declared.object == everyBucket {
			p.allow(declared.verb, bucket, everyBucket)
		}
	}
}

// compareWebsites reports that a bucket becomes public, or stops being so.
func (e Edit) compareWebsites() (steps preview.Steps) {
	after, isBucket := e.After.(*v1beta1.GarageBucket)
	if !isBucket || e.IsAdopted { // the preview of an adoption knows whether the bucket is public already
		return nil
	}
	before, isStored := e.Before.(*v1beta1.GarageBucket)
	if !isStored {
		before = &v1beta1.GarageBucket{}
	}

	wasDeclared := before.Spec.Website != nil
	wasPublic := ptr.Deref(before.Status.WebsiteEnabled, wasDeclared && before.Spec.Website.Enabled)
	isPublic := wasPublic && !wasDeclared // a website that a client has enabled stays
	if after.Spec.Website != nil {
		isPublic = after.Spec.Website.Enabled
	}

	title := bucketTitle(client.ObjectKeyFromObject(after))
	switch {
	case isPublic && !wasPublic:
		steps = append(steps, garagebucket.BecomesPublic(after))
	case wasPublic && !isPublic:
		steps.Add(preview.Lose, "can no longer read "+title+" through its website", anyone)
	}
	return steps
}

// compareExpiries reports that an existing key expires sooner or later.
func (e Edit) compareExpiries() (steps preview.Steps) {
	stored, isKey := e.Before.(*v1beta1.GarageKey)
	if !isKey {
		return nil
	}

	title := keyTitle(client.ObjectKeyFromObject(stored))
	before := stored.Spec.ExpiresAt
	after := e.After.(*v1beta1.GarageKey).Spec.ExpiresAt
	switch {
	case isEarlier(after, before):
		steps.Add(preview.Lose, "expires at "+after.UTC().Format(time.RFC3339), title)
	case isEarlier(before, after):
		steps.Add(preview.Gain, "stays valid after "+before.UTC().Format(time.RFC3339), title)
	}
	return steps
}

// isEarlier compares two expiries, of which nil is never.
func isEarlier(a, b *metav1.Time) bool { return a != nil && (b == nil || a.Before(b)) }

func (all parties) addGarageGrant(grant *v1beta1.GarageReferenceGrant) {
	targets := grant.Spec.To
	if len(targets) == 0 {
		targets = []v1beta1.GrantTo{{Kind: v1beta2.KindGarageCluster}, {Kind: v1beta1.KindGarageBucket}}
	}

	for _, from := range grant.Spec.From {
		where := "namespace " + from.Namespace
		if from.NamespaceSelector != nil {
			where = "the namespaces with the labels " + metav1.FormatLabelSelector(from.NamespaceSelector)
			if selector := from.NamespaceSelector; len(selector.MatchLabels)+len(selector.MatchExpressions) == 0 {
				where = "every namespace"
			}
		}

		tenant := all.get(from.Kind + " resources in " + where)
		for _, to := range targets {
			tenant.allowTarget("refer to", to.Kind, to.Name)
			if to.BucketScope == v1beta1.BucketScopeCluster {
				tenant.allowTarget("use every bucket of", to.Kind, to.Name)
			}
		}
		if from.Kind == v1beta1.KindGarageBucket {
			for _, host := range grant.Spec.WebsiteHostnames {
				tenant.allow("use", "the website hostname "+host, "")
			}
		}
	}
}

// allowTarget adds an entry of a grant's spec.to, whose name is optional.
func (p *party) allowTarget(verb, kind, name string) {
	if name == "" {
		p.allow(verb, "every "+kind, "")
	} else {
		p.allow(verb, kind+" "+name, "every "+kind)
	}
}
