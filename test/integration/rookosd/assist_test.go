//go:build integration

package rookosd

import (
	"net/http"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/controller"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/support/cephfake"
)

// useRookMaster switches to a Rook with its own flow. The tests perform Rook's steps themselves.
func (f *fixture) useRookMaster() {
	for _, id := range []int{0, 2} { // a test may recreate one of the Deployments
		f.Patch(f.deployment(id), `{"metadata":{"labels":{"rook-version":"v1.20.0-alpha.0.803.gd0c3b9ce6"}}}`)
	}
	f.commands = nil
}

func (f *fixture) rookAccepts(id int) {
	f.Patch(f.deployment(id), `{"metadata":{"labels":{"ceph.rook.io/do-not-reconcile":"true"},`+
		`"annotations":{"osd.rook.io/replace-in-progress":"true"}}}`)
}

// rookProvisions checks that the swap triggers exactly one reconcile, and then creates the OSD as Rook 1.21.5 would.
func (f *fixture) rookProvisions(id int) {
	f.Helper()
	deleted := 0
	f.restart(func(next http.RoundTripper) http.RoundTripper {
		return f.requests.Through(roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, "/osd-replace-trigger") {
				deleted++
			}
			return next.RoundTrip(r)
		}))
	})

	f.swap(id, "sdnew")
	f.Expect(f.untilEvent(id, "Provisioning")).To(gomega.ContainSubstring("serial S-sdnew"))
	f.expectNoChange()
	f.Expect(deleted).To(gomega.Equal(1))
	f.Expect(f.isFenced()).To(gomega.BeFalse())

	f.rookPrepares(id)
	f.until("Rook starts the new OSD", func() bool { return f.rookCreatesDeployment(id, refusesOtherUUID) })
	f.Expect(f.untilEvent(id, "Completed")).To(gomega.ContainSubstring("up and in on /dev/sdnew"))
	f.expectRunning(id, "by-rook")
	f.expectOnlyQueries()
	f.expectIdle()
}

// rookPrepares does what Rook's prepare Job does with the blank disk in the OSD's bay.
func (f *fixture) rookPrepares(id int) {
	f.ceph.OSDs[id].Slot = ceph.Slot{Exists: true, New: true, UUID: "by-rook"}
	f.inventory.Disks[id].Blank = false
	f.inventory.Disks[id].OSDs = []string{"by-rook"}
}

// A uuidCheck is how Rook treats a prepared OSD whose ID still has the Deployment of the destroyed OSD.
type uuidCheck int

const (
	// refusesOtherUUID is Rook 1.21.3 to 1.21.5. README.md has the details.
	refusesOtherUUID uuidCheck = iota
	// replacesDeployment is Rook 1.21.2, and presumably a corrected release.
	replacesDeployment
)

// rookCreatesDeployment is the end of one of Rook's reconciles. It reports whether the prepared OSD has its Deployment.
func (f *fixture) rookCreatesDeployment(id int, check uuidCheck) bool {
	if old := f.osd(id); old.Exists {
		if check == refusesOtherUUID || !old.ReadyForSwap {
			return old.UUID == f.ceph.OSDs[id].UUID
		}
		f.Must(f.Client.Delete(f.Context(), f.deployment(id)))
	}

	f.createDeployment(id, f.inventory.Disks[id].Path(), "raw")
	return true
}

// startRookJob creates a prepare Job of Rook on the node, and returns a function that ends it.
func (f *fixture) startRookJob(name string) (end func()) {
	job := &batchv1.Job{ObjectMeta: f.named(name)}
	job.Labels = map[string]string{"app": "rook-ceph-osd-prepare"}
	job.Spec.Template.Spec = f.deployment(1).Spec.Template.Spec
	job.Spec.Template.Spec.RestartPolicy = corev1.RestartPolicyOnFailure
	f.Must(f.Client.Create(f.Context(), job))
	return func() { f.Patch(job, `{"metadata":{"labels":{"app":"gone"}}}`) }
}

