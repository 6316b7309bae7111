package recovery

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A dataKind describes where a kind of resource names its stream or bucket, and the connection or cluster that has it.
type dataKind struct {
	item                           task.Kind
	prefix, nameField, sourceField string
}

var dataKinds = map[string]dataKind{
	"GarageBucket":    {item: task.Bucket, nameField: "globalAlias", sourceField: "clusterRef"},
	"NatsStream":      {item: task.Stream, nameField: "name", sourceField: "connectionRef"},
	"NatsKeyValue":    {item: task.Stream, prefix: "KV_", nameField: "name", sourceField: "connectionRef"},
	"NatsObjectStore": {item: task.Stream, prefix: "OBJ_", nameField: "name", sourceField: "connectionRef"},
}

// A place is a stream or bucket, and the NatsConnection or GarageCluster through which it is reached.
type place struct {
	kind   task.Kind
	name   string
	source client.ObjectKey
}

// declaredData returns the stream or bucket that a manifest declares, and whether it declares one.
func declaredData(manifest *unstructured.Unstructured) (place, bool) {
	kind, isData := dataKinds[manifest.GetKind()]
	text := func(path ...string) string {
		value, _, _ := unstructured.NestedString(manifest.Object, path...)
		return value
	}
	return place{
		kind: kind.item,
		name: kind.prefix + cmp.Or(text("spec", kind.nameField), manifest.GetName()),
		source: client.ObjectKey{
			Namespace: cmp.Or(text("spec", kind.sourceField, "namespace"), manifest.GetNamespace()),
			Name:      text("spec", kind.sourceField, "name"),
		},
	}, isData
}

// A scope is what a schedule selects of one NatsConnection or GarageCluster.
type scope struct {
	kind      task.Kind
	source    client.ObjectKey
	selection task.Selection
	// resources, if set, limits the scope to the GarageBuckets with these labels.
	resources *metav1.LabelSelector
}

// coverage decides which declared streams and buckets get their data back.
type coverage struct {
	restored []place
	scopes   []scope
}

// add adds a schedule, and the copies that are restored from its folder.
func (c *coverage) add(
	schedule *v1alpha1.HoldfastBackupSchedule, copies []task.Item, manifests []*unstructured.Unstructured,
) {
	locate := func(ref v1alpha1.ObjectReference) client.ObjectKey {
		return client.ObjectKey{Namespace: cmp.Or(ref.Namespace, schedule.Namespace), Name: ref.Name}
	}
	for _, item := range copies {
		ref := v1alpha1.ObjectReference{Namespace: sources.NamespaceOf(item, schedule.Spec.Sources), Name: item.Source}
		c.restored = append(c.restored, place{kind: item.Kind, name: item.Name, source: locate(ref)})
	}

	for _, source := range schedule.Spec.Sources.Garage {
		c.scopes = append(c.scopes, scope{
			kind: task.Bucket, source: locate(source.ClusterRef), selection: task.Selection(source.Buckets),
			resources: source.BucketSelector,
		})
	}
	for _, source := range schedule.Spec.Sources.NATS {
		for _, ref := range connectionsOf(source, schedule.Namespace, manifests) {
			selection := task.Selection(source.Streams)
			c.scopes = append(c.scopes, scope{kind: task.Stream, source: locate(ref), selection: selection})
		}
	}
}

// connectionsOf returns the NatsConnections of a source in a schedule of the namespace.
func connectionsOf(
	source v1alpha1.NATSSource, namespace string, manifests []*unstructured.Unstructured,
) (refs []v1alpha1.ObjectReference) {
	if source.ConnectionSelector == nil {
		return []v1alpha1.ObjectReference{source.ConnectionRef}
	}
	for _, m := range manifests {
		isCandidate := m.GetKind() == natsv1beta1.KindNatsConnection && m.GetNamespace() == namespace
		if isCandidate && hasLabels(m, source.ConnectionSelector) {
			refs = append(refs, v1alpha1.ObjectReference{Name: m.GetName()})
		}
	}
	return refs
}

// hasLabels reports whether the selector matches. Nil matches everything.
func hasLabels(manifest *unstructured.Unstructured, selector *metav1.LabelSelector) bool {
	parsed, err := metav1.LabelSelectorAsSelector(cmp.Or(selector, &metav1.LabelSelector{}))
	return err == nil && parsed.Matches(labels.Set(manifest.GetLabels()))
}

// A verdict is what a recovery does for the data of a declared stream or bucket.
type verdict string

const (
	restored verdict = "restored"
	// excluded means that a schedule excludes it by name, and that no other selects it.
	excluded verdict = "excluded"
	lost     verdict = "lost"
)

// judge returns the verdict on the manifest of a stream or bucket. A schedule can reach an account or a cluster through
// another object than the manifest does. reaches reports whether such an object leads to the manifest's data.
func (c *coverage) judge(manifest *unstructured.Unstructured, reaches func(source client.ObjectKey) bool) verdict {
	declared, _ := declaredData(manifest)
	if slices.Contains(c.restored, declared) {
		return restored
	}
	for _, p := range c.restored {
		if p.kind == declared.kind && p.name == declared.name && reaches(p.source) {
			return restored
		}
	}

	inScope := func(matches func(scope) bool) bool {
		return slices.ContainsFunc(c.scopes, func(s scope) bool {
			return s.kind == declared.kind && matches(s) && (s.source == declared.source || reaches(s.source))
		})
	}
	excludes := func(s scope) bool { return !task.Selection{Exclude: s.selection.Exclude}.Matches(declared.name) }
	selects := func(s scope) bool { return s.selection.Matches(declared.name) && hasLabels(manifest, s.resources) }
	if inScope(excludes) && !inScope(selects) {
		return excluded
	}
	return lost
}
