package policy

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// A Tenancy is what the operator remembers about a namespace that has used a GarageCluster through a grant.
type Tenancy struct {
	// Withdrawn is true while no grant admits the namespace. UID is then that of the namespace, if it still existed.
	Withdrawn bool      `json:"withdrawn,omitempty"`
	UID       types.UID `json:"uid,omitempty"`
	// Since is when the present team began, in Unix seconds. What is older belongs to a former team.
	Since int64 `json:"since,omitempty"`
	// First is when the first namespace that the operator saw was created, in Unix seconds. The record says nothing about
	// what is older.
	First int64 `json:"first,omitempty"`
}

// Next returns the tenancy after an observation. namespace is nil if it does not exist.
func (t Tenancy) Next(namespace *corev1.Namespace, isAdmitted bool) Tenancy {
	if namespace == nil { // a new grant does not bring back a team whose namespace is gone
		t.Withdrawn = t.Withdrawn || !isAdmitted
		return t
	}

	next := Tenancy{Since: t.Since, First: cmp.Or(t.First, namespace.CreationTimestamp.Unix())}
	if t.Withdrawn && t.UID != namespace.UID {
		next.Since = namespace.CreationTimestamp.Unix()
	}
	if !isAdmitted {
		next.Withdrawn = true
		next.UID = namespace.UID
	}
	return next
}

// IsFormer reports whether what was created or last marked at the given time belongs to a former team.
func (t Tenancy) IsFormer(at time.Time) bool { return at.Unix() < t.Since }

// Covers reports whether the operator saw the namespace to which something from the given time belongs.
func (t Tenancy) Covers(at time.Time) bool { return at.Unix() >= t.First }

// AdmittingGrants returns the grants that let a namespace's buckets or keys use a GarageCluster in the grants'
// namespace. If the tenant's namespace is nil, its labels are unknown, and every selector counts as a match.
func AdmittingGrants(
	grants []v1beta1.GarageReferenceGrant, cluster, tenant string, namespace *corev1.Namespace,
) (admitting []v1beta1.GarageReferenceGrant) {
	for _, grant := range grants {
		admits := func(kind string) bool {
			ref := Reference{
				FromKind: kind, FromNamespace: tenant,
				ToKind: v1beta2.KindGarageCluster, ToNamespace: grant.Namespace, ToName: cluster,
			}
			isUnknown := false
			isAllowed, _ := Allows(&grant, ref, func() (labels.Set, error) { // returns only this function's error
				if namespace == nil {
					isUnknown = true
					return nil, nil
				}
				return namespace.Labels, nil
			})
			return isAllowed || isUnknown
		}
		if slices.ContainsFunc([]string{v1beta1.KindGarageBucket, v1beta1.KindGarageKey}, admits) {
			admitting = append(admitting, grant)
		}
	}
	return admitting
}
