package natschart

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/natsconvert"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

const (
	kindBudget      = "PodDisruptionBudget"
	kindConfigMap   = "ConfigMap"
	kindPVC         = "PersistentVolumeClaim"
	kindSecret      = "Secret"
	kindService     = "Service"
	kindStatefulSet = "StatefulSet"

	labelComponent = "app.kubernetes.io/component"
	labelInstance  = "app.kubernetes.io/instance"
)

// companions are the kinds that the chart and the operator create beside a StatefulSet.
var companions = []schema.GroupVersionKind{
	{Version: "v1", Kind: kindService},
	{Version: "v1", Kind: kindConfigMap},
	{Version: "v1", Kind: kindSecret},
	{Version: "v1", Kind: "ServiceAccount"},
	{Group: "networking.k8s.io", Version: "v1", Kind: "Ingress"},
	{Group: "networking.k8s.io", Version: "v1", Kind: "NetworkPolicy"},
	{Group: "policy", Version: "v1", Kind: kindBudget},
	render.PodMonitorKind,
	render.CertificateKind,
}

type objects = helmrelease.Objects

func isCreated(object *unstructured.Unstructured) bool {
	return object.GetAnnotations()[helmrelease.AnnotationCreated] != ""
}

// isConfig reports whether the object is the chart's nats.conf, which only a rollback needs.
func isConfig(object *unstructured.Unstructured) bool {
	_, found, _ := unstructured.NestedString(object.Object, "data", render.ConfigKey)
	return found && object.GetKind() == kindConfigMap && object.GetLabels()[labelComponent] != ""
}

// isAdopted reports whether the operator will manage the object.
func (r *run) isAdopted(object *unstructured.Unstructured) bool {
	name := object.GetName()
	switch object.GetKind() {
	case kindService:
		return name == r.set.Name || name == r.set.Name+"-headless"
	case kindBudget:
		return name == r.set.Name
	}
	return false
}

// kept returns the objects that leave the release.
func (r *run) kept() objects {
	return r.originals.Where(func(object *unstructured.Unstructured) bool {
		return !helmrelease.IsRecord(object) && !r.isServerPVC(object)
	})
}

func (r *run) replicas() int { return int(ptr.Deref(r.set.Spec.Replicas, 1)) }

// findSet returns the release's StatefulSet.
func (s Source) findSet(ctx context.Context) (*unstructured.Unstructured, error) {
	all, err := kube.List(ctx, s.Session, appsv1.SchemeGroupVersion.WithKind(kindStatefulSet),
		client.InNamespace(s.Session.Namespace))
	if err != nil {
		return nil, err
	}

	found := objects(all).Where(func(object *unstructured.Unstructured) bool {
		pod := kube.Typed[appsv1.StatefulSet](object).Spec.Template
		runsNATS := podspec.Container(pod.Spec.Containers, observe.Container).Name != ""
		return runsNATS && pod.Labels[labelInstance] == s.Release && pod.Labels[v1beta1.LabelServer] == ""
	})
	if len(found) != 1 {
		return nil, fmt.Errorf("release %s has %d NATS StatefulSets in namespace %s instead of one. List the releases: "+
			"helm list -A", s.Release, len(found), s.Session.Namespace)
	}
	return &found[0], nil
}

