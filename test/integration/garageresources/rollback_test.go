//go:build integration

package garageresources

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestRevokedAccessStaysRevokedAfterRollback(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 0)
			stop := f.startOperator(nil, nil)
			k := f.startCluster(nodes)
			saved := f.snapshotAndRevoke()
			stop() // nothing may depend on the operator's memory

			f.rollBack(k, fmt.Sprintf("garage-storage-%d-0", nodes-1))
			for name, credentials := range saved {
				f.Expect(credentials.list()).To(beForbidden(), name)
			}

			f.Must(f.s3("kept", "photos").list())
			f.Eventually(f.s3("rotated", "photos").list).Should(gomega.Succeed())
			f.Expect(f.admin.GetKey(t.Context(), f.key("narrowed").AccessKeyID)).
				To(gomega.HaveField("Permissions.CreateBucket", false))
			if nodes == 1 {
				f.awaitEvent("AccessRevokedAgain", saved["deleted"].AccessKey)
			}
		})
	}
}

// In the snapshot, no marker names a GarageKey that still exists.
func TestWithdrawnPermissionStaysWithdrawnWhoeverManagedTheKey(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const retain, creates = "deletionPolicy: Retain", "permissions: {createBucket: true}, "
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	k := f.startCluster(1)
	f.ready(bucketKind, "photos", "")
	allow := func(id string) {
		f.Expect(f.admin.AllowBucketKey(t.Context(), adminapi.PermissionChange{
			BucketID: f.observed("photos").ID, KeyID: id, Permissions: adminapi.Permissions{Read: true, Write: true},
		})).NotTo(gomega.BeZero())
	}
	adopted := "GK" + strings.Repeat("1", 24)
	moved := "GK" + strings.Repeat("2", 24)

	secret := strings.Repeat("3", 64)
	f.Expect(f.admin.ImportKey(t.Context(), adopted, secret, "old")).NotTo(gomega.BeZero())

	allow(adopted)
	f.ready(keyKind, "first", readWrite+creates+inlineKey, moved, secret)
	f.ready(keyKind, "retained", readWrite+creates+retain)
	f.ready(keyKind, "by-hand", readWrite)
	f.ready(keyKind, "by-hand", readOnly)

	allow(f.key("by-hand").AccessKeyID)
	f.Expect(f.admin.CreateMetadataSnapshot(t.Context())).NotTo(gomega.BeEmpty())

	f.ready(keyKind, "adopted", readWrite+inlineKey, adopted, secret)
	f.ready(keyKind, "adopted", readOnly+inlineKey, adopted, secret)
	f.deleteAndWait(keyKind, "first")
	f.ready(keyKind, "second", readOnly+inlineKey, moved, secret)
	f.ready(keyKind, "retained", readOnly+retain)
	saved := map[string]s3Client{}
	for _, name := range []string{"adopted", "second", "retained"} {
		saved[name] = f.s3(name, "photos")
	}
	f.deleteAndWait(keyKind, "retained")
	stop()
	f.rollBack(k, "garage-storage-0-0")
	for name, client := range saved {
		f.Expect(client.write()).To(beForbidden(), name)
		f.Expect(f.admin.GetKey(t.Context(), client.AccessKey)).To(gomega.HaveField("Permissions.CreateBucket", false), name)
	}
	f.Must(errors.Join(saved["adopted"].list(), saved["retained"].list(), f.s3("by-hand", "photos").write()))
}

