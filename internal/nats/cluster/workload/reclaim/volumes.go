package reclaim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/recordformat"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// updateVolumes adopts the PVCs that a user hands over, and writes the marker and the records of each server.
func updateVolumes(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	cluster := snap.Cluster
	servers := snap.Known()
	if cluster.Spec.JetStream == nil {
		return nil
	}

	var errs []error
	for i := range servers {
		server := &servers[i]
		if server.OtherPVC != nil && adoptionRequested(cluster, server.OtherPVC) {
			server.PVC = server.OtherPVC
			server.OtherPVC = nil
		}

		holder := server.HistoryHolder()
		if holder == nil || holder.GetDeletionTimestamp() != nil {
			continue
		}

		err := update(ctx, env, snap, *server, holder)
		if !apierrors.IsConflict(err) || len(cluster.Status.Removals) > 0 { // other records can wait for the next reconcile
			errs = append(errs, client.IgnoreNotFound(err))
		}
	}
	return errors.Join(errs...)
}

func adoptionRequested(cluster *v1beta1.NatsCluster, object client.Object) bool {
	return consent.Consent{
		On: object, Key: owner.AnnotationAdopt, Token: v1beta1.KindNatsCluster + "/" + cluster.Name,
	}.Given()
}

// update changes the metadata of holder in memory, and writes it if that made a difference.
func update(
	ctx context.Context, env step.Env, snap observe.Snapshot, server observe.Server, holder client.Object,
) error {
	cluster := snap.Cluster
	before := holder.DeepCopyObject().(client.Object)
	adopt := adoptionRequested(cluster, holder)
	history := nextHistory(snap, server)
	if history.Version != "" && server.StatefulSet != nil {
		history.PodDefaults = server.StatefulSet.Spec.Template.Annotations[podspec.AnnotationRuntime]
	}

	annotations := map[string]string{}
	if _, isPVC := holder.(*corev1.PersistentVolumeClaim); isPVC {
		history.Adopted = history.Version == "" && hasUnknownContent(snap, server)
		history.Copied = history.Copied || mayBeCopy(snap, server)
		annotations = describe(snap.Known(), server, history.Version)
		maps.Copy(annotations, describeStore(server))
		maps.Copy(annotations, inheritRetiredDisks(snap, server))
		maps.Copy(annotations, retireDisk(snap, server))
		env.Applier.Identity(cluster).Mark(holder)
	}

	if adopt {
		holder.SetLabels(podspec.Overlay(holder.GetLabels(),
			map[string]string{v1beta1.LabelCluster: cluster.Name, v1beta1.LabelServer: server.Name}))
	}

	history.Format = recordformat.Current
	text, _ := json.Marshal(history) // it has only strings, booleans and times
	annotations[v1beta1.AnnotationHistory] = string(text)

	holder.SetAnnotations(podspec.Overlay(holder.GetAnnotations(), annotations))
	if env.DryRun || maps.Equal(before.GetAnnotations(), holder.GetAnnotations()) {
		return nil
	}

	written, err := apply.Patch(ctx, env.Client, before, func(next client.Object) {
		next.SetLabels(holder.GetLabels())
		next.SetAnnotations(holder.GetAnnotations())
	}, fieldOwner(env))
	if err != nil {
		return fmt.Errorf("recording the history of %s: %w", server.Name, err)
	}

	holder.SetResourceVersion(written.GetResourceVersion())
	if adopt {
		env.Events.Action(cluster, holder, "Adopted", "Adopt", "Adopted PVC "+holder.GetName())
	}
	return nil
}

// hasUnknownContent reports whether the server's PVC is adopted, may be a copy, or was retained and has lost its
// marker. A restore tool may have yet to fill it.
func hasUnknownContent(snap observe.Snapshot, server observe.Server) bool {
	lostMarker := server.PVC.Annotations[owner.Annotation] == "" && server.StatefulSet == nil &&
		server.Retained(snap.Cluster.CreationTimestamp.Time)
	return server.History().Adopted || adoptionRequested(snap.Cluster, server.PVC) || lostMarker || mayBeCopy(snap, server)
}

// describe returns the annotations that the server's PVC lacks. version is the one that it runs now.
func describe(servers observe.Servers, server observe.Server, version string) map[string]string {
	has := server.PVC.Annotations
	add := map[string]string{}
	ran := server.History().Version
	downgradeRecorded := observe.NewerMinor(has[v1beta1.AnnotationDowngradedFrom], version)
	if observe.NewerMinor(ran, version) && !downgradeRecorded {
		add[v1beta1.AnnotationDowngradedFrom] = observe.Minor(ran)
	}
	if has[owner.Annotation] != "" {
		return add // the other annotations were written together with the marker
	}

	switch {
	case server.StatefulSet != nil: // a PVC that the StatefulSet did not create lacks the annotations of its template
		for _, key := range []string{v1beta1.AnnotationStandalone, v1beta1.AnnotationSystemAccount} {
			if value := server.StatefulSet.Spec.VolumeClaimTemplates[0].Annotations[key]; value != "" && has[key] == "" {
				add[key] = value
			}
		}
	case !observe.Described(server.PVC) && hasOnePVC(servers):
		add[v1beta1.AnnotationStandalone] = "true" // whatever spec.replicas is now
	}
	return add
}

// describeStore replaces the annotations of the PVC template with what a Pod found on the volume. They would otherwise
// block the only spec that can start on it.
func describeStore(server observe.Server) map[string]string {
	report := server.StoreReport()
	found := report.Refusal
	switch {
	case report.IsAccepted:
		return forgetRefusal(server)
	case found == nil:
		return nil
	case found.IsStandalone():
		return map[string]string{v1beta1.AnnotationStandalone: "true"}
	case found.SystemAccount == storecheck.DefaultAccount:
		return map[string]string{v1beta1.AnnotationSystemAccount: ""}
	}
	return map[string]string{v1beta1.AnnotationSystemAccount: found.SystemAccount}
}

// forgetRefusal corrects the annotations of a volume that has been refilled since it was refused.
func forgetRefusal(server observe.Server) map[string]string {
	if server.ConfigMap == nil {
		return nil
	}

	var config struct {
		SystemAccount string    `json:"system_account"`
		Cluster       *struct{} `json:"cluster"`
	}

	err := json.Unmarshal(natsconf.JSON(server.ConfigMap.Data[render.ConfigKey]), &config)
	if err != nil || config.Cluster == nil {
		return nil
	}

	actual := map[string]string{v1beta1.AnnotationStandalone: "", v1beta1.AnnotationSystemAccount: config.SystemAccount}
	maps.DeleteFunc(actual, func(key, value string) bool { return server.PVC.Annotations[key] == value })
	return actual
}

// hasOnePVC reports whether no server but the first has a PVC.
func hasOnePVC(servers observe.Servers) bool {
	return !slices.ContainsFunc(servers, func(s observe.Server) bool {
		return s.Ordinal > 0 && (s.PVC != nil || s.OtherPVC != nil)
	})
}