// listCompanions returns the companions with a label.
func (s Source) listCompanions(ctx context.Context, labels client.MatchingLabels) (objects, error) {
	var all objects
	for _, kind := range companions {
		found, err := kube.List(ctx, s.Session, kind, client.InNamespace(s.Session.Namespace), labels)
		if err != nil && !meta.IsNoMatchError(err) {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// ownDocuments returns the documents of the NATS chart. If that is a subchart, the others stay in the release.
func (r *run) ownDocuments(all []helmrelease.Document, records objects, plan *takeover.Plan) []helmrelease.Document {
	set, _ := lists.Lookup(all, func(d helmrelease.Document) bool {
		return d.Kind == kindStatefulSet && d.Name == r.set.Name
	})
	chart, _, _ := strings.Cut(set.Template, "/templates/")
	if !strings.Contains(chart, "/charts/") && !helmrelease.HasDependencies(records) {
		return all
	}

	plan.Note("NATS is a subchart of release %s, whose other objects stay in it. Do not run helm uninstall: disable the "+
		"subchart with helm upgrade afterwards", r.Release)
	if chart == "" {
		plan.Note("A post-renderer hides which objects are the subchart's extraResources. Move any to the parent chart")
		return nil
	}
	return lists.Filter(all, func(d helmrelease.Document) bool { return strings.HasPrefix(d.Template, chart+"/") })
}

// findMembers returns the chart's objects other than set. Argo CD leaves no record, so it also searches by label.
func (r *run) findMembers(
	ctx context.Context, set *unstructured.Unstructured, records objects, plan *takeover.Plan,
) (objects, error) {
	members, err := r.listCompanions(ctx, r.set.Spec.Selector.MatchLabels)
	if err != nil {
		return nil, err
	}
	documents, err := helmrelease.Uninstalled(ctx, r.Session, set)
	if err != nil {
		return nil, err
	}

	documents = r.ownDocuments(documents, records, plan)
	if len(records) == 0 {
		plan.Note("Without a Helm record, only the extraResources that the Pods use can be found and protected. Copy all " +
			"of them to Git before you remove the chart, or a prune deletes them")
		documents, err = r.findUsedExtras(ctx)
		if err != nil {
			return nil, err
		}
	}

	for _, document := range documents {
		isSet := document.Kind == kindStatefulSet && document.Name == r.set.Name
		if isSet || members.Get(document.Kind, document.Name) != nil {
			continue
		}

		var object unstructured.Unstructured
		object.SetGroupVersionKind(document.GroupVersionKind())
		key := client.ObjectKey{Namespace: cmp.Or(document.Namespace, r.set.Namespace), Name: document.Name}
		switch err := r.Session.Get(ctx, key, &object); {
		case err == nil:
			members = append(members, object)
		case client.IgnoreNotFound(err) != nil && !meta.IsNoMatchError(err):
			return nil, err
		}
	}
	return members, nil
}

// findUsedExtras returns the ConfigMaps, Secrets and PVCs of the Pods, and their owners, that Argo CD tracks together
// with the StatefulSet.
func (r *run) findUsedExtras(ctx context.Context) ([]helmrelease.Document, error) {
	var used []metav1.OwnerReference
	add := func(kind string, names ...string) {
		for _, name := range names {
			used = append(used, metav1.OwnerReference{APIVersion: "v1", Kind: kind, Name: name})
		}
	}

	configMaps, secrets := natsconvert.References(r.set, r.Options)
	add(kindConfigMap, configMaps...)
	add(kindSecret, secrets...)
	for _, volume := range r.set.Spec.Template.Spec.Volumes {
		if volume.PersistentVolumeClaim != nil {
			add(kindPVC, volume.PersistentVolumeClaim.ClaimName)
		}
	}

	var found []helmrelease.Document
	direct := len(used)
	for i := 0; i < len(used); i++ {
		var document helmrelease.Document
		kind := schema.FromAPIVersionAndKind(used[i].APIVersion, used[i].Kind)
		document.SetGroupVersionKind(kind)
		exists, err := r.find(ctx, used[i].Name, &document.PartialObjectMetadata)
		if err != nil {
			return nil, err
		}

		if i < direct {
			used = append(used, document.OwnerReferences...)
		}
		if exists && takeover.ArgoApplication(&document) == takeover.ArgoApplication(r.set) {
			document.SetGroupVersionKind(kind)
			found = append(found, document)
		}
	}
	return found, nil
}

// readRelease returns the input of the conversion, without what the servers report.
func (r *run) readRelease(ctx context.Context, members objects) (natsconvert.Release, error) {
	release := natsconvert.Release{StatefulSet: r.set, Options: r.Options}
	for _, object := range members {
		if object.GetKind() == kindService {
			release.Services = append(release.Services, *kube.Typed[corev1.Service](&object))
		} else {
			release.Others = append(release.Others, object)
		}
	}

	var claims []string
	for ordinal := range r.replicas() {
		for _, template := range r.set.Spec.VolumeClaimTemplates {
			claims = append(claims, r.claimName(template.Name, ordinal))
		}
	}

	pvcs, pvcErr := findAll[corev1.PersistentVolumeClaim](ctx, r.Source, claims)
	for _, name := range claims {
		if pvcs[name] != nil {
			release.PVCs = append(release.PVCs, *pvcs[name])
		}
	}

	var configErr, secretErr error
	configMaps, secrets := natsconvert.References(r.set, r.Options)
	release.ConfigMaps, configErr = findAll[corev1.ConfigMap](ctx, r.Source, configMaps)
	release.Secrets, secretErr = findAll[corev1.Secret](ctx, r.Source, secrets)
	return release, cmp.Or(pvcErr, configErr, secretErr)
}

// findAll returns those of the named objects that exist.
func findAll[T any, P interface {
	*T
	client.Object
}](ctx context.Context, s Source, names []string) (map[string]P, error) {
	all := map[string]P{}
	for _, name := range names {
		object := P(new(T))
		exists, err := s.find(ctx, name, object)
		if err != nil {
			return nil, err
		}
		if exists {
			all[name] = object
		}
	}
	return all, nil
}

func (r *run) claimName(template string, ordinal int) string {
	return template + "-" + render.ServerName(r.set.Name, ordinal)
}

// staysInUse reports whether a member of the release must survive helm uninstall. The chart gives its own objects a
// component label. The others are the user's extra resources, which can provide Secrets or routes.
func (r *run) staysInUse(object *unstructured.Unstructured, needed []corev1.TypedLocalObjectReference) bool {
	isNeeded := slices.ContainsFunc(needed, func(ref corev1.TypedLocalObjectReference) bool {
		return ref.Kind == object.GetKind() && ref.Name == object.GetName()
	})
	isExtra := !slices.Contains([]string{"nats", "nats-box"}, object.GetLabels()[labelComponent])
	return isNeeded || isExtra || isConfig(object) || r.isAdopted(object)
}

// toUnstructured converts an object of a kind in kube.Scheme.
func toUnstructured(object client.Object) unstructured.Unstructured {
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(object) // cannot fail for API types
	kind, _ := apiutil.GVKForObject(object, kube.Scheme)
	converted := unstructured.Unstructured{Object: fields}
	converted.SetGroupVersionKind(kind)
	return converted
}

// addCreated marks an object as the takeover's, and adds it to those to create.
func (r *run) addCreated(object client.Object) {
	converted := toUnstructured(object)
	delete(converted.Object, "status")
	converted.SetAnnotations(podspec.Overlay(converted.GetAnnotations(),
		map[string]string{helmrelease.AnnotationCreated: r.Release}))
	r.created = append(r.created, converted)
}
