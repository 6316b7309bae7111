//go:build integration

package rookosd

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus/testutil"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/controller"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

func (f *fixture) requestUntilReady(id int) string {
	f.Helper()
	f.request(id)
	return f.untilEvent(id, "ReadyForSwap")
}

func (f *fixture) swapAndComplete(id int) {
	f.Helper()
	f.swap(id, "sdnew")
	f.untilEvent(id, "Completed")
	f.expectRunning(id, "uuid-sdnew")
	f.expectIdle()
}

func TestReplacementKeepsLayoutAndAddsLessThanAMinute(t *testing.T) {
	f := newFixture(t)
	f.expectIdle()

	started := f.clock.Now()
	sibling := f.deployment(0)
	taints := f.node().Spec.Taints
	f.Expect(f.requestUntilReady(encryptedOSD)).To(gomega.ContainSubstring("serial S-sd2, /dev/disk/by-path/bay-2"))
	f.Expect(f.isFenced()).To(gomega.BeTrue())
	f.Expect(testutil.CollectAndCount(f.registry, "rook_condition", "rook_wait")).To(gomega.Equal(2))

	f.step() // the worst case: the disk arrives just after a scan
	f.swapAndComplete(encryptedOSD)

	t.Log("total of all polling delays:", f.clock.Since(started))
	f.Expect(f.clock.Since(started)).To(gomega.BeNumerically("<", time.Minute))
	f.Expect(f.prepared).To(gomega.Equal([]agent.PrepareRequest{{
		FSID: "fsid", OSD: encryptedOSD, Disk: "sdnew", Class: "hdd", StaleUUIDs: []string{"old-uuid-2"},
		Layout: disks.Layout{LVM: true, Encrypted: true, DB: "db"},
	}}))
	f.Expect(f.deployment(0)).To(gomega.Equal(sibling))
	f.Expect(f.node().Spec.Taints).To(gomega.Equal(taints))
	f.Expect(testutil.CollectAndCount(f.registry)).To(gomega.BeZero())
}

// destroyByHand runs "ceph osd destroy" on a drained OSD, whose Deployment keeps running.
func (f *fixture) destroyByHand(id int) {
	f.ceph.OSDs[id].Slot = ceph.Slot{Exists: true, Destroyed: true}
	f.ceph.OSDs[id].PGs = 0
}

func TestReplacementContinuesFromAnOSDThatWasDestroyedByHand(t *testing.T) {
	f := newFixture(t)
	f.destroyByHand(encryptedOSD)

	f.Expect(f.requestUntilReady(encryptedOSD)).To(gomega.ContainSubstring("Replace /dev/sd2"))
	f.Expect(f.isFenced()).To(gomega.BeTrue())

	f.swapAndComplete(encryptedOSD)
	f.Expect(f.prepared).To(gomega.HaveExactElements(
		gomega.HaveField("Layout", disks.Layout{LVM: true, Encrypted: true, DB: "db"})))
}

func TestOSDIsRebuiltOnItsOwnDisk(t *testing.T) {
	for name, withDrain := range map[string]bool{"drained": true, "degraded": false} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.ceph.ThreeReplicas = !withDrain
			f.encrypt(1)
			f.allowDegraded(1)
			f.Expect(f.requestUntilReady(1)).To(gomega.ContainSubstring("/holdfast/agent wipe /dev/sd1 old-uuid-1"))

			f.swap(1, "sd1") // the effect of that command
			f.untilEvent(1, "Completed")
			f.expectRunning(1, "uuid-sd1")
			f.Expect(f.prepared).To(gomega.HaveExactElements(gomega.HaveField("Layout.Encrypted", true)))
		})
	}
}

// encrypt turns a raw OSD into an encrypted LVM OSD without a DB volume.
func (f *fixture) encrypt(id int) {
	uuid := f.ceph.OSDs[id].UUID
	f.inventory.Volumes = append(f.inventory.Volumes,
		disks.Volume{Name: "own/osd-block-" + uuid, UUID: "own", Role: disks.RoleData, OSDUUID: uuid, Encrypted: true})
	f.Must(f.Client.Delete(f.Context(), f.deployment(id)))
	f.createDeployment(id, f.inventory.Disks[id].Path(), "lvm")
}

