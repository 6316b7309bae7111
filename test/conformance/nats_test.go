package conformance

import "testing"

const (
	natsCluster  directory = "test/integration/natscluster"
	natsRender   directory = "internal/nats/cluster/render"
	crds         directory = "test/integration/crd"
	jetStream    directory = "test/integration/natsjetstream"
	natsAuth     directory = "test/integration/natsauth"
	authAccounts directory = "internal/nats/resources/auth/account"
	placement    directory = "internal/nats/resources/jetstream/placement"
	natsLinks    directory = "internal/nats/cluster/member/links"
	manager      directory = "internal/kit/manager"
	natsGuest    directory = "test/e2e/natsguest"
	charts       directory = "test/integration/chart"
)

// The sections are the stories of the "nats-operator v1 design".
func TestNATSDesign(t *testing.T) {
	expectCovered(t, []section{
		{name: "1 Quickstart", scenarios: []scenario{
			{
				name: "three servers come to rest, with limits that derive from memory and PVC",
				tests: []test{
					natsCluster.test("TestStory1Quickstart"),
					natsCluster.test("TestCreate"),
				},
			},
			{
				name: "more memory restarts one server at a time, the meta leader last, and keeps the cluster Ready",
				tests: []test{
					natsCluster.test("TestStory1Quickstart"),
					natsCluster.test("TestMemoryChange"),
				},
			},
			{
				name:  "a stream reports its owner, leader and replicas",
				tests: []test{natsCluster.test("TestStory1Quickstart")},
			},
			{
				name:  "a deletion waits for streams, and keeps the PVCs",
				tests: []test{natsCluster.test("TestStory1Quickstart")},
			},
			{
				name:  "a pending Pod is named while the cluster is created",
				tests: []test{natsCluster.test("TestStory1Quickstart")},
			},
			{
				name: "an image can have a digest, and the exporter and route TLS can be turned off",
				tests: []test{
					natsRender.test("TestImages"),
					natsRender.test("TestRenderGolden"),
					natsRender.test("TestTLSIsRenderedWithoutCertificate"),
				},
			},
			{
				name:    "a Pod template that cannot be merged is refused",
				tests:   []test{natsCluster.test("TestInvalidSpecsAreReported")},
				differs: "`InvalidSpec` for the design's `UnsupportedSpec`",
			},
		}},
		{name: "2 Auth plane", scenarios: []scenario{
			{
				name:  "one apply creates the keys, accounts, users and servers, and signing needs no server",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "a user with its own key gets a JWT and no Secret",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "a user with only the JetStream API manages a stream",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "a raised limit reaches every server without a restart",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "an account without JetStream limits has no JetStream",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:    "the running cluster of the first story gains an auth plane",
				tests:   []test{crds.test("TestNATSUpdate")},
				differs: "`jetstream` and `auth` cannot be added or removed",
			},
		}},
		{name: "3 Unmanaged", scenarios: []scenario{
			{
				name:  "Adopt writes the server's configuration into the spec, and never creates a stream",
				tests: []test{jetStream.test("TestAdoptionOnExternalCluster")},
			},
			{
				name:  "AdoptOrCreate applies the spec, and fills in the rest",
				tests: []test{jetStream.test("TestAdoptionOnExternalCluster")},
			},
			{
				name:  "Never is terminal on an existing stream, and Retry checks again",
				tests: []test{jetStream.test("TestAdoptionOnExternalCluster")},
			},
			{
				name: "buckets, and consumers by name and by reference",
				tests: []test{
					natsCluster.test("TestStoriesOfOnePlatform"),
					jetStream.test("TestConsumerWaitsForItsStream"),
				},
			},
			{
				name:  "an object of a living resource is not taken, and one that was retained can be adopted",
				tests: []test{jetStream.test("TestOnlyTheOwnerDeletes")},
			},
			{
				name:  "without its connection, a deleted resource leaves the stream",
				tests: []test{jetStream.test("TestAdoptionOnExternalCluster")},
			},
		}},
		{name: "4 Team self-service", scenarios: []scenario{
			{
				name:  "a grant lets a team create users and streams in its own namespace",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "a user without a grant reports NoGrant",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "deleting the grant revokes the users, and restoring it gives them new keys",
				tests: []test{natsAuth.test("TestWithdrawingAGrantRevokesAccess")},
			},
		}},
		{name: "5 Account wiring", scenarios: []scenario{
			{
				name:  "an account imports a stream and a private service by name",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "an import is left out if the exporter does not list the importer",
				tests: []test{natsAuth.test("TestExportsAndImports")},
			},
			{
				name:  "an import is left out if it comes from another NATS operator",
				tests: []test{authAccounts.test("TestResolveImports")},
			},
			{
				name:  "an import is left out without a grant",
				tests: []test{natsAuth.test("TestWithdrawingAGrantRevokesAccess")},
			},
		}},
		{name: "6 Supercluster", scenarios: []scenario{
			{
				name:  "two members with copied trust and credentials connect and settle",
				tests: []test{natsCluster.test("TestStoriesOfASupercluster")},
			},
			{
				name:  "a gateway needs TLS, and a certificate with ca.crt",
				tests: []test{natsCluster.test("TestGatewayRefusals")},
			},
			{
				name:  "a certificate from cert-manager waits for a host name",
				tests: []test{natsCluster.test("TestStory6CertificateWithoutAHost")},
			},
			{
				name:  "a change of the gateway restarts every server",
				tests: []test{natsCluster.test("TestSupercluster")},
			},
		}},
		{name: "7 Balancing", scenarios: []scenario{
			{
				name:  "an account balancer reports its pools and moves leaders, with only the JetStream API",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "a system balancer reports which leaders it can move",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "a system balancer moves replicas, and pools can overlap",
				tests: []test{jetStream.test("TestBalancersLoseNoMessages")},
			},
			{
				name:  "the older of two system balancers wins",
				tests: []test{jetStream.test("TestLeadersEvenOutWithFewMoves")},
			},
			{
				name:  "a stream that is pinned to another cluster is not moved",
				tests: []test{placement.test("TestPlacementMovesNeedAnEligibleServer")},
			},
			{
				name:  "a standalone server is NotClustered",
				tests: []test{jetStream.test("TestMoversReportUnusableConnections")},
			},
			{
				name:    "an invalid selector and a failed pass are reported",
				tests:   []test{jetStream.test("TestBalancersWaitForTheirTurn")},
				differs: "`ReconcileFailed` for `PassFailed`",
			},
			{
				name:    "in a supercluster, a system balancer moves replicas without any server tag",
				tests:   []test{jetStream.test("TestSystemBalancerMovesNoReplicaWithoutATagOfItsCluster")},
				differs: "It moves no replica in a supercluster without such a tag",
			},
		}},
		{name: "8 Stream transfer", scenarios: []scenario{
			{
				name:  "an edit of the placement moves a stream, with only the JetStream API",
				tests: []test{natsCluster.test("TestStoriesOfASupercluster")},
			},
			{
				name:  "the status shows the transfer, which loses no message",
				tests: []test{jetStream.test("TestTransferAndEvacuationLoseNoMessages")},
			},
		}},
		{name: "9 Acceptance", scenarios: []scenario{
			{
				name:  "three sites with eleven servers chain accounts, adopt streams and balance them",
				tests: []test{natsCluster.test("TestThreeSitePlatform")},
			},
		}},
		{name: "10 Leaf nodes", scenarios: []scenario{
			{
				name:  "a leaf without auth connects as a user that is confined to leaf connections and one subject",
				tests: []test{natsCluster.test("TestStoriesOfOnePlatform")},
			},
			{
				name:  "a leaf that trusts the hub's NATS operator binds the system account and another",
				tests: []test{natsCluster.test("TestLeafNodes")},
			},
			{
				name:  "withdrawing a grant drops only that remote, without a restart",
				tests: []test{natsCluster.test("TestLeafNodes")},
			},
			{
				name:    "a repeated connection, a foreign JWT and a local account without auth are refused",
				tests:   []test{natsLinks.test("TestResolveBlocksUnusableReferences")},
				differs: "`InvalidReference` for `TrustInvalid`",
			},
			{
				name:  "a preload needs a PVC or the Cache resolver",
				tests: []test{natsRender.test("TestResolverOfALeafNode")},
			},
		}},
		{name: "11 Evacuation", scenarios: []scenario{
			{
				name:  "pinned streams and stale placements are listed, and the evacuation ends when nothing is left",
				tests: []test{natsCluster.test("TestStoriesOfASupercluster")},
			},
			{
				name:  "the deletion of the source waits until it is empty",
				tests: []test{natsCluster.test("TestThreeSitePlatform")},
			},
			{
				name:  "tags of the source and refused moves are reported",
				tests: []test{jetStream.test("TestTransferAndEvacuationLoseNoMessages")},
			},
			{
				name:  "nothing counts as moved while a server is silent, and a deletion cancels the moves",
				tests: []test{jetStream.test("TestDeletingAnEvacuationCancelsItsMoves")},
			},
		}},
		{name: "12 Metrics", scenarios: []scenario{
			{
				name:  "an authorized scraper reads the metrics over verified TLS",
				tests: []test{manager.test("TestMetricsRequireAuthorization")},
			},
			{
				name: "NetworkPolicies admit only the scraper, and can restrict egress",
				tests: []test{
					natsGuest.test("TestCgroupV2AndEnforcedNetworkPolicies"),
					charts.test("TestMonitoringValues"),
				},
			},
			{
				name:  "a cluster in a blocked namespace is Ready, but cannot be observed",
				tests: []test{natsCluster.test("TestStory12BlockedNamespace")},
			},
			{
				name:    "a connection to a blocked namespace fails",
				tests:   []test{natsCluster.test("TestStory12BlockedNamespace")},
				differs: "`ConnectionFailed` for `ConnectFailed`",
			},
		}},
	})
}