// The test rolls one key back by hand, so no new Pod causes a check before its GarageKey changes it again.
func TestChangeOfARolledBackKeyRevokesFirst(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	f.ready(bucketKind, "photos", "")

	for name, change := range map[string]func(){
		"granted": func() { f.ready(bucketKind, "other", "keyPermissions: [{keyRef: {name: granted}, read: true}]") },
		"rotated": func() { f.ready(keyKind, "rotated", readOnly+`rotation: {revision: "2"}`) },
	} {
		f.ready(keyKind, name, readWrite+"permissions: {createBucket: true}")
		old, err := f.admin.GetKey(t.Context(), f.key(name).AccessKeyID)
		f.Must(err)
		f.ready(keyKind, name, readOnly)
		f.Expect(f.admin.AllowBucketKey(t.Context(), adminapi.PermissionChange{
			BucketID: old.Buckets[0].ID, KeyID: old.ID, Permissions: old.Buckets[0].Permissions,
		})).NotTo(gomega.BeZero())
		f.Expect(f.admin.UpdateKey(t.Context(), old.ID, adminapi.KeyUpdate{Name: old.Name, Allow: old.Permissions})).
			NotTo(gomega.BeZero())

		change()
		f.Eventually(f.s3(name, "photos").write).Should(beForbidden(), name)
		f.Eventually(f.admin.GetKey).WithArguments(t.Context(), f.key(name).AccessKeyID).
			Should(gomega.HaveField("Permissions.CreateBucket", false), name)
	}
}

// snapshotAndRevoke returns credentials that are valid in a snapshot, and were then withdrawn in different ways.
func (f *fixture) snapshotAndRevoke() map[string]s3Client {
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "kept", readOnly)

	saved := map[string]s3Client{}
	for name, spec := range map[string]string{
		"deleted": "", "rotated": "", "expired": "", "narrowed": "permissions: {createBucket: true}",
		"imported": fmt.Sprintf(inlineKey, "GK"+strings.Repeat("1", 24), strings.Repeat("2", 64)),
	} {
		f.ready(keyKind, name, readOnly+"%s", spec)
		saved[name] = f.s3(name, "photos")
		f.Eventually(saved[name].list).Should(gomega.Succeed())
	}

	unmarked, err := realgarage.NewBucket(f.Context(), f.server, "unmanaged")
	f.Must(err)
	saved["unmarked"] = s3Client{unmarked, f}
	f.Eventually(saved["unmarked"].list).Should(gomega.Succeed())
	f.Expect(f.admin.CreateMetadataSnapshot(f.Context())).NotTo(gomega.BeEmpty())

	f.ready(keyKind, "unmarked", inlineKey, unmarked.AccessKey, unmarked.SecretKey)
	f.deleteAndWait(keyKind, "unmarked")
	f.deleteAndWait(keyKind, "deleted")
	f.deleteAndWait(keyKind, "imported")
	f.ready(keyKind, "rotated", readOnly+`rotation: {revision: "2", overlap: 0s}`)
	f.ready(keyKind, "narrowed", "")

	f.apply(keyKind, "expired", readOnly+`expiresAt: "2020-01-01T00:00:00Z"`)
	f.await(keyKind, "expired", "KeyExpired")
	for _, credentials := range saved {
		f.Eventually(credentials.list).Should(beForbidden())
	}
	return saved
}

// rollBack restarts a Pod on its snapshot, starts an operator, and returns as soon as the Pod is in the S3 Service.
func (f *fixture) rollBack(k *kubelet.Kubelet, name string) {
	snapshots, _ := filepath.Glob(k.Dir(name, "/data/data/snapshots/*/db.lmdb"))
	f.Expect(snapshots).To(gomega.HaveLen(1))
	f.Must(os.Rename(snapshots[0], k.Dir(name, "/data/metadata/db.lmdb/data.mdb")))
	f.startOperator(nil, nil)
	f.replacePod(k, name)
}

func (f *fixture) replacePod(k *kubelet.Kubelet, name string) {
	before := env.Get(f, name, &corev1.Pod{})
	f.Must(f.Client.Delete(f.Context(), before))

	f.Eventually(func(g gomega.Gomega) {
		var pod corev1.Pod
		g.Expect(f.Client.Get(f.Context(), f.Key(name), &pod)).To(gomega.Succeed())
		g.Expect(pod.UID).NotTo(gomega.Equal(before.UID))
		g.Expect(pod.Labels).To(gomega.HaveKey(v1beta2.LabelS3Member))
	}).WithPolling(50 * time.Millisecond).Should(gomega.Succeed())

	f.useServer(&realgarage.Server{Admin: "http://" + k.Addr(name) + ":3903", S3: "http://" + k.Addr(name) + ":3900"})
}

