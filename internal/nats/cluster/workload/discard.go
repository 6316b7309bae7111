package workload

import (
	"encoding/json"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// discardable returns the next object to delete for each server that has no data and must be created again. The
// StatefulSet comes first, because it would recreate the Pod and the PVC.
func (in Input) discardable(servers observe.Servers) []client.Object {
	var found []client.Object
	for _, server := range servers {
		if server.StatefulSet != nil {
			if server.StatefulSet.DeletionTimestamp == nil && in.needsRecreation(server) {
				found = append(found, server.StatefulSet)
			}
		} else if object := in.staleObject(server); object != nil {
			found = append(found, object)
		}
	}
	return found
}

// needsRecreation reports whether the server has never served and differs from the spec in a way that a rolling restart
// cannot change.
func (in Input) needsRecreation(server observe.Server) bool {
	if storage.PVCTemplateChanged(in.Rendered, server) {
		return in.NeverReady || storage.LacksVolume(server)
	}
	if !in.NeverReady {
		return false
	}

	wanted := in.Rendered.Servers[0].StatefulSet
	neverStarted := in.LastVersion[server.Name] == "" && !server.HasRun() && server.Stuck()
	skipsMinor := !withinOneMinor(server.ImageTag(), observe.ImageTag(wanted))
	routesChanged := render.RoutesSecretOf(server.StatefulSet) != render.RoutesSecretOf(wanted)
	return in.modeChanged(server) || routesChanged || (neverStarted && skipsMinor)
}

// staleObject returns an object that would pass an old setting on to the server's next StatefulSet, or nil.
func (in Input) staleObject(server observe.Server) client.Object {
	hasEmptyPVC := server.PVCUnbound() && !server.PVCTerminating() && !restoresData(server.PVC)
	switch {
	case hasEmptyPVC && server.PVC.Labels[v1beta1.LabelServer] == server.Name:
		return server.PVC
	case in.NeverReady && in.modeChanged(server):
		return server.ConfigMap
	}
	return nil
}

// restoresData reports whether an unbound PVC is waiting for a snapshot, a clone or an existing volume.
func restoresData(pvc *corev1.PersistentVolumeClaim) bool {
	return pvc.Spec.DataSource != nil || pvc.Spec.DataSourceRef != nil || pvc.Spec.Selector != nil
}

// modeChanged reports whether the spec toggles JetStream or clustering, or changes the system account or
// the gateways.
func (in Input) modeChanged(server observe.Server) bool {
	has, known := in.runningMode(server)
	if !known {
		return false
	}

	wants := in.wantedMode()
	togglesJetStream := (has.JetStream == nil) != (wants.JetStream == nil)
	togglesClustering := (has.Cluster == nil) != (wants.Cluster == nil)
	changesGateway := !reflect.DeepEqual(has.Gateway, wants.Gateway)
	return togglesJetStream || togglesClustering || changesGateway || has.SystemAccount != wants.SystemAccount
}

func (in Input) wantedMode() modeConfig {
	var config modeConfig
	_ = json.Unmarshal(natsconf.JSON(in.Rendered.Servers[0].Config), &config) // the rendered configuration is valid JSON
	return config
}
