package natschart

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

const (
	// annotationPolicy records the reclaim policy of a volume while the takeover retains it.
	annotationPolicy = "holdfast.dev/reclaim-policy"
	// annotationBinding is changed on a PVC so that Kubernetes binds it at once, instead of at its next resync.
	annotationBinding = "cluster.nats.mikluko.io/volume-version"
)

// A server has the name of the chart's Pod, and of the operator's StatefulSet.
type server struct {
	name    string
	ordinal int
	// oldPVC and newPVC name the same volume. They are the saved objects.
	oldPVC, newPVC *corev1.PersistentVolumeClaim
}

func (r *run) servers() []server {
	var all []server
	for ordinal, pvc := range r.created.OfKind(kindPVC) {
		old := r.originals.Where(func(object *unstructured.Unstructured) bool { return sharesVolume(object, &pvc) })
		all = append(all, server{
			name:    render.ServerName(r.set.Name, ordinal),
			ordinal: ordinal,
			oldPVC:  kube.Typed[corev1.PersistentVolumeClaim](&old[0]),
			newPVC:  kube.Typed[corev1.PersistentVolumeClaim](&pvc),
		})
	}
	return all
}

// sharesVolume reports whether a and b are PVCs for the same volume.
func sharesVolume(a, b *unstructured.Unstructured) bool {
	first, _, _ := unstructured.NestedString(a.Object, "spec", "volumeName")
	second, _, _ := unstructured.NestedString(b.Object, "spec", "volumeName")
	return a.GetKind() == kindPVC && b.GetKind() == kindPVC && first == second
}

// isServerPVC reports whether the object is the old or the new PVC of a server. A release can have others.
func (r *run) isServerPVC(object *unstructured.Unstructured) bool {
	return slices.ContainsFunc(r.created, func(pvc unstructured.Unstructured) bool { return sharesVolume(object, &pvc) })
}

func (s server) volume() *corev1.PersistentVolume {
	return &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: s.oldPVC.Spec.VolumeName}}
}

// hasMoved reports whether the server's volume belongs to the operator's PVC.
func (r *run) hasMoved(ctx context.Context, s server) (bool, error) {
	volume := s.volume()
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(volume), volume); err != nil {
		return false, client.IgnoreNotFound(err)
	}

	claim := volume.Spec.ClaimRef
	return claim != nil && claim.Namespace == s.newPVC.Namespace && claim.Name == s.newPVC.Name, nil
}

// claimOn returns a PVC that can be bound only to the volume of old.
func claimOn(old *corev1.PersistentVolumeClaim, name string) *corev1.PersistentVolumeClaim {
	spec := old.Spec.DeepCopy()
	spec.DataSource = nil
	spec.DataSourceRef = nil
	spec.Selector = nil
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: old.Namespace, Name: name}, Spec: *spec}
}

// ensureClaim returns the live PVC, which it creates if necessary. It fails if that cannot take the wanted volume.
func (r *run) ensureClaim(
	ctx context.Context, wanted *corev1.PersistentVolumeClaim,
) (*corev1.PersistentVolumeClaim, error) {
	live := &corev1.PersistentVolumeClaim{}
	exists, err := r.find(ctx, wanted.Name, live)
	switch {
	case err != nil:
		return nil, err
	case !exists:
		live = wanted.DeepCopy()
		return live, r.Session.Create(ctx, live, takeover.FieldOwner)
	case live.DeletionTimestamp != nil:
		return nil, takeover.Waiting("PVC %s is being deleted. Delete the Pod that uses it", live.Name)
	case live.Spec.VolumeName != wanted.Spec.VolumeName && wanted.Labels[v1beta1.LabelServer] != "":
		return nil, fmt.Errorf("PVC %s has been replaced. Run %s, and then delete that PVC", live.Name, r.rollbackCommand())
	case live.Spec.VolumeName != wanted.Spec.VolumeName:
		return nil, fmt.Errorf("PVC %s is no longer for volume %s. Delete it and its Pod if it has no data", live.Name,
			wanted.Spec.VolumeName)
	}
	return live, nil
}

