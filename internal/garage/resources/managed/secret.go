package managed

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// The bytes in the ID and the secret of a Garage key, before they are encoded in hexadecimal. Garage before 2.3 accepts
// no other lengths.
const (
	KeyIDBytes     = 12
	secretKeyBytes = 32
)

// NewKeyID returns a random access key ID.
func NewKeyID() string { return "GK" + RandomHex(KeyIDBytes) }

// NewSecretKey returns a random secret key.
func NewSecretKey() string { return RandomHex(secretKeyBytes) }

// RandomHex returns the given number of random bytes in hexadecimal.
func RandomHex(bytes int) string {
	random := make([]byte, bytes)
	_, _ = rand.Read(random) // never fails
	return hex.EncodeToString(random)
}

// ReadSecret reads a Secret in the object's namespace. If it does not exist, the result has no UID and no data.
func (s *Session) ReadSecret(ctx context.Context, name string) (*corev1.Secret, error) {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: s.object.GetNamespace(), Name: name}}
	if err := s.Live.Get(ctx, client.ObjectKeyFromObject(secret), secret); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("reading Secret %s: %w", name, err)
	}
	return secret, nil
}

// ClaimSecret reclaims the Secret if it is the object's orphan. It returns an apply.ForeignError if the Secret exists
// and belongs to something else.
func (s *Session) ClaimSecret(ctx context.Context, live *corev1.Secret) error {
	if live.UID == "" {
		return nil
	}
	controlled, err := s.Applier.Reclaim(ctx, s.object, live)
	if err != nil {
		return err
	}
	if controlled {
		return nil
	}
	return &apply.ForeignError{Kind: "Secret", Namespace: live.Namespace, Name: live.Name}
}

// WriteSecret creates or updates the Secret that ReadSecret returned as live. It fails if the Secret changed since.
func (s *Session) WriteSecret(
	ctx context.Context, live *corev1.Secret, metadata v1beta1.SecretMetadata, secretType corev1.SecretType,
	data map[string][]byte,
) error {
	if err := s.ClaimSecret(ctx, live); err != nil {
		return err
	}

	desired := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:   live.Namespace,
			Name:        live.Name,
			Annotations: metadata.Annotations,
			Labels:      podspec.Overlay(map[string]string{podspec.LabelManagedBy: s.Applier.Owner}, metadata.Labels),
		},
		Type: secretType,
		Data: data,
	}

	same, err := s.Applier.Matches(s.object, desired, live)
	if err != nil {
		return err
	}
	if same {
		return nil
	}

	at := apply.At(live)
	isRecreated := live.UID != "" && live.Type != secretType // the type is immutable
	if isRecreated {
		// The API server validates before it checks for an existing name, so a bad type cannot cost the old Secret.
		if err := s.Client.Create(ctx, desired.DeepCopy(), client.DryRunAll); client.IgnoreAlreadyExists(err) != nil {
			return err
		}
		if err := s.Applier.Delete(ctx, live, at); err != nil {
			return err
		}
		at = apply.Precondition{}
	}

	if at == (apply.Precondition{}) {
		err = s.Applier.CreateSecret(ctx, s.object, desired)
	} else {
		err = s.Applier.ApplyAt(ctx, s.object, desired, at)
	}
	if err == nil && isRecreated {
		err = s.restoreForeignEntries(ctx, live, desired)
	}
	if err != nil {
		return err
	}

	isNewKey := s.kind == v1beta1.KindGarageKey && s.object.CommonStatus().Phase == ""
	if !isNewKey { // a new key has its own event
		s.Emit("SecretWritten", "Wrote Secret %s", live.Name)
	}
	return nil
}

// restoreForeignEntries gives a recreated Secret the labels, annotations and data keys that other tools added to the
// old one. They get another field manager, because the next apply would otherwise remove them.
func (s *Session) restoreForeignEntries(ctx context.Context, old, desired *corev1.Secret) error {
	isOwn := func(path ...string) bool { return s.Applier.Owns(old, path...) }
	restored := desired.DeepCopy()
	restored.Labels = withForeign(desired.Labels, old.Labels, func(key string) bool {
		return isOwn("metadata", "labels", key)
	})
	restored.Annotations = withForeign(desired.Annotations, old.Annotations, func(key string) bool {
		return isOwn("metadata", "annotations", key)
	})
	restored.Data = withForeign(desired.Data, old.Data, func(key string) bool { return isOwn("data", key) })
	if equality.Semantic.DeepEqual(restored, desired) {
		return nil
	}
	return s.Client.Patch(ctx, restored, client.MergeFrom(desired), client.FieldOwner(s.Applier.Owner+"-restored"))
}

// withForeign returns the desired entries, and the old ones that are not the operator's own.
func withForeign[V any](desired, old map[string]V, isOwn func(key string) bool) map[string]V {
	all := map[string]V{}
	maps.Copy(all, old)
	maps.DeleteFunc(all, func(key string, _ V) bool { return isOwn(key) })
	maps.Copy(all, desired)
	return all
}
