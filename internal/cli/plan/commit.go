package plan

import (
	"cmp"
	"context"
	"maps"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// A commit has the objects that are applied together, so that their references to each other can be resolved.
type commit struct {
	live client.Client
	// objects has the accepted objects of Holdfast's kinds as the API server would store them, and the built-in
	// objects that they can depend on.
	objects map[objectID]client.Object
	// unreadable has the Secrets whose values the manifests do not show, each with the data keys that they do show.
	unreadable map[client.ObjectKey][]string
	// taken has the names of the objects that are planned so far.
	taken claims
}

type objectID struct {
	kind reflect.Type
	client.ObjectKey
}

func newCommit(live client.Client) commit {
	return commit{
		live: live, objects: map[objectID]client.Object{}, unreadable: map[client.ObjectKey][]string{}, taken: claims{},
	}
}

func (c commit) add(object client.Object) {
	c.objects[objectID{kind: reflect.TypeOf(object), ObjectKey: client.ObjectKeyFromObject(object)}] = object
}

// addIfReferable adds a Secret, ConfigMap, NetworkPolicy, PVC or Namespace. namespace is the default.
func (c commit) addIfReferable(manifest *unstructured.Unstructured, namespace string) {
	namespace = cmp.Or(manifest.GetNamespace(), namespace)
	if name, dataKeys := unreadableSecretOf(manifest); name != "" {
		c.unreadable[client.ObjectKey{Namespace: namespace, Name: name}] = dataKeys
	}

	typed, err := toTyped(manifest)
	if err != nil || isEncrypted(manifest) {
		return
	}

	typed.SetNamespace(namespace)
	switch typed := typed.(type) {
	case *corev1.ConfigMap, *networkingv1.NetworkPolicy:
		c.add(typed)
	case *corev1.PersistentVolumeClaim:
		typed.Status.Phase = corev1.ClaimBound // a preview assumes that of the operator's new PVCs too
		c.add(typed)
	case *corev1.Namespace:
		typed.Namespace = ""
		typed.UID = "planned"                                // these tell a new namespace from an earlier one of its name
		typed.CreationTimestamp = metav1.Now().Rfc3339Copy() // in seconds, as the API server has it
		typed.Labels = merged(typed.Labels, map[string]string{corev1.LabelMetadataName: typed.Name})
		c.add(typed)
	case *corev1.Secret:
		if typed.Data == nil {
			typed.Data = map[string][]byte{}
		}
		for key, value := range typed.StringData {
			typed.Data[key] = []byte(value)
		}
		c.add(typed)
	}
}

// secrets returns the commit's Secrets in a namespace, by name.
func (c commit) secrets(namespace string) map[string]*corev1.Secret {
	found := map[string]*corev1.Secret{}
	for id, object := range c.objects {
		if secret, isSecret := object.(*corev1.Secret); isSecret && id.Namespace == namespace {
			found[id.Name] = secret
		}
	}
	return found
}

// get reads the live object or, if there is none, the one that the commit creates. isNew is true in that case.
func (c commit) get(ctx context.Context, key client.ObjectKey, into client.Object) (isNew bool, err error) {
	err = c.live.Get(ctx, key, into)
	return c.complete(key, into, err)
}

// complete is get after the live object was read with the given result.
func (c commit) complete(key client.ObjectKey, into client.Object, err error) (bool, error) {
	planned := c.find(key, into)
	if planned == nil || !apierrors.IsNotFound(err) {
		return false, err
	}

	overwrite(into, planned)
	return true, nil
}

// edit turns a stored object into what the commit makes of it. A Secret or a ConfigMap keeps its other keys,
// and a Namespace its other labels.
func (c commit) edit(stored client.Object) {
	switch planned := c.find(client.ObjectKeyFromObject(stored), stored).(type) {
	case *corev1.Secret:
		secret := stored.(*corev1.Secret)
		secret.Data = merged(secret.Data, planned.Data)
	case *corev1.ConfigMap:
		configMap := stored.(*corev1.ConfigMap)
		configMap.Data = merged(configMap.Data, planned.Data)
	case *corev1.Namespace:
		stored.SetLabels(merged(stored.GetLabels(), planned.Labels))
	case *natsv1beta1.NatsOperatorTrust, *natsv1beta1.NatsAccountTrust, *natsv1beta1.NatsConnection:
		overwrite(stored, planned)
	}
}

func merged[V any](stored, planned map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, stored)
	maps.Copy(all, planned)
	return all
}

// overwrite makes into a copy of from, which has the same type.
func overwrite(into, from client.Object) {
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(from.DeepCopyObject()).Elem())
}

// find returns the commit's object of the same kind as like, or nil.
func (c commit) find(key client.ObjectKey, like client.Object) client.Object {
	return c.objects[objectID{kind: reflect.TypeOf(like), ObjectKey: key}]
}

// creates reports whether the commit has an object of the same kind as empty, and that does not exist yet.
func (c commit) creates(ctx context.Context, key client.ObjectKey, empty client.Object) bool {
	if c.find(key, empty) == nil {
		return false
	}
	isNew, _ := c.get(ctx, key, empty)
	return isNew
}
