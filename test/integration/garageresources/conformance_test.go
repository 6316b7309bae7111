//go:build integration

package garageresources

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// These tests follow scenarios of garage-operator. The index of all scenarios is in test/conformance.

func TestClusterWideKeyIsNarrowed(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	f := startHandle(t, 0)
	f.ready(bucketKind, "photos", "")

	f.ready(keyKind, "all", "allBuckets: {read: true, write: true, owner: true}")
	f.AwaitStatus(keyKind, "all", "phase: Ready, buckets: [{globalAlias: photos, read: true, write: true, owner: true}]")
	all := f.s3("all", "photos")
	f.Must(all.write())
	f.Expect(all.Get(t.Context(), f.server, "object")).To(gomega.BeEquivalentTo("content"))
	written := env.Get(f, "all", &corev1.Secret{}).ResourceVersion

	f.ready(keyKind, "all", "allBuckets: {read: true}")
	f.AwaitStatus(keyKind, "all", "buckets: [{read: true, write: null, owner: null}]")
	f.Must(all.list())
	f.Expect(all.write()).To(beForbidden())

	f.ready(keyKind, "all", "")
	f.AwaitStatus(keyKind, "all", "buckets: []")
	f.Expect(all.list()).To(beForbidden())
	f.Expect(env.Get(f, "all", &corev1.Secret{}).ResourceVersion).To(gomega.Equal(written))
}

func TestGrantReportsItsUse(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	f := startHandle(t, 1)
	tenant := f.tenant(1)
	f.apply(grantKind, "keys", "from: [{kind: GarageKey, namespace: %s}]"+toEverything, tenant.Namespace)

	tenant.ready(keyKind, "app", "")
	f.AwaitStatus(grantKind, "keys", "conditions: [{type: InUse, status: 'True'}]",
		"inUseBy: [{kind: GarageKey, name: app, namespace: "+tenant.Namespace+"}]")

	tenant.deleteAndWait(keyKind, "app")
	f.AwaitStatus(grantKind, "keys", "conditions: [{type: InUse, status: 'False'}], inUseBy: []")
}

func TestHandleInfersTheEndpointAndLeavesTheData(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	f := startHandle(t, 0)
	f.apply(clusterKind, "garage", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}", f.server.Admin)

	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	f.AwaitStatus(bucketKind, "photos", "phase: Ready, bucketId: '"+f.observed("photos").ID+"'")
	f.Expect(f.secret("app")).To(gomega.HaveKeyWithValue("endpoint", f.server.S3))
	app := f.s3("app", "photos")
	f.Must(app.write())

	f.deleteAndWait(clusterKind, "garage")
	f.await(bucketKind, "photos", v1beta1.ReasonClusterNotReady)
	f.Expect(app.Get(t.Context(), f.server, "object")).To(gomega.BeEquivalentTo("content"))
}
