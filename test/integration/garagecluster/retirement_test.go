//go:build integration

package garagecluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	drainPolicy = "spec: {deletionPolicy: Drain, layoutManagement: {drain: {unverifiedPeersPolicy: " +
		"AssumeConsistent}}}"
	requestRetirement = `metadata: {annotations: {garage.rajsingh.info/drain: "true"}}`
	cancelRetirement  = "metadata: {annotations: {garage.rajsingh.info/drain: null}}"
)

// startRetirement returns a running cluster and a site with two nodes that joined it later. With replication factor 1,
// that site has the only replica of most objects.
func startRetirement(t *testing.T, gateways int32) (east, west *site) {
	t.Helper()
	east = startSite(t, "east")
	west = startSite(t, "west")
	east.cluster, east.objects, east.bucket = east.clusterWithObjects(east.spec(1, 1))
	west.create(west.spec(2, 1, east), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Gateway = &v1beta2.GatewaySpec{Replicas: &gateways}
		cluster.Spec.Storage.PVCRetentionPolicy = &v1beta2.PVCRetentionPolicy{WhenDeleted: v1beta2.RetentionDelete}
	})

	east.edit(east.cluster, func(spec *v1beta2.GarageClusterSpec) {
		spec.RemoteClusters = []v1beta2.RemoteCluster{west.entry}
	})
	west.awaitReady(west.cluster)

	for i := range 60 {
		key := fmt.Sprintf("from-west-%d", i)
		east.objects[key] = []byte(strings.Repeat(key, 1000))
		west.Expect(east.bucket.Put(t.Context(), west.server(0), key, east.objects[key])).To(gomega.Succeed())
	}

	west.Expect(west.blocks()).To(gomega.HaveEach(gomega.BeNumerically(">", 0)))
	west.waitForMerkleTrees(west.server(0), west.server(1))
	t.Log("the second site has joined")
	return east, west
}

func (s *site) blocks() []int {
	return []int{s.blocksOf("garage-storage-0"), s.blocksOf("garage-storage-1")}
}

// planRetirement returns the plan for the site with the drain annotation and the given changes.
func (s *site) planRetirement(changes ...string) preview.Steps {
	planned := s.getCluster(s).DeepCopy()
	for _, change := range append(changes, requestRetirement) {
		s.Expect(yaml.Unmarshal([]byte(change), planned)).To(gomega.Succeed())
	}

	planner := garagecontroller.Reconciler{
		Client: client.NewDryRunClient(s.Client), Live: s.Client, Clock: s.clock, DefaultImage: image,
	}
	return planner.Preview(s.Context(), planned, nil)
}

func TestPlanPredictsRetirement(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	_, west := startRetirement(t, 1)

	step := func(action preview.Action, targets ...string) gomega.OmegaMatcher {
		return gomega.And(gomega.HaveField("Action", action), gomega.HaveField("Targets", gomega.ConsistOf(targets)))
	}
	blockedBy := func(field string) gomega.OmegaMatcher {
		return gomega.And(step(preview.Blocked), gomega.HaveField("Reason", gomega.ContainSubstring(field)))
	}
	drain := step(preview.Drain, "garage-storage-0", "garage-storage-1")

	west.Expect(west.planRetirement()).To(gomega.ConsistOf(blockedBy("spec.deletionPolicy")))
	west.Expect(west.planRetirement("spec: {deletionPolicy: Drain}")).
		To(gomega.ContainElements(drain, blockedBy("unverifiedPeersPolicy")))
	west.Expect(west.planRetirement(drainPolicy, "spec: {layoutManagement: {minNodesHealthy: 2}}")).
		To(gomega.ContainElements(drain, blockedBy("minNodesHealthy")))
	west.Expect(west.planRetirement(drainPolicy)).
		To(gomega.ConsistOf(step(preview.Remove, "garage-gateway-0"), drain, step(preview.Caution)))
}

func TestPlanPredictsRetirementWithoutGateways(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	_, west := startRetirement(t, 0)

	// The new site's tables may still be syncing, which only delays the drain.
	isWait := func(step preview.Step) bool { return step.Action == preview.Wait }
	steps := slices.DeleteFunc(west.planRetirement(drainPolicy), isWait)

	west.Expect(steps).To(gomega.ConsistOf(
		gomega.HaveField("Action", preview.Drain), gomega.HaveField("Action", preview.Caution)))
}

