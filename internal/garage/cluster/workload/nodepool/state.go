package nodepool

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool/membership"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// State contains the Kubernetes objects of a cluster's pools, and the decision input that is built from them. Nodes and
// Pods may be shared with the cache and must not be modified.
type State struct {
	cluster *v1beta2.GarageCluster
	keys    hostpath.Keys
	hosts   map[string]*corev1.Node
	pods    map[string]*corev1.Pod
	members map[slotKey]observe.Node
	pools   map[string]*poolState
	slots   map[slotKey]*membership.Slot
}

type poolState struct {
	membership.Pool
	// declared is the pool's entry in the GarageCluster, and spec is what the pool is rendered from. Either may be nil.
	declared, spec *v1beta2.NodeLocalPoolSpec
	set            *appsv1.DaemonSet
	configs        []corev1.ConfigMap
}

// readCached builds the state from the cache.
func readCached(ctx context.Context, env step.Env, snap observe.Snapshot) (*State, error) {
	var list corev1.NodeList
	if err := env.Client.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("listing Nodes: %w", err)
	}
	s := newState(snap.Cluster)
	for i := range list.Items {
		s.hosts[list.Items[i].Name] = &list.Items[i]
	}
	return s, s.read(ctx, env, env.Client, snap.Nodes)
}

// readLive builds the state from the API server. It must read the Nodes first; see the package comment.
func readLive(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (*State, error) {
	list := metav1.PartialObjectMetadataList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeList"}}
	if err := env.Live.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("listing Nodes: %w", err)
	}

	s := newState(cluster)
	for i := range list.Items {
		s.hosts[list.Items[i].Name] = slimNode(list.Items[i].ObjectMeta)
	}

	nodes, err := observe.Read(ctx, env.Live, env.Backing, cluster)
	if err != nil {
		return nil, err
	}
	return s, s.read(ctx, env, env.Live, nodes)
}

func newState(cluster *v1beta2.GarageCluster) *State {
	return &State{
		cluster: cluster,
		keys:    hostpath.KeysOf(cluster),
		hosts:   map[string]*corev1.Node{},
		pods:    map[string]*corev1.Pod{},
		members: map[slotKey]observe.Node{},
		pools:   map[string]*poolState{},
		slots:   map[slotKey]*membership.Slot{},
	}
}

// read completes a State that has its Kubernetes Nodes.
func (s *State) read(ctx context.Context, env step.Env, reader client.Reader, nodes observe.Nodes) error {
	var (
		sets    appsv1.DaemonSetList
		configs corev1.ConfigMapList
		podList corev1.PodList
	)
	options := []client.ListOption{
		client.InNamespace(s.cluster.Namespace),
		client.UnsafeDisableDeepCopy,
		client.MatchingLabels{v1beta2.LabelCluster: s.cluster.Name},
		client.HasLabels{v1beta2.LabelNodeLocalPool},
	}
	for _, list := range []client.ObjectList{&sets, &configs, &podList} {
		if err := reader.List(ctx, list, options...); err != nil {
			return fmt.Errorf("listing the objects of node-local pools: %w", err)
		}
	}

	s.addPools(sets.Items, configs.Items)
	s.addMembers(nodes)
	s.addHosts()
	if err := s.findUnlabelled(ctx, env.Live); err != nil {
		return err
	}

	for i := range podList.Items {
		s.addPod(&podList.Items[i])
	}
	// The cache is enough here, because the claims on the Nodes decide between GarageClusters.
	others, err := s.readNeighbours(ctx, env.Client)
	for _, pool := range s.pools {
		s.chooseDisks(pool, others)
	}
	return err
}

// pool returns the pool with the given name, creating it if necessary.
func (s *State) pool(name string) *poolState {
	if s.pools[name] == nil {
		s.pools[name] = &poolState{Pool: membership.Pool{Name: name}}
	}
	return s.pools[name]
}

// slot returns the slot with the given key, creating it if necessary.
func (s *State) slot(key slotKey) *membership.Slot {
	if s.slots[key] == nil {
		s.slots[key] = &membership.Slot{
			Node:         key.node,
			NodeExists:   s.hosts[key.node] != nil,
			OutOfService: observe.RequestsOutOfService(s.cluster, key.pool, key.node),
		}
		pool := s.pool(key.pool)
		at, _ := slices.BinarySearchFunc(pool.Slots, key.node, func(slot *membership.Slot, node string) int {
			return strings.Compare(slot.Node, node)
		})
		pool.Slots = slices.Insert(pool.Slots, at, s.slots[key])
	}
	return s.slots[key]
}

func (s *State) input() membership.Input {
	var in membership.Input
	for _, name := range slices.Sorted(maps.Keys(s.pools)) {
		in.Pools = append(in.Pools, &s.pools[name].Pool)
	}
	return in
}

func (s *State) addPools(sets []appsv1.DaemonSet, configs []corev1.ConfigMap) {
	for _, spec := range s.cluster.Spec.Storage.NodeLocalPools {
		pool := s.pool(spec.Name)
		pool.declared = spec.DeepCopy()
		pool.Declared = true
	}

	for i := range sets {
		s.addDaemonSet(sets[i].Labels[v1beta2.LabelNodeLocalPool], &sets[i])
	}
	slices.SortFunc(configs, func(a, b corev1.ConfigMap) int { return strings.Compare(a.Name, b.Name) })
	for _, config := range configs {
		if metav1.IsControlledBy(&config, s.cluster) {
			pool := s.pool(config.Labels[v1beta2.LabelNodeLocalPool])
			pool.configs = append(pool.configs, *config.DeepCopy())
			pool.HasObjects = true
		}
	}
}

