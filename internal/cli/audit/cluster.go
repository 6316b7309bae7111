package audit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

const (
	fluxPrune   = "kustomize.toolkit.fluxcd.io/prune"
	argoOptions = "argocd.argoproj.io/sync-options"
)

var clusterChecks = []check[cluster]{
	{
		name:    "health",
		find:    cluster.health,
		verdict: Failed,
		fix:     "Follow the remedies that the plugin's status command prints.",

		specificFix: cluster.fixUnwatched,
	},
	{
		name:    "security-fixes",
		find:    cluster.securityFixes,
		verdict: Warning,
		fix:     "Upgrade the servers to the newest patch release.",
	},
	{
		name:    "tested-version",
		find:    cluster.testedVersion,
		verdict: Warning,
		fix:     "Upgrade the operator and this plugin to a release that is tested with the servers' version.",
	},
	{
		name:    "durability",
		find:    cluster.durability,
		verdict: Failed,
		fix:     "Remove these settings from the spec, so that the defaults apply.",
	},
	{
		name:    "verification",
		find:    cluster.verified,
		verdict: Failed,
		fix:     "Repair any damage, and run the plugin's verify command. If spec.verification.interval is 0, remove it.",
	},
	{
		name:    "namespace-guard",
		find:    cluster.namespaceGuard,
		verdict: Failed,
		fix: "Use Kubernetes 1.30 or later, set the chart value policies.install, and unset " +
			"policies.allowNamespaceDeletion. If the guard's policy was ever deleted, restart the API servers.",

		specificFix: cluster.fixNamespaceConsent,
	},
	{
		name:    "retain",
		find:    cluster.retain,
		verdict: Failed,
		fix:     "Set persistentVolumeReclaimPolicy to Retain on each, and use a StorageClass with reclaimPolicy Retain.",
	},
	{
		name:    "expansion",
		find:    cluster.expansion,
		verdict: Warning,
		fix:     "Set allowVolumeExpansion, if the storage driver supports it.",
	},
	{
		name:    "recovery",
		find:    cluster.recovery,
		verdict: Warning,
		fix: "Set spec.automaticRecovery.enabled, and the chart value automaticRecovery.enabled. " +
			"Then remove whatever would stop the policy.",
	},
	{
		name:    "spread",
		find:    cluster.spread,
		verdict: Failed,
		fix: "Provide a Node for each member. Add a topology spread constraint with topologyKey: kubernetes.io/hostname, " +
			"maxSkew: 1, whenUnsatisfiable: DoNotSchedule, and a labelSelector that matches these Pods. If members " +
			"still share a Node, restart one, or replace it if its volumes are local.",
	},
	{
		name:    "zones",
		find:    cluster.zones,
		verdict: Warning,
		fix: "Provide Nodes in three zones. Then move members out of a zone that has half of them, or else tell the " +
			`servers their zones and move the replicas. See "Replicas share a zone" in the Node maintenance guide.`,
	},
	{
		name:    "autoscaler",
		find:    cluster.autoscaler,
		verdict: Warning,
		fix: "For Karpenter, annotate the Nodes with " + karpenterKeep + "=true, and use Nodes from a NodePool with " +
			"expireAfter: Never. For Cluster Autoscaler, annotate them with " + autoscalerKeep + "=true.",
	},
	{
		name:    "requests",
		find:    cluster.requests,
		verdict: Failed,
		fix:     "Set resources.requests in the cluster's spec.",
	},
	{
		name:    "backups",
		find:    cluster.backups,
		verdict: Failed,
		fix:     "Create a HoldfastBackupSchedule with a destination elsewhere, and take a backup.",

		specificFix: cluster.fixOwnSchedules,
	},
	{
		name:    "identities",
		find:    cluster.identities,
		verdict: Warning,
		fix:     "Set sources.identities in a HoldfastBackupSchedule, or keep a copy elsewhere.",

		specificFix: cluster.fixIdentitySchedules,
	},
	{
		name:    "prune",
		find:    cluster.prune,
		verdict: Warning,
		fix:     "Annotate it with " + fluxPrune + ": disabled, or with " + argoOptions + ": Prune=false,Delete=false.",
	},
}

// A cluster is a NatsCluster or a GarageCluster.
type cluster struct {
	status.Cluster
	session    *kube.Session
	controller string
	software   risks.Server
	// zoneLabel is the Node label from which the spec takes the zones, or "".
	zoneLabel string
	// groups queries the servers for the placement of their replicas.
	groups func(context.Context) ([]redundancy.Group, error)
}

