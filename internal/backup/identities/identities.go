// Package identities collects the Secrets that Holdfast has generated in a namespace, decides which of them a
// recovery brings back, and compares the result with the backup.
package identities

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// annotationRevision has the rotation revision of a GarageKey's credentials in a backup.
const annotationRevision = "backup.holdfast.dev/rotation-revision"

// Kinds are the kinds that have identities.
var Kinds = []schema.GroupVersionKind{
	authv1beta1.GroupVersion.WithKind(authv1beta1.KindNatsOperator),
	authv1beta1.GroupVersion.WithKind(authv1beta1.KindNatsSystemAccount),
	authv1beta1.GroupVersion.WithKind(authv1beta1.KindNatsAccount),
	authv1beta1.GroupVersion.WithKind(authv1beta1.KindNatsUser),
	garagev1beta1.GroupVersion.WithKind(garagev1beta1.KindGarageKey),
}

// OwnerOf returns the resource that a Secret's markers name, or the zero value.
func OwnerOf(secret *corev1.Secret) owner.Identity {
	role, name, _ := strings.Cut(secret.Annotations[authv1beta1.AnnotationGeneratedFor], "/")
	identity, _ := owner.Parse(secret.Annotations[owner.Annotation])
	for _, kind := range Kinds {
		if identity.Kind == "" && strings.EqualFold(kind.Kind, "nats"+role) {
			return owner.Identity{Kind: kind.Kind, Namespace: secret.Namespace, Name: name}
		}
	}
	return identity
}

// Owns reports whether the Secret was generated for the resource.
func Owns(resource *unstructured.Unstructured, secret *corev1.Secret) bool {
	of := OwnerOf(secret)
	isNamed := of.Kind == resource.GetKind() && of.Name == resource.GetName()
	return isNamed && secret.Namespace == resource.GetNamespace() && slices.Contains(Kinds, resource.GroupVersionKind())
}

func text(resource *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(resource.Object, path...)
	return value
}

// Collect returns the Secrets in a form that can be created again, and the names of those that are missing. A status
// only gives the names, and the markers on each Secret decide.
func Collect(
	ctx context.Context, live client.Reader, namespace string,
) (secrets []corev1.Secret, missing []string, err error) {
	for _, kind := range Kinds {
		var list unstructured.UnstructuredList
		list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
		if err := live.List(ctx, &list, client.InNamespace(namespace)); err != nil && !meta.IsNoMatchError(err) {
			return nil, nil, err
		}
		for _, resource := range list.Items {
			for _, name := range secretNames(&resource) {
				var secret corev1.Secret
				err := live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &secret)
				switch {
				case client.IgnoreNotFound(err) != nil:
					return nil, nil, err
				case Owns(&resource, &secret):
					secrets = append(secrets, export(secret, &resource))
				case resource.GetDeletionTimestamp() == nil:
					missing = append(missing, name)
				}
			}
		}
	}
	return secrets, missing, nil
}

func secretNames(resource *unstructured.Unstructured) []string {
	if resource.GetLabels()[v1alpha1.LabelOperation] != "" { // the temporary user of a Job
		return nil
	}
	names, _, _ := unstructured.NestedStringSlice(resource.Object, "status", "seedSecrets", "signing")
	for _, field := range []string{"seedSecrets.identity", "seedSecrets.records", "secretRef.name"} {
		if name := text(resource, strings.Split("status."+field, ".")...); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// export returns the Secret as a backup stores it. With owner references, Kubernetes would delete a restored copy.
func export(secret corev1.Secret, resource *unstructured.Unstructured) corev1.Secret {
	// During a rotation, the status has the new key before the Secret does.
	isCurrent := string(secret.Data[idField(resource)]) == text(resource, "status", "accessKeyId")
	revision := text(resource, "status", "rotationRevision")
	delete(secret.Annotations, corev1.LastAppliedConfigAnnotation)
	delete(secret.Annotations, annotationRevision)
	if revision != "" && isCurrent {
		secret.Annotations[annotationRevision] = revision
	}
	secret.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}
	secret.ObjectMeta = metav1.ObjectMeta{
		Namespace: secret.Namespace, Name: secret.Name, Labels: secret.Labels, Annotations: secret.Annotations,
	}
	return secret
}

// WhyWithheld returns why a Secret of a backup must not be restored with these manifests, or "".
func WhyWithheld(secret *corev1.Secret, manifests []*unstructured.Unstructured) string {
	of := OwnerOf(secret)
	i := slices.IndexFunc(manifests, func(manifest *unstructured.Unstructured) bool { return Owns(manifest, secret) })
	if i < 0 {
		return "the manifests do not declare " + of.Kind + " " + of.Name
	}
	revision := text(manifests[i], "spec", "rotation", "revision")
	if revision != "" && revision != secret.Annotations[annotationRevision] {
		return of.Kind + " " + of.Name + " was rotated after the backup"
	}
	return ""
}

// Compare describes each of the restored Secrets whose credentials are not in use. Call it after the controllers have
// reconciled their resources, because they generate other credentials if they cannot use the restored ones.
func Compare(ctx context.Context, live client.Reader, restored []corev1.Secret) (differences []string, err error) {
	for _, saved := range restored {
		difference, err := compare(ctx, live, &saved)
		if apierrors.IsNotFound(err) {
			difference = err.Error()
		} else if err != nil {
			return nil, err
		}
		if difference != "" {
			differences = append(differences, "Secret "+saved.Namespace+"/"+saved.Name+": "+difference)
		}
	}
	return differences, nil
}

func compare(ctx context.Context, live client.Reader, saved *corev1.Secret) (difference string, err error) {
	var current corev1.Secret
	if err := live.Get(ctx, client.ObjectKeyFromObject(saved), &current); err != nil {
		return "", err
	}
	isKept := func(field string) bool { return bytes.Equal(current.Data[field], saved.Data[field]) }

	of := OwnerOf(saved)
	if of.Kind != garagev1beta1.KindGarageKey {
		if of.Kind == authv1beta1.KindNatsUser || isKept("seed") { // a user's credentials are renewed
			return "", nil
		}
		return "it has another seed than the backup", nil
	}

	key := &unstructured.Unstructured{}
	key.SetGroupVersionKind(garagev1beta1.GroupVersion.WithKind(of.Kind))
	if err := live.Get(ctx, client.ObjectKey{Namespace: saved.Namespace, Name: of.Name}, key); err != nil {
		return "", err
	}
	id := string(saved.Data[idField(key)])
	secretField := cmp.Or(text(key, "spec", "secretTemplate", "secretAccessKeyKey"), "secret-access-key")
	switch {
	case !isKept(idField(key)) || !isKept(secretField):
		return "it has other credentials than the backup's key " + id, nil
	case text(key, "status", "accessKeyId") != id:
		return "GarageKey " + of.Name + " does not use the backup's key " + id, nil
	}
	return "", nil
}

// idField returns the field of a GarageKey's Secret that has the access key ID.
func idField(key *unstructured.Unstructured) string {
	return cmp.Or(text(key, "spec", "secretTemplate", "accessKeyIdKey"), "access-key-id")
}