func TestSiteRetiresWithoutLosingObjects(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	east, west := startRetirement(t, 1)
	tryDelete := func() error { return west.Client.Delete(t.Context(), west.cluster, client.DryRunAll) }
	west.awaitRefusal(tryDelete)
	west.patch(requestRetirement)
	west.waitForReason(west.cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonRetirementBlocked)
	verify := east.startLedger(east.bucket, "garage")

	west.patch(drainPolicy)
	west.Eventually(func(g gomega.Gomega) {
		g.Expect(west.getCluster(g).Status.StorageDrain.QuietSince).NotTo(gomega.BeNil())
	}, drainTimeout).Should(gomega.Succeed())
	west.Expect(tryDelete()).To(gomega.MatchError(gomega.ContainSubstring("may still store needed data")))

	west.waitForReason(west.cluster, v1beta2.ConditionStorageDrainReady, v1beta2.ReasonCompleted)
	west.Expect(west.cluster.Status.SiteRetirement.DrainedNodeIDs).To(gomega.HaveLen(2))
	west.Expect(west.blocks()).To(gomega.HaveEach(0))

	west.Expect(west.Client.Delete(t.Context(), west.cluster)).To(gomega.Succeed())
	west.waitDeleted("rpc", "token")
	east.expectRoles(1, 0)
	east.expectReadable(0)

	verify(east.server(0))
	east.patch("spec: {remoteClusters: null}")
	east.awaitReady(east.cluster)
}

// retirementStep extracts the progress of a retirement from a status write.
func retirementStep(object string, body []byte) (string, bool) {
	var cluster v1beta2.GarageCluster
	if !strings.HasPrefix(object, "garageclusters/") || json.Unmarshal(body, &cluster) != nil {
		return "", false
	}
	status := cluster.Status
	if status.SiteRetirement == nil {
		return "no retirement", true
	}
	return fmt.Sprintf("%d drained, draining %t, proved %t", len(status.SiteRetirement.DrainedNodeIDs),
		status.StorageDrain.GarageNodeName != "", status.StorageDrain.CompletedAt != nil), true
}

// A retirement is cancelled after the roles are removed. The site is then deleted without the admission policy, and
// must keep running until it has retired. TestDrainKilledAtEveryCall covers the other calls of each node's drain.
func TestRetirementKilledAtEveryWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	east, west := startRetirement(t, 0)
	west.stop()
	version := west.settledVersion()
	o := controllerOptions{clock: west.clock}

	r := crashinject.New(crashinject.Options{
		Part: retirementStep, Named: stableName,
		Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
			if isMutating(c) && (strings.HasPrefix(c.Object, "garageclusters/") ||
				strings.Contains(c.Object, "ClusterLayout") || c.Verb == http.MethodDelete &&
				!strings.HasPrefix(c.Object, "pods/")) {
				return []crashinject.Ending{crashinject.Before, crashinject.After}
			}
			return nil
		},
	})

	r.Begin("retirement")
	west.patch(drainPolicy)
	west.patch(requestRetirement)
	west.runWithCrashes(r, o, func(g gomega.Gomega) {
		g.Expect(west.getCluster(g).Status.StorageDrain.QuietSince).NotTo(gomega.BeNil())
	})
	r.Begin("cancellation")
	west.patch(cancelRetirement)

	west.runWithCrashes(r, o, west.drainIdle)
	east.expectRoles(3, 0, west.fixture)
	west.Expect(west.settledVersion()).To(gomega.Equal(version + 2))
	t.Log("the retirement was cancelled")

	r.Begin("retirement")
	west.Expect(west.Client.Delete(t.Context(), west.cluster)).To(gomega.Succeed())
	west.runWithCrashes(r, o, func(g gomega.Gomega) {
		g.Expect(west.getCluster(g).Status.Conditions).To(gomega.ContainElement(
			gomega.HaveField("Message", gomega.ContainSubstring("waits until the site is retired"))))
	})

	west.Expect(west.stoppedPods()).To(gomega.BeEmpty())
	west.patch(requestRetirement)
	west.runWithCrashes(r, o, func(g gomega.Gomega) {
		g.Expect(west.remainingObjects()).To(gomega.ConsistOf("rpc", "token"))
	})

	east.expectLayoutVersion(version+3, 1)
	east.expectReadable(0)

	printCrashSummary(t, r)
}

// settledVersion returns the layout version of a site that was last seen ready.
func (s *site) settledVersion() uint64 { return uint64(*s.cluster.Status.LayoutVersion) }
