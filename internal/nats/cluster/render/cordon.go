package render

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "k8s.io/apimachinery/pkg/util/json"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi"
)

// Cordon returns a rendered or live ConfigMap with the server tag that keeps new streams off its server. The revision
// stays the same, so the other servers are not affected.
func Cordon(from *corev1.ConfigMap) (*corev1.ConfigMap, error) {
	var settings object
	if err := kjson.Unmarshal([]byte(from.Data[ConfigKey]), &settings); err != nil || settings == nil {
		return nil, fmt.Errorf("ConfigMap %s has no valid JSON configuration: restore or delete it", from.Name)
	}
	if tags, _ := settings["server_tags"].([]any); !slices.Contains(tags, any(monitorapi.TagCordoned)) {
		settings["server_tags"] = append(tags, monitorapi.TagCordoned)
	}
	return withSettings(from, settings), nil
}

// withSettings returns a ConfigMap to apply in place of from.
func withSettings(from *corev1.ConfigMap, settings object) *corev1.ConfigMap {
	annotations := maps.Clone(from.Annotations)
	delete(annotations, v1beta1.AnnotationSpecDigest)
	delete(annotations, v1beta1.AnnotationWithdrawn)
	return &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: from.Namespace, Name: from.Name, Labels: maps.Clone(from.Labels), Annotations: annotations,
		},
		Data: map[string]string{ConfigKey: string(encodeJSON(settings))},
	}
}
