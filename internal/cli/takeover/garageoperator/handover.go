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
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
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
	err := takeover.Edit(ctx, s.Client, saved, func(live *object) {
		if live.GetUID() == saved.GetUID() {
			change(live)
		}
	})
	return client.IgnoreNotFound(err)
}

// setStatus waits if the API server prunes or rejects the status, because it still serves the previous CRD. It must
// precede other writes: Kubernetes before 1.30 rejects those while the status does not match the schema.
func (s *Source) setStatus(ctx context.Context, saved *object, status any) error {
	live := &object{}
	live.SetGroupVersionKind(saved.GroupVersionKind())
	err := s.Client.Get(ctx, client.ObjectKeyFromObject(saved), live)
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	if live.GetUID() != saved.GetUID() {
		return nil
	}
	if equality.Semantic.DeepEqual(live.Object["status"], status) {
		return nil
	}

	live.Object["status"] = runtime.DeepCopyJSONValue(status)
	if status == nil {
		delete(live.Object, "status")
	}

	err = s.Client.Status().Update(ctx, live, takeover.FieldOwner)
	if apierrors.IsInvalid(err) {
		return takeover.Waiting("the API server does not accept the status of %s yet: %v", describe(saved), err)
	}
	if err != nil {
		return err
	}
	if !equality.Semantic.DeepEqual(live.Object["status"], status) {
		return takeover.Waiting("the API server does not store the status of %s yet", describe(saved))
	}
	return nil
}

// handOver prepares the resources and their objects for Holdfast's operator, and then records that they belong to it.
func (s *Source) handOver(ctx context.Context) error {
	if err := createGrants(ctx, s.Client, s.tenantGrants()); err != nil {
		return err
	}

	for _, saved := range s.objects.resources() {
		if err := s.setStatus(ctx, saved, s.statusOf(saved)); err != nil {
			return err
		}
		if err := s.handOverResource(ctx, saved); err != nil {
			return err
		}
	}
	if err := s.handOverChildren(ctx); err != nil {
		return err
	}

	for _, c := range s.clusters {
		if err := s.copyRPCSecret(ctx, c); err != nil {
			return err
		}
		for _, m := range c.running() {
			if !m.node.InPool() {
				continue
			}
			host := s.objects.get(kindNode, "", m.pod.Spec.NodeName)
			if err := s.edit(ctx, host, c.hostChange(m)); err != nil {
				return err
			}
		}
	}

	var marker object
	marker.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kindConfigMap))
	marker.SetName(recordDone)
	return s.record(recordDone).Save(ctx, objects{marker})
}

// handOverChildren edits the PVCs, and the objects that a resource controls.
func (s *Source) handOverChildren(ctx context.Context) error {
	for _, saved := range s.objects.of(kindPVC) {
		if err := s.edit(ctx, saved, s.pvcChange(saved)); err != nil {
			return err
		}
	}

	for _, saved := range s.objects.of(kindService, kindBudget, kindConfigMap, v1beta1.KindGarageNode) {
		owner := metav1.GetControllerOf(saved)
		if owner == nil || !strings.HasPrefix(owner.APIVersion, group+"/") {
			continue
		}
		if err := s.edit(ctx, saved, s.childChange); err != nil {
			return err
		}
		if err := s.edit(ctx, saved, inheritFields); err != nil {
			return err
		}
	}
	return nil
}

// copyRPCSecret creates the operator's copy of a referenced RPC secret. The operator itself does not create that
// copy while nodes are running.
func (s *Source) copyRPCSecret(ctx context.Context, c *cluster) error {
	if c.IsHandle() || c.Spec.Network == nil || c.Spec.Network.RPCSecretRef == nil {
		return nil
	}

	value, err := s.nextRPCSecret(ctx, c)
	if err != nil {
		return err
	}

	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: c.Namespace,
			Name:      credentials.RPCCopyName(c.Name),
			Labels:    render.Labels(c.Name),
			OwnerReferences: []metav1.OwnerReference{
				*metav1.NewControllerRef(c, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster)),
			},
		},
		Immutable: new(true),
		Data:      map[string][]byte{render.KeyRPCSecret: []byte(value)},
	}
	return client.IgnoreAlreadyExists(s.Client.Create(ctx, secret, takeover.FieldOwner))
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

