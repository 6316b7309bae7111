package garageoperator

import (
	"cmp"
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

// maxGrantTargets is the length limit of a grant's spec.to.
const maxGrantTargets = 256

// tenantGrants returns the grants with which tenants keep their buckets and keys. Those have no markers yet, and the
// operator does not accept a tenant's status as proof.
func (s *Source) tenantGrants() (grants []*v1beta1.GarageReferenceGrant) {
	type group struct{ owner, tenant, kind string }
	targets := map[group][]v1beta1.GrantTo{}
	for _, saved := range s.objects.of(v1beta1.KindGarageBucket, v1beta1.KindGarageKey) {
		g := group{
			owner:  text(saved, "spec", "clusterRef", "namespace"),
			tenant: saved.GetNamespace(),
			kind:   saved.GetKind(),
		}
		id := cmp.Or(text(saved, "status", "bucketId"), text(saved, "status", "accessKeyId"))
		if id != "" && g.owner != "" && g.owner != g.tenant {
			targets[g] = append(targets[g], v1beta1.GrantTo{Kind: g.kind, Name: id})
		}
	}

	for g, all := range targets {
		for to := range slices.Chunk(all, maxGrantTargets) {
			grants = append(grants, &v1beta1.GarageReferenceGrant{
				ObjectMeta: metav1.ObjectMeta{Namespace: g.owner, Name: "takeover-" + g.tenant + "-" + digest.Of(to)[:8]},
				Spec: v1beta1.GarageReferenceGrantSpec{
					From: []v1beta1.GrantFrom{{Kind: g.kind, Namespace: g.tenant}},
					To:   to,
				},
			})
		}
	}
	return grants
}

// createGrants tries to create every grant, and returns the first error.
func createGrants(ctx context.Context, api client.Writer, grants []*v1beta1.GarageReferenceGrant) error {
	var err error
	for _, grant := range grants {
		createErr := api.Create(ctx, grant, takeover.FieldOwner)
		err = cmp.Or(err, client.IgnoreAlreadyExists(createErr))
	}
	return err
}

// checkKeyNames blocks on a name that imitates a marker. garage-operator stores spec.name unchanged, so the key would
// seem to belong to another GarageKey.
func (s *Source) checkKeyNames(plan *takeover.Plan) {
	for _, key := range s.objects.of(v1beta1.KindGarageKey) {
		if _, marked := marker.SplitKey(text(key, "spec", "name")); !marked.IsZero() {
			plan.Block("spec.name of %s ends like an ownership marker. Remove the part in brackets", describe(key))
		}
	}
}

// checkBucketScopes blocks on a bucket that garage-operator has taken from a tenant, because tenantGrants would give it
// back. It also names the tenants' keys, which lose the permissions that no grant allows.
func (s *Source) checkBucketScopes(plan *takeover.Plan) {
	for _, bucket := range s.objects.of(v1beta1.KindGarageBucket) {
		isDenied := slices.ContainsFunc(kube.StatusOf(*bucket).Conditions, func(c metav1.Condition) bool {
			return c.Reason == "BucketScopeDenied"
		})
		if isDenied {
			plan.Block("%s reports BucketScopeDenied, and would get its bucket back. Delete it with deletionPolicy Retain, "+
				"or let it adopt the bucket with a separate, temporary grant from GarageBucket that has bucketScope Cluster. "+
				"Until you delete that grant, the tenant can adopt any bucket without a GarageBucket", describe(bucket))
		}
	}

	for _, saved := range s.objects.of(v1beta1.KindGarageKey) {
		spec := kube.Typed[v1beta1.GarageKey](saved).Spec
		isTenant := spec.ClusterRef.Namespace != "" && spec.ClusterRef.Namespace != saved.GetNamespace()
		if isTenant {
			plan.Note("%s will lose any permissions on buckets that no grant shares with it, including those given by "+
				"hand. To keep them, first upgrade to garage-operator 0.9.1 and set bucketScope: Cluster in its grant. If "+
				"you set that after the takeover, only those in its spec return", describe(saved))
		}
	}
}