// rookDestroys takes osd.1 through Rook's own flow, up to the swap.
func (f *fixture) rookDestroys() {
	f.Helper()
	f.useRookMaster()
	f.request(1)
	f.rookAccepts(1)
	f.untilEvent(1, "Started")

	f.ceph.OSDs[1] = cephfake.OSD{Slot: ceph.Slot{Exists: true, Destroyed: true}}
	f.Patch(f.deployment(1), `{"spec":{"replicas":0}}`)
	f.annotate(1, rookapi.AnnotationReadyForSwap, `"true"`)
	f.untilEvent(1, "ReadyForSwap")
}

func TestOldDeploymentStaysWhileRookCanReplaceItItself(t *testing.T) {
	f := newFixture(t)
	f.rookDestroys()

	f.swap(1, "sdnew")
	endJob := f.startRookJob("prepare")
	f.rookPrepares(1)
	f.untilEvent(1, "Provisioning")
	f.expectNoChange()
	f.Expect(f.osd(1).Exists).To(gomega.BeTrue())

	endJob()
	f.rookCreatesDeployment(1, replacesDeployment)
	created := f.deployment(1).UID
	f.untilEvent(1, "Completed")
	f.expectIdle()
	f.expectRunning(1, "by-rook")
	f.Expect(f.deployment(1).UID).To(gomega.Equal(created))
}

func TestOldDeploymentIsDeletedAfterACrashAtEachWrite(t *testing.T) {
	f := newFixture(t)
	f.rookDestroys()
	injector := f.crashAtEachWrite(1)

	f.swap(1, "sdnew")
	f.rookPrepares(1)
	f.until("Rook starts the new OSD", func() bool { return f.rookCreatesDeployment(1, refusesOtherUUID) })
	f.expectIdle()
	f.expectRunning(1, "by-rook")
	f.expectCrashes(injector, 3)
}

// Rook announces the swap of such an OSD, but neither stops it nor closes its mappings.
func TestOSDThatWasDestroyedByHandIsStoppedAndReleasedForRook(t *testing.T) {
	f := newFixture(t)
	f.useRookMaster()
	f.destroyByHand(encryptedOSD)
	f.request(encryptedOSD)

	requested := f.deployment(encryptedOSD)
	f.untilEvent(encryptedOSD, "WaitingForRook")
	f.Expect(f.deployment(encryptedOSD)).To(gomega.Equal(requested), "a write could make Rook drop the request")

	f.rookAccepts(encryptedOSD)
	f.annotate(encryptedOSD, rookapi.AnnotationReadyForSwap, `"true"`)
	f.untilEvent(encryptedOSD, "ReadyForSwap")
	f.Expect(f.osd(encryptedOSD).Replicas).To(gomega.BeZero())
	f.Expect(f.commands).To(gomega.ContainElements(gomega.ContainSubstring(`"db":"db"`), "auth rm osd.2"))

	f.commands = nil
	f.rookProvisions(encryptedOSD)
}

type roundTripper func(*http.Request) (*http.Response, error)

func (rt roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return rt(r) }

func (f *fixture) expectOnlyQueries() {
	f.Helper()
	f.Expect(f.commands).To(gomega.HaveEach(gomega.MatchRegexp(`^scan$|--format json$`)))
	f.Expect(f.prepared).To(gomega.BeEmpty())
}

