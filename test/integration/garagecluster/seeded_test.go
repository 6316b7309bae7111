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
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/sim/seeded"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A fault is what a controller is given in place of the real thing; none where all is nil.
type fault struct {
	api func(client.Client, client.Reader) (client.Client, client.Reader)
	// replies carries requests to the Admin APIs.
	replies func(next http.RoundTripper) http.RoundTripper
}

// over carries requests to the Admin APIs with the fault in them.
func (f fault) over(next http.RoundTripper) http.RoundTripper {
	if f.replies == nil {
		return next
	}
	return f.replies(next)
}

// TestCrashRunFindsSeededBugs ends one controller at one call of a rollout, and something happens before the next one goes on. As it
// is, nothing is broken by that; with a fault in both controllers it is found that two nodes are away together. The faults of a
// drain are found by its model (test/sim/garagemodel).
func TestCrashRunFindsSeededBugs(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	for name, bug := range map[string]struct {
		run   func(*lab, *v1beta2.GarageCluster, fault)
		fault fault
	}{
		"none, a late delete":                     {lateDelete, fault{}},
		"none, a node that is silent":             {silentNode, fault{}},
		"nothing is fenced":                       {lateDelete, fault{api: seeded.Unfenced[*v1beta2.GarageCluster]}},
		"what does not answer is well":            {silentNode, fault{replies: seeded.SilentIsWell().Over}},
		"one member is asked in the place of all": {silentNode, fault{replies: seeded.OneForAll().Over}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := startServers(t, kubelet.ShortDelayGarageFromEnv(t))
			stop := l.startController(controllerOptions{})
			cluster := l.cluster()
			l.isReady(cluster)
			stop()
			bug.run(l, cluster, bug.fault)
			found := l.awayTogether()
			seeded.Tell(t, name, bug.fault.api != nil || bug.fault.replies != nil, found)
		})
	}
}

// lateDelete ends a controller whose order to delete the first Pod is on its way. It arrives when the next controller has replaced
// that one and has a second one away.
func lateDelete(l *lab, cluster *v1beta2.GarageCluster, with fault) {
	l.Helper()
	r := crashinject.New(crashinject.Options{Part: underWay, Ends: func(c crashinject.Call, node string) []crashinject.Ending {
		if node != "" && c.Verb == http.MethodDelete && c.Object == "pods/"+render.PodName(node) {
			return []crashinject.Ending{crashinject.Sending}
		}
		return nil
	}})
	l.endOne(r, cluster, with)
	first := render.PodName(r.Part())
	l.startController(controllerOptions{api: with.api})
	l.Eventually(func() bool {
		return slices.ContainsFunc(l.kubelet.History(), func(event kubelet.Event) bool { return event.Kind == kubelet.Stopping && event.Pod != first })
	}).Should(gomega.BeTrue(), "another Pod than %s is stopped", first)
	close(r.LetGo)
	if code := <-r.Arrived; code != http.StatusConflict {
		l.Eventually(l.awayTogether).ShouldNot(gomega.BeEmpty())
	}
}

// silentNode ends a controller that has journalled a step, and with it, unseen, another node. Where that holds the step, a neighbour still
// calls the store healthy: by the word of that one alone the step would be taken.
func silentNode(l *lab, cluster *v1beta2.GarageCluster, with fault) {
	l.Helper()
	r := crashinject.New(crashinject.Options{Part: underWay, Ends: func(c crashinject.Call, node string) []crashinject.Ending {
		if node != "" && c.Verb == http.MethodPut && strings.HasPrefix(c.Object, "garageclusters/") {
			return []crashinject.Ending{crashinject.After}
		}
		return nil
	}})
	l.endOne(r, cluster, with)
	others := slices.DeleteFunc([]string{render.NodeName(clusterName, 2), render.NodeName(clusterName, 1), render.NodeName(clusterName, 0)},
		func(name string) bool { return name == r.Part() })
	silent, neighbour := others[0], others[1]
	defer l.kubelet.Halt(render.PodName(silent))()
	l.startController(controllerOptions{admin: with.over(&http.Transport{DisableKeepAlives: true})})
	l.Eventually(func() bool {
		return len(l.awayTogether()) > 0 || strings.Contains(l.rolled(cluster), silent+" did not report its status")
	}).Should(gomega.BeTrue(), "the step is taken, or %s holds it", silent)
	if len(l.awayTogether()) > 0 {
		return
	}
	said, err := l.admin(render.PodName(neighbour)).GetClusterHealth(l.Context())
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Logf("%s says %s, with %d of %d storage nodes", neighbour, said.Status, said.StorageNodesUp, said.StorageNodes)
	l.Expect(said.Status).To(gomega.Equal(adminapi.Healthy))
	l.Expect(said.StorageNodesUp).To(gomega.Equal(uint64(3)))
}

// endOne has a controller begin a rollout, and waits until it has ended.
func (l *lab) endOne(r *crashinject.Reaper, cluster *v1beta2.GarageCluster, with fault) {
	l.Helper()
	v := r.Victim()
	stop := l.startController(controllerOptions{
		api: with.api, transport: v.Through, admin: v.Asking(with.over(&http.Transport{DisableKeepAlives: true}), l.asked),
	})
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Logging.Level = "debug" })
	l.Eventually(v.Dead).Should(gomega.BeClosed())
	stop()
	end, _ := v.Ended()
	l.Log("the controller ended ", end)
}
