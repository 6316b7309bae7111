package workload

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// gateTakenOver waits for kubectl holdfast takeover to move every server of a Helm release to the NatsCluster.
var gateTakenOver = wait.Gate{Name: "TakeoverFinished", Patience: time.Hour, Reason: v1beta1.ReasonTakingOver}

// predecessors returns render.Input.Predecessors.
func predecessors(servers observe.Servers) map[string]string {
	found := map[string]string{}
	for _, server := range servers {
		if server.HasPredecessor() {
			found[server.Name] = server.PVC.Annotations[v1beta1.AnnotationPredecessorResolver]
		}
	}
	return found
}

// CheckTakeover blocks changes to the servers while the takeover command stops and starts them.
func CheckTakeover(snap observe.Snapshot) wait.Wait {
	names := slices.Sorted(maps.Keys(predecessors(snap.Known())))
	if len(names) == 0 {
		return wait.Wait{}
	}
	return gateTakenOver.Closedf("The takeover of %s from the Helm chart has not finished", msgfmt.Names(names)).
		With(wait.Do("If the command has stopped, continue it, or use --rollback",
			"kubectl", "holdfast", "takeover", "nats-helm", "RELEASE", "-n", snap.Cluster.Namespace, "--apply"))
}