// Neither tolerations nor other OSDs on PVCs matter to Rook's own flow.
func TestAssistsRooksOwnFlow(t *testing.T) {
	f := newFixture(t)
	f.useRookMaster()
	f.Patch(f.cluster, `{"spec":{"placement":{"all":{"tolerations":[{"operator":"Exists"}]}}}}`)
	f.Patch(f.cluster, `{"spec":{"storage":{"storageClassDeviceSets":[{"name":"a","count":1}]}}}`)
	f.request(1)

	requested := f.deployment(1)
	f.Expect(f.untilEvent(1, "WaitingForRook")).To(gomega.ContainSubstring("serial S-sd1"))
	f.expectNoChange()
	f.Expect(f.deployment(1)).To(gomega.Equal(requested), "a write could make Rook drop the request")

	f.rookAccepts(1)
	f.untilEvent(1, "Started")

	f.ceph.OSDs[1].In = false
	f.untilEvent(1, "Stopping")
	f.expectNoChange()
	f.Expect(f.osd(1).Replicas).To(gomega.BeEquivalentTo(1))

	f.Patch(f.deployment(1), `{"spec":{"replicas":0}}`)
	f.expectNoChange()

	f.ceph.OSDs[1].Slot = ceph.Slot{Exists: true, Destroyed: true}
	f.untilEvent(1, "Destroyed")

	f.annotate(1, rookapi.AnnotationReadyForSwap, `"true"`)
	f.Expect(f.untilEvent(1, "ReadyForSwap")).To(gomega.ContainSubstring("Replace /dev/sd1"))

	f.rookProvisions(1)
}

func TestAssistReportsNoRoomAndCleansUpAfterACancellation(t *testing.T) {
	f := newFixture(t)
	f.useRookMaster()
	f.ceph.ThreeReplicas = true
	f.request(1)

	requested := f.deployment(1)
	f.untilEvent(1, "NoRoom")
	f.Expect(f.deployment(1)).To(gomega.Equal(requested))

	f.rookAccepts(1)
	f.expectNoChange()
	f.Expect(f.deployment(1).Annotations[rookapi.AnnotationStatus]).To(gomega.HavePrefix("NoRoom"))

	f.cancel(1)
	f.untilEvent(1, "WaitingForRook")

	f.Patch(f.deployment(1), `{"metadata":{"labels":{"ceph.rook.io/do-not-reconcile":null},`+
		`"annotations":{"osd.rook.io/replace-in-progress":null}}}`)
	f.untilEvent(1, "Cancelled")
	f.expectOnlyQueries()
	f.expectIdle()
	f.expectRunning(1, "old-uuid-1")
}

func TestRequestThatRookMayHandleIsNeverOverwritten(t *testing.T) {
	for reason, arrange := range map[string]func(*fixture){
		"Rejected":   func(f *fixture) { f.annotate(1, rookapi.AnnotationReplace, `"yes"`) },
		"LeftToRook": func(f *fixture) { f.ceph.OSDs[1].Metadata = map[string]any{"bluefs_dedicated_wal": "1"} },
		"Blocked": func(f *fixture) {
			for id := range f.ceph.OSDs {
				f.Patch(f.deployment(id), `{"metadata":{"labels":{"rook-version":"custom"}}}`)
			}
		},
	} {
		t.Run(reason, func(t *testing.T) {
			f := newFixture(t)
			f.useRookMaster()
			f.request(1)
			arrange(f)

			requested := f.deployment(1)
			f.untilEvent(1, reason)
			f.expectIdle()
			f.Expect(f.deployment(1)).To(gomega.Equal(requested))
		})
	}
}

func TestNewerRookTakesOver(t *testing.T) {
	f := newFixture(t)
	f.requestUntilReady(1)
	f.useRookMaster()
	waiting := f.osd(1)
	f.until("the taint is removed", func() bool { return !f.isFenced() })
	f.Expect(f.osd(1)).To(gomega.Equal(waiting))
	f.rookProvisions(1)
}

