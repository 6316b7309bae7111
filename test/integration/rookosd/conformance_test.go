//go:build integration

package rookosd

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// This test follows the phase table of Rook's design. The index of all scenarios is in test/conformance.
func TestPhasesOfTheDesign(t *testing.T) {
	f := newFixture(t)
	f.stallDrain = true
	f.stallPods = true
	annotations := func() map[string]string { return f.deployment(1).Annotations }

	t.Log("Not validated: a fence without a request is somebody else's, and its OSD stays out.")
	f.Patch(f.deployment(0), `{"metadata":{"labels":{"`+rookapi.LabelDoNotReconcile+`":"true"}}}`)
	f.ceph.OSDs[0].In = false
	f.expectNoChange()
	f.Expect(f.ceph.OSDs[0].In).To(gomega.BeFalse())
	f.Expect(f.deployment(0).Labels).To(gomega.HaveKey(rookapi.LabelDoNotReconcile))
	f.ceph.OSDs[0].In = true

	t.Log("Not started: the Deployment has both markers before the OSD is marked out.")
	f.request(1)
	f.until("marked", func() bool { return annotations()["osd.rook.io/replace-in-progress"] != "" })
	f.Expect(f.deployment(1).Labels).To(gomega.HaveKey(rookapi.LabelDoNotReconcile))
	f.Expect(f.ceph.OSDs[1].In).To(gomega.BeTrue())
	f.until("out", func() bool { return !f.ceph.OSDs[1].In })

	t.Log("Draining: the daemon keeps running, and nothing times out.")
	f.untilEvent(1, "Draining")
	f.clock.Step(1000 * time.Hour)
	f.expectNoChange()
	f.Expect(f.osd(1).Replicas).To(gomega.BeEquivalentTo(1))
	f.Expect(f.ceph.OSDs[1].Up).To(gomega.BeTrue())

	t.Log("Ready to destroy: the Deployment is scaled down, and the destroy waits for its Pod.")
	f.stallDrain = false
	f.untilEvent(1, "Stopping")
	f.expectNoChange()
	f.Expect(f.osd(1).Replicas).To(gomega.BeZero())
	f.Expect(f.ceph.OSDs[1].Destroyed).To(gomega.BeFalse())
	f.stallPods = false
	f.until("destroyed", func() bool { return f.ceph.OSDs[1].Destroyed })

	t.Log("Destroyed: the swap is offered, also by a controller that has just started.")
	f.Expect(annotations()).NotTo(gomega.HaveKey(rookapi.AnnotationReadyForSwap))
	f.restart(f.requests.Through)
	f.untilEvent(1, "ReadyForSwap")
	f.Expect(annotations()).To(gomega.HaveKey(rookapi.AnnotationReadyForSwap))

	t.Log("Done: nothing changes until the disk is swapped, even days later.")
	f.clock.Step(72 * time.Hour)
	f.step()
	f.expectNoChange()
	f.swapAndComplete(1)
}
