//go:build integration

package rookosd

import (
	"net/http"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/controller"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// useRookMaster switches to a Rook with its own flow. The tests perform Rook's steps themselves.
func (f *fixture) useRookMaster() {
	f.Patch(f.deployment(2), `{"metadata":{"labels":{"rook-version":"v1.20.0-alpha.0.803.gd0c3b9ce6"}}}`)
	f.commands = nil
}

func (f *fixture) rookAccepts() {
	f.Patch(f.deployment(1), `{"metadata":{"labels":{"ceph.rook.io/do-not-reconcile":"true"},`+
		`"annotations":{"osd.rook.io/replace-in-progress":"true"}}}`)
}

// rookProvisions checks that the swap triggers exactly one reconcile, and then creates the OSD as Rook would.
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

	f.ceph.OSDs[id].Slot = ceph.Slot{Exists: true, New: true, UUID: "by-rook"}
	f.inventory.Disks[id].Blank = false
	f.inventory.Disks[id].OSDs = []string{"by-rook"}
	f.Must(f.Client.Delete(f.Context(), f.deployment(id)))
	f.untilEvent(id, "Provisioning")

	f.createDeployment(id, "/dev/sdnew", "raw")
	f.Expect(f.untilEvent(id, "Completed")).To(gomega.ContainSubstring("up and in on /dev/sdnew"))
	f.expectRunning(id, "by-rook")
	f.expectOnlyQueries()
	f.expectIdle()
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

	f.rookAccepts()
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

	f.rookAccepts()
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

	f.rookAccepts()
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

	f.rookAccepts()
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
	f.rookProvisions(1)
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
	f.rookAccepts()
	f.diskHangs = true

	f.dead = []string{"old-uuid-2"}
	f.Expect(f.untilEvent(1, "Blocked")).To(gomega.HavePrefix("A degraded replacement is not safe"))

	f.diskHangs = false
	f.swap(1, "sdnew")
	f.step()
	f.expectNoChange()
	f.expectOnlyQueries()
}
