package nodepool

import (
	"context"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// Backing implements backing.Backing for pool members, and passes all other nodes to the embedded Backing. Create is
// never called for a member, because Run activates it.
type Backing struct{ backing.Backing }

// Find implements backing.Backing. It finds no DaemonSet, because Run restores lost labels.
func (b Backing) Find(ctx context.Context, reader client.Reader, node *v1beta1.GarageNode) (backing.Workload, error) {
	if node.InPool() {
		return nil, nil
	}
	return b.Backing.Find(ctx, reader, node)
}

// List implements backing.Backing.
func (b Backing) List(
	ctx context.Context, reader client.Reader, cluster *v1beta2.GarageCluster,
) (backing.Inventory, error) {
	others, err := b.Backing.List(ctx, reader, cluster)
	if err != nil {
		return nil, err
	}

	var sets appsv1.DaemonSetList
	if err := observe.ListLabelled(ctx, reader, cluster, &sets); err != nil {
		return nil, err
	}

	found := inventory{others: others, cluster: cluster, sets: sets.Items, active: map[slotKey]workload{}}
	for i := range sets.Items {
		set := &sets.Items[i]
		if !metav1.IsControlledBy(set, cluster) {
			continue
		}
		var hosts corev1.NodeList
		pool := set.Labels[v1beta2.LabelNodeLocalPool]
		if err := reader.List(ctx, &hosts, client.HasLabels{hostpath.KeysOf(cluster).Activation(pool)}); err != nil {
			return nil, err
		}
		compared := &sync.Map{}
		for j := range hosts.Items {
			host := slimNode(hosts.Items[j].ObjectMeta)
			key := slotKey{pool: pool, node: host.Name}
			found.active[key] = workload{cluster: cluster, set: set, host: host, compared: compared}
		}
	}
	return found, nil
}

// A slotKey names a pool and a Kubernetes Node.
type slotKey struct{ pool, node string }

func slotOfMember(node *v1beta1.GarageNode) slotKey {
	return slotKey{pool: node.Spec.NodeLocalPoolName, node: node.Spec.KubernetesNodeName}
}

// slotOfPod uses the node affinity with which the DaemonSet controller ties an unscheduled Pod to one Node. The Node
// name is empty if there is no such affinity.
func slotOfPod(pod *corev1.Pod) slotKey {
	key := slotKey{pool: pod.Labels[v1beta2.LabelNodeLocalPool], node: pod.Spec.NodeName}
	if key.node != "" || pod.Spec.Affinity == nil || pod.Spec.Affinity.NodeAffinity == nil {
		return key
	}

	required := pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if required == nil || len(required.NodeSelectorTerms) != 1 {
		return key
	}

	for _, field := range required.NodeSelectorTerms[0].MatchFields {
		if field.Key == metav1.ObjectNameField && field.Operator == corev1.NodeSelectorOpIn && len(field.Values) == 1 {
			key.node = field.Values[0]
		}
	}
	return key
}

type inventory struct {
	others  backing.Inventory
	cluster *v1beta2.GarageCluster
	sets    []appsv1.DaemonSet
	active  map[slotKey]workload
}

// Locate implements backing.Inventory. A member has a workload while its Node is activated and the DaemonSet exists.
func (in inventory) Locate(node *v1beta1.GarageNode, candidates []corev1.Pod) (backing.Workload, *corev1.Pod) {
	if !node.InPool() {
		return in.others.Locate(node, candidates)
	}
	if !render.IsPoolMember(in.cluster, node) {
		return nil, nil
	}

	var pod *corev1.Pod
	for i := range candidates {
		if slotOfPod(&candidates[i]) == slotOfMember(node) && (pod == nil || isGated(pod)) {
			pod = &candidates[i]
		}
	}

	found, active := in.active[slotOfMember(node)]
	if !active {
		return nil, pod
	}

	found.member = node
	found.pod = pod
	return found, pod
}

// Templates implements backing.Inventory.
func (in inventory) Templates() []corev1.PodTemplateSpec {
	templates := in.others.Templates()
	for i := range in.sets {
		templates = append(templates, in.sets[i].Spec.Template)
	}
	return templates
}

// workload implements backing.Workload for one activated Node of a DaemonSet.
type workload struct {
	cluster *v1beta2.GarageCluster
	set     *appsv1.DaemonSet
	host    *corev1.Node
	member  *v1beta1.GarageNode
	// pod is the member's Pod, or nil.
	pod *corev1.Pod
	// compared has the result of Matches for each rendered DaemonSet, which the members of a pool share.
	compared *sync.Map
}

// UID implements backing.Workload.
func (w workload) UID() types.UID { return w.set.UID }

// Template implements backing.Workload.
func (w workload) Template() *corev1.PodTemplateSpec { return &w.set.Spec.Template }

// RequestedPodSpec implements backing.Workload.
func (w workload) RequestedPodSpec() corev1.PodSpec { return apply.RequestedPodSpec(w.set) }

// Outdated implements backing.Workload. A DaemonSet does not publish its current revision, and its template generation
// also grows when a change is reverted. So the fields that restart tools edit must differ as well.
func (w workload) Outdated(pod *corev1.Pod) bool {
	if pod.Labels["pod-template-generation"] == w.set.Annotations[appsv1.DeprecatedTemplateGeneration] {
		return false
	}

	for key, value := range w.Template().Annotations {
		if pod.Annotations[key] != value {
			return true
		}
	}

	podHas := func(want corev1.EnvVar) bool {
		return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool {
			return want.ValueFrom != nil || slices.Contains(c.Env, want) // only literal values are compared
		})
	}
	env := lists.FlatMap(w.Template().Spec.Containers, func(c corev1.Container) []corev1.EnvVar { return c.Env })
	return !lists.All(env, podHas)
}

// CreateFailure implements backing.Workload.
func (w workload) CreateFailure(ctx context.Context, live client.Reader) string {
	return pods.CreateFailure(ctx, live, w.set)
}

// Matches implements backing.Workload.
func (w workload) Matches(applier *apply.Applier, desired render.Node) (bool, error) {
	if same, known := w.compared.Load(desired.DaemonSet); known {
		return same.(bool), nil
	}
	same, err := applier.Matches(w.cluster, desired.DaemonSet, w.set)
	if err == nil {
		w.compared.Store(desired.DaemonSet, same)
	}
	return same, err
}

// DryRun implements backing.Workload.
func (w workload) DryRun(ctx context.Context, applier *apply.Applier, desired render.Node) error {
	return applier.Try(ctx, w.cluster, desired.DaemonSet)
}

// Update implements backing.Workload. It affects the next Pod of every member of the pool.
func (w workload) Update(ctx context.Context, applier *apply.Applier, desired render.Node) error {
	return applier.ApplyAt(ctx, w.cluster, desired.DaemonSet, apply.At(w.set))
}

// Stop implements backing.Workload by removing the Node's activation label.
func (w workload) Stop(ctx context.Context, applier *apply.Applier) error {
	if err := backing.PrepareStop(ctx, applier, w.pod); err != nil {
		return err
	}

	_, err := apply.Patch(ctx, applier.Client, w.host, func(host *corev1.Node) {
		deactivate(host, hostpath.KeysOf(w.cluster), w.member.Spec.NodeLocalPoolName, isLost(w.cluster, w.member))
	})
	return err
}