func (c cluster) health(ctx context.Context) (string, error) {
	unwatched, err := c.checkWatched(ctx, c.controller, c.Namespace)
	switch {
	case unwatched != "":
		return unwatched, err
	case c.Operational() != status.Healthy && c.Operational() != status.Changing:
		return string(c.Health) + ": " + cmp.Or(c.Summary, "no status yet"), err
	case c.Blocked():
		return "An operation needs you.", err
	}
	return "", err
}

func (c cluster) fixUnwatched(ctx context.Context) string {
	unwatched, _ := c.checkWatched(ctx, c.controller, c.Namespace)
	return when(unwatched != "", "Start that controller.")
}

func (c cluster) durability(context.Context) (string, error) {
	ofMembers := lists.FlatMap(c.Members, func(m status.Member) []string { return risks.OfServers(m.Object) })
	return msgfmt.Clauses(append(risks.OfServers(c.Object), ofMembers...)), nil
}

// pods returns the members' Pods, because they show the settings that are in effect.
func (c cluster) pods() (found []*corev1.Pod, err error) {
	for _, member := range c.Members {
		if member.Pod != nil {
			found = append(found, member.Pod)
		} else if !member.Ready { // a ready member without a Pod runs outside Kubernetes
			return nil, errors.New(member.Name + " has no Pod")
		}
	}
	if len(found) == 0 {
		return nil, errors.New("the cluster has no Pods")
	}
	return found, nil
}

// podsWith returns the problem with the names of the Pods that have it.
func (c cluster) podsWith(problem string, has func(*corev1.Pod) bool) (string, error) {
	pods, err := c.pods()
	affected := lists.Filter(pods, has)
	return affecting(problem, lists.Map(affected, (*corev1.Pod).GetName)), err
}

// server returns the container that runs nats-server or Garage.
func server(pod *corev1.Pod) corev1.Container {
	return lists.FirstOrZero(pod.Spec.Containers, func(c corev1.Container) bool {
		return c.Name == "nats" || c.Name == "garage"
	})
}

func selects(selector *metav1.LabelSelector, pod *corev1.Pod) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && parsed.Matches(labels.Set(pod.Labels))
}

func (c cluster) requests(context.Context) (string, error) {
	return c.podsWith("Without CPU and memory requests, a full Node starves or evicts", func(pod *corev1.Pod) bool {
		requests := server(pod).Resources.Requests
		return requests.Cpu().IsZero() || requests.Memory().IsZero()
	})
}

func (c cluster) spread(context.Context) (string, error) {
	if c.Colocated != "" {
		return c.Colocated, nil
	}
	return c.podsWith("Nothing keeps the replacements of these Pods on separate Nodes", canShareNode)
}

// canShareNode reports whether the scheduler may put the Pod on the same Node as another member.
func canShareNode(pod *corev1.Pod) bool {
	affinity := ptr.Deref(pod.Spec.Affinity, corev1.Affinity{})
	terms := ptr.Deref(affinity.PodAntiAffinity, corev1.PodAntiAffinity{}).RequiredDuringSchedulingIgnoredDuringExecution
	repels := slices.ContainsFunc(terms, func(t corev1.PodAffinityTerm) bool { return selects(t.LabelSelector, pod) })
	spreads := slices.ContainsFunc(pod.Spec.TopologySpreadConstraints, func(t corev1.TopologySpreadConstraint) bool {
		isStrict := t.WhenUnsatisfiable == corev1.DoNotSchedule && t.MaxSkew == 1
		return isStrict && t.TopologyKey == corev1.LabelHostname && selects(t.LabelSelector, pod)
	})
	return !repels && !spreads && !isPoolMember(pod)
}

func isPoolMember(pod *corev1.Pod) bool {
	return ptr.Deref(metav1.GetControllerOf(pod), metav1.OwnerReference{}).Kind == "DaemonSet"
}

// pvcs returns the PVCs of the members' Pods.
func (c cluster) pvcs(ctx context.Context) ([]*corev1.PersistentVolumeClaim, error) {
	pods, err := c.pods()
	if err != nil {
		return nil, err
	}
	return c.pvcsOf(ctx, pods...)
}

// pvcsOf returns the PVCs of the Pods. It is an error if one is not bound.
func (c cluster) pvcsOf(ctx context.Context, pods ...*corev1.Pod) ([]*corev1.PersistentVolumeClaim, error) {
	var found []*corev1.PersistentVolumeClaim
	for _, volume := range lists.FlatMap(pods, func(pod *corev1.Pod) []corev1.Volume { return pod.Spec.Volumes }) {
		if volume.PersistentVolumeClaim == nil {
			continue
		}

		pvc := &corev1.PersistentVolumeClaim{}
		key := client.ObjectKey{Namespace: c.Namespace, Name: volume.PersistentVolumeClaim.ClaimName}
		if err := c.session.Get(ctx, key, pvc); err != nil {
			return nil, err
		}
		if pvc.Spec.VolumeName == "" {
			return nil, errors.New("PVC " + key.Name + " is not bound")
		}
		found = append(found, pvc)
	}
	return found, nil
}

