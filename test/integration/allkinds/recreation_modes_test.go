//go:build integration

package allkinds

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
)

// patience is how long a user waits for a deletion before applying again. Some deletions wait for good, with a reason.
const patience = 15 * time.Second

// generated has the API versions of the kinds that controllers create.
var generated = map[string]string{
	"Secret": "v1", "ConfigMap": "v1", "Service": "v1", "PersistentVolumeClaim": "v1", "StatefulSet": "apps/v1",
	"PodDisruptionBudget": "policy/v1", "NetworkPolicy": "networking.k8s.io/v1",
	"GarageNode": "garage.rajsingh.info/v1beta1",
}

func (f *fixture) uids(kinds []string) (uids []types.UID) {
	for _, manifest := range f.manifests(kinds) {
		uids = append(uids, f.live(manifest).GetUID())
	}
	return uids
}

func (f *fixture) children() (all []*unstructured.Unstructured) {
	for kind, apiVersion := range generated {
		list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": apiVersion, "kind": kind + "List"}}
		f.Must(f.Client.List(f.Context(), list, client.InNamespace(f.Namespace)))
		for i := range list.Items {
			all = append(all, &list.Items[i])
		}
	}
	return all
}

// awaitPatiently returns when done reports true, or when the user's patience ends.
func (f *fixture) awaitPatiently(done func() bool) {
	_ = utilwait.PollUntilContextTimeout(f.Context(), env.PollInterval, patience, true,
		utilwait.ConditionFunc(func() (bool, error) { return done(), nil }).WithContext())
}

func (f *fixture) requestDeletion(kinds []string) []*unstructured.Unstructured {
	manifests := f.manifests(kinds)
	for _, manifest := range manifests {
		f.Must(client.IgnoreNotFound(f.Client.Delete(f.Context(), manifest.DeepCopy())))
	}
	return manifests
}

// delete deletes all objects of the kinds at once, as a prune does.
func (f *fixture) delete(kinds []string) {
	left := f.requestDeletion(kinds)
	f.awaitPatiently(func() bool {
		left = slices.DeleteFunc(left, func(object *unstructured.Unstructured) bool { return f.live(object) == nil })
		return len(left) == 0
	})
}

// awaitCollection waits for the garbage collector to delete what the deleted objects owned.
func (f *fixture) awaitCollection() {
	f.awaitPatiently(func() bool {
		return !slices.ContainsFunc(f.children(), func(child *unstructured.Unstructured) bool {
			controller := metav1.GetControllerOf(child)
			return controller != nil && f.Env.APIVersions[controller.Kind] != "" &&
				f.live(f.manifest(controller.Kind, controller.Name, "")) == nil
		})
	})
}

// replace creates each object as soon as it is gone, while what it owned may still exist.
func (f *fixture) replace(kinds []string) {
	left := f.requestDeletion(kinds)
	f.awaitPatiently(func() bool {
		left = slices.DeleteFunc(left, func(object *unstructured.Unstructured) bool {
			return f.live(object) == nil && f.apply(object) == nil
		})
		return len(left) == 0
	})
}

const (
	withCredentials    = true
	withoutCredentials = false
)

