package natschart

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/internal/cli/takeover/natsconvert"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

// inputs has the digest of each ConfigMap and Secret that the conversion has read, by KIND/NAME. The NatsCluster has a
// copy of their logins, so it must not start once one has been revoked.
type inputs map[string]string

func inputsOf(release natsconvert.Release) inputs {
	found := inputs{}
	for name, configMap := range release.ConfigMaps {
		found[kindConfigMap+"/"+name] = digestOfConfigMap(configMap)
	}
	for name, secret := range release.Secrets {
		found[kindSecret+"/"+name] = digestOfSecret(secret)
	}
	return found
}

func digestOfConfigMap(configMap *corev1.ConfigMap) string {
	return digest.Of([]any{configMap.Data, configMap.BinaryData})
}

// digestOfSecret ignores the server's own certificate, which can be renewed at any time.
func digestOfSecret(secret *corev1.Secret) string {
	data := maps.Clone(secret.Data)
	delete(data, corev1.TLSCertKey)
	delete(data, corev1.TLSPrivateKeyKey)
	return digest.Of(data)
}

// object returns the inputs in a form that can be saved with the originals.
func (in inputs) object() unstructured.Unstructured {
	var object unstructured.Unstructured
	object.SetAPIVersion("v1")
	object.SetKind("Inputs")
	object.SetAnnotations(in)
	return object
}

// checkInputs returns an error if an input has changed.
func (r *run) checkInputs(ctx context.Context) error {
	for _, key := range slices.Sorted(maps.Keys(r.inputs)) {
		kind, name, _ := strings.Cut(key, "/")
		now, err := r.readDigest(ctx, kind, name)
		if err != nil {
			return err
		}
		if now != r.inputs[key] {
			return fmt.Errorf("%s %s has changed since the takeover began. Begin again after: %s", kind, name,
				r.rollbackCommand())
		}
	}
	return nil
}

func (r *run) readDigest(ctx context.Context, kind, name string) (string, error) {
	if kind == kindSecret {
		var secret corev1.Secret
		_, err := r.find(ctx, name, &secret)
		return digestOfSecret(&secret), err
	}

	var configMap corev1.ConfigMap
	_, err := r.find(ctx, name, &configMap)
	return digestOfConfigMap(&configMap), err
}
