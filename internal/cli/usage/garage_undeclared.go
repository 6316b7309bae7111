package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// An installation identifies the markers that this Kubernetes cluster's operator has written.
type installation struct {
	id      owner.ID
	cluster owner.Cluster
}

func (i installation) isElsewhere(marked owner.Cluster) bool {
	return marked != "" && i.cluster != "" && marked != i.cluster
}

// addUndeclared lists the buckets and keys without a resource. granted has the namespaces that the grants name.
func (g *garageCluster) addUndeclared(
	ctx context.Context, buckets map[string]adminapi.Bucket, keys []adminapi.Key, granted []string,
) {
	own := installation{id: owner.ID(g.Session.OwnerID(ctx, garagecontroller.Owner, g.key.Namespace).String())}
	own.cluster, _ = owner.ReadCluster(ctx, g.Session) // optional

	// A bucket's marker has only a digest of its namespace, which may have been deleted.
	namespaces := append(slices.AppendSeq(slices.Clone(granted), maps.Keys(g.rows)), g.Session.Namespace)
	var existing corev1.NamespaceList
	_ = g.List(ctx, &existing) // optional
	namespaces = append(namespaces, lists.Map(existing.Items, func(n corev1.Namespace) string { return n.Name })...)

	for _, key := range keys {
		found := describeKey(key, own)
		namespaces = append(namespaces, found.Namespace)
		if !g.known[key.ID] && found.Namespace != "" && catalog.Sees[v1beta1.GarageKey](ctx, g.Catalog, found.Namespace) {
			g.record(found)
			g.row(found.Namespace).Keys.Used++
		}
	}

	namespaces = lists.Unique(namespaces)
	for _, bucket := range buckets {
		if g.known[bucket.ID] {
			continue
		}
		found := describeBucket(bucket, own, namespaces)
		if marker.OfBucket(bucket).IsZero() || catalog.Sees[v1beta1.GarageBucket](ctx, g.Catalog, found.Namespace) {
			g.record(found)
			g.row(found.Namespace).add(bucket)
		}
	}
}

// record adds a bucket or key to the report, if the user has asked for its namespace.
func (g *garageCluster) record(found Undeclared) {
	g.known[found.ID] = true
	found.Cluster = g.key.String()
	if g.selects(found.Namespace, g.key.Namespace) {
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
