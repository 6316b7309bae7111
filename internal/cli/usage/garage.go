package usage

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	bucketsPerPage = 100
	// parallelReads is the number of idle connections that an HTTP transport keeps. Each new one costs a Kubernetes
	// request.
	parallelReads = 2
)

// GarageUse is what one namespace has in one Garage cluster. It includes the namespace's undeclared buckets and keys.
type GarageUse struct {
	Namespace string `json:"namespace"`
	Cluster   string `json:"cluster"`
	Buckets   Amount `json:"buckets"`
	Keys      Amount `json:"keys"`
	// Objects and Bytes have a limit if the grants limit both the number of buckets and each bucket.
	Objects Amount `json:"objects"`
	// Bytes is the size of one replica of the objects.
	Bytes Amount `json:"bytes"`
	// UploadBytes is the size of the unfinished multipart uploads, which no quota counts.
	UploadBytes int64 `json:"uploadBytes,omitempty"`
	// MaxBucketBytes and MaxBucketObjects are the grants' limits of each bucket.
	MaxBucketBytes   *int64   `json:"maxBucketBytes,omitempty"`
	MaxBucketObjects *int64   `json:"maxBucketObjects,omitempty"`
	Grants           []string `json:"grants,omitempty"`
	Source
}

// A garageCluster is a GarageCluster at the end of any connectTo.clusterRef, with the resources that lead to it.
type garageCluster struct {
	reader
	key client.ObjectKey
	// isListed is true if the list of GarageClusters has one that leads to it.
	isListed bool
	// names has the GarageClusters that lead to it. It is empty if the user may not read them.
	names   []string
	buckets []*v1beta1.GarageBucket
	keys    []*v1beta1.GarageKey
	rows    map[string]*GarageUse
	// known has the IDs of the buckets and keys that a resource declares or that are already counted. Two GarageClusters
	// can lead to the same servers.
	known map[string]bool
}

func (r reader) readGarage(ctx context.Context) {
	clusters := map[string]*garageCluster{}
	known := map[string]bool{}
	clusterOf := func(namespace string, ref v1beta1.ObjectReference) *garageCluster {
		key := client.ObjectKey{Namespace: cmp.Or(ref.Namespace, namespace), Name: ref.Name}
		target, _ := connect.Find(ctx, r, key) // query reports the error
		if target.Cluster != nil {
			key.Name = target.Cluster.Name
		}
		g := cmp.Or(clusters[key.String()], &garageCluster{reader: r, key: key, rows: map[string]*GarageUse{}, known: known})
		g.names = lists.Unique(append(g.names, target.Path...))
		clusters[key.String()] = g
		return g
	}

	for _, cluster := range catalog.All[v1beta2.GarageCluster](ctx, r.Catalog) {
		clusterOf(cluster.Namespace, v1beta1.ObjectReference{Name: cluster.Name}).isListed = true
	}
	for _, bucket := range catalog.All[v1beta1.GarageBucket](ctx, r.Catalog) {
		g := clusterOf(bucket.Namespace, bucket.Spec.ClusterRef)
		g.buckets = append(g.buckets, bucket)
		known[bucket.Status.BucketID] = true
	}
	for _, key := range catalog.All[v1beta1.GarageKey](ctx, r.Catalog) {
		g := clusterOf(key.Namespace, key.Spec.ClusterRef)
		g.keys = append(g.keys, key)
		known[key.Status.AccessKeyID] = true
		known[ptr.Deref(key.Status.PreviousKey, v1beta1.PreviousKey{}).AccessKeyID] = true
	}

	for _, name := range slices.Sorted(maps.Keys(clusters)) {
		if g := clusters[name]; g.mayHaveData() {
			g.read(ctx)
		}
	}
	slices.SortStableFunc(r.report.Garage, func(a, b GarageUse) int { return cmp.Compare(a.Namespace, b.Namespace) })
}

// mayHaveData is false if no GarageCluster was found and no resource has reached it, as with a mistyped clusterRef.
func (g *garageCluster) mayHaveData() bool {
	return g.isListed ||
		slices.ContainsFunc(g.buckets, func(bucket *v1beta1.GarageBucket) bool { return bucket.Status.BucketID != "" }) ||
		slices.ContainsFunc(g.keys, func(key *v1beta1.GarageKey) bool { return key.Status.AccessKeyID != "" })
}

func (g *garageCluster) row(namespace string) *GarageUse {
	if g.rows[namespace] == nil {
		g.rows[namespace] = &GarageUse{Namespace: namespace, Cluster: g.key.String()}
	}
	return g.rows[namespace]
}

func (u *GarageUse) add(bucket adminapi.Bucket) {
	u.Buckets.Used++
	u.Objects.Used += bucket.Objects
	u.Bytes.Used += bucket.Bytes
	u.UploadBytes += bucket.UploadBytes
}

