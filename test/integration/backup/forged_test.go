//go:build integration

package backup

import (
	"fmt"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// expectForgedBucketID uses a GarageBucket without a grant, whose status the operator does not correct.
func (f *fixture) expectForgedBucketID() {
	tenant, cluster := f.tenant()
	f.create(tenant, "GarageBucket", "victim", "%s", cluster)
	f.await(tenant, "GarageBucket", "victim", "True")

	var bucket garagev1beta1.GarageBucket
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Namespace: tenant, Name: "victim"}, &bucket))
	forger := f.Env.Namespace(f.TB)
	f.create(f.home, "GarageReferenceGrant", forger,
		"from: [{kind: GarageKey, namespace: %s}], to: [{kind: GarageCluster}, {kind: GarageBucket}]", forger)
	f.create(forger, "GarageBucket", "victim", "%s", cluster)
	bucket.Namespace = forger
	f.Must(f.Client.Status().Patch(f.Context(), &bucket,
		client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"status":{"bucketId":%q}}`, bucket.Status.BucketID))))
	f.create(forger, schedule, "forged", f.destination(forger)+", sources: {garage: [{%s}]}", cluster)

	f.create(forger, backup, "forged", "scheduleName: forged")
	f.await(forger, backup, "forged", v1alpha1.ReasonSourceNotReady)
}

func (f *fixture) expectBucketOfOtherCluster() {
	marked := marker.NewBucket(owner.Identity{Name: "staging"}, "11111111", "staging", nil)
	marked.Cluster = "22222222"
	alias := adminapi.Alias{KeyID: adminapi.MarkerKeyID(0), Local: marked.String()}
	other := must.Return(f.admin.CreateBucket(f.Context(), "staging", alias))(f)

	f.create(f.home, backup, "beside", "scheduleName: nightly")
	f.Eventually(func() string { return fmt.Sprint(f.backup(f.home, "beside")) }).
		Should(gomega.And(gomega.ContainSubstring("photos"), gomega.ContainSubstring("cluster 22222222 owns it")))

	f.delete(f.home, backup, "beside")
	f.Must(f.admin.DeleteBucket(f.Context(), other.ID))
}

func (f *fixture) expectRestoreLimits() {
	tenant, cluster := f.tenant()
	f.create(tenant, "GarageBucket", "bounded", "%s", cluster)
	f.await(tenant, "GarageBucket", "bounded", "True")

	f.create(tenant, schedule, "own", f.destination(tenant)+", sources: {garage: [{%s}]}", cluster)
	f.create(tenant, backup, "own", "scheduleName: own")
	f.await(tenant, backup, "own", v1alpha1.ReasonCompleted)

	id := must.Return(f.admin.GetBucketByAlias(f.Context(), "bounded"))(f).ID
	f.patch(tenant, "GarageBucket", "bounded", `{"spec":{"bucketId":%q}}`, id) // the operator does not replace it
	f.In(tenant).Await("GarageBucket", "bounded", "Ready", garagev1beta1.ReasonSynced)

	f.Must(f.admin.DeleteBucket(f.Context(), id))
	f.patch(f.home, "GarageReferenceGrant", tenant, `{"spec":{"limits":{"maxBuckets":0,"bucketQuotas":{"maxObjects":3}}}}`)
	f.create(tenant, restore, "own", "scheduleName: own")
	f.await(tenant, restore, "own", garagev1beta1.ReasonGrantLimitExceeded)

	f.patch(f.home, "GarageReferenceGrant", tenant, `{"spec":{"limits":{"maxBuckets":1}}}`)
	f.await(tenant, restore, "own", v1alpha1.ReasonCompleted)
	f.Expect(must.Return(f.admin.GetBucketByAlias(f.Context(), "bounded"))(f).Quotas.MaxObjects).
		To(gomega.Equal(new(int64(3))))
}
