package garageoperator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// keptFinalizers have the same meaning for Holdfast.
var keptFinalizers = []string{
	v1beta2.FinalizerGarageCluster, v1beta2.FinalizerGarageNode, v1beta1.FinalizerBucket, v1beta1.FinalizerKey,
	v1beta1.FinalizerAdminToken,
}

// keptStatus lists, by kind, the status fields that identify something in Garage. The others could have another type or
// meaning for Holdfast.
var keptStatus = map[string][]string{
	v1beta2.KindGarageCluster:    {"layoutVersion"},
	v1beta1.KindGarageNode:       {"nodeId", "zone"},
	v1beta1.KindGarageBucket:     {"bucketId", "globalAlias", "createdAt"},
	v1beta1.KindGarageKey:        {"accessKeyId", "createdAt", "secretRef"},
	v1beta1.KindGarageAdminToken: {"secretRef"},
}

// removeFinalizers removes garage-operator's finalizers, except for those in keep.
func removeFinalizers(o client.Object, keep ...string) {
	isObsolete := func(name string) bool { return strings.Contains(name, group+"/") && !slices.Contains(keep, name) }
	if slices.ContainsFunc(o.GetFinalizers(), isObsolete) {
		o.SetFinalizers(slices.DeleteFunc(o.GetFinalizers(), isObsolete))
	}
}

// removeOwners removes the references to resources, through which deleting one would delete the object.
func removeOwners(o *object) {
	isResource := func(ref metav1.OwnerReference) bool { return strings.HasPrefix(ref.APIVersion, group+"/") }
	if slices.ContainsFunc(o.GetOwnerReferences(), isResource) {
		o.SetOwnerReferences(slices.DeleteFunc(o.GetOwnerReferences(), isResource))
	}
}

// edit changes the live version of a saved object, unless that has been deleted.
func (s *Source) edit(ctx context.Context, saved *object, change func(live *object)) error {
	return client.IgnoreNotFound(takeover.Edit(ctx, s.Client, saved, func(live *object) {
		if live.GetUID() == saved.GetUID() {
			change(live)
		}
	}))
}

// setStatus waits if the API server prunes or rejects the status, because it still serves the previous CRD. It must
// precede other writes: Kubernetes before 1.30 rejects those while the status does not match the schema.
func (s *Source) setStatus(ctx context.Context, saved *object, status any) error {
	live := &object{}
	live.SetGroupVersionKind(saved.GroupVersionKind())
	if err := s.Client.Get(ctx, client.ObjectKeyFromObject(saved), live); err != nil || live.GetUID() != saved.GetUID() {
		return client.IgnoreNotFound(err)
	}
	if equality.Semantic.DeepEqual(live.Object["status"], status) {
		return nil
	}
	if live.Object["status"] = runtime.DeepCopyJSONValue(status); status == nil {
		delete(live.Object, "status")
	}
	if err := s.Client.Status().Update(ctx, live, takeover.FieldOwner); apierrors.IsInvalid(err) {
		return takeover.Waiting("the API server does not accept the status of %s yet: %v", describe(saved), err)
	} else if err != nil {
		return err
	}
	if !equality.Semantic.DeepEqual(live.Object["status"], status) {
		return takeover.Waiting("the API server does not store the status of %s yet", describe(saved))
	}
	return nil
}

// inOrder runs the functions until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (s *Source) handOver(ctx context.Context) error {
	steps := []func() error{func() error { return createGrants(ctx, s.Client, s.tenantGrants()) }}
	add := func(saved *object, change func(*object)) {
		steps = append(steps, func() error { return s.edit(ctx, saved, change) })
	}
	for _, saved := range s.objects.resources() {
		steps = append(steps, func() error { return s.setStatus(ctx, saved, s.statusOf(saved)) },
			func() error { return s.handOverResource(ctx, saved) })
	}
	for _, saved := range s.objects.of(kindPVC) {
		add(saved, s.pvcChange(saved))
	}
	for _, saved := range s.objects.of(kindService, kindBudget, kindConfigMap, v1beta1.KindGarageNode) {
		if owner := metav1.GetControllerOf(saved); owner != nil && strings.HasPrefix(owner.APIVersion, group+"/") {
			add(saved, s.childChange)
			add(saved, inheritFields)
		}
	}
	for _, c := range s.clusters {
		steps = append(steps, func() error { return s.copyRPCSecret(ctx, c) })
		for _, m := range c.running() {
			if m.node.InPool() {
				add(s.objects.get(kindNode, "", m.pod.Spec.NodeName), c.hostChange(m))
			}
		}
	}
	return inOrder(append(steps, func() error {
		return s.record("done").Save(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "done"}})
	})...)
}