func TestDeviceWithoutADiskRaisesNoAlarm(t *testing.T) {
	f := newFixture(t)
	f.requestUntilReady(1)

	f.swap(1, "sdgone")
	device := &f.inventory.Disks[1]
	device.Bytes = 0
	device.Blank = false
	f.Expect(f.untilEvent(1, "ReadyForSwap")).To(gomega.ContainSubstring("no longer visible"))

	f.swapAndComplete(1)
	f.Expect(f.events).NotTo(gomega.ContainElement(gomega.ContainSubstring("DiskRefused")))
}

func TestJobsThatAdmissionChangesAreCreatedOnce(t *testing.T) {
	f := newFixture(t)
	f.MutateObjects()
	f.requestUntilReady(0)
	f.Expect(f.jobs()).To(gomega.HaveLen(2))

	for _, job := range f.jobs() {
		f.Expect(job.Spec.Template.Spec.Containers).To(gomega.HaveLen(2))
		f.Expect(job.Spec.Template.Spec.Containers[0].Image).To(gomega.HavePrefix(env.AdmittedRegistry))
	}

	f.swapAndComplete(0)
	f.Expect(f.prepared).To(gomega.HaveLen(1))
}

func TestWatchesDriveAReplacement(t *testing.T) {
	f := newFixture(t)
	stop := f.runProgram()

	eventually := func(reached func() bool) {
		f.Eventually(func() bool {
			f.stepFakes()
			f.clock.Step(time.Minute)
			return reached()
		}).Should(gomega.BeTrue())
	}

	f.request(1)
	eventually(func() bool { return f.osd(1).ReadyForSwap })

	f.swap(1, "sdnew")
	eventually(func() bool { return f.leftovers() == 0 })

	stop()
	f.expectRunning(1, "uuid-sdnew")
}

func TestRejectedRequestChangesNothing(t *testing.T) {
	for want, arrange := range map[string]func(*fixture){
		"must have the value": func(f *fixture) { f.annotate(1, rookapi.AnnotationReplace, `"yes-really-replace-osd-0"`) },
		"under maintenance": func(f *fixture) {
			f.Patch(f.deployment(1), `{"metadata":{"labels":{"ceph.rook.io/do-not-reconcile":"true"}}}`)
		},
		"tolerate the taint": func(f *fixture) {
			f.Patch(f.cluster, `{"spec":{"placement":{"all":{"tolerations":[{"operator":"Exists"}]}}}}`)
		},
		"does not exist in Ceph": func(f *fixture) { f.ceph.OSDs[1].Exists = false },
	} {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t)
			f.request(1)
			arrange(f)
			deployment := f.deployment(1)

			osds := f.ceph.OSDs
			f.Expect(f.untilEvent(1, "Rejected")).To(gomega.ContainSubstring(want))
			f.expectIdle()

			after := f.deployment(1)
			f.Expect(after.Annotations).To(gomega.ConsistOf(gomega.MatchRegexp("^rejected: .*" + want)))
			f.Expect([]any{after.Labels, after.Spec}).To(gomega.HaveExactElements(deployment.Labels, deployment.Spec))
			f.Expect(f.ceph.OSDs).To(gomega.Equal(osds))
		})
	}
}

func TestRejectionLastsUntilTheAnnotationIsAddedAgain(t *testing.T) {
	f := newFixture(t)
	f.Patch(f.cluster, `{"spec":{"removeOSDsIfOutAndSafeToRemove":true}}`)
	f.request(1)
	f.untilEvent(1, "Rejected")

	f.Patch(f.cluster, `{"spec":{"removeOSDsIfOutAndSafeToRemove":false}}`)
	f.restart(f.requests.Through)
	f.annotate(1, "unrelated", `"change"`)
	f.expectIdle()
	f.Expect(testutil.CollectAndCount(f.registry, "rook_condition", "rook_wait")).To(gomega.Equal(2))

	f.cancel(1)
	f.request(1)
	f.untilEvent(1, "Started")
}

