//go:build integration

package garagepools

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// injectCrashes restarts the operator under an injector. ends returns the faults for each write.
func (f *fixture) injectCrashes(ends func(crashinject.Call) []crashinject.Ending) {
	f.crashes = crashinject.New(crashinject.Options{
		Part: func(string, []byte) (string, bool) { return "", false },
		Ends: func(c crashinject.Call, _ string) []crashinject.Ending {
			if !c.Effect() {
				return nil
			}
			return ends(c)
		},
		// The operator patches a Node or GarageNode for several purposes, and each must get its own crashes.
		Named: func(object string) string {
			i := slices.IndexFunc(f.hosts, func(host string) bool { return strings.HasSuffix(object, host) })
			if i < 0 {
				return object
			}
			return fmt.Sprintf("%s [%s]", object, f.marks(i))
		},
	})
	f.restartOperator()
}

// The operator crashes before and after each write while a pool bootstraps, replaces a member, loses its DaemonSet and
// is deleted. Every round checks that no two Pods can mount one Node's disks.
func TestCrashesNeverShareAnIdentity(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.injectCrashes(func(crashinject.Call) []crashinject.Ending {
		return []crashinject.Ending{crashinject.Before, crashinject.After}
	})
	f.crashes.Begin("bootstrap")

	f.bootstrap()
	f.expectMembers(0, 1, 2)

	f.crashes.Begin("replacement")
	f.selectHosts(poolName, intoPool, 3)
	f.selectHosts(poolName, outOfPool, 0)
	f.until("the release of the old Node", func() bool { return f.marks(0) == "" })
	f.untilReady()
	f.expectMembers(1, 2, 3)
	f.Expect([]int{f.garage.Blocks(0), f.garage.Blocks(3)}).To(gomega.Equal([]int{0, 4}))

	f.crashes.Begin("DaemonSet loss")
	f.Must(f.Client.Delete(t.Context(), &f.daemonSets()[0]))
	f.until("a new DaemonSet", func() bool { return len(f.daemonSets()) == 1 })
	f.untilReady()
	f.expectMembers(1, 2, 3)
	f.Expect(f.cluster.Status.LayoutVersion).To(gomega.HaveValue(gomega.BeEquivalentTo(3)))

	f.crashes.Begin("deletion")
	f.deleteCluster()
	f.expectMembers()

	for purpose, object := range map[string]string{
		"activation": f.hosts[3] + " []", "node ID": f.hosts[3] + " [active claim]",
		"deactivation": f.hosts[0] + " [active claim id]", "release": f.hosts[0] + " [claim id]",
	} {
		call := crashinject.Call{Step: "replacement", Verb: http.MethodPatch, Object: "/api/v1/nodes/" + object}
		f.Expect(f.crashes.Saw(call)).To(gomega.BeTrue(), purpose)
		f.Expect(f.crashes.Left()).NotTo(gomega.ContainElement(gomega.HaveField("Call", call)), purpose)
	}

	_, due, fired := f.crashes.Count()
	t.Logf("%d of %d crashes; not repeated after the first crash: %v", fired, due, f.crashes.Left())
}

// The drain of a member reads its counts from the text of Garage 2.0, while the operator crashes around each write.
func TestDrainOnGarage20SurvivesCrashes(t *testing.T) {
	tier.FullOnly(t)
	f := newFixtureOf(t, "2.0.0")
	f.bootstrap()
	f.selectHosts(poolName, intoPool, 3)
	f.until("the fourth member", func() bool { return len(f.members()) == 4 })
	f.untilReady()
	f.injectCrashes(func(crashinject.Call) []crashinject.Ending {
		return []crashinject.Ending{crashinject.Before, crashinject.After}
	})

	f.crashes.Begin("drain")
	f.selectHosts(poolName, outOfPool, 0)
	f.until("the release of the old Node", func() bool { return f.marks(0) == "" })
	f.untilReady()

	f.expectMembers(1, 2, 3)
	f.Expect([]int{f.garage.Blocks(0), f.garage.Blocks(3)}).To(gomega.Equal([]int{0, 4}))
}

// A leader stalls while it ungates a Pod. Its successor must not ungate a second Pod for the same Node.
func TestLateRequestCannotStartASecondPod(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	stalled := false
	f.injectCrashes(func(c crashinject.Call) []crashinject.Ending {
		if stalled || c.Verb != http.MethodPatch || !strings.HasPrefix(c.Object, "pods/") {
			return nil
		}
		stalled = true
		return []crashinject.Ending{crashinject.Sending}
	})

	f.selectHosts(poolName, intoPool, 0)
	f.create(f.pool(poolName))
	f.until("the stalled request", func() bool { return stalled })

	f.Must(f.Client.Create(t.Context(), steadystate.DaemonPod(&f.daemonSets()[0], f.hosts[0])))
	f.rounds(2)
	close(f.crashes.Release)
	f.Expect(<-f.crashes.Arrived).To(gomega.Equal(http.StatusOK))

	f.rounds(2)
}
