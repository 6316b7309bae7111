package scheduling

import (
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A volume is the required node affinity of a PersistentVolume.
type volume struct{ *corev1.NodeSelector }

// readVolumes returns the volumes of the present Pod that only some Nodes can mount.
func (r Restart) readVolumes(ctx context.Context, live client.Reader) ([]volume, error) {
	var volumes []volume
	for _, mounted := range r.Pod.Spec.Volumes {
		if mounted.PersistentVolumeClaim == nil {
			continue
		}

		var pvc corev1.PersistentVolumeClaim
		key := client.ObjectKey{Namespace: r.Pod.Namespace, Name: mounted.PersistentVolumeClaim.ClaimName}
		if err := live.Get(ctx, key, &pvc); err != nil {
			return nil, err
		}

		pv, err := localvolume.VolumeOf(ctx, live, &pvc)
		if err != nil {
			return nil, err
		}
		if pv != nil && pv.Spec.NodeAffinity != nil && pv.Spec.NodeAffinity.Required != nil {
			volumes = append(volumes, volume{pv.Spec.NodeAffinity.Required})
		}
	}
	return volumes, nil
}

// isPinnedTo reports whether only this Node can mount the volume. Each CSI driver has its own topology key, so any key
// counts whose only value is the Node's name.
func (v volume) isPinnedTo(node *corev1.Node) bool {
	namesNode := func(r corev1.NodeSelectorRequirement) bool {
		if r.Operator != corev1.NodeSelectorOpIn || len(r.Values) != 1 || isZonal(r.Key) {
			return false
		}
		return r.Values[0] == node.Name || r.Values[0] == node.Labels[corev1.LabelHostname]
	}
	return lists.All(v.NodeSelectorTerms, func(term corev1.NodeSelectorTerm) bool {
		return slices.ContainsFunc(slices.Concat(term.MatchExpressions, term.MatchFields), namesNode)
	})
}

func isZonal(key string) bool {
	return strings.HasSuffix(key, "zone") || strings.HasSuffix(key, "region")
}

func (v volume) admits(node *corev1.Node) bool {
	matches, _ := nodeaffinity.NewLazyErrorNodeSelector(v.NodeSelector).Match(node)
	return matches
}

// checkTopology blocks if the Pod could not run in any zone of its volumes. It considers only the labels that a
// new Node would have to share with the present ones to mount them.
func (r Restart) checkTopology(ctx context.Context, live client.Reader, volumes []volume) (wait.Wait, error) {
	if len(volumes) == 0 {
		return wait.Wait{}, nil
	}

	nodes, err := listNodes(ctx, live)
	if err != nil {
		return wait.Wait{}, err
	}

	keys := topologyKeys(volumes)
	spec := restrictedTo(r.Next.Spec, keys)
	r.Next.Spec = withPodRulesFor(r.Next.Spec, keys)
	checked := sets.New[string]()
	why := ""
	for _, node := range nodes {
		domain := domainOf(node, keys)
		if checked.Has(domain) || !lists.All(volumes, func(v volume) bool { return v.admits(node) }) {
			continue
		}
		checked.Insert(domain)

		why = whyUnselected(spec, node)
		if why == "" {
			why, err = firstReason(ctx, live, node, r.whyRepelled, r.whyAlone, r.whySkewed)
		}
		if why == "" || err != nil {
			return wait.Wait{}, err
		}
	}

	cause := "the new Pod of " + r.Member + " could not run on any Node that can mount its volume: " + why
	return GateFits.If(why != "", cause).With(wait.EditSpec("Change the spec so that the Pod fits")), nil
}

// topologyKeys returns the label keys by which the volumes select Nodes. A driver's own zone key implies the standard
// ones.
func topologyKeys(volumes []volume) sets.Set[string] {
	keys := sets.New[string]()
	for _, v := range volumes {
		for _, term := range v.NodeSelectorTerms {
			for _, requirement := range term.MatchExpressions {
				keys.Insert(requirement.Key)
				if strings.HasSuffix(requirement.Key, "zone") {
					keys.Insert(corev1.LabelTopologyZone, corev1.LabelTopologyRegion)
				}
			}
		}
	}
	return keys
}

// restrictedTo returns a spec with only those requirements of the node selector and affinity that have one of the keys.
func restrictedTo(spec corev1.PodSpec, keys sets.Set[string]) corev1.PodSpec {
	restricted := corev1.PodSpec{NodeSelector: maps.Clone(spec.NodeSelector)}
	maps.DeleteFunc(restricted.NodeSelector, func(key, _ string) bool { return !keys.Has(key) })
	if spec.Affinity == nil || spec.Affinity.NodeAffinity == nil {
		return restricted
	}

	required := spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.DeepCopy()
	if required == nil {
		return restricted
	}
	for i, term := range required.NodeSelectorTerms {
		kept := lists.Filter(term.MatchExpressions, func(r corev1.NodeSelectorRequirement) bool { return keys.Has(r.Key) })
		if len(kept) == 0 {
			return restricted // the terms are alternatives, and a new Node could match this one
		}
		required.NodeSelectorTerms[i] = corev1.NodeSelectorTerm{MatchExpressions: kept}
	}

	restricted.Affinity = &corev1.Affinity{
		NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: required},
	}
	return restricted
}

// withPodRulesFor returns the spec without the Pod affinities and spread constraints for other topology keys.
func withPodRulesFor(spec corev1.PodSpec, keys sets.Set[string]) corev1.PodSpec {
	spec = *spec.DeepCopy()
	spec.TopologySpreadConstraints = lists.Filter(spec.TopologySpreadConstraints,
		func(constraint corev1.TopologySpreadConstraint) bool { return keys.Has(constraint.TopologyKey) })
	if spec.Affinity == nil {
		return spec
	}

	restrict := func(terms *[]corev1.PodAffinityTerm) {
		*terms = lists.Filter(*terms, func(term corev1.PodAffinityTerm) bool { return keys.Has(term.TopologyKey) })
	}
	if rules := spec.Affinity.PodAffinity; rules != nil {
		restrict(&rules.RequiredDuringSchedulingIgnoredDuringExecution)
	}
	if rules := spec.Affinity.PodAntiAffinity; rules != nil {
		restrict(&rules.RequiredDuringSchedulingIgnoredDuringExecution)
	}
	return spec
}

// domainOf returns a text that is the same for all Nodes that agree on the keys.
func domainOf(node *corev1.Node, keys sets.Set[string]) string {
	return strings.Join(lists.Map(sets.List(keys), func(key string) string { return node.Labels[key] }), ",")
}

// listNodes returns Nodes that have only their metadata.
func listNodes(ctx context.Context, live client.Reader, options ...client.ListOption) ([]*corev1.Node, error) {
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("NodeList"))
	err := live.List(ctx, list, options...)
	return lists.Map(list.Items, func(node metav1.PartialObjectMetadata) *corev1.Node {
		return &corev1.Node{ObjectMeta: node.ObjectMeta}
	}), err
}