// restore removes the objects while no controller runs, so that no finalizer does. What they owned stays, without owner
// references, and so does a generated GarageNode, which loses its UID and status too.
func (f *fixture) restore(kinds []string, keepCredentials bool) {
	f.stopControllers()
	var lost []*unstructured.Unstructured
	for _, manifest := range f.manifests(kinds) {
		lost = append(lost, f.live(manifest))
	}
	ownedByLost := func(object *unstructured.Unstructured) bool {
		return slices.ContainsFunc(lost, func(owner *unstructured.Unstructured) bool {
			return metav1.IsControlledBy(object, owner)
		})
	}
	nodes := slices.DeleteFunc(f.children(), func(child *unstructured.Unstructured) bool {
		return child.GetKind() != "GarageNode" || !ownedByLost(child)
	})
	lost = append(lost, nodes...)

	for _, child := range f.children() {
		if !ownedByLost(child) {
			continue
		}
		f.removeMetadata(child, "ownerReferences")
		if !keepCredentials && child.GetKind() == "Secret" && slices.Contains(credentialSecrets, child.GetName()) {
			f.Must(f.Client.Delete(f.Context(), child))
		}
	}

	f.RemovePolicies() // a loss of objects passes no admission
	for _, object := range lost {
		f.removeMetadata(object, "finalizers")
		f.Must(f.Client.Delete(f.Context(), object))
	}
	f.RestorePolicies()

	for _, node := range nodes {
		node.SetUID("")
		node.SetResourceVersion("")
		node.SetOwnerReferences(nil)
		node.SetManagedFields(nil)
		f.Must(f.Client.Create(f.Context(), node))
	}

	for _, manifest := range f.manifests(kinds) {
		f.Must(f.apply(manifest))
	}
	f.startControllers()
}

func (f *fixture) removeMetadata(object *unstructured.Unstructured, field string) {
	f.Must(f.Client.Patch(f.Context(), object.DeepCopy(),
		client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{%q:null}}`, field))))
}

// apply does not force conflicts, so it fails if a controller has taken a field of the spec.
func (f *fixture) apply(manifest *unstructured.Unstructured) error {
	return f.Client.Apply(f.Context(), client.ApplyConfigurationFromUnstructured(manifest.DeepCopy()),
		client.FieldOwner("user"))
}

// converge applies the unchanged manifests, as a GitOps tool does, until all are Ready and none has an earlier UID.
func (f *fixture) converge(earlier []types.UID) {
	f.Helper()
	manifests := f.manifests(slices.Sorted(maps.Keys(rows)))
	f.Eventually(func() (problems []string) {
		for _, manifest := range manifests {
			object := f.live(manifest)
			if object != nil && object.GetDeletionTimestamp() != nil { // kubectl overwrites this annotation
				f.Must(client.IgnoreNotFound(f.Client.Apply(f.Context(),
					client.ApplyConfigurationFromUnstructured(manifest.DeepCopy()), client.FieldOwner("user"),
					client.ForceOwnership)))
			} else if object == nil {
				f.Must(f.apply(manifest))
			}

			if problem := describeProblem(object, earlier); problem != "" {
				problems = append(problems, manifest.GetKind()+" "+manifest.GetName()+": "+problem)
			}
		}
		return problems
	}).WithPolling(time.Second).Should(gomega.BeEmpty())

	for _, manifest := range manifests {
		f.Must(f.apply(manifest))
		for _, entry := range f.live(manifest).GetManagedFields() {
			if entry.Manager != "user" && entry.Subresource == "" {
				f.Expect(entry.FieldsV1.String()).NotTo(gomega.ContainSubstring(`"f:spec"`), "%s owns fields of %s %s",
					entry.Manager, manifest.GetKind(), manifest.GetName())
			}
		}
	}
}

// describeProblem returns "" if the object is a Ready, new incarnation.
func describeProblem(object *unstructured.Unstructured, earlier []types.UID) string {
	if object == nil {
		return "missing"
	}
	conditions, _, _ := unstructured.NestedSlice(object.Object, "status", "conditions")
	state := ""
	if object.GetDeletionTimestamp() != nil || slices.Contains(earlier, object.GetUID()) {
		state = "terminating, "
	} else if rows[object.GetKind()].neverReady != "" {
		return ""
	}

	for _, condition := range conditions {
		switch fields := condition.(map[string]any); {
		case fields["type"] != "Ready":
		case fields["status"] == string(corev1.ConditionTrue):
			return state
		default:
			return fmt.Sprint(state, fields["reason"], ": ", fields["message"])
		}
	}
	return state + "no Ready condition"
}