func TestEachStepWaitsForItsPrecondition(t *testing.T) {
	f := newFixture(t)
	f.stallDrain = true
	f.stallPods = true
	f.rookProgress("Processing OSD 0")
	endJob := f.startRookJob("hung")

	f.request(1)
	f.untilEvent(1, "Draining")

	f.clock.Step(1000 * time.Hour)
	f.expectNoChange()
	f.Expect(f.status(1)).To(gomega.MatchRegexp("^Draining: PGs remain.* Job hung is running"))

	f.stallDrain = false
	f.until("fenced", f.isFenced)
	f.Expect(rookapi.Waits(f.deployment(1))).To(gomega.ConsistOf(gomega.HaveField("NeedsUser", false)))

	f.restart(f.requests.Through) // the wait keeps its start
	f.clock.Step(time.Hour)
	f.expectNoChange()
	f.Expect(f.status(1)).To(gomega.MatchRegexp("^WaitingForRook: .* Job hung .* delete the Job"))

	f.rookProgress("Configuring Ceph Mons") // Rook is never idle, but begins another reconcile
	f.expectNoChange()
	f.Expect(f.osd(1).Replicas).To(gomega.BeEquivalentTo(1))

	f.rookProgress("Processing OSD 0")
	endJob()
	f.untilEvent(1, "Stopping")
	f.expectNoChange()

	f.stallPods = false
	f.reconciler.Exec = func(context.Context, *corev1.Pod, []string) ([]byte, error) { return nil, errors.New("timeout") }
	f.untilEvent(1, "Retrying")
	f.expectNoChange()

	f.reconciler.Exec = f.exec
	f.untilEvent(1, "ReadyForSwap")
	f.inventory.Disks = append(f.inventory.Disks, blankDisk("sdspare", 9)) // the old disk is still present
	f.expectNoChange()
}

func TestCancelJustBeforeDestroyRestoresTheOSD(t *testing.T) {
	f := newFixture(t)
	f.reconciler.Exec = func(ctx context.Context, pod *corev1.Pod, argv []string) ([]byte, error) {
		if slices.Contains(argv, agent.CommandRelease) {
			f.cancel(encryptedOSD)
		}
		return f.exec(ctx, pod, argv)
	}

	f.request(encryptedOSD)
	f.untilEvent(encryptedOSD, "Cancelled")
	f.expectIdle()
	f.expectRunning(encryptedOSD, "old-uuid-2")
}

func TestCancelKeepsAnOSDOutThatWasOut(t *testing.T) {
	f := newFixture(t)
	f.stallDrain = true
	f.ceph.OSDs[1].In = false
	f.request(1)
	f.untilEvent(1, "Draining")

	f.cancel(1)
	f.untilEvent(1, "Cancelled")
	f.expectIdle()
	f.Expect(f.ceph.OSDs[1].In).To(gomega.BeFalse())
}

func TestReplacementSurvivesInterferenceAfterDestroy(t *testing.T) {
	f := newFixture(t)
	f.requestUntilReady(encryptedOSD)
	f.cancel(encryptedOSD)
	f.untilEvent(encryptedOSD, "CancelRefused")

	f.Patch(f.node(), `{"spec":{"taints":null}}`)
	f.Patch(f.deployment(encryptedOSD), `{"metadata":{"annotations":null},"spec":{"replicas":1}}`)
	f.untilEvent(encryptedOSD, "ReadyForSwap")
	f.Expect(f.osd(encryptedOSD).Replicas).To(gomega.BeZero())

	f.Must(f.Client.Delete(t.Context(), &corev1.ConfigMap{ObjectMeta: f.named(controller.JournalName)}))
	f.reconciler.AgentImage = "upgraded" // rebuilding the record has to wait for new Jobs
	for range 4 {
		f.step()
		f.Expect(f.isFenced()).To(gomega.BeTrue())
	}

	f.swapAndComplete(encryptedOSD)
	f.Expect(f.prepared[0].Layout).To(gomega.Equal(disks.Layout{LVM: true, Encrypted: true, DB: "db"}))
}