// retainVolumes keeps the data if a PVC is deleted before the takeover or its rollback has finished.
func (r *run) retainVolumes(ctx context.Context) error {
	for _, s := range r.servers() {
		err := takeover.Edit(ctx, r.Session, s.volume(), func(live *corev1.PersistentVolume) {
			if policy := live.Spec.PersistentVolumeReclaimPolicy; policy != corev1.PersistentVolumeReclaimRetain {
				metav1.SetMetaDataAnnotation(&live.ObjectMeta, annotationPolicy, string(policy))
				live.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// bind gives the server's volume to one of its two PVCs. No Pod may be using the other.
func (r *run) bind(ctx context.Context, s server, claim *corev1.PersistentVolumeClaim) error {
	var version, holder string
	err := takeover.Edit(ctx, r.Session, s.volume(), func(live *corev1.PersistentVolume) {
		version = live.ResourceVersion
		current := live.Spec.ClaimRef
		if current != nil && current.UID == claim.UID {
			return
		}
		if current != nil && !s.isOwnClaim(current) {
			holder = current.Namespace + "/" + current.Name
			return
		}

		live.Spec.ClaimRef = &corev1.ObjectReference{
			APIVersion: "v1", Kind: kindPVC, Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID,
		}
	})
	if err != nil {
		return err
	}
	if holder != "" {
		return fmt.Errorf("volume %s now belongs to PVC %s", claim.Spec.VolumeName, holder)
	}

	return takeover.Edit(ctx, r.Session, claim, func(live *corev1.PersistentVolumeClaim) {
		if live.Status.Phase != corev1.ClaimBound {
			metav1.SetMetaDataAnnotation(&live.ObjectMeta, annotationBinding, version)
		}
	})
}

func (s server) isOwnClaim(claim *corev1.ObjectReference) bool {
	return claim.Namespace == s.oldPVC.Namespace && (claim.Name == s.oldPVC.Name || claim.Name == s.newPVC.Name)
}

// dropClaim deletes one of the server's PVCs if the other has the volume, which then gets its reclaim policy back.
func (r *run) dropClaim(ctx context.Context, s server, name string) error {
	volume := s.volume()
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(volume), volume); client.IgnoreNotFound(err) != nil {
		return err
	}

	claim := volume.Spec.ClaimRef
	if claim != nil && claim.Name == name {
		return fmt.Errorf("PVC %s still has volume %s", name, volume.Name)
	}

	pvc := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: r.set.Namespace, Name: name}}
	isUnused := func() bool { return pvc.Spec.VolumeName == volume.Name && pvc.DeletionTimestamp == nil }
	if err := r.helm().DeleteIf(ctx, pvc, isUnused); err != nil {
		return err
	}

	return client.IgnoreNotFound(takeover.Edit(ctx, r.Session, volume, func(live *corev1.PersistentVolume) {
		// Kubernetes would delete a released volume at once.
		if policy := live.Annotations[annotationPolicy]; policy != "" && live.Status.Phase == corev1.VolumeBound {
			live.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimPolicy(policy)
			delete(live.Annotations, annotationPolicy)
		}
	}))
}

// awaitGone waits until the Pod has stopped and released its volume.
func (r *run) awaitGone(ctx context.Context, pod string) error {
	exists, err := r.find(ctx, pod, &corev1.Pod{})
	if exists {
		return takeover.Waiting("Pod %s is shutting down", pod)
	}
	return err
}

// readyPod returns the Pod, or a *takeover.WaitingError if it is not ready.
func (r *run) readyPod(ctx context.Context, name string) (*corev1.Pod, error) {
	pod := &corev1.Pod{}
	exists, err := r.find(ctx, name, pod)
	switch {
	case err != nil:
		return nil, err
	case !exists:
		return nil, takeover.Waiting("Pod %s does not exist", name)
	case pod.DeletionTimestamp != nil:
		return nil, takeover.Waiting("Pod %s is shutting down", name)
	case pod.Spec.NodeName == "": // the scheduler's message still blames the PVC for a moment after it is bound
		return nil, takeover.Waiting("Pod %s is not scheduled yet", name)
	case !pods.Ready(pod):
		return nil, takeover.Waiting("%s", msgfmt.Because("Pod "+name+" is not ready", pods.NotReadyReason(pod)))
	}
	return pod, nil
}

func monitorURL(pod *corev1.Pod) string {
	return "http://" + net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(render.PortMonitor))
}

// query returns the health of the servers in the ready Pods, which are sorted by ordinal.
func (r *run) query(ctx context.Context, ready []*corev1.Pod) settled.Verdict {
	var targets []settled.Target
	for ordinal, pod := range ready {
		targets = append(targets, settled.Target{Name: render.ServerName(r.set.Name, ordinal), At: monitorURL(pod)})
	}
	return settled.Check(ctx, r.Monitor, targets, true)
}

// whyUnhealthy returns why no server may stop, or "".
func whyUnhealthy(verdict settled.Verdict) string {
	missingRoutes := verdict.MissingRoutes("")
	switch {
	case !verdict.Settled:
		return verdict.Message
	case len(verdict.OutsideMeta) > 0:
		return "the meta group does not list " + msgfmt.Names(verdict.OutsideMeta)
	case len(missingRoutes) > 0:
		return msgfmt.Reasons(missingRoutes)
	}
	return ""
}

// whyDamaged returns the streams of which a server may have the only intact replica, or "".
func whyDamaged(verdict settled.Verdict) string {
	damaged := map[string]bool{}
	for _, group := range verdict.Replicas {
		if group.IsProven() && len(group.Damaged) > 0 {
			damaged[group.Title] = true
		}
	}

	if len(damaged) == 0 {
		return ""
	}
	return "the replicas of " + msgfmt.Names(slices.Sorted(maps.Keys(damaged))) + " differ"
}

// whyHarmful returns what the servers would lose when they start again, with the remedies, or "".
func whyHarmful(verdict settled.Verdict) string {
	return strings.TrimSuffix(wait.Describe(disruption.CheckForeignStart(verdict)), ".")
}

// awaitHealthy waits until every server runs, in whichever Pod has its volume, and no check objects.
func (r *run) awaitHealthy(ctx context.Context, checks ...func(settled.Verdict) string) error {
	var ready []*corev1.Pod
	for _, s := range r.servers() {
		moved, err := r.hasMoved(ctx, s)
		if err != nil {
			return err
		}

		name := s.name
		if moved {
			name = render.PodName(s.name)
		}
		pod, err := r.readyPod(ctx, name)
		if err != nil {
			return err
		}
		ready = append(ready, pod)
	}

	verdict := r.query(ctx, ready)
	for _, check := range checks {
		if why := check(verdict); why != "" {
			return takeover.Waiting("%s", why)
		}
	}

	for _, before := range ready { // a Pod can be evicted during a slow query
		pod, err := r.readyPod(ctx, before.Name)
		if err != nil {
			return err
		}
		if pod.UID != before.UID {
			return takeover.Waiting("Pod %s has restarted", pod.Name)
		}
	}
	return nil
}
