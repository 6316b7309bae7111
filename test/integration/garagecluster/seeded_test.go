//go:build integration

package garagecluster

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/sim/seeded"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A fault injects a bug into a controller's clients. The zero value injects none.
type fault struct {
	api func(client.Client, client.Reader) (client.Client, client.Reader)
	// replies wraps the Admin API transport.
	replies func(next http.RoundTripper) http.RoundTripper
}

func (f fault) over(next http.RoundTripper) http.RoundTripper {
	if f.replies == nil {
		return next
	}
	return f.replies(next)
}

// The crash tests must be able to fail. Each scenario is harmless with the real controller, and must take two nodes
// down at once with an injected bug. test/sim/drainmodel does the same for drains.
func TestCrashRunFindsSeededBugs(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, bug := range map[string]struct {
		run   func(*fixture, *v1beta2.GarageCluster, fault)
		fault fault
	}{
		"no bug, late delete": {run: lateDelete, fault: fault{}},
		"no bug, frozen node": {run: frozenNode, fault: fault{}},
		"no preconditions": {
			run:   lateDelete,
			fault: fault{api: seeded.Unfenced[*v1beta2.GarageCluster]},
		},
		"unreachable member counts as healthy": {run: frozenNode, fault: fault{replies: seeded.ReplayOnFailure().Over}},
		"one member's state is used for all":   {run: frozenNode, fault: fault{replies: seeded.NewSingleSource().Over}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := startServers(t, kubelet.DefaultGarageFromEnv(t))
			stop := l.startController(controllerOptions{})
			cluster := l.cluster()
			l.awaitReady(cluster)

			stop()
			bug.run(l, cluster, bug.fault)
			found := l.overlappingOutages()
			seeded.ExpectFound(t, name, bug.fault.api != nil || bug.fault.replies != nil, found)
		})
	}
}

// lateDelete crashes a controller with its first Pod deletion in flight. The request arrives while the next controller
// is replacing a second Pod.
func lateDelete(l *fixture, cluster *v1beta2.GarageCluster, with fault) {
	l.Helper()
	r := crashinject.New(crashinject.Options{
		Part: currentStep, Ends: func(c crashinject.Call, node string) []crashinject.Ending {
			if node != "" && c.Verb == http.MethodDelete && c.Object == "pods/"+render.PodName(node) {
				return []crashinject.Ending{crashinject.Sending}
			}
			return nil
		},
	})

	l.crashDuringRollout(r, cluster, with)
	first := render.PodName(r.Part())
	l.startController(controllerOptions{api: with.api})
	l.Eventually(func() bool {
		return slices.ContainsFunc(l.kubelet.History(), func(event kubelet.Event) bool {
			return event.Kind == kubelet.Stopping && event.Pod != first
		})
	}).Should(gomega.BeTrue(), "a Pod other than %s should be stopped", first)

	close(r.Release)
	if code := <-r.Arrived; code != http.StatusConflict {
		l.Eventually(l.overlappingOutages).ShouldNot(gomega.BeEmpty())
	}
}

// frozenNode crashes a controller after it journals a rollout step, and freezes another node. A peer still reports a
// healthy cluster, so trusting that peer alone would let the step proceed.
func frozenNode(l *fixture, cluster *v1beta2.GarageCluster, with fault) {
	l.Helper()
	r := crashinject.New(crashinject.Options{
		Part: currentStep, Ends: func(c crashinject.Call, node string) []crashinject.Ending {
			if node != "" && c.Verb == http.MethodPut && strings.HasPrefix(c.Object, "garageclusters/") {
				return []crashinject.Ending{crashinject.After}
			}
			return nil
		},
	})

	l.crashDuringRollout(r, cluster, with)
	others := slices.DeleteFunc([]string{
		render.NodeName(clusterName, 2), render.NodeName(clusterName, 1), render.NodeName(clusterName, 0),
	},
		func(name string) bool { return name == r.Part() })
	silent := others[0]
	neighbour := others[1]
	defer l.kubelet.Halt(render.PodName(silent))()

	l.startController(controllerOptions{admin: with.over(&http.Transport{DisableKeepAlives: true})})
	l.Eventually(func() bool {
		return len(l.overlappingOutages()) > 0 ||
			strings.Contains(l.rolloutCondition(cluster), silent+" did not report its status")
	}).Should(gomega.BeTrue(), "the step should proceed or be blocked by %s", silent)

	if len(l.overlappingOutages()) > 0 {
		return
	}

	reported, err := l.admin(render.PodName(neighbour)).GetClusterHealth(l.Context())
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Logf("%s reports %s, with %d of %d storage nodes", neighbour, reported.Status, reported.StorageNodesUp,
		reported.StorageNodes)
	l.Expect(reported.Status).To(gomega.Equal(adminapi.Healthy))
	l.Expect(reported.StorageNodesUp).To(gomega.Equal(uint64(3)))
}

// crashDuringRollout starts a rollout and waits for the controller to crash.
func (l *fixture) crashDuringRollout(r *crashinject.Injector, cluster *v1beta2.GarageCluster, with fault) {
	l.Helper()
	v := r.Victim()
	stop := l.startController(controllerOptions{
		api: with.api, transport: v.Through,
		admin: v.WrapServerTransport(with.over(&http.Transport{DisableKeepAlives: true}), l.describeRequest),
	})

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Logging.Level = "debug" })
	l.Eventually(v.Dead).Should(gomega.BeClosed())

	stop()
	end, _ := v.Ended()
	l.Log("the controller crashed ", end)
}