func TestFailedPrepareKeepsTheSlot(t *testing.T) {
	for disk, attempts := range map[string]int{failsWriteTest: 1, failsAfterClaim: 3, killedAfterClaim: 1} {
		t.Run(disk, func(t *testing.T) {
			f := newFixture(t)
			f.requestUntilReady(1)
			f.swap(1, disk)
			for range attempts {
				f.untilEvent(1, "ProvisionFailed")
			}
			f.expectNoChange()
			f.Expect(f.ceph.OSDs[1].Destroyed).To(gomega.BeTrue())
			f.Expect(f.deployment(1).Annotations[rookapi.AnnotationStatus]).To(gomega.ContainSubstring(disk))

			f.swapAndComplete(1)
			f.Expect(f.prepared).To(gomega.HaveLen(attempts + 1))
		})
	}
}

func TestTwoOSDsOnOneNodeShareTheFence(t *testing.T) {
	f := newFixture(t)
	f.request(0)
	f.requestUntilReady(1)
	f.swap(0, "sdbusy")
	f.inventory.Disks[0].Blank = false
	f.inventory.Disks[0].Unavailable = "it is mounted"
	f.swap(1, "sdsmall")

	f.inventory.Disks[1].Bytes /= 2
	f.Expect(f.untilEvent(0, "DiskRefused")).To(gomega.ContainSubstring("it is mounted"))
	f.expectNoChange()

	f.annotate(1, "osd.rook.io/force-smaller-disk", `"osd.1"`)
	f.untilEvent(1, "Completed")
	f.expectRunning(1, "uuid-sdsmall")
	f.Expect(f.isFenced()).To(gomega.BeTrue())

	f.swapAndComplete(0)
}

func TestRookRecreatesAnUnknownPodTemplate(t *testing.T) {
	f := newFixture(t)
	d := f.deployment(1)
	d.Spec.Template.Spec.Volumes[0].HostPath.Path = "/elsewhere"
	f.Must(f.Client.Update(t.Context(), d))
	f.requestUntilReady(1)

	f.swap(1, "sdnew")
	f.until("deleted", func() bool { return !f.osd(1).Exists })
	f.Expect(f.isFenced()).To(gomega.BeFalse())

	f.createDeployment(1, "/dev/sdnew", "raw")
	f.untilEvent(1, "Completed")
	f.expectIdle()
}

func TestPurgedOSDReleasesTheNode(t *testing.T) {
	f := newFixture(t)
	f.requestUntilReady(1)
	f.ceph.OSDs[1].Slot = ceph.Slot{}
	f.Expect(f.untilEvent(1, "Blocked")).To(gomega.ContainSubstring("Delete the Deployment"))
	f.Expect(f.deployment(1).Annotations).NotTo(gomega.HaveKey(rookapi.AnnotationReadyForSwap))

	f.Must(f.Client.Delete(t.Context(), f.deployment(1)))
	f.untilEvent(1, "Abandoned")
	f.expectIdle()
}

func TestJobThatKeepsFailingIsNotRecreatedAThirdTime(t *testing.T) {
	f := newFixture(t)
	f.request(encryptedOSD)
	f.until("a Job", func() bool { return len(f.jobs()) > 0 })
	name := f.jobs()[0].Name
	current := func() batchv1.Job {
		return lists.FirstOrZero(f.jobs(), func(job batchv1.Job) bool { return job.Name == name })
	}

	var job batchv1.Job
	for range 3 {
		f.until("the next Job", func() bool { return current().UID != "" && current().UID != job.UID })
		job = current()
		job.Status.StartTime = new(metav1.Now())
		for _, kind := range []batchv1.JobConditionType{batchv1.JobFailureTarget, batchv1.JobFailed} {
			job.Status.Conditions = append(job.Status.Conditions,
				batchv1.JobCondition{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()})
		}
		f.Must(f.Client.Status().Update(f.Context(), &job))
	}

	f.Expect(f.untilEvent(encryptedOSD, "Blocked")).To(gomega.ContainSubstring("kubectl delete job " + name))
	f.expectNoChange()
	f.Expect(current().UID).To(gomega.Equal(job.UID))

	f.Must(f.Client.Delete(f.Context(), &job, client.PropagationPolicy(metav1.DeletePropagationBackground)))
	f.untilEvent(encryptedOSD, "ReadyForSwap")
}
