package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "k8s.io/apimachinery/pkg/util/json"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// Cordon returns a rendered or live ConfigMap with the server tag that keeps new streams off its server. The revision
// stays the same, so the other servers are not affected.
func Cordon(from *corev1.ConfigMap) (*corev1.ConfigMap, error) {
	var settings object
	if err := kjson.Unmarshal(natsconf.JSON(from.Data[ConfigKey]), &settings); err != nil || settings == nil {
		return nil, fmt.Errorf("ConfigMap %s has no valid JSON configuration: restore or delete it", from.Name)
	}
	if tags, _ := settings["server_tags"].([]any); !slices.Contains(tags, any(monitorapi.TagCordoned)) {
		settings["server_tags"] = append(tags, monitorapi.TagCordoned)
	}
	return withSettings(from, settings), nil
}

// unelectablePeers exceeds the number of servers that a supercluster is expected to have.
const unelectablePeers = 128

// Unelectable returns a rendered ConfigMap with which a new server cannot become meta leader before it has followed
// one. nats-server expects a vote for each route, so it adds spellings of the server's own route. A few would not do: a
// server that sees as many servers as it expects stops counting those without JetStream. The revision stays the same.
func Unelectable(from *corev1.ConfigMap, ordinal int) *corev1.ConfigMap {
	var settings object
	_ = kjson.Unmarshal(natsconf.JSON(from.Data[ConfigKey]), &settings) // the rendered configuration is valid
	cluster := settings["cluster"].(object)
	routes := cluster["routes"].([]any)
	for i := len(routes); i < unelectablePeers; i++ {
		routes = append(routes, fmt.Sprintf("%s/wait-for-leader-%d", routes[ordinal], i))
	}
	cluster["routes"] = routes
	return withSettings(from, settings)
}

// withSettings returns a ConfigMap to apply in place of from.
func withSettings(from *corev1.ConfigMap, settings object) *corev1.ConfigMap {
	annotations := maps.Clone(from.Annotations)
	delete(annotations, v1beta1.AnnotationSpecDigest)
	delete(annotations, v1beta1.AnnotationWithdrawn)
	files := maps.Clone(from.Data)
	files[ConfigKey] = string(natsconf.Encode(settings))
	if include, _, has := strings.Cut(files[leafKey], "\n"); has {
		files[leafKey] = leafConfig(include, settings)
	}

	return &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace:   from.Namespace,
			Name:        from.Name,
			Labels:      maps.Clone(from.Labels),
			Annotations: annotations,
		},
		Data: files,
	}
}
