package conformance

import "testing"

const (
	garagePools     directory = "test/integration/garagepools"
	garageE2E       directory = "test/e2e/garage"
	garageCluster   directory = "test/integration/garagecluster"
	garageResources directory = "test/integration/garageresources"
	podExtras       directory = "internal/garage/cluster/render/podextras"
	garageRender    directory = "internal/garage/cluster/render"
)

// The sections are groups of garage-operator's end-to-end tests, for the design "Additive node-local pools".
func TestNodeLocalPoolDesign(t *testing.T) {
	expectCovered(t, []section{
		{name: "Node-local pools", scenarios: []scenario{
			{
				name: "a site with only a pool has one member for each selected Node, no PVC, and a scale of zero",
				tests: []test{
					garagePools.test("TestPoolOnlySite"),
					garagePools.test("TestPoolBootstrapsAndIsDeleted"),
				},
			},
			{
				name:  "members get the pool's capacity and their Node's zone",
				tests: []test{garagePools.test("TestPoolOnlySite")},
			},
			{
				name:  "two pools, the default group and a user's own node share one layout",
				tests: []test{garagePools.test("TestPoolsBesideNodesOnPVCs")},
			},
			{
				name:  "every kind of member rolls out one at a time, and keeps its node ID",
				tests: []test{garagePools.test("TestPoolsBesideNodesOnPVCs")},
			},
			{
				name: "the type Directory needs a marker on each disk",
				tests: []test{
					garagePools.test("TestPoolOnlySite"),
					garageE2E.test("TestNodeLocalPoolLifecycle"),
				},
			},
			{
				name:  "every member serves the objects",
				tests: []test{garageE2E.test("TestNodeLocalPoolLifecycle")},
			},
			{
				name: "a Node that leaves the selector is drained, keeps its files, and can return",
				tests: []test{
					garagePools.test("TestPoolOnlySite"),
					garageE2E.test("TestNodeLocalPoolLifecycle"),
				},
			},
			{
				name:  "an invalid host path is rejected",
				tests: []test{crds.test("TestGaragePoolValidation")},
			},
		}},
		{name: "Auto mode", scenarios: []scenario{
			{
				name:  "each node has a GarageNode that the cluster controls, a StatefulSet and a role",
				tests: []test{garageCluster.test("TestAutoModeNodes")},
			},
			{
				name:  "GarageNodes and PVCs can be selected by managed-by",
				tests: []test{garageCluster.test("TestAutoModeNodes")},
			},
			{
				name:    "the S3 endpoint in the status has no scheme",
				tests:   []test{garageCluster.test("TestAutoModeNodes")},
				differs: "are URLs with a scheme",
			},
			{
				name:  "a scale-up adds a node",
				tests: []test{garageCluster.test("TestAutoModeNodes")},
			},
			{
				name:  "a scale-down removes a node",
				tests: []test{garageCluster.test("TestScaleDownAndUpAgain")},
			},
			{
				name:  "the StatefulSet of a suspended node is not recreated",
				tests: []test{garageCluster.test("TestAutoModeNodes")},
			},
			{
				name:  "a change to Manual releases the GarageNodes",
				tests: []test{garageCluster.test("TestUserManagedNodes")},
			},
			{
				name:  "a change back to Auto is rejected",
				tests: []test{crds.test("TestGarageEdit")},
			},
			{
				name:  "a cluster on EmptyDirs needs no size, and has no PVC",
				tests: []test{garageCluster.test("TestEphemeralClusterRestartsEmpty")},
			},
			{
				name:  "the zone follows a Node label, and falls back to spec.zone",
				tests: []test{garagePools.test("TestZoneFollowsTheNodeLabel")},
			},
		}},
		{name: "Manual mode", scenarios: []scenario{
			{
				name:  "the user's nodes join in their zones, and the cluster has no StatefulSet of its own",
				tests: []test{garageCluster.test("TestManualModeNodes")},
			},
			{
				name:  "a volume selector reaches the PVC",
				tests: []test{garageCluster.test("TestManualModeNodes")},
			},
			{
				name:    "an edit of that selector is rejected",
				tests:   []test{garageCluster.test("TestManualModeNodes")},
				differs: "the `Ready` message names the PVCs that keep their setting",
			},
			{
				name:    "a cycle of a node with existingClaim is rejected by admission",
				tests:   []test{garageCluster.test("TestManualModeNodes")},
				differs: "is accepted, changes nothing, and reports `CycleBlocked`",
			},
			{
				name:  "a node's public address and fsync setting are in an immutable ConfigMap of its own",
				tests: []test{garageCluster.test("TestManualModeNodes")},
			},
			{
				name:  "a node gets its own NodePort Service and image pull policy",
				tests: []test{garageCluster.test("TestManualModeNodes")},
			},
			{
				name:    "the deletion of a user's node that was not drained is rejected",
				tests:   []test{garageCluster.test("TestManualClusterIsDeletedInAnyOrder")},
				differs: "If you delete your own GarageNode before draining it, you get a warning",
			},
			{
				name: "a node can be deleted after the drain that its annotation requests",
				tests: []test{
					garageCluster.test("TestExternalNodeIsDrained"),
					garageCluster.test("TestDeletePolicy"),
				},
			},
		}},
		{name: "Gateways", scenarios: []scenario{
			{
				name: "the gateways of a cluster have GarageNodes, and roles without capacity",
				tests: []test{
					garageCluster.test("TestAutoModeNodes"),
					garageCluster.test("TestUnifiedGatewaysRollAndScale"),
				},
			},
			{
				name:  "edge gateways join a storage cluster, and lose their roles when they are deleted",
				tests: []test{garageCluster.test("TestEdgeGatewaysRollAndScale")},
			},
			{
				name:    "edge gateways have a publicEndpoint",
				tests:   []test{crds.test("TestGarageHandleValidation")},
				differs: "Edge gateways reject `publicEndpoint`",
			},
			{
				name:  "an external gateway gets its role",
				tests: []test{garageCluster.test("TestExternalGatewayGetsAndLosesItsRole")},
			},
		}},
		{name: "Buckets and keys", scenarios: []scenario{
			{
				name:  "a key with allBuckets reaches every bucket, and its Secret is written once",
				tests: []test{garageResources.test("TestClusterWideKeyIsNarrowed")},
			},
			{
				name:  "narrowing or removing allBuckets revokes the permissions",
				tests: []test{garageResources.test("TestClusterWideKeyIsNarrowed")},
			},
			{
				name:    "the status of such a key has clusterWide",
				tests:   []test{garageResources.test("TestClusterWideKeyIsNarrowed")},
				differs: "A GarageKey has no `status.clusterWide`",
			},
			{
				name:  "a key that was deleted in Garage is replaced, and its Secret works again",
				tests: []test{garageResources.test("TestAliasesPermissionsAndDrift")},
			},
			{
				name:  "a grant admits the buckets and keys of another namespace",
				tests: []test{garageResources.test("TestTenantIsolation")},
			},
			{
				name:    "without a grant, admission rejects them",
				tests:   []test{garageResources.test("TestTenantIsolation")},
				differs: "A bucket or key that lacks a required GarageReferenceGrant can be applied",
			},
			{
				name:  "a grant reports who uses it",
				tests: []test{garageResources.test("TestGrantReportsItsUse")},
			},
		}},
		{name: "Management handle", scenarios: []scenario{
			{
				name:  "a handle runs nothing, and manages buckets and keys of an external cluster",
				tests: []test{garageResources.test("TestHandleReportsItsConnection")},
			},
			{
				name:    "a Secret has no endpoint that was inferred from the Admin API",
				tests:   []test{garageResources.test("TestHandleInfersTheEndpointAndLeavesTheData")},
				differs: "gets an S3 endpoint on the host of `adminApiEndpoint`",
			},
			{
				name:  "deleting the handle leaves the cluster and its data",
				tests: []test{garageResources.test("TestHandleInfersTheEndpointAndLeavesTheData")},
			},
		}},
	})
}

