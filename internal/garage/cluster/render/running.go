package render

import (
	"time"

	"github.com/pelletier/go-toml/v2"
	corev1 "k8s.io/api/core/v1"
)

// ConfigMapOf returns the name of the ConfigMap with a Pod's garage.toml, or "" if the operator did not render the Pod.
func ConfigMapOf(pod corev1.PodSpec) string {
	for _, volume := range pod.Volumes {
		if volume.Name == volumeConfig && volume.ConfigMap != nil {
			return volume.ConfigMap.Name
		}
	}
	return ""
}

// RPCTimeoutIn returns the RPC timeout in a node's ConfigMap, or 0 if that has none or cannot be parsed.
func RPCTimeoutIn(configMap *corev1.ConfigMap) time.Duration {
	var settings struct {
		Milliseconds int64 `toml:"rpc_timeout_msec"`
	}
	if err := toml.Unmarshal([]byte(configMap.Data[ConfigKey]), &settings); err != nil {
		return 0
	}
	return time.Duration(settings.Milliseconds) * time.Millisecond
}
