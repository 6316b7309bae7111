package conformance

import (
	"slices"
	"testing"
)

const (
	rookOSD       directory = "test/integration/rookosd"
	rookE2E       directory = "test/e2e/rook"
	rookLVM       directory = "test/e2e/rooklvm"
	rookDecisions directory = "internal/rook/replace"
)

// The sections are those of Rook's design "Single OSD replacement with a shared metadata device".
func TestRookDesign(t *testing.T) {
	expectCovered(t, []section{
		{name: "User story", scenarios: []scenario{
			{
				name: "an annotation replaces the disk, and the OSD keeps its ID and DB volume while the others stay up",
				tests: slices.Concat(
					rookOSD.shows("TestReplacementKeepsLayoutAndAddsLessThanAMinute", "gomega.Equal(sibling)"),
					rookE2E.shows("TestReplaceEncryptedLVMOSDBesideRook", "want data-new and"),
					rookLVM.shows("TestReplaceLVMOSDs", "the other OSDs changed"),
				),
			},
		}},
		{name: "1. Trigger and validation", scenarios: []scenario{
			{
				name:    "a wrong confirmation and a missing OSD are rejected",
				tests:   rookOSD.shows("TestRejectedRequestChangesNothing", "must have the value"),
				differs: "The value becomes `rejected: <reason>`",
			},
			{
				name: "an OSD on a PVC, and one that is already destroyed, are rejected",
				tests: slices.Concat(
					rookDecisions.shows("TestRequestRejection", "r.OSD.OnPVC = true"),
					rookDecisions.shows("TestSlotRejection", "already destroyed"),
				),
			},
			{
				name:    "a device reference that will not survive the swap is rejected",
				tests:   rookOSD.shows("TestDiskListedByIDWaitsForTheNewEntry", "NotSelected"),
				differs: "The warning `NotSelected`",
			},
			{
				name:  "an OSD on a host is replaced although the cluster also has device sets",
				tests: rookOSD.shows("TestAssistsRooksOwnFlow", "storageClassDeviceSets"),
			},
		}},
		{name: "2. Drain, phase table", scenarios: []scenario{
			{
				name:  "Not validated: an OSD without the marker is ignored",
				tests: rookOSD.shows("TestPhasesOfTheDesign", "Not validated:"),
			},
			{
				name:  "Not started: the OSD is marked out",
				tests: rookOSD.shows("TestPhasesOfTheDesign", "Not started:"),
			},
			{
				name:  "Draining: the OSD keeps running until it is safe to destroy",
				tests: rookOSD.shows("TestPhasesOfTheDesign", "Draining:"),
			},
			{
				name:  "Ready to destroy: the OSD is stopped, and then destroyed",
				tests: rookOSD.shows("TestPhasesOfTheDesign", "Ready to destroy:"),
			},
			{
				name:  "Destroyed: the Deployment becomes ready for the swap",
				tests: rookOSD.shows("TestPhasesOfTheDesign", "Destroyed:"),
			},
			{
				name:  "Done: nothing changes until the swap",
				tests: rookOSD.shows("TestPhasesOfTheDesign", "Done:"),
			},
			{
				name:  "a restart resumes at any point",
				tests: rookOSD.shows("TestReplacementResumesAfterACrashAtEachWrite", "f.expectCrashes("),
			},
		}},
		{name: "4. Swap detection and reprovision safety", scenarios: []scenario{
			{
				name:  "nothing is provisioned while the old disk is present",
				tests: rookOSD.shows("TestEachStepWaitsForItsPrecondition", "the old disk is still present"),
			},
		}},
		{name: "5. Provision and complete", scenarios: []scenario{
			{
				name:    "a failed prepare purges the slot",
				tests:   rookOSD.shows("TestFailedPrepareKeepsTheSlot", "ProvisionFailed"),
				differs: "The purge is refused",
			},
		}},
		{name: "Cancellation and retry", scenarios: []scenario{
			{
				name:  "a cancellation before the destroy restores the OSD",
				tests: rookOSD.shows("TestCancelJustBeforeDestroyRestoresTheOSD", "old-uuid-2"),
			},
			{
				name:  "a cancellation after the destroy is not honoured",
				tests: rookOSD.shows("TestReplacementSurvivesInterferenceAfterDestroy", "CancelRefused"),
			},
			{
				name:  "a purge and the deletion of the Deployment abandon the replacement",
				tests: rookOSD.shows("TestPurgedOSDReleasesTheNode", "Abandoned"),
			},
			{
				name:  "a rejected request is retried by adding the annotation again",
				tests: rookOSD.shows("TestRejectionLastsUntilTheAnnotationIsAddedAgain", `f.untilEvent(1, "Started")`),
			},
		}},
	})
}
