package conformance

import (
	"slices"
	"testing"
)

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
				tests: slices.Concat(
					natsCluster.shows("TestStory1Quickstart", "maxMemoryStore: 3Gi, maxFileStore: 19Gi"),
					natsCluster.shows("TestCreate", "nats://demo.%s.svc:4222"),
				),
			},
			{
				name: "more memory restarts one server at a time, the meta leader last, and keeps the cluster Ready",
				tests: slices.Concat(
					natsCluster.shows("TestStory1Quickstart", "Ready=True/QuorumAvailable"),
					natsCluster.shows("TestMemoryChange", "l.journalOrder("),
				),
			},
			{
				name:  "a stream reports its owner, leader and replicas",
				tests: natsCluster.shows("TestStory1Quickstart", "origin: Created"),
			},
			{
				name:  "a deletion waits for streams, and keeps the PVCs",
				tests: natsCluster.shows("TestStory1Quickstart", "Deleting=True/JetStreamDataRemains"),
			},
			{
				name:  "a pending Pod is named while the cluster is created",
				tests: natsCluster.shows("TestStory1Quickstart", "MarkUnschedulable"),
			},
			{
				name: "an image can have a digest, and the exporter and route TLS can be turned off",
				tests: slices.Concat(
					natsRender.shows("TestImages", "own digest"),
					natsRender.shows("TestRenderGolden", "spec.Exporter.Enabled = new(false)"),
					natsRender.shows("TestTLSIsRenderedWithoutCertificate", "routes use TLS although it is disabled"),
				),
			},
			{
				name:    "a Pod template that cannot be merged is refused",
				tests:   natsCluster.shows("TestInvalidSpecsAreReported", `{"containers": "none"}`),
				differs: "`InvalidSpec` for the design's `UnsupportedSpec`",
			},
		}},
		{name: "2 Auth plane", scenarios: []scenario{
			{
				name:  "one apply creates the keys, accounts, users and servers, and signing needs no server",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "identity: demo-operator-identity"),
			},
			{
				name:  "a user with its own key gets a JWT and no Secret",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "orders-batch-creds"),
			},
			{
				name:  "a user with only the JetStream API manages a stream",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "connectionRef: {name: orders-jetstream}"),
			},
			{
				name:  "a raised limit reaches every server without a restart",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "Distributed=True/AllServersCurrent"),
			},
			{
				name:  "an account without JetStream limits has no JetStream",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "ErrJetStreamNotEnabledForAccount"),
			},
			{
				name:    "the running cluster of the first story gains an auth plane",
				tests:   crds.shows("TestNATSUpdate", "auth on with jetstream"),
				differs: "`jetstream` and `auth` cannot be added or removed",
			},
		}},
		{name: "3 Unmanaged", scenarios: []scenario{
			{
				name:  "Adopt writes the server's configuration into the spec, and never creates a stream",
				tests: jetStream.shows("TestAdoptionOnExternalCluster", "Adopted=False/NotFound"),
			},
			{
				name:  "AdoptOrCreate applies the spec, and fills in the rest",
				tests: jetStream.shows("TestAdoptionOnExternalCluster", `"f:maxMsgs"`),
			},
			{
				name:  "Never is terminal on an existing stream, and Retry checks again",
				tests: jetStream.shows("TestAdoptionOnExternalCluster", "Terminal=True/ExistsUnowned"),
			},
			{
				name: "buckets, and consumers by name and by reference",
				tests: slices.Concat(
					natsCluster.shows("TestStoriesOfOnePlatform", `"NatsObjectStore", "receipts"`),
					jetStream.shows("TestConsumerWaitsForItsStream", "Ready=False/StreamNotReady"),
				),
			},
			{
				name:  "an object of a living resource is not taken, and one that was retained can be adopted",
				tests: jetStream.shows("TestOnlyTheOwnerDeletes", "Terminal=True/OwnedByOther"),
			},
			{
				name:  "without its connection, a deleted resource leaves the stream",
				tests: jetStream.shows("TestAdoptionOnExternalCluster", "Ready=False/ConnectionNotFound"),
			},
		}},
		{name: "4 Team self-service", scenarios: []scenario{
			{
				name:  "a grant lets a team create users and streams in its own namespace",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "payments-users"),
			},
			{
				name:  "a user without a grant reports NoGrant",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "ReferencesResolved=False/NoGrant"),
			},
			{
				name:  "deleting the grant revokes the users, and restoring it gives them new keys",
				tests: natsAuth.shows("TestWithdrawingAGrantRevokesAccess", `team.AwaitGone("Secret", "app-creds")`),
			},
		}},
		{name: "5 Account wiring", scenarios: []scenario{
			{
				name:  "an account imports a stream and a private service by name",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "activation: Signed"),
			},
			{
				name:  "an import is left out if the exporter does not list the importer",
				tests: natsAuth.shows("TestExportsAndImports", "ReasonImportsUnresolved"),
			},
			{
				name:  "an import is left out if it comes from another NATS operator",
				tests: authAccounts.shows("TestResolveImports", "another NatsOperator"),
			},
			{
				name:  "an import is left out without a grant",
				tests: natsAuth.shows("TestWithdrawingAGrantRevokesAccess", `"caller", v1beta1.ConditionReferencesResolved`),
			},
		}},
		{name: "6 Supercluster", scenarios: []scenario{
			{
				name:  "two members with copied trust and credentials connect and settle",
				tests: natsCluster.shows("TestStoriesOfASupercluster", "inbound: 3, outbound: 3"),
			},
			{
				name:  "a gateway needs TLS, and a certificate with ca.crt",
				tests: natsCluster.shows("TestGatewayRefusals", "ReasonGatewayCertificateNotReady"),
			},
			{
				name:  "a certificate from cert-manager waits for a host name",
				tests: natsCluster.shows("TestStory6CertificateWithoutAHost", "GatewayCertificateNotReady"),
			},
			{
				name:  "a change of the gateway restarts every server",
				tests: natsCluster.shows("TestSupercluster", "v1beta1.DiscoveryGossip"),
			},
		}},
		{name: "7 Balancing", scenarios: []scenario{
			{
				name:  "an account balancer reports its pools and moves leaders, with only the JetStream API",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "lastMove: {kind: Leader}"),
			},
			{
				name:  "a system balancer reports which leaders it can move",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "leader: Partial"),
			},
			{
				name:  "a system balancer moves replicas, and pools can overlap",
				tests: jetStream.shows("TestBalancersLoseNoMessages", "Overlapping=True/StreamsInSeveralPools"),
			},
			{
				name:  "the older of two system balancers wins",
				tests: jetStream.shows("TestLeadersEvenOutWithFewMoves", "DuplicateBalancer"),
			},
			{
				name:  "a stream that is pinned to another cluster is not moved",
				tests: placement.shows("TestPlacementMovesNeedAnEligibleServer", `g.Owner.Cluster = "west"`),
			},
			{
				name:  "a standalone server is NotClustered",
				tests: jetStream.shows("TestMoversReportUnusableConnections", "NotClustered"),
			},
			{
				name:    "an invalid selector and a failed pass are reported",
				tests:   jetStream.shows("TestBalancersWaitForTheirTurn", "selector of pool bad"),
				differs: "`ReconcileFailed` for `PassFailed`",
			},
			{
				name: "in a supercluster, a system balancer moves replicas without any server tag",
				tests: jetStream.shows("TestSystemBalancerMovesNoReplicaWithoutATagOfItsCluster",
					"no tag sets this cluster apart"),
				differs: "It moves no replica in a supercluster without such a tag",
			},
		}},
		{name: "8 Stream transfer", scenarios: []scenario{
			{
				name:  "an edit of the placement moves a stream, with only the JetStream API",
				tests: natsCluster.shows("TestStoriesOfASupercluster", "transfer: null"),
			},
			{
				name:  "the status shows the transfer, which loses no message",
				tests: jetStream.shows("TestTransferAndEvacuationLoseNoMessages", "Synced=False/Moving"),
			},
		}},
		{name: "9 Acceptance", scenarios: []scenario{
			{
				name:  "three sites with eleven servers chain accounts, adopt streams and balance them",
				tests: natsCluster.shows("TestThreeSitePlatform", "home.adoptAndBalance()"),
			},
		}},
		{name: "10 Leaf nodes", scenarios: []scenario{
			{
				name:  "a leaf without auth connects as a user that is confined to leaf connections and one subject",
				tests: natsCluster.shows("TestStoriesOfOnePlatform", "connectionTypes: [LEAFNODE]"),
			},
			{
				name:  "a leaf that trusts the hub's NATS operator binds the system account and another",
				tests: natsCluster.shows("TestLeafNodes", "LocalSystemAccount: new(true)"),
			},
			{
				name:  "withdrawing a grant drops only that remote, without a restart",
				tests: natsCluster.shows("TestLeafNodes", "l.delete(grant)"),
			},
			{
				name:    "a repeated connection, a foreign JWT and a local account without auth are refused",
				tests:   natsLinks.shows("TestResolveBlocksUnusableReferences", "repeats an earlier remote"),
				differs: "`InvalidReference` for `TrustInvalid`",
			},
			{
				name:  "a preload needs a PVC or the Cache resolver",
				tests: natsRender.shows("TestResolverOfALeafNode", "preload without a PVC"),
			},
		}},
		{name: "11 Evacuation", scenarios: []scenario{
			{
				name:  "pinned streams and stale placements are listed, and the evacuation ends when nothing is left",
				tests: natsCluster.shows("TestStoriesOfASupercluster", "Ready=False/PinnedObjects"),
			},
			{
				name:  "the deletion of the source waits until it is empty",
				tests: natsCluster.shows("TestThreeSitePlatform", "ReasonJetStreamDataRemains"),
			},
			{
				name:  "tags of the source and refused moves are reported",
				tests: jetStream.shows("TestTransferAndEvacuationLoseNoMessages", "Ready=False/MoveRefused"),
			},
			{
				name:  "nothing counts as moved while a server is silent, and a deletion cancels the moves",
				tests: jetStream.shows("TestDeletingAnEvacuationCancelsItsMoves", "Ready=False/ServersDown"),
			},
		}},
		{name: "12 Metrics", scenarios: []scenario{
			{
				name:  "an authorized scraper reads the metrics over verified TLS",
				tests: manager.shows("TestMetricsRequireAuthorization", "token(t, e, scraper)"),
			},
			{
				name: "NetworkPolicies admit only the scraper, and can restrict egress",
				tests: slices.Concat(
					natsGuest.shows("TestCgroupV2AndEnforcedNetworkPolicies", `"controller metrics", "exporter"`),
					charts.shows("TestMonitoringValues", "PolicyTypeEgress"),
				),
			},
			{
				name:  "a cluster in a blocked namespace is Ready, but cannot be observed",
				tests: natsCluster.shows("TestStory12BlockedNamespace", "Settled=Unknown/ObservationFailed"),
			},
			{
				name:    "a connection to a blocked namespace fails",
				tests:   natsCluster.shows("TestStory12BlockedNamespace", "Ready=False/ConnectionFailed"),
				differs: "`ConnectionFailed` for `ConnectFailed`",
			},
		}},
	})
}