// handOverResource removes a resource's obsolete metadata and writes its pinned spec. It refuses to overwrite an
// edit that was made after the plan.
func (s *Source) handOverResource(ctx context.Context, saved *object) error {
	pinned, labels := s.pinnedOf(saved)
	var edited error
	err := s.edit(ctx, saved, func(live *object) {
		edited = s.checkUnedited(saved, pinned, live)
		if edited != nil {
			return
		}

		removeFinalizers(live, keptFinalizers...)
		if pinned == nil {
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

// statusOf returns the status with which Holdfast starts for a saved resource, or nil if it has none.
func (s *Source) statusOf(saved *object) any {
	status := map[string]any{}
	for _, field := range keptStatus[saved.GetKind()] {
		if value, _, _ := unstructured.NestedFieldCopy(saved.Object, "status", field); value != nil && value != "" {
			status[field] = value
		}
	}
	if status["nodeId"] != nil { // the checks have found its role, whose version is unknown
		status["inLayout"] = true
		status["everInLayout"] = true
		status["roleVersion"] = int64(1)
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

// pvcChange returns the edit that releases a PVC from garage-operator. It also labels a running member's PVC.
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

	return func(live *object) {
		removeFinalizers(live)
		removeOwners(live)
	}
}

// childChange removes the obsolete finalizers. It also rewrites the record of a pool's disks, which Holdfast reads
// from the pool's ConfigMaps, and keeps the Service NAME-ready working for its clients.
func (s *Source) childChange(live *object) {
	removeFinalizers(live, keptFinalizers...)
	for _, c := range s.clusters {
		if c.isReadyService(live) {
			selector := c.services()[render.ServiceName(c.Name)].Spec.Selector
			_ = unstructured.SetNestedStringMap(live.Object, selector, "spec", "selector") // spec is an object
		}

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
	inherited := &fieldpath.Set{}
	isNew := false
	var others []metav1.ManagedFieldsEntry
	for _, entry := range live.GetManagedFields() {
		fields, ok := inheritableFields(entry)
		if !ok {
			others = append(others, entry)
			continue
		}
		inherited = inherited.Union(fields)
		if entry.Manager != controller.Owner {
			isNew = true
		}
	}

	finalizers := fieldpath.NewSet(fieldpath.MakePathOrDie("metadata", "finalizers"))
	raw, err := inherited.RecursiveDifference(finalizers).ToJSON()
	if isNew && err == nil {
		live.SetManagedFields(append(others, metav1.ManagedFieldsEntry{
			Manager:    controller.Owner,
			Operation:  metav1.ManagedFieldsOperationUpdate,
			APIVersion: live.GetAPIVersion(),
			FieldsType: "FieldsV1",
			FieldsV1:   metav1.NewFieldsV1(string(raw)),
		}))
	}
}

// inheritableFields returns the fields of an entry, and whether Holdfast's operator should manage them.
func inheritableFields(entry metav1.ManagedFieldsEntry) (*fieldpath.Set, bool) {
	if entry.Subresource != "" || entry.FieldsV1 == nil {
		return nil, false
	}
	fields, err := apply.Fields(entry)
	if err != nil {
		return nil, false
	}
	owners := fieldpath.NewSet(fieldpath.MakePathOrDie("metadata", "ownerReferences"))
	wroteOwner := !fields.RecursiveDifference(owners).Equals(fields)
	isOurs := entry.Manager == controller.Owner || entry.Manager == string(takeover.FieldOwner)
	return fields, isOurs || wroteOwner
}

// hostMarks returns the labels and annotations of an active pool member's Node.
func (c *cluster) hostMarks(m *member) (labels, annotations map[string]string) {
	keys := hostpath.KeysOf(c.GarageCluster)
	pool := m.node.Spec.NodeLocalPoolName
	claim := hostpath.Claim{
		Namespace: c.Namespace,
		Cluster:   c.Name,
		Pool:      pool,
		HostPaths: hostpath.OfPod(new(m.next().Spec)).HostPaths(),
	}
	labels = map[string]string{keys.Activation(pool): "true"}
	annotations = map[string]string{keys.Claim(pool): claim.Encode(), keys.NodeID(pool): m.id()}
	return labels, annotations
}

// hostChange replaces garage-operator's claim, which Holdfast would take for that of another pool.
func (c *cluster) hostChange(m *member) func(*object) {
	labels, annotations := c.hostMarks(m)
	return func(live *object) {
		kept := podspec.Overlay(live.GetAnnotations(), nil)
		maps.DeleteFunc(kept, func(key, value string) bool {
			claim := hostpath.ParseClaim(value)
			isForeign := claim != nil && (claim.Namespace != c.Namespace || claim.Cluster != c.Name)
			return hostpath.IsClaim(key) && !isForeign
		})
		live.SetAnnotations(podspec.Overlay(kept, annotations))
		live.SetLabels(podspec.Overlay(live.GetLabels(), labels))
	}
}

// restoreObjects restores the saved objects, but no owner references. A reference to a replaced workload would have
// its PVCs garbage collected.
func (s *Source) restoreObjects(ctx context.Context) error {
	children := s.objects.of(kindPVC, kindService, kindBudget, kindConfigMap, kindNode)
	for _, saved := range append(s.objects.resources(), children...) {
		if saved.GroupVersionKind().Group == group {
			if err := s.setStatus(ctx, saved, saved.Object["status"]); err != nil {
				return err
			}
		}
		if err := s.restoreObject(ctx, saved); err != nil {
			return err
		}
	}

	for _, grant := range s.tenantGrants() {
		if err := s.Client.Delete(ctx, grant); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// restoreObject repeats the write if the API server has pruned it, because it still serves Holdfast's CRD.
func (s *Source) restoreObject(ctx context.Context, saved *object) error {
	var written *object
	var want any
	err := s.edit(ctx, saved, func(live *object) {
		restore(live, saved)
		written = live
		want = runtime.DeepCopyJSONValue(live.Object["spec"])
	})
	if err == nil && written != nil && !equality.Semantic.DeepEqual(written.Object["spec"], want) {
		return takeover.Waiting("the API server does not store the spec of %s yet", describe(saved))
	}
	return err
}

func isChildService(o *object) bool {
	owner := metav1.GetControllerOf(o)
	return o.GetKind() == kindService && owner != nil && owner.Kind == v1beta2.KindGarageCluster
}

// restore gives live the saved metadata, spec and field managers. It leaves the metadata of other tools as it is.
func restore(live, saved *object) {
	for _, field := range []string{"labels", "annotations"} {
		was, _, _ := unstructured.NestedStringMap(saved.Object, "metadata", field)
		is, _, _ := unstructured.NestedStringMap(live.Object, "metadata", field)
		next := podspec.Overlay(is, nil)
		written := podspec.Overlay(is, was)
		maps.DeleteFunc(written, func(key, _ string) bool { return !strings.HasPrefix(key, group+"/") })
		if next == nil {
			next = map[string]string{}
		}
		restoreKeys(next, was, written)
		if !maps.Equal(next, is) {
			_ = unstructured.SetNestedStringMap(live.Object, next, "metadata", field)
		}
	}

	for _, finalizer := range saved.GetFinalizers() {
		wasRemoved := !slices.Contains(live.GetFinalizers(), finalizer) && strings.Contains(finalizer, group+"/")
		if wasRemoved && live.GetDeletionTimestamp() == nil {
			live.SetFinalizers(append(live.GetFinalizers(), finalizer))
		}
	}
	if kind := saved.GetKind(); kind == v1beta2.KindGarageCluster || kind == v1beta1.KindGarageNode {
		live.Object["spec"] = runtime.DeepCopyJSONValue(saved.Object["spec"])
		live.SetLabels(saved.GetLabels())
	}
	if selector, found, _ := unstructured.NestedStringMap(
		saved.Object,
		"spec",
		"selector",
	); found &&
		isChildService(saved) {
		_ = unstructured.SetNestedStringMap(live.Object, selector, "spec", "selector") // spec is an object
	}

	hasInherited := slices.ContainsFunc(live.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == controller.Owner && e.Time == nil // the entry of inheritFields
	})
	if controllerOf(saved) != "" && hasInherited {
		live.SetManagedFields(saved.GetManagedFields())
	}
}
