package accounts

import (
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// checkExposure blocks an edit that lets the anonymous user in through a further listener with an external Service.
// workload.CheckExposure would come too late, because the servers load the file while the later steps are blocked.
func checkExposure(cluster *v1beta1.NatsCluster, applied *v1beta1.StaticAuth) wait.Wait {
	if ptr.Deref(cluster.Spec.ExposeWithoutLogins, false) {
		return wait.Wait{}
	}

	before := render.ExposedListeners(cluster, applied)
	for _, listener := range render.ExposedListeners(cluster, cluster.Spec.StaticAuth) {
		if slices.Contains(before, listener) {
			continue
		}
		return step.GateSupported.Closedf("spec.staticAuth would admit anyone without a login on the %s port, which has "+
			"a Service of type LoadBalancer or NodePort", listener).With(
			wait.EditSpec("Remove the anonymous user, or limit its connectionTypes to other listeners"),
			wait.EditSpec("To let everyone who reaches it use the cluster, set spec.exposeWithoutLogins to true"))
	}
	return wait.Wait{}
}