func (g *garageCluster) read(ctx context.Context) {
	buckets, keys, err := g.query(ctx)
	for _, resource := range g.buckets {
		if bucket, exists := buckets[resource.Status.BucketID]; exists {
			g.row(resource.Namespace).add(bucket)
		} else if err != nil && resource.Status.BucketID != "" {
			last := ptr.Deref(resource.Status.QuotaUsage, v1beta1.QuotaUsage{})
			g.row(resource.Namespace).include(last.ObservedTime)
			g.row(resource.Namespace).add(adminapi.Bucket{
				Objects: ptr.Deref(last.ObjectCount, 0), Bytes: ptr.Deref(last.SizeBytes, 0),
				UploadBytes: resource.Status.IncompleteUploadBytes,
			})
		}
	}
	for _, key := range g.keys {
		if key.Status.AccessKeyID != "" {
			g.row(key.Namespace).Keys.Used++
		}
	}

	var grants v1beta1.GarageReferenceGrantList
	_ = g.List(ctx, &grants, client.InNamespace(g.key.Namespace)) // the catalog keeps the error
	granted := lists.FlatMap(grants.Items, func(grant v1beta1.GarageReferenceGrant) []string {
		return lists.Map(grant.Spec.From, func(from v1beta1.GrantFrom) string { return from.Namespace })
	})
	if err == nil {
		g.addUndeclared(ctx, buckets, keys, granted)
	}

	isUsed := g.selects(g.key.Namespace) || g.rows[g.Session.Namespace] != nil
	for _, namespace := range lists.Unique(slices.AppendSeq(granted, maps.Keys(g.rows))) {
		row := g.row(namespace)
		row.FromStatus = err != nil
		g.addLimits(ctx, row, grants.Items)
		hasAnything := row.Buckets.Used+row.Keys.Used > 0 || len(row.Grants) > 0
		if namespace != "" && hasAnything && g.selects(namespace, g.key.Namespace) {
			g.report.Garage = append(g.report.Garage, *row)
			isUsed = true
		}
	}
	if err != nil {
		g.fail("GarageCluster "+g.key.String(), err, isUsed)
	}
}

// query returns the cluster's buckets by ID, and its keys.
func (g *garageCluster) query(ctx context.Context) (map[string]adminapi.Bucket, []adminapi.Key, error) {
	api, err := g.Session.GarageAdmin(ctx, g.key)
	if err != nil {
		return nil, nil, err
	}
	keys, err := api.ListKeys(ctx)
	if err != nil {
		return nil, nil, err
	}
	buckets, err := listBuckets(ctx, api.Client)
	return buckets, keys, err
}

// listBuckets returns every bucket with its counters. Garage before 2.5 needs a request for each.
func listBuckets(ctx context.Context, api *adminapi.Client) (map[string]adminapi.Bucket, error) {
	listed, err := api.ListBuckets(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(listed, func(a, b adminapi.Bucket) int { return cmp.Compare(a.ID, b.ID) })

	paged := map[string]adminapi.Bucket{}
	for chunk := range slices.Chunk(listed, bucketsPerPage) {
		page, err := api.ListBucketsInfo(ctx, chunk[0].ID, bucketsPerPage)
		if err != nil {
			break
		}
		for _, bucket := range page {
			paged[bucket.ID] = bucket
		}
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	details := make([]adminapi.Bucket, len(listed))
	for i, bucket := range listed {
		group.Go(func() (err error) {
			details[i] = paged[bucket.ID]
			if details[i].ID == "" {
				details[i], err = api.GetBucket(ctx, bucket.ID)
			}
			details[i].Markers = bucket.Markers
			if errors.Is(err, adminapi.ErrNoSuchBucket) { // it was deleted in the meantime
				return nil
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	buckets := map[string]adminapi.Bucket{}
	for _, bucket := range details {
		buckets[bucket.ID] = bucket
	}
	delete(buckets, "")
	return buckets, nil
}

// addLimits applies the grants that let the row's namespace use the cluster, as the operator does.
func (g *garageCluster) addLimits(ctx context.Context, row *GarageUse, grants []v1beta1.GarageReferenceGrant) {
	if row.Namespace == g.key.Namespace {
		return
	}

	namespaceLabels := func() (labels.Set, error) {
		var namespace corev1.Namespace
		err := g.Get(ctx, client.ObjectKey{Name: row.Namespace}, &namespace)
		return namespace.Labels, err
	}
	var limits policy.Limits
	for _, grant := range grants {
		for _, name := range g.names {
			for _, kind := range []string{v1beta1.KindGarageBucket, v1beta1.KindGarageKey} {
				applies, _ := policy.Allows(&grant, policy.Reference{
					FromKind: kind, FromNamespace: row.Namespace,
					ToKind: v1beta2.KindGarageCluster, ToNamespace: g.key.Namespace, ToName: name,
				}, namespaceLabels) // a selector matches no namespace that is gone
				if applies {
					limits = limits.With(grant.Spec.Limits)
					row.Grants = lists.Unique(append(row.Grants, grant.Name))
				}
			}
		}
	}

	if !catalog.Sees[v1beta1.GarageReferenceGrant](ctx, g.Catalog, g.key.Namespace) {
		limits = g.recordedLimits(row.Namespace)
	}

	row.Keys.Limit = limits.Keys
	if len(row.Grants) > 0 {
		row.Keys.Limit = cmp.Or(limits.Keys, new(int64(policy.DefaultMaxKeys)))
	}
	row.Buckets.Limit = limits.Buckets
	row.MaxBucketBytes = limits.Quotas.MaxSize
	row.MaxBucketObjects = limits.Quotas.MaxObjects
	row.Bytes.Limit = product(limits.Buckets, limits.Quotas.MaxSize)
	row.Objects.Limit = product(limits.Buckets, limits.Quotas.MaxObjects)
}

// recordedLimits returns the limits in the status of a namespace's buckets, for a team that may not read its grants.
func (g *garageCluster) recordedLimits(namespace string) (limits policy.Limits) {
	for _, bucket := range g.buckets {
		if recorded := bucket.Status.GrantLimits; recorded != nil && bucket.Namespace == namespace {
			limits = limits.With(*recorded)
		}
	}
	return limits
}

// product returns nil if a factor is nil or the result is too large.
func product(a, b *int64) *int64 {
	if a == nil || b == nil || float64(*a)*float64(*b) >= math.MaxInt64 {
		return nil
	}
	return new(*a * *b)
}
