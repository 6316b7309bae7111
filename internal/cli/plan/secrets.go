package plan

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// stored is an overlay that shows Secrets as they are after the commit. No connection may use them.
type stored struct{ overlay }

// Get implements client.Reader. It fails for a Secret that the commit creates or extends with values that are not
// known, because the controllers' checks would refuse the missing Secret or data key.
func (s stored) Get(ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
	err := s.overlay.Get(ctx, key, into, options...)
	secret, isSecret := into.(*corev1.Secret)
	if !isSecret || client.IgnoreNotFound(err) != nil {
		return err
	}

	dataKeys, isUnreadable := s.commit.unreadable[key]
	isNewKey := func(name string) bool { return secret.Data[name] == nil }
	if isUnreadable && (apierrors.IsNotFound(err) || slices.ContainsFunc(dataKeys, isNewKey)) {
		return fmt.Errorf("the input does not show the new values of Secret %s", key.Name)
	}
	if err == nil {
		s.commit.edit(secret)
		secret.UID = cmp.Or(secret.UID, "planned") // the controllers tell by the UID that a Secret exists
	}
	return err
}

// isEncrypted reports whether SOPS has replaced the values of a manifest.
func isEncrypted(manifest *unstructured.Unstructured) bool { return manifest.Object["sops"] != nil }

// unreadableSecretOf returns the Secret that a manifest provides without showing its values, and the data keys that it
// names. name is empty for any other manifest.
func unreadableSecretOf(manifest *unstructured.Unstructured) (name string, dataKeys []string) {
	keysAt := func(path ...string) []string {
		values, _, _ := unstructured.NestedMap(manifest.Object, path...)
		return slices.Collect(maps.Keys(values))
	}

	switch kind := manifest.GetKind(); {
	case kind == "Secret" && isEncrypted(manifest):
		return manifest.GetName(), append(keysAt("data"), keysAt("stringData")...)
	case kind == "SealedSecret":
		return manifest.GetName(), keysAt("spec", "encryptedData")
	case kind == "ExternalSecret":
		target, _, _ := unstructured.NestedString(manifest.Object, "spec", "target", "name")
		return cmp.Or(target, manifest.GetName()), nil
	}
	return "", nil
}