// volumes returns the PersistentVolumes of the members' Pods.
func (c cluster) volumes(ctx context.Context) ([]corev1.PersistentVolume, error) {
	pvcs, err := c.pvcs(ctx)
	if err != nil {
		return nil, err
	}

	found := make([]corev1.PersistentVolume, len(pvcs))
	for i, pvc := range pvcs {
		if err := c.session.Get(ctx, client.ObjectKey{Name: pvc.Spec.VolumeName}, &found[i]); err != nil {
			return nil, err
		}
	}
	return found, nil
}

func (c cluster) recovery(ctx context.Context) (string, error) {
	if c.Recovery.Enabled {
		return c.recoveryObstacles(ctx)
	}

	pvcs, err := c.pvcs(ctx)
	var pinned []string
	for _, pvc := range pvcs {
		located := localvolume.Locate(ctx, c.session, pvc)
		location, known := located.Get()
		if !known {
			return "", errors.New(located.Why())
		}
		if location.Node != "" {
			pinned = append(pinned, pvc.Name)
		}
	}
	return affecting("Replacing a Node needs a command, because these PVCs are local to one", pinned), err
}

// recoveryObstacles returns what the operator has reported, and the volumes whose Node it could not identify.
func (c cluster) recoveryObstacles(ctx context.Context) (string, error) {
	if len(c.Recovery.Obstacles) > 0 {
		return strings.Join(c.Recovery.Obstacles, ". ") + ".", nil
	}

	pvcs, err := c.pvcs(ctx)
	var ambiguous []string
	for _, pvc := range pvcs {
		volume, err := localvolume.VolumeOf(ctx, c.session, pvc)
		if err != nil {
			return "", err
		}
		if volume != nil && localvolume.IsAmbiguous(volume, pvc) {
			ambiguous = append(ambiguous, pvc.Name)
		}
	}

	const problem = "The loss of their Node would go unnoticed, because these PVCs lack the annotation "
	return affecting(problem+localvolume.AnnotationSelectedNode, ambiguous), err
}

func (c cluster) retain(ctx context.Context) (string, error) {
	volumes, err := c.volumes(ctx)
	var deleted []string
	for _, pv := range volumes {
		if pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
			deleted = append(deleted, pv.Name)
		}
	}
	return affecting("Deleting their PVCs would delete these PersistentVolumes", deleted), err
}

func (c cluster) expansion(ctx context.Context) (string, error) {
	volumes, err := c.volumes(ctx)
	var fixed []string
	for _, pv := range volumes {
		var class storagev1.StorageClass
		if name := pv.Spec.StorageClassName; name != "" {
			getErr := c.session.Get(ctx, client.ObjectKey{Name: name}, &class)
			err = cmp.Or(err, client.IgnoreNotFound(getErr))
		}
		if !ptr.Deref(class.AllowVolumeExpansion, false) {
			fixed = append(fixed, cmp.Or(pv.Spec.StorageClassName, "none"))
		}
	}
	return affecting("Volumes of these StorageClasses cannot grow", fixed), err
}

// list reads all namespaces, or else the cluster's. The list stays empty if its kind is not installed.
func (c cluster) list(ctx context.Context, list client.ObjectList) error {
	err := c.session.List(ctx, list)
	if apierrors.IsForbidden(err) {
		err = c.session.List(ctx, list, client.InNamespace(c.Namespace))
	}
	if meta.IsNoMatchError(err) {
		return nil
	}
	return err
}

// checkWatched returns a problem unless the controller runs for the namespace. Without it, a status proves nothing.
func (c cluster) checkWatched(ctx context.Context, controller, namespace string) (string, error) {
	operators, err := c.session.Operators(ctx)
	found, _ := kube.FindOperator(operators, controller, namespace)
	return when(!found.Available, "No running "+controller+" watches namespace "+namespace+"."), err
}

func (c cluster) prune(context.Context) (string, error) {
	annotations := c.Object.GetAnnotations()
	isKept := annotations[fluxPrune] == "disabled" || strings.Contains(annotations[argoOptions], "Prune=false")
	return when(!isKept, "A GitOps tool would delete the cluster if its manifest disappeared."), nil
}
