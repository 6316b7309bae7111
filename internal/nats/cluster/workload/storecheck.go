package workload

import (
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// addStoreChecks makes servers check their PVCs before they start.
func addStoreChecks(out render.Output, servers observe.Servers, image string) {
	for _, wanted := range out.Servers {
		spec := &wanted.StatefulSet.Spec
		server := servers.Get(wanted.Name)
		// A server keeps its PVC until it is replaced, and must not restart before that.
		hasPVC := server.StatefulSet != nil && len(server.StatefulSet.Spec.VolumeClaimTemplates) > 0
		wantsPVC := len(spec.VolumeClaimTemplates) > 0
		if !wantsPVC && !hasPVC {
			continue
		}

		image := storeCheckImage(server, observe.ImageTag(wanted.StatefulSet), image)
		if image == "" {
			continue
		}

		render.AddStoreCheck(&spec.Template.Spec, image)
		// The controller must be able to see that a bound server has found another disk.
		if !wanted.LogsElsewhere {
			render.MountPIDFile(&spec.Template.Spec)
		}
		if spec.Template.Annotations[v1beta1.AnnotationEncryptionKey] != "" {
			render.MountKeys(&spec.Template.Spec)
		}
		if wanted.ChartResolver != "" {
			render.MountChartResolver(&spec.Template.Spec, wanted.ChartResolver)
		}
	}
}

// storeCheckImage keeps the image that a server has, or its lack of one, so that an upgrade of the controller restarts
// nothing. A server gets the current image with its next version, or if its own does not work.
//
// Reverting the version removes a check that cannot run, since the server has already run on its volume.
func storeCheckImage(server observe.Server, version, current string) string {
	if server.StatefulSet == nil {
		if orphan := server.RequestedTemplate(); orphan != nil && !server.StoreCheckStuck() {
			return render.StoreCheckImage(orphan.Spec)
		}
		return current
	}

	failing := storeCheckFails(server)
	unchanged := observe.RequestedImageTag(server.StatefulSet) == version
	reverted := !unchanged && server.History().Version == version
	refuses := server.StoreReport().Refusal != nil || server.StoreReport().IsRetired
	switch {
	case unchanged && !failing:
		return render.StoreCheckImage(apply.RequestedPodSpec(server.StatefulSet))
	case reverted && failing && !refuses:
		return ""
	}
	return current
}

// storeCheckFails reports whether the check in the server's template may be what keeps it from starting. An admission
// policy can refuse the Pod because of the image.
func storeCheckFails(server observe.Server) bool {
	return render.StoreCheckImage(server.StatefulSet.Spec.Template.Spec) != "" &&
		(server.StoreCheckStuck() || server.PodRefused())
}

// checkRefusedStores explains why the servers of a new cluster do not start on their volumes. They are recreated when
// the system account changes. checkClusterMode reports the volume of a standalone server.
func checkRefusedStores(in Input, servers observe.Servers) wait.Wait {
	for _, server := range servers.Existing() {
		found := server.StoreReport().Refusal
		if !in.NeverReady || found == nil || found.IsStandalone() {
			continue
		}

		advice := "Reference a NatsOperatorTrust with that account in spec.auth."
		if found.SystemAccount == storecheck.DefaultAccount {
			advice = "Remove spec.auth. Do not set spec.staticAuth.systemAccount."
		} else if !nkeys.IsValidPublicAccountKey(found.SystemAccount) {
			advice = "Set spec.staticAuth.systemAccount to that name."
		}

		return step.GateSupported.Closedf("The volume of %s was written under system account %s, and a different "+
			"account would delete every stream", server.Name, found.SystemAccount).
			With(wait.EditSpec(advice)).With(otherWays(found.SystemAccount)...)
	}
	return wait.Wait{}
}