// The sections are the test plan of the design "Init containers, extra containers, and extra volumes on Garage pods".
func TestPodExtrasDesign(t *testing.T) {
	expectCovered(t, []section{
		{name: "Unit", scenarios: []scenario{
			{
				name:  "a wrapped container round-trips",
				tests: []test{podExtras.test("TestWrappedContainerRoundTrips")},
			},
			{
				name: "each rule rejects invalid extras",
				tests: []test{
					podExtras.test("TestInvalidExtrasAreRejected"),
					charts.test("TestGarageWebhookRejectsInvalidExtras"),
				},
			},
			{
				name:  "the operator's containers come first",
				tests: []test{podExtras.test("TestExtrasFollowTheOperatorsEntries")},
			},
			{
				name:  "the hash does not depend on the order of JSON keys",
				tests: []test{garageRender.test("TestPodSpecHashCoversResolvedExtras")},
			},
			{
				name:  "a node's list replaces the tier's, and an empty one opts out",
				tests: []test{podExtras.test("TestOverrideReplacesEachListThatIsSet")},
			},
			{
				name:    "a factor migration adds an init container before the user's, and removes it again",
				tests:   []test{garageE2E.test("TestFactorMigrationUnderLoad")},
				differs: "Separate task Pods purge the layout while the nodes are stopped",
			},
		}},
		{name: "Conversion", scenarios: []scenario{
			{
				name:  "every shape of a cluster round-trips through v1beta1",
				tests: []test{charts.test("TestGarageConversionIsLossless")},
			},
		}},
		{name: "CRD and controller", scenarios: []scenario{
			{
				name:  "the CRD rejects reserved and repeated names",
				tests: []test{garageCluster.test("TestInvalidExtrasLeaveWorkloadsUnchanged")},
			},
			{
				name:  "invalid extras change no StatefulSet, and PodExtrasValid says why",
				tests: []test{garageCluster.test("TestInvalidExtrasLeaveWorkloadsUnchanged")},
			},
		}},
		{name: "End to end", scenarios: []scenario{
			{
				name:  "a sidecar reads what an init container wrote",
				tests: []test{garageE2E.test("TestPodExtras")},
			},
			{
				name:  "an edit rolls out one Pod at a time",
				tests: []test{garageE2E.test("TestPodExtras")},
			},
			{
				name:  "a bad image stops the rollout at one node, and a revert recovers",
				tests: []test{garageE2E.test("TestPodExtras")},
			},
			{
				name:  "a GarageNode overrides the cluster's extras",
				tests: []test{garageE2E.test("TestPodExtras")},
			},
			{
				name:  "a node-local pool has extras",
				tests: []test{garageE2E.test("TestPodExtrasInNodeLocalPool")},
			},
		}},
	})
}
