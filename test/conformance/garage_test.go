package conformance

import (
	"slices"
	"testing"
)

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
				tests: slices.Concat(
					garagePools.shows("TestPoolOnlySite", "f.expectScale(0)"),
					garagePools.shows("TestPoolBootstrapsAndIsDeleted", "LabelKubernetesNode"),
				),
			},
			{
				name:  "members get the pool's capacity and their Node's zone",
				tests: garagePools.shows("TestPoolOnlySite", "member.Spec.Capacity"),
			},
			{
				name:  "two pools, the default group and a user's own node share one layout",
				tests: garagePools.shows("TestPoolsBesideNodesOnPVCs", "f.expectScale(1)"),
			},
			{
				name:  "every kind of member rolls out one at a time, and keeps its node ID",
				tests: garagePools.shows("TestPoolsBesideNodesOnPVCs", "hostCount-1"),
			},
			{
				name: "the type Directory needs a marker on each disk",
				tests: slices.Concat(
					garagePools.shows("TestPoolOnlySite", `marker("metadata")`),
					garageE2E.shows("TestNodeLocalPoolLifecycle", "Garage started without a marker"),
				),
			},
			{
				name:  "every member serves the objects",
				tests: garageE2E.shows("TestNodeLocalPoolLifecycle", "ExpectReadThrough"),
			},
			{
				name: "a Node that leaves the selector is drained, keeps its files, and can return",
				tests: slices.Concat(
					garagePools.shows("TestPoolOnlySite", "f.selectHosts(poolName, intoPool, 3)"),
					garageE2E.shows("TestNodeLocalPoolLifecycle", "must keep its node key"),
				),
			},
			{
				name:  "an invalid host path is rejected",
				tests: crds.shows("TestGaragePoolValidation", "dot-dot"),
			},
		}},
		{name: "Auto mode", scenarios: []scenario{
			{
				name:  "each node has a GarageNode that the cluster controls, a StatefulSet and a role",
				tests: garageCluster.shows("TestAutoModeNodes", "IsControlledBy"),
			},
			{
				name:  "GarageNodes and PVCs can be selected by managed-by",
				tests: garageCluster.shows("TestAutoModeNodes", `"app.kubernetes.io/managed-by", "operator"`),
			},
			{
				name:    "the S3 endpoint in the status has no scheme",
				tests:   garageCluster.shows("TestAutoModeNodes", "endpoints: {s3: 'http://"),
				differs: "are URLs with a scheme",
			},
			{
				name:  "a scale-up adds a node",
				tests: garageCluster.shows("TestAutoModeNodes", "f.scale(cluster, 3)"),
			},
			{
				name:  "a scale-down removes a node",
				tests: garageCluster.shows("TestScaleDownAndUpAgain", "garage-storage-3 is still there"),
			},
			{
				name:  "the StatefulSet of a suspended node is not recreated",
				tests: garageCluster.shows("TestAutoModeNodes", "f.Consistently(f.Exists"),
			},
			{
				name:  "a change to Manual releases the GarageNodes",
				tests: garageCluster.shows("TestUserManagedNodes", "OwnerReferences"),
			},
			{
				name:  "a change back to Auto is rejected",
				tests: crds.shows("TestGarageEdit", "Manual to Auto"),
			},
			{
				name:  "a cluster on EmptyDirs needs no size, and has no PVC",
				tests: garageCluster.shows("TestEphemeralClusterRestartsEmpty", "l.pvcs()"),
			},
			{
				name:  "the zone follows a Node label, and falls back to spec.zone",
				tests: garagePools.shows("TestZoneFollowsTheNodeLabel", `untilZone("fallback")`),
			},
		}},
		{name: "Manual mode", scenarios: []scenario{
			{
				name:  "the user's nodes join in their zones, and the cluster has no StatefulSet of its own",
				tests: garageCluster.shows("TestManualModeNodes", "zone-b"),
			},
			{
				name:  "a volume selector reaches the PVC",
				tests: garageCluster.shows("TestManualModeNodes", "Spec.Selector.MatchLabels"),
			},
			{
				name:    "an edit of that selector is rejected",
				tests:   garageCluster.shows("TestManualModeNodes", `f.waitForAdvice(cluster, "metadata-a-0")`),
				differs: "the `Ready` message names the PVCs that keep their setting",
			},
			{
				name:    "a cycle of a node with existingClaim is rejected by admission",
				tests:   garageCluster.shows("TestManualModeNodes", "CycleBlocked"),
				differs: "is accepted, changes nothing, and reports `CycleBlocked`",
			},
			{
				name:  "a node's public address and fsync setting are in an immutable ConfigMap of its own",
				tests: garageCluster.shows("TestManualModeNodes", "rpc_public_addr"),
			},
			{
				name:  "a node gets its own NodePort Service and image pull policy",
				tests: garageCluster.shows("TestManualModeNodes", "31901"),
			},
			{
				name:    "the deletion of a user's node that was not drained is rejected",
				tests:   garageCluster.shows("TestManualClusterIsDeletedInAnyOrder", "deleteNodeAlone()"),
				differs: "If you delete your own GarageNode before draining it, you get a warning",
			},
			{
				name: "a node can be deleted after the drain that its annotation requests",
				tests: slices.Concat(
					garageCluster.shows("TestExternalNodeIsDrained", `l.deleteNode("elsewhere")`),
					garageCluster.shows("TestDeletePolicy", `"drained"`),
				),
			},
		}},
		{name: "Gateways", scenarios: []scenario{
			{
				name: "the gateways of a cluster have GarageNodes, and roles without capacity",
				tests: slices.Concat(
					garageCluster.shows("TestAutoModeNodes", "garage-gateway-0"),
					garageCluster.shows("TestUnifiedGatewaysRollAndScale", "GatewayReadyReplicas"),
				),
			},
			{
				name:  "edge gateways join a storage cluster, and lose their roles when they are deleted",
				tests: garageCluster.shows("TestEdgeGatewaysRollAndScale", "l.expectRoles(2, 0)"),
			},
			{
				name:    "edge gateways have a publicEndpoint",
				tests:   crds.shows("TestGarageHandleValidation", "edge with a public endpoint"),
				differs: "Edge gateways reject `publicEndpoint`",
			},
			{
				name:  "an external gateway gets its role",
				tests: garageCluster.shows("TestExternalGatewayGetsAndLosesItsRole", "adminapi.Gateway()"),
			},
		}},
		{name: "Buckets and keys", scenarios: []scenario{
			{
				name:  "a key with allBuckets reaches every bucket, and its Secret is written once",
				tests: garageResources.shows("TestClusterWideKeyIsNarrowed", "gomega.Equal(written)"),
			},
			{
				name:  "narrowing or removing allBuckets revokes the permissions",
				tests: garageResources.shows("TestClusterWideKeyIsNarrowed", "beForbidden()"),
			},
			{
				name:    "the status of such a key has clusterWide",
				tests:   garageResources.shows("TestClusterWideKeyIsNarrowed", "buckets: [{globalAlias: photos"),
				differs: "A GarageKey has no `status.clusterWide`",
			},
			{
				name:  "a key that was deleted in Garage is replaced, and its Secret works again",
				tests: garageResources.shows("TestAliasesPermissionsAndDrift", "f.admin.DeleteKey("),
			},
			{
				name:  "a grant admits the buckets and keys of another namespace",
				tests: garageResources.shows("TestTenantIsolation", `alice.await(keyKind, "app", v1beta1.ReasonSynced)`),
			},
			{
				name:    "without a grant, admission rejects them",
				tests:   garageResources.shows("TestTenantIsolation", `alice.await(bucketKind, "photos", denied)`),
				differs: "A bucket or key that lacks a required GarageReferenceGrant can be applied",
			},
			{
				name:  "a grant reports who uses it",
				tests: garageResources.shows("TestGrantReportsItsUse", "inUseBy: []"),
			},
		}},
		{name: "Management handle", scenarios: []scenario{
			{
				name:  "a handle runs nothing, and manages buckets and keys of an external cluster",
				tests: garageResources.shows("TestHandleReportsItsConnection", "garage-storage-0"),
			},
			{
				name:    "a Secret has no endpoint that was inferred from the Admin API",
				tests:   garageResources.shows("TestHandleInfersTheEndpointAndLeavesTheData", `"endpoint", f.server.S3`),
				differs: "gets an S3 endpoint on the host of `adminApiEndpoint`",
			},
			{
				name:  "deleting the handle leaves the cluster and its data",
				tests: garageResources.shows("TestHandleInfersTheEndpointAndLeavesTheData", "f.deleteAndWait(clusterKind"),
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
				tests: podExtras.shows("TestWrappedContainerRoundTrips", "wrapped.Resolve()"),
			},
			{
				name: "each rule rejects invalid extras",
				tests: slices.Concat(
					podExtras.shows("TestInvalidExtrasAreRejected", "OperatorVolumeMount"),
					charts.shows("TestGarageWebhookRejectsInvalidExtras", "not in extraVolumes"),
				),
			},
			{
				name:  "the operator's containers come first",
				tests: podExtras.shows("TestExtrasFollowTheOperatorsEntries", "setup z a garage b"),
			},
			{
				name:  "the hash does not depend on the order of JSON keys",
				tests: garageRender.shows("TestPodSpecHashCoversResolvedExtras", "an equivalent container changes the hash"),
			},
			{
				name:  "a node's list replaces the tier's, and an empty one opts out",
				tests: podExtras.shows("TestOverrideReplacesEachListThatIsSet", `"extraContainers":[]`),
			},
			{
				name:    "a factor migration adds an init container before the user's, and removes it again",
				tests:   garageE2E.shows("TestFactorMigrationUnderLoad", "the init containers of %s changed"),
				differs: "Separate task Pods purge the layout while the nodes are stopped",
			},
		}},
		{name: "Conversion", scenarios: []scenario{
			{
				name:  "every shape of a cluster round-trips through v1beta1",
				tests: charts.shows("TestGarageConversionIsLossless", "conversion.ToV1beta2(view)"),
			},
		}},
		{name: "CRD and controller", scenarios: []scenario{
			{
				name:  "the CRD rejects reserved and repeated names",
				tests: garageCluster.shows("TestInvalidExtrasLeaveWorkloadsUnchanged", "cannot be in both"),
			},
			{
				name:  "invalid extras change no StatefulSet, and PodExtrasValid says why",
				tests: garageCluster.shows("TestInvalidExtrasLeaveWorkloadsUnchanged", "ConditionPodExtrasValid"),
			},
		}},
		{name: "End to end", scenarios: []scenario{
			{
				name:  "a sidecar reads what an init container wrote",
				tests: garageE2E.shows("TestPodExtras", `expectSidecarsPrint(f, "first")`),
			},
			{
				name:  "an edit rolls out one Pod at a time",
				tests: garageE2E.shows("TestPodExtras", "seen.MostDown != 1"),
			},
			{
				name:  "a bad image stops the rollout at one node, and a revert recovers",
				tests: garageE2E.shows("TestPodExtras", "the rollout stopped at"),
			},
			{
				name:  "a GarageNode overrides the cluster's extras",
				tests: garageE2E.shows("TestPodExtras", "a Pod without the sidecar"),
			},
			{
				name:  "a node-local pool has extras",
				tests: garageE2E.shows("TestPodExtrasInNodeLocalPool", `expectSidecarsPrint(f.Test, "pool")`),
			},
		}},
	})
}