func (s *State) addDaemonSet(name string, set *appsv1.DaemonSet) {
	if metav1.IsControlledBy(set, s.cluster) {
		pool := s.pool(name)
		pool.set = set.DeepCopy()
		pool.HasDaemonSet = true
		pool.HasObjects = true
	}
}

// findUnlabelled reads missing DaemonSets by name. One that has only lost its labels must not count as deleted.
func (s *State) findUnlabelled(ctx context.Context, live client.Reader) error {
	for name, pool := range s.pools {
		if pool.set != nil {
			continue
		}
		var set appsv1.DaemonSet
		key := client.ObjectKey{Namespace: s.cluster.Namespace, Name: render.PoolName(s.cluster.Name, name)}
		if err := client.IgnoreNotFound(live.Get(ctx, key, &set)); err != nil {
			return fmt.Errorf("reading DaemonSet %s: %w", key.Name, err)
		}
		s.addDaemonSet(name, &set)
	}
	return nil
}

func (s *State) addMembers(nodes observe.Nodes) {
	for _, node := range nodes {
		object := node.GarageNode
		if !render.IsPoolMember(s.cluster, object) {
			continue
		}

		s.members[slotOfMember(object)] = node
		s.slot(slotOfMember(object)).Member = &membership.Member{
			Name:             object.Name,
			ID:               object.Status.NodeID,
			HadRole:          observe.HadRole(s.cluster, node),
			Retiring:         observe.IsSurplus(s.cluster, object),
			Lost:             isLost(s.cluster, object),
			Deleting:         object.DeletionTimestamp != nil,
			Suspended:        node.IsSuspended(),
			StoppedForRepair: node.StoppedForRepair(),
		}
	}
}

// isLost reports whether the user has accepted that the member leaves without a drain.
func isLost(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) bool {
	_, lost := observe.LostRecord(cluster, observe.RecordedID(node))
	return lost || (node.DeletionTimestamp != nil && observe.AllowsMissingData(node))
}

// addHosts adds a slot for every Node that a pool selects or has marked.
func (s *State) addHosts() {
	for _, host := range s.hosts {
		for key, text := range host.Annotations {
			if !hostpath.IsClaim(key) {
				continue
			}
			if claim := hostpath.ParseClaim(text); claim != nil && key == s.keys.Claim(claim.Pool) {
				s.slot(slotKey{pool: claim.Pool, node: host.Name}).Claim = claim
			}
		}
	}

	for name, pool := range s.pools {
		selector := selectorOf(pool.declared)
		activation := s.keys.Activation(name)
		pin := s.keys.NodeID(name)
		for _, host := range s.hosts {
			selected := selector.Matches(labels.Set(host.Labels))
			active := host.Labels[activation] == "true"
			if id := host.Annotations[pin]; selected || active || id != "" {
				slot := s.slot(slotKey{pool: name, node: host.Name})
				slot.Selected = selected
				slot.Active = active
				slot.PinnedID = id
				_, slot.Lost = observe.LostRecord(s.cluster, adminapi.NodeID(id))
			}
		}
	}
}

// selectorOf matches nothing if the selector is invalid. Rendering then fails, so no member is retired because of it.
func selectorOf(pool *v1beta2.NodeLocalPoolSpec) labels.Selector {
	if pool != nil {
		if selector, err := render.PoolSelector(*pool); err == nil {
			return selector
		}
	}
	return labels.Nothing()
}

func (s *State) addPod(pod *corev1.Pod) {
	key := slotOfPod(pod)
	built := membership.Pod{
		Name:        pod.Name,
		Gated:       isGated(pod),
		Scheduled:   pod.Spec.NodeName != "",
		Terminating: pod.DeletionTimestamp != nil,
		Disks:       hostpath.OfPod(&pod.Spec),
		Problem:     pods.NotReadyReason(pod),
	}
	if set := s.pool(key.pool).set; set != nil && metav1.IsControlledBy(pod, set) {
		built.Current = true
		built.Outdated = differsFromTemplate(pod, &set.Spec.Template)
	} else {
		built.Retired = metav1.GetControllerOf(pod) != nil
	}

	slot := s.slot(key)
	s.pods[pod.Name] = pod
	slot.Pods = append(slot.Pods, built)
}

func differsFromTemplate(pod *corev1.Pod, template *corev1.PodTemplateSpec) bool {
	for _, key := range []string{v1beta2.AnnotationConfigHash, v1beta2.AnnotationPodSpecHash} {
		if pod.Annotations[key] != template.Annotations[key] {
			return true
		}
	}
	return !hostpath.OfPod(&pod.Spec).SameMounts(hostpath.OfPod(&template.Spec))
}

func isActivationGate(gate corev1.PodSchedulingGate) bool {
	return gate.Name == v1beta2.SchedulingGateActivation
}

func isGated(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.SchedulingGates, isActivationGate)
}

// Summary returns what the other steps need to know about the pools. A nil State has no pools.
func (s *State) Summary() observe.Pools {
	var summary observe.Pools
	if s == nil {
		return summary
	}

	in := s.input()
	starting := membership.Starting(in)
	for _, pool := range in.Pools {
		if spec := s.pools[pool.Name].spec; spec != nil {
			summary.Specs = append(summary.Specs, *spec)
		}
		for _, slot := range starting[pool.Name] {
			summary.Expected = append(summary.Expected, render.MemberName(s.cluster.Name, pool.Name, slot.Node))
			if slot.Active {
				summary.Activated = append(summary.Activated, slot.Node)
			}
		}
	}
	return summary
}
