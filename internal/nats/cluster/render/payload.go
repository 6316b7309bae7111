package render

import (
	"cmp"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// DescribePayloadChange returns what a reload of the next ConfigMap's max_payload does to connected clients, or "". A
// server enforces the new limit at once, but announces it only to new connections.
func DescribePayloadChange(current, next *corev1.ConfigMap) string {
	before := maxPayloadIn(current)
	after := maxPayloadIn(next)
	switch {
	case after > before:
		return fmt.Sprintf("Connected clients, including the JetStream controller, keep the old maxPayload of %s. They "+
			"must reconnect to send larger messages.", msgfmt.Size(before))
	case after < before:
		return fmt.Sprintf("Connected clients keep the old maxPayload of %s until they reconnect. A server disconnects a "+
			"client that sends more than %s.", msgfmt.Size(before), msgfmt.Size(after))
	}
	return ""
}

func maxPayloadIn(configMap *corev1.ConfigMap) int64 {
	var settings struct {
		MaxPayload int64 `json:"max_payload"`
	}
	_ = json.Unmarshal(natsconf.JSON(configMap.Data[ConfigKey]), &settings) // an invalid file is not reloaded
	return cmp.Or(settings.MaxPayload, defaultMaxPayload)
}