// copyRPCSecret creates the operator's copy of a referenced RPC secret. The operator does not while nodes are running.
func (s *Source) copyRPCSecret(ctx context.Context, c *cluster) error {
	if c.IsHandle() || c.Spec.Network == nil || c.Spec.Network.RPCSecretRef == nil {
		return nil
	}
	value, err := s.nextRPCSecret(ctx, c)
	if err != nil {
		return err
	}
	return client.IgnoreAlreadyExists(s.Client.Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: c.Namespace, Name: credentials.RPCName(c.Name, true), Labels: render.Labels(c.Name),
			OwnerReferences: []metav1.OwnerReference{
				*metav1.NewControllerRef(c, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster)),
			},
		},
		Immutable: new(true), Data: map[string][]byte{render.KeyRPCSecret: []byte(value)},
	}, takeover.FieldOwner))
}

// pinnedOf returns the next version and the labels of a GarageCluster or GarageNode, and nil for other kinds.
func (s *Source) pinnedOf(saved *object) (pinned *object, labels map[string]string) {
	for _, c := range s.clusters {
		if c.saved == saved {
			return c.pinned, nil
		}
		for _, m := range c.members {
			if m.saved == saved {
				return m.pinned, m.node.Labels
			}
		}
	}
	return nil, nil
}

// handOverResource refuses to overwrite an edit that was made after the plan.
func (s *Source) handOverResource(ctx context.Context, saved *object) error {
	pinned, labels := s.pinnedOf(saved)
	var edited error
	err := s.edit(ctx, saved, func(live *object) {
		if edited = s.checkUnedited(saved, pinned, live); edited != nil {
			return
		}
		if removeFinalizers(live, keptFinalizers...); pinned == nil {
			removeOwners(live)
			return
		}
		if len(labels) > 0 {
			live.SetLabels(podspec.Overlay(live.GetLabels(), labels))
		}
		live.Object["spec"] = s.schemas.specOf(pinned) // with defaults, or every run would see a difference
	})
	return cmp.Or(edited, err)
}

func (s *Source) statusOf(saved *object) any {
	status := map[string]any{}
	for _, field := range keptStatus[saved.GetKind()] {
		if value, _, _ := unstructured.NestedFieldCopy(saved.Object, "status", field); value != nil && value != "" {
			status[field] = value
		}
	}
	if status["nodeId"] != nil { // the checks have found its role, whose version is unknown
		status["inLayout"], status["everInLayout"], status["roleVersion"] = true, true, int64(1)
	}
	if status["bucketId"] != nil && status["createdAt"] == nil { // keys wait for this field
		status["createdAt"] = text(saved, "metadata", "creationTimestamp")
	}
	resource := map[string]any{}
	if len(status) > 0 { // an empty status is invalid
		resource["status"] = status
	}
	s.schemas[saved.GetKind()].rules.Default(resource)
	return resource["status"]
}

func (s *Source) pvcChange(saved *object) func(*object) {
	for _, c := range s.clusters {
		for _, m := range c.running() {
			if c.Namespace != saved.GetNamespace() || !slices.Contains(render.ManagedPVCNames(m.node), saved.GetName()) {
				continue
			}
			return func(live *object) {
				removeFinalizers(live, v1beta2.FinalizerClaim)
				removeOwners(live)
				live.SetLabels(podspec.Overlay(live.GetLabels(), m.rendered.StatefulSet.Spec.Selector.MatchLabels))
				live.SetAnnotations(podspec.Overlay(live.GetAnnotations(),
					map[string]string{v1beta2.AnnotationClusterUID: string(c.UID)}))
			}
		}
	}
	return func(live *object) { removeFinalizers(live); removeOwners(live) }
}

// childChange also rewrites the record of a pool's disks, which Holdfast reads from the pool's ConfigMaps.
func (s *Source) childChange(live *object) {
	removeFinalizers(live, keptFinalizers...)
	for _, c := range s.clusters {
		for _, pool := range c.Spec.Storage.NodeLocalPools {
			if live.GetKind() == kindConfigMap && controllerOf(live) == c.UID &&
				live.GetLabels()[v1beta2.LabelNodeLocalPool] == pool.Name {
				live.SetAnnotations(podspec.Overlay(live.GetAnnotations(),
					map[string]string{v1beta2.AnnotationDiskLayout: hostpath.OfPool(pool).Encode()}))
			}
		}
	}
}

// inheritFields gives the fields of garage-operator and of the takeover to Holdfast's operator, which could otherwise
// never remove them. garage-operator is the manager that wrote the owner reference.
func inheritFields(live *object) {
	owners := fieldpath.NewSet(fieldpath.MakePathOrDie("metadata", "ownerReferences"))
	inherited, isNew := &fieldpath.Set{}, false
	others := slices.DeleteFunc(live.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		fields := &fieldpath.Set{}
		if entry.Subresource != "" || entry.FieldsV1 == nil || fields.FromJSON(entry.FieldsV1.GetRawReader()) != nil {
			return false
		}
		if entry.Manager != controller.Owner && entry.Manager != string(takeover.FieldOwner) &&
			fields.RecursiveDifference(owners).Equals(fields) {
			return false
		}
		inherited, isNew = inherited.Union(fields), isNew || entry.Manager != controller.Owner
		return true
	})
	raw, err := inherited.RecursiveDifference(fieldpath.NewSet(fieldpath.MakePathOrDie("metadata", "finalizers"))).ToJSON()
	if isNew && err == nil {
		live.SetManagedFields(append(others, metav1.ManagedFieldsEntry{
			Manager: controller.Owner, Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: live.GetAPIVersion(),
			FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(string(raw)),
		}))
	}
}

