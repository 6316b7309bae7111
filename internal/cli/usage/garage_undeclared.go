package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// addUndeclared lists the buckets and keys without a resource. granted has the namespaces that the grants name.
func (g *garageCluster) addUndeclared(
	ctx context.Context, buckets map[string]adminapi.Bucket, keys []adminapi.Key, granted []string,
) {
	own := g.installationOf(ctx, garagecontroller.Owner, g.key.Namespace)

	// A bucket's marker has only a digest of its namespace, which may have been deleted.
	namespaces := append(slices.AppendSeq(slices.Clone(granted), maps.Keys(g.rows)), g.Session.Namespace)
	var existing corev1.NamespaceList
	_ = g.List(ctx, &existing) // optional
	namespaces = append(namespaces, lists.Map(existing.Items, func(n corev1.Namespace) string { return n.Name })...)

	for _, key := range keys {
		found := describeKey(key, own)
		namespaces = append(namespaces, found.Namespace)
		if !g.known[key.ID] && found.Namespace != "" && catalog.Sees[v1beta1.GarageKey](ctx, g.Catalog, found.Namespace) {
			g.record(found, v1beta1.KindGarageKey, g.pendingKey(key, own))
			g.row(found.Namespace).Keys.Used++
		}
	}

	namespaces = lists.Unique(namespaces)
	waiting := lists.Filter(g.buckets, func(resource *v1beta1.GarageBucket) bool {
		return buckets[resource.Status.BucketID].ID == ""
	})
	for _, bucket := range buckets {
		if g.known[bucket.ID] {
			continue
		}
		found := describeBucket(bucket, own, namespaces)
		if marker.OfBucket(bucket).IsZero() || catalog.Sees[v1beta1.GarageBucket](ctx, g.Catalog, found.Namespace) {
			g.record(found, v1beta1.KindGarageBucket, pendingBucket(waiting, bucket, own))
			g.row(found.Namespace).add(bucket)
		}
	}
}

// pendingKey returns the GarageKey that has yet to reclaim the key, or nil.
func (g *garageCluster) pendingKey(key adminapi.Key, own installation) client.Object {
	identity := marker.OfKey(key).Identity
	for _, resource := range g.keys {
		if resource.Status.AccessKeyID == "" && own.id.Of(v1beta1.KindGarageKey, resource) == identity {
			return resource
		}
	}
	return nil
}

// pendingBucket returns the GarageBucket that declares the bucket, among those that have none, or nil.
func pendingBucket(waiting []*v1beta1.GarageBucket, bucket adminapi.Bucket, own installation) client.Object {
	marked := marker.OfBucket(bucket)
	for _, resource := range waiting {
		isSuccessor := marked.Identity == own.id.Of(v1beta1.KindGarageBucket, resource).Digest()
		hasName := slices.Contains(bucket.GlobalAliases, cmp.Or(resource.Spec.GlobalAlias, resource.Name))
		if isSuccessor || resource.Spec.BucketID == bucket.ID || (hasName && marked.IsZero()) {
			return resource
		}
	}
	return nil
}

// record adds a bucket or key to the report, if the user has asked for its namespace. pending is the resource of the
// given kind that declares it without managing it, or nil.
func (g *garageCluster) record(found Undeclared, kind string, pending client.Object) {
	g.known[found.ID] = true
	found.Cluster = g.key.String()
	if !g.selects(found.Namespace, g.key.Namespace) {
		return
	}
	if pending != nil {
		g.notePending(found, kind, pending)
	} else {
		g.report.Undeclared = append(g.report.Undeclared, found)
	}
}

// describeKey leaves the namespace empty unless a GarageKey of this installation has had the key.
func describeKey(key adminapi.Key, own installation) Undeclared {
	found := Undeclared{Type: "key", ID: key.ID}
	label, marked := marker.SplitKey(key.Name)
	if suspension, isSuspended := policy.SuspensionOf(key); isSuspended {
		found.Name = key.ID
		found.Namespace = suspension.Namespace
		found.Origin = "left by a GarageKey, and suspended"
		return found
	}
	if marked.Identity.ID != own.id || own.isElsewhere(marked.Cluster) {
		return found
	}

	found.Name = label
	found.Namespace = marked.Identity.Namespace
	found.Origin = "left by GarageKey " + marked.Identity.Name + ", and still valid"
	if !key.Expiration.IsZero() && key.Expiration.Before(time.Now()) {
		found.Origin = "left by GarageKey " + marked.Identity.Name + ", and expired"
	}
	return found
}

func describeBucket(bucket adminapi.Bucket, own installation, namespaces []string) Undeclared {
	found := Undeclared{
		Type: "bucket", ID: bucket.ID, Name: cmp.Or(bucket.GlobalAliases...), Items: bucket.Objects, Bytes: bucket.Bytes,
		Origin: originUnmanaged,
	}
	creator := lists.FirstOrZero(bucket.Keys, func(key adminapi.BucketKey) bool { return len(key.LocalAliases) > 0 })
	found.Name = cmp.Or(found.Name, cmp.Or(creator.LocalAliases...), bucket.ID)
	_, creatorMarker := marker.SplitKey(creator.Name)

	switch marked := marker.OfBucket(bucket); {
	case marked.IsZero():
		if len(bucket.GlobalAliases) == 0 && creator.Permissions.Owner && creatorMarker.Identity.ID == own.id {
			found.Namespace = creatorMarker.Identity.Namespace
			found.Origin = "created by a client of GarageKey " + creatorMarker.Identity.Name
		}
	case !marked.IsFrom(own.id) || own.isElsewhere(marked.Cluster):
		found.Origin = originElsewhere
	default:
		found.Origin = "left by a GarageBucket"
		found.Namespace = lists.FirstOrZero(namespaces, func(namespace string) bool {
			return marker.CountBuckets([]adminapi.Bucket{bucket}, owner.Identity{ID: own.id, Namespace: namespace}) > 0
		})
		if found.Namespace == "" {
			found.Origin = "left by a GarageBucket of a deleted namespace"
		}
	}
	return found
}
