package conformance

import "testing"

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
				tests: []test{
					rookOSD.test("TestReplacementKeepsLayoutAndAddsLessThanAMinute"),
					rookE2E.test("TestReplaceEncryptedLVMOSDBesideRook"),
					rookLVM.test("TestReplaceLVMOSDs"),
				},
			},
		}},
		{name: "1. Trigger and validation", scenarios: []scenario{
			{
				name:    "a wrong confirmation and a missing OSD are rejected",
				tests:   []test{rookOSD.test("TestRejectedRequestChangesNothing")},
				differs: "The value becomes `rejected: <reason>`",
			},
			{
				name:  "an OSD on a PVC is rejected",
				tests: []test{rookDecisions.test("TestRequestRejection")},
			},
			{
				name:    "an OSD that is already destroyed is rejected",
				tests:   []test{rookOSD.test("TestReplacementContinuesFromAnOSDThatWasDestroyedByHand")},
				differs: "The replacement continues from the destroyed OSD",
			},
			{
				name:    "a device reference that will not survive the swap is rejected",
				tests:   []test{rookOSD.test("TestDiskListedByIDWaitsForTheNewEntry")},
				differs: "The warning `NotSelected`",
			},
			{
				name:  "an OSD on a host is replaced although the cluster also has device sets",
				tests: []test{rookOSD.test("TestAssistsRooksOwnFlow")},
			},
		}},
		{name: "2. Drain, phase table", scenarios: []scenario{
			{
				name:  "Not validated: an OSD without the marker is ignored",
				tests: []test{rookOSD.test("TestPhasesOfTheDesign")},
			},
			{
				name:  "Not started: the OSD is marked out",
				tests: []test{rookOSD.test("TestPhasesOfTheDesign")},
			},
			{
				name:  "Draining: the OSD keeps running until it is safe to destroy",
				tests: []test{rookOSD.test("TestPhasesOfTheDesign")},
			},
			{
				name:  "Ready to destroy: the OSD is stopped, and then destroyed",
				tests: []test{rookOSD.test("TestPhasesOfTheDesign")},
			},
			{
				name:  "Destroyed: the Deployment becomes ready for the swap",
				tests: []test{rookOSD.test("TestPhasesOfTheDesign")},
			},
			{
				name:  "Done: nothing changes until the swap",
				tests: []test{rookOSD.test("TestPhasesOfTheDesign")},
			},
			{
				name:  "a restart resumes at any point",
				tests: []test{rookOSD.test("TestReplacementResumesAfterACrashAtEachWrite")},
			},
		}},
		{name: "4. Swap detection and reprovision safety", scenarios: []scenario{
			{
				name:  "nothing is provisioned while the old disk is present",
				tests: []test{rookOSD.test("TestEachStepWaitsForItsPrecondition")},
			},
		}},
		{name: "5. Provision and complete", scenarios: []scenario{
			{
				name:    "a failed prepare purges the slot",
				tests:   []test{rookOSD.test("TestFailedPrepareKeepsTheSlot")},
				differs: "The purge is refused",
			},
		}},
		{name: "Cancellation and retry", scenarios: []scenario{
			{
				name:  "a cancellation before the destroy restores the OSD",
				tests: []test{rookOSD.test("TestCancelJustBeforeDestroyRestoresTheOSD")},
			},
			{
				name:  "a cancellation after the destroy is not honoured",
				tests: []test{rookOSD.test("TestReplacementSurvivesInterferenceAfterDestroy")},
			},
			{
				name:  "a purge and the deletion of the Deployment abandon the replacement",
				tests: []test{rookOSD.test("TestPurgedOSDReleasesTheNode")},
			},
			{
				name:  "a rejected request is retried by adding the annotation again",
				tests: []test{rookOSD.test("TestRejectionLastsUntilTheAnnotationIsAddedAgain")},
			},
		}},
	})
}