// hostMarks returns the labels and annotations of an active pool member's Node.
func (c *cluster) hostMarks(m *member) (labels, annotations map[string]string) {
	keys, pool := hostpath.KeysOf(c.GarageCluster), m.node.Spec.NodeLocalPoolName
	claim := hostpath.Claim{
		Namespace: c.Namespace, Cluster: c.Name, Pool: pool, HostPaths: hostpath.OfPod(new(m.next().Spec)).HostPaths(),
	}
	return map[string]string{keys.Activation(pool): "true"},
		map[string]string{keys.Claim(pool): claim.Encode(), keys.NodeID(pool): m.id()}
}

// hostChange replaces garage-operator's claim, which Holdfast would take for that of another pool.
func (c *cluster) hostChange(m *member) func(*object) {
	labels, annotations := c.hostMarks(m)
	return func(live *object) {
		kept := podspec.Overlay(live.GetAnnotations(), nil)
		maps.DeleteFunc(kept, func(key, value string) bool {
			claim := hostpath.ParseClaim(value)
			return hostpath.IsClaim(key) && (claim == nil || claim.Namespace == c.Namespace && claim.Cluster == c.Name)
		})
		live.SetAnnotations(podspec.Overlay(kept, annotations))
		live.SetLabels(podspec.Overlay(live.GetLabels(), labels))
	}
}

// restoreObjects restores no owner references. One to a replaced workload would have its PVCs garbage collected.
func (s *Source) restoreObjects(ctx context.Context) error {
	var steps []func() error
	for _, saved := range append(s.objects.resources(), s.objects.of(kindPVC, kindService, kindBudget, kindConfigMap,
		kindNode)...) {
		if saved.GroupVersionKind().Group == group {
			steps = append(steps, func() error { return s.setStatus(ctx, saved, saved.Object["status"]) })
		}
		steps = append(steps, func() error { return s.restoreObject(ctx, saved) })
	}
	for _, grant := range s.tenantGrants() {
		steps = append(steps, func() error { return client.IgnoreNotFound(s.Client.Delete(ctx, grant)) })
	}
	return inOrder(steps...)
}

// restoreObject repeats the write if the API server has pruned it, because it still serves Holdfast's CRD.
func (s *Source) restoreObject(ctx context.Context, saved *object) error {
	var written *object
	var want any
	err := s.edit(ctx, saved, func(live *object) {
		restore(live, saved)
		written, want = live, runtime.DeepCopyJSONValue(live.Object["spec"])
	})
	if err == nil && written != nil && !equality.Semantic.DeepEqual(written.Object["spec"], want) {
		return takeover.Waiting("the API server does not store the spec of %s yet", describe(saved))
	}
	return err
}

// restore leaves the metadata of other tools as it is.
func restore(live, saved *object) {
	for _, field := range []string{"labels", "annotations"} {
		was, _, _ := unstructured.NestedStringMap(saved.Object, "metadata", field)
		is, _, _ := unstructured.NestedStringMap(live.Object, "metadata", field)
		next, written := podspec.Overlay(is, nil), podspec.Overlay(is, was)
		maps.DeleteFunc(written, func(key, _ string) bool { return !strings.HasPrefix(key, group+"/") })
		if next == nil {
			next = map[string]string{}
		}
		if restoreKeys(next, was, written); !maps.Equal(next, is) {
			_ = unstructured.SetNestedStringMap(live.Object, next, "metadata", field)
		}
	}
	for _, finalizer := range saved.GetFinalizers() {
		if !slices.Contains(live.GetFinalizers(), finalizer) && strings.Contains(finalizer, group+"/") &&
			live.GetDeletionTimestamp() == nil {
			live.SetFinalizers(append(live.GetFinalizers(), finalizer))
		}
	}
	restoreSpec(live, saved)
}

func restoreSpec(live, saved *object) {
	if kind := saved.GetKind(); kind == v1beta2.KindGarageCluster || kind == v1beta1.KindGarageNode {
		live.Object["spec"] = runtime.DeepCopyJSONValue(saved.Object["spec"])
		live.SetLabels(saved.GetLabels())
	}
	if controllerOf(saved) != "" && slices.ContainsFunc(live.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == controller.Owner && e.Time == nil // the entry of inheritFields
	}) {
		live.SetManagedFields(saved.GetManagedFields())
	}
}
