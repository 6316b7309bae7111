//go:build integration

package backup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// expectHangingHandles lists two of a tenant's handles before the shared cluster. They then hang, and further backups
// of them occupy all of the namespace's workers.
func (f *fixture) expectHangingHandles() {
	const workers, own = 8, "{clusterRef: {name: %s}, buckets: {include: [hostage]}}"
	var hangs atomic.Bool
	var occupied atomic.Int32
	proxy := httputil.NewSingleHostReverseProxy(must.Return(url.Parse(f.garage.Admin))(f))

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hangs.Load() && (r.URL.Path == "/v2/ListBuckets" || r.URL.Path == "/v2/GetKeyInfo") {
			occupied.Add(1)
			<-r.Context().Done()
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()

	tenant, cluster := f.tenant()
	destination := f.destination(tenant)
	f.In(tenant).CreateSecret("token", map[string]string{"admin-token": realgarage.Token})

	f.create(tenant, "GarageBucket", "hostage", "%s", cluster)
	f.await(tenant, "GarageBucket", "hostage", "True")

	for _, name := range []string{"a", "b"} {
		f.create(tenant, "GarageCluster", name, "connectTo: {adminApiEndpoint: %q, s3Endpoint: %q, "+
			"adminTokenSecretRef: {name: token}}", server.URL, f.garage.S3)
		f.await(tenant, "GarageCluster", name, "True")
	}
	f.create(tenant, schedule, "all", destination+", sources: {garage: ["+own+", "+own+", {%s}]}", "a", "b", cluster)
	work := f.heldTask(task.Backup, func() { f.create(tenant, backup, "all", "scheduleName: all") })
	readKey := func() error {
		_, err := f.admin.GetKey(f.Context(), work.Garage[2].S3.AccessKeyID)
		return err
	}
	user := f.In(tenant).WildcardUser()

	erase := client.RawPatch(types.MergePatchType, []byte(`{"status":null}`))
	f.Eventually(func() error {
		return user.Status().Patch(f.Context(), f.In(tenant).Object(backup, "all"), erase, client.DryRunAll)
	}).Should(gomega.MatchError(gomega.ContainSubstring("attest")))

	hangs.Store(true)
	created := []string{"all"}
	for i := range workers {
		name := fmt.Sprint("hanging", i)
		created = append(created, name)
		f.create(tenant, schedule, name, destination+", sources: {garage: ["+own+", "+own+"]}", "a", "b")
		f.create(tenant, backup, name, "scheduleName: %s", name)
	}

	f.Eventually(occupied.Load).Should(gomega.BeNumerically(">=", workers))
	f.Must(readKey())
	f.delete(f.home, "GarageReferenceGrant", tenant)
	f.Eventually(readKey).Should(gomega.MatchError(adminapi.ErrNoSuchKey))
	f.Expect(occupied.Load()).To(gomega.BeEquivalentTo(workers), "the revocation waited for a worker")

	hangs.Store(false)
	server.CloseClientConnections()
	f.await(tenant, backup, "all", v1alpha1.ReasonReferenceNotPermitted)

	for _, name := range created {
		f.delete(tenant, backup, name)
		f.delete(tenant, schedule, name)
	}
	f.delete(tenant, "GarageCluster", "a")
	f.delete(tenant, "GarageCluster", "b")
}
