package managed

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// ReadTenancies returns the ConfigMap in which package tenants records the tenants of a GarageCluster, and its entries
// by namespace. The ConfigMap has no resourceVersion if it does not exist.
func ReadTenancies(
	ctx context.Context, live client.Reader, cluster client.ObjectKey,
) (*corev1.ConfigMap, map[string]policy.Tenancy, error) {
	record := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: cluster.Name + "-tenant-history"},
	}
	if err := live.Get(ctx, client.ObjectKeyFromObject(record), record); client.IgnoreNotFound(err) != nil {
		return nil, nil, fmt.Errorf("reading ConfigMap %s: %w", record.Name, err)
	}

	entries := map[string]policy.Tenancy{}
	for tenant, text := range record.Data {
		var entry policy.Tenancy
		if json.Unmarshal([]byte(text), &entry) == nil {
			entries[tenant] = entry
		}
	}
	return record, entries, nil
}

// IsWithheld reports whether a bucket or key with the object's identity belongs to a former team, and no grant names
// its ID. at is when the bucket was last marked, or the key was created.
func (s *Session) IsWithheld(ctx context.Context, kind, id string, at time.Time) (bool, error) {
	if !s.IsTenant() {
		return false, nil
	}

	isFormer, err := s.isFromFormerTeam(ctx, at)
	if err != nil || !isFormer {
		return false, err
	}
	denied := s.AuthorizeUnmanaged(ctx, kind, id)
	return denied != nil, resource.IgnoreProblem(denied)
}

func (s *Session) isFromFormerTeam(ctx context.Context, at time.Time) (bool, error) {
	var namespace corev1.Namespace
	if err := s.Live.Get(ctx, client.ObjectKey{Name: s.object.GetNamespace()}, &namespace); err != nil {
		return false, err
	}
	if at.Unix() >= namespace.CreationTimestamp.Unix() {
		return false, nil
	}

	cluster := client.ObjectKey{Namespace: s.Target.Cluster.Namespace, Name: cmp.Or(s.Target.Path...)}
	_, entries, err := ReadTenancies(ctx, s.Live, cluster)
	if err != nil {
		return false, err
	}
	tenancy := entries[namespace.Name].Next(&namespace, true /* isAdmitted */)
	if tenancy.IsFormer(at) {
		return true, nil
	}

	// Without a record, only a grant that is as old as the data can have lasted through the deletion of its namespace.
	since := namespace.CreationTimestamp.Time
	if !tenancy.Covers(at) {
		since = at.Truncate(time.Second).Add(time.Second)
	}
	return s.isAdmittedAnew(ctx, cluster, &namespace, at, since)
}

// isAdmittedAnew recognizes a new team even if the operator did not see the former one leave: no grant is older than
// since. That is also true after a rebuild, but the cluster's namespace is then newer than the data too.
func (s *Session) isAdmittedAnew(
	ctx context.Context, cluster client.ObjectKey, namespace *corev1.Namespace, at, since time.Time,
) (bool, error) {
	var grants v1beta1.GarageReferenceGrantList
	if err := s.Client.List(ctx, &grants, client.InNamespace(cluster.Namespace)); err != nil {
		return false, err
	}

	isNew := func(grant v1beta1.GarageReferenceGrant) bool { return !grant.CreationTimestamp.Time.Before(since) }
	if !lists.All(policy.AdmittingGrants(grants.Items, cluster.Name, namespace.Name, namespace), isNew) {
		return false, nil
	}

	var provider corev1.Namespace
	err := s.Live.Get(ctx, client.ObjectKey{Name: cluster.Namespace}, &provider)
	return err == nil && !provider.CreationTimestamp.After(at), err
}