func TestPreviewOnlyReads(t *testing.T) {
	f := newFixture(t)
	expect := func(id int, want preview.Action, text string) {
		t.Helper()
		d := f.deployment(id)
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, rookapi.AnnotationReplace, rookapi.Confirmation(id))
		osds := f.ceph.OSDs

		f.requests.Take()
		f.Expect(controller.Preview(t.Context(), f.reconciler.Live, f.ceph.Run, d)).To(gomega.ContainElement(
			gomega.And(gomega.HaveField("Action", want), gomega.HaveField("Reason", gomega.ContainSubstring(text)))))
		for request := range f.requests.Take() {
			f.Expect(request.Writes()).To(gomega.BeFalse(), "%v", request)
		}
		f.Expect(f.ceph.OSDs).To(gomega.Equal(osds))
	}

	expect(encryptedOSD, preview.Replace, "Holdfast destroys it")
	f.Patch(f.cluster, `{"spec":{"cleanupPolicy":{"wipeDevicesFromOtherClusters":true}}}`)
	expect(encryptedOSD, preview.Blocked, "wipeDevicesFromOtherClusters")

	f.ceph.OSDs[0].Metadata = map[string]any{"bluestore_bdev_devices": "loop2"}
	expect(0, preview.Unknown, "shared with other OSDs")

	f.ceph.ThreeReplicas = true
	expect(1, preview.Blocked, "add --degraded")

	f.useRookMaster()
	expect(1, preview.Blocked, "add --degraded")

	f.destroyByHand(0)
	f.ceph.OSDs[0].Metadata = nil
	expect(0, preview.Replace, "already destroyed")

	f.rookAccepts(1)
	expect(1, preview.None, "already being replaced")
}

// stopBesideRook returns once the controller has stopped osd.1, which Rook tries to drain.
func stopBesideRook(t *testing.T) *fixture {
	t.Helper()
	f := newThreeHosts(t)
	f.useRookMaster()
	f.request(1)
	f.allowDegraded(1)

	requested := f.deployment(1)
	f.untilEvent(1, "WaitingForRook")
	f.Expect(f.deployment(1)).To(gomega.Equal(requested))

	f.rookAccepts(1)
	f.ceph.OSDs[1].In = false
	f.untilEvent(1, "ReadyForSwap")
	f.expectNoChange()
	f.Expect([]bool{f.isFenced(), !f.osd(1).ReadyForSwap, !f.ceph.OSDs[1].Destroyed}).To(gomega.HaveEach(true))
	return f
}

func TestDegradedReplacementHandsTheDestroyedOSDToRook(t *testing.T) {
	f := stopBesideRook(t)
	f.swap(1, "sdnew")
	f.untilEvent(1, "Destroyed")
	f.expectNoChange()
	f.Expect([]bool{f.isFenced(), f.ceph.OSDs[1].Destroyed}).To(gomega.HaveEach(true))

	f.annotate(1, rookapi.AnnotationReadyForSwap, `"true"`)
	f.commands = nil

	// Rook's first reconcile must start the OSD, because it does not end while the other OSDs are not safe to stop.
	f.until("the old Deployment is gone", func() bool { return !f.osd(1).Exists })
	f.step()
	f.Expect(f.isFenced()).To(gomega.BeFalse())
	f.rookPrepares(1)
	f.Expect(f.rookCreatesDeployment(1, refusesOtherUUID)).To(gomega.BeTrue())

	f.Expect(f.untilEvent(1, "Completed")).To(gomega.ContainSubstring("up and in on /dev/sdnew"))
	f.expectRunning(1, "by-rook")
	f.expectOnlyQueries()
	f.expectIdle()
}

func TestDegradedReplacementIsCancelledBesideRook(t *testing.T) {
	f := stopBesideRook(t)
	f.cancel(1)
	f.ceph.OSDs[1].In = true

	f.Patch(f.deployment(1), `{"metadata":{"labels":{"ceph.rook.io/do-not-reconcile":null},`+
		`"annotations":{"osd.rook.io/replace-in-progress":null}}}`)
	f.untilEvent(1, "Cancelled")
	f.expectIdle()
	f.expectRunning(1, "old-uuid-1")
}

func TestHungScanAfterRookHasAcceptedStillAppliesTheRule(t *testing.T) {
	f := newThreeHosts(t)
	f.useRookMaster()
	f.request(1)
	f.allowDegraded(1)
	f.rookAccepts(1)
	f.diskHangs = true

	f.dead = []string{"old-uuid-2"}
	f.Expect(f.untilEvent(1, "Blocked")).To(gomega.HavePrefix("A degraded replacement is not safe"))

	f.diskHangs = false
	f.swap(1, "sdnew")
	f.step()
	f.expectNoChange()
	f.expectOnlyQueries()
}
