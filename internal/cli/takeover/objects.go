package takeover

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// FieldOwner is the field manager of a takeover. Flux removes the fields of managers whose names start with kubectl.
const FieldOwner = client.FieldOwner("holdfast-takeover")

const (
	backupKey = "objects.json.gz"
	// labelBackup marks the Secrets of a Backup.
	labelBackup = "holdfast.dev/takeover"
	// partSize is how many bytes one Secret stores. The API server's limit is 1 MiB.
	partSize = 900 << 10
)

// AsApplied returns a copy of a manifest that records its spec as kubectl apply does. Without that record, a field that
// the user removes from the manifest stays in the object.
func AsApplied(manifest *unstructured.Unstructured) *unstructured.Unstructured {
	record, _ := json.Marshal(map[string]any{"spec": manifest.Object["spec"]}) // it was decoded from JSON
	applied := manifest.DeepCopy()
	_ = unstructured.SetNestedField(applied.Object, string(record), // the annotations are a map, or absent
		"metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	return applied
}

// A Backup stores the original objects in immutable Secrets. The Secret with the given name is written last and
// deleted first, so that a backup is either complete or absent.
type Backup struct {
	Client          client.Client
	Namespace, Name string
}

func (b Backup) part(number int) *corev1.Secret {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: b.Namespace, Name: b.Name}}
	if number > 0 {
		secret.Name = fmt.Sprintf("%s-%d", b.Name, number)
	}
	return secret
}

// Save stores the objects, unless the backup exists.
func (b Backup) Save(ctx context.Context, objects []unstructured.Unstructured) error {
	first := b.part(0)
	if err := b.Client.Get(ctx, client.ObjectKeyFromObject(first), first); !apierrors.IsNotFound(err) {
		return err
	}

	data, err := encode(objects)
	if err != nil {
		return err
	}
	if err := b.Delete(ctx); err != nil { // the parts of an interrupted attempt
		return err
	}

	parts := slices.Collect(slices.Chunk(data, partSize))
	for number, content := range slices.Backward(parts) {
		secret := b.part(number)
		secret.Labels = map[string]string{labelBackup: b.Name}
		secret.Immutable = new(true)
		secret.Data = map[string][]byte{backupKey: content}
		if err := b.Client.Create(ctx, secret, FieldOwner); err != nil {
			return fmt.Errorf("saving the originals: %w", err)
		}
	}
	return nil
}

func encode(items []unstructured.Unstructured) ([]byte, error) {
	var data bytes.Buffer
	zip := gzip.NewWriter(&data)
	encodeErr := json.NewEncoder(zip).Encode(map[string]any{"apiVersion": "v1", "kind": "List", "items": items})
	closeErr := zip.Close()
	return data.Bytes(), cmp.Or(encodeErr, closeErr)
}

// Load returns the saved objects, or nil if there is no backup.
func (b Backup) Load(ctx context.Context) ([]unstructured.Unstructured, error) {
	var data []byte
	// The first part that is missing or not full ends the backup.
	for number := 0; len(data) == number*partSize; number++ {
		secret := b.part(number)
		if err := b.Client.Get(ctx, client.ObjectKeyFromObject(secret), secret); client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("reading the saved originals: %w", err)
		}
		data = append(data, secret.Data[backupKey]...)
	}

	if len(data) == 0 {
		return nil, nil
	}
	var list unstructured.UnstructuredList
	zip, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		err = json.NewDecoder(zip).Decode(&list)
	}
	if err != nil { // the decoder's error can quote the contents
		return nil, fmt.Errorf("the backup in Secret %s/%s is damaged or incomplete", b.Namespace, b.Name)
	}
	return list.Items, nil
}

// Delete removes the backup.
func (b Backup) Delete(ctx context.Context) error {
	var parts corev1.SecretList
	err := b.Client.List(ctx, &parts, client.InNamespace(b.Namespace), client.MatchingLabels{labelBackup: b.Name})
	if err != nil {
		return err
	}
	for i := range parts.Items { // sorted by name
		if err := b.Client.Delete(ctx, &parts.Items[i]); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// Edit reads the object by name, calls change, and writes the object if it has changed. It returns a conflict if
// another client wrote in between.
func Edit[T any, P interface {
	*T
	client.Object
}](ctx context.Context, c client.Client, object P, change func(live P)) error {
	live := P(new(T))
	live.GetObjectKind().SetGroupVersionKind(object.GetObjectKind().GroupVersionKind())
	if err := c.Get(ctx, client.ObjectKeyFromObject(object), live); err != nil {
		return err
	}

	before := live.DeepCopyObject().(client.Object)
	change(live)
	if equality.Semantic.DeepEqual(before, client.Object(live)) {
		return nil
	}
	return c.Patch(ctx, live, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), FieldOwner)
}

// Orphan deletes the object with this name and UID, and leaves its dependents running. It waits until the garbage
// collector has released them.
func Orphan(ctx context.Context, c client.Client, object client.Object) error {
	live := object.DeepCopyObject().(client.Object)
	err := c.Get(ctx, client.ObjectKeyFromObject(object), live)
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	if live.GetUID() != object.GetUID() {
		return nil
	}
	if live.GetDeletionTimestamp() == nil {
		err = c.Delete(ctx, live, client.PropagationPolicy(metav1.DeletePropagationOrphan),
			client.Preconditions{UID: new(live.GetUID())})
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return Waiting("the garbage collector is releasing the Pods of %s", live.GetName())
}

// MemberLabels returns the labels with which the operator and its Services find a running storage Pod.
func MemberLabels(cluster, node string) map[string]string {
	return map[string]string{
		v1beta2.LabelCluster:  cluster,
		v1beta2.LabelNode:     node,
		v1beta2.LabelTier:     v1beta2.TierStorage,
		v1beta2.LabelS3Member: "true",
	}
}
