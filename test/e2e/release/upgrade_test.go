//go:build linux && e2e

package release_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
)

// releasedCommit is the version from which the operators are upgraded. Set it to each release.
const releasedCommit = "14195a0741ce5ad1401ea7748be78ef86b4fab58"

// TestUpgradeKeepsTheReleasedInstallation installs the released commit with its own samples, upgrades it under writes,
// applies the same manifests again, and then restores the backup that the release wrote.
func TestUpgradeKeepsTheReleasedInstallation(t *testing.T) {
	f := installRelease(start(t, "e2e-upgrade"))
	g := gomega.NewWithT(t)
	f.fill()
	f.Run("kubectl wait holdfastbackupschedule/nightly --for=condition=Ready --timeout=5m")
	f.Run("kubectl holdfast backup nightly --timeout=10m")

	before := f.inventory()
	objectsBefore := f.lastingObjects()
	loads := f.startLoads()
	watches := map[string]func() framework.Disruptions{}
	for _, namespace := range []string{f.Namespace, poolNamespace} {
		labels := client.MatchingLabels{v1beta2.LabelCluster: garageenv.Name}
		watches[namespace] = f.WatchPods(namespace, labels, v1beta2.LabelNode)
	}

	for _, load := range loads {
		f.Must(load.Mark(f.Context(), "upgrade"))
	}
	for _, f.System = range f.systems {
		f.Upgrade()
	}
	f.applySamples()
	f.awaitNewOperators()

	for _, load := range loads {
		f.Must(load.EndAfterMinimumWrites(f.Context()))
		f.ExpectLoadIntact(load)
	}
	g.Expect(inventory.Diff(before, f.inventory())).To(gomega.BeEmpty())
	g.Consistently(f.lastingObjects, 30*time.Second, 10*time.Second).Should(gomega.Equal(objectsBefore))
	for namespace, watch := range watches {
		seen := watch()
		t.Logf("restarts of the Garage nodes in %s: %v", namespace, seen.Times)
		g.Expect(seen.Times).To(gomega.Or(gomega.BeEmpty(), gomega.HaveEach(gomega.BeNumerically("<=", 1))))
		g.Expect(seen.Most).To(gomega.BeNumerically("<=", 1))
	}

	f.loseData()
	g.Expect(inventory.Diff(before, f.inventory())).To(gomega.And(
		gomega.ContainSubstring("missing garage/bucket/data/"), gomega.ContainSubstring("stream/orders/messages")))
	selected := f.Run("kubectl holdfast restore nightly --timeout=10m --bucket garage/data --only-missing " +
		"--key entry-1 --key entry-2 --key entry-3")
	g.Expect(selected).To(gomega.MatchRegexp(`Objects restored from run \S+: 3\.`))
	f.Run("kubectl holdfast restore nightly --timeout=10m --bucket garage/data --stream orders/orders " +
		"--overwrite garage/data --overwrite orders/orders")
	f.awaitResources()
	g.Expect(inventory.Diff(before, f.inventory())).To(gomega.BeEmpty())
}

// awaitNewOperators edits a field of each cluster that needs no restart. Once such an edit is reconciled, so is every
// difference between the versions.
func (f installation) awaitNewOperators() {
	f.Helper()
	for _, namespace := range []string{f.Namespace, volatileNamespace} {
		f.kubectl("patch natscluster/demo -n " + namespace + ` --type=merge --patch={"spec":{"rollout":{"paused":false}}}`)
		f.In(namespace).UpToDate(5 * time.Minute)
	}

	const edit = ` --type=merge --patch={"spec":{"layoutManagement":{"minNodesHealthy":1}}}`
	f.kubectl("patch garagecluster/offsite" + edit)
	for _, namespace := range []string{f.Namespace, poolNamespace} {
		f.kubectl("patch garagecluster/garage -n " + namespace + edit)
		garageenv.Wrap(f.In(namespace)).Until(15*time.Minute, "ready", garageenv.Ready)
	}
	f.awaitResources()
}

// lastingObjects describes what an upgrade must not replace: the NATS servers' containers, their disruption budgets,
// every PVC, and the credentials of the applications.
func (f installation) lastingObjects() string {
	f.Helper()
	const columns = " -o=custom-columns=:metadata.namespace,:metadata.name,:metadata.uid,:metadata.deletionTimestamp"
	const ofNATS = " -A -l cluster.nats.mikluko.io/cluster"
	return f.kubectl("get pods"+ofNATS+columns+",:status.containerStatuses[*].containerID") +
		f.kubectl("get pdb"+ofNATS+columns+",:spec") +
		f.kubectl("get pvc -A"+columns) +
		f.kubectl("get secret app publisher offsite shop-creds orders-admin-creds"+columns+",:data")
}

// inventory lists everything on the servers, except for what the load generators write.
func (f installation) inventory() inventory.Inventory {
	f.Helper()
	found := inventory.Inventory{}
	orders := f.connect(f.Namespace, f.login("orders-admin-creds"))
	f.Must(found.AddStreams(f.Context(), "orders", orders))
	f.Must(found.AddUser(f.Context(), "orders-admin", orders.Conn()))
	f.Must(found.AddStreams(f.Context(), "volatile", f.connect(volatileNamespace)))
	f.Must(found.AddGarage(f.Context(), f.garage(f.Namespace)))

	pool := inventory.Inventory{}
	f.Must(pool.AddGarage(f.Context(), f.garage(poolNamespace)))
	for path, description := range pool {
		found["pool/"+path] = description
	}

	maps.DeleteFunc(found, func(path, _ string) bool {
		return strings.Contains(path, "garage/bucket/ledger/") || strings.Contains(path, "/stream/ledger") ||
			strings.Contains(path, "/stream/KV_ledger")
	})
	return found
}