// The key's marker still has a permission that was revoked, so each new Pod must read the key.
func TestSlowKeyDoesNotKeepAPodOutOfTheService(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	var slow atomic.Bool
	f := newFixture(t, 0)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		response, err := http.DefaultTransport.RoundTrip(request)
		if path := request.URL.Path; err == nil && slow.Load() && (path == "/v2/GetKeyInfo" || path == "/v2/UpdateKey") {
			<-request.Context().Done()
			return nil, errors.Join(request.Context().Err(), response.Body.Close())
		}
		return response, err
	}))

	k := f.startCluster(1)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	slow.Store(true)

	f.apply(keyKind, "app", readOnly)
	f.Eventually(func() bool { return f.key("app").ManagedGrants[0].Write }).Should(gomega.BeFalse())

	f.replacePod(k, "garage-storage-0-0")
	f.Expect(f.s3("app", "photos").list()).To(beForbidden())
	f.awaitEvent("AccessRevokedAgain", "the whole key")

	slow.Store(false)
	f.Eventually(f.s3("app", "photos").list).Should(gomega.Succeed())
}

func TestDeadGatewaysDoNotKeepAPodOutOfTheService(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	k := f.startCluster(1)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	f.apply(clusterKind, "garage", clusterSpec+", gateway: {replicas: 2}", 1, 1)

	gateways := []string{"garage-gateway-0-0", "garage-gateway-1-0"}
	for _, name := range gateways {
		f.Eventually(func() (map[string]string, error) {
			var pod corev1.Pod
			err := f.Client.Get(t.Context(), f.Key(name), &pod)
			return pod.Labels, err
		}).Should(gomega.HaveKey(v1beta2.LabelS3Member))
	}

	for _, name := range gateways {
		k.MarkUnschedulable(name)
		f.Must(f.Client.Delete(t.Context(), env.Get(f, name, &corev1.Pod{})))
		f.Eventually(k.Addr).WithArguments(name).Should(gomega.BeEmpty())
	}
	f.clock.offset.Store(int64(time.Minute))

	f.replacePod(k, "garage-storage-0-0")
	f.Expect(f.admin.ListKeys(t.Context())).Error().To(gomega.HaveOccurred())

	f.Must(f.s3("app", "photos").write())
}

func TestFailedCheckForRevokedKeysIsAWarning(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const pod = "garage-storage-0-0"
	var broken atomic.Bool
	f := newFixture(t, 0)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if broken.Load() && endpointOf(request) == "ListKeys" {
			return nil, errors.New("refused")
		}
		return http.DefaultTransport.RoundTrip(request)
	}))

	f.startCluster(1)
	f.ready(keyKind, "revoked", "")
	f.deleteAndWait(keyKind, "revoked")

	warnings := func() []string { return env.Get(f, "garage", &v1beta2.GarageCluster{}).Status.Warnings }
	labels := func() map[string]string { return env.Get(f, pod, &corev1.Pod{}).Labels }
	haveWarning := gomega.ContainElement(gomega.ContainSubstring("for revoked access, which keeps a new Pod out"))
	broken.Store(true)
	f.Must(f.Client.Delete(t.Context(), env.Get(f, pod, &corev1.Pod{})))
	f.Eventually(warnings).Should(haveWarning)
	f.Expect(labels()).NotTo(gomega.HaveKey(v1beta2.LabelS3Member))

	broken.Store(false)
	f.Eventually(warnings).ShouldNot(haveWarning)
	f.Eventually(labels).Should(gomega.HaveKey(v1beta2.LabelS3Member))
}
