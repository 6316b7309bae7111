package status

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// notices returns the CARotation and SettingsIgnored conditions that apply.
func notices(r Report) (conditions []metav1.Condition) {
	var messages []string
	for _, rotation := range r.Rotations {
		messages = append([]string{rotation.Message}, messages...) // the gateway's command comes last
	}
	if len(messages) > 0 {
		conditions = append(conditions,
			condition(v1beta1.ConditionCARotation, metav1.ConditionTrue, r.Rotations[0].Reason, strings.Join(messages, " ")))
	}
	if ignored := render.Ignored(r.Cluster); len(ignored) > 0 {
		conditions = append(conditions, condition(v1beta1.ConditionSettingsIgnored, metav1.ConditionTrue,
			v1beta1.ReasonNoEffect, msgfmt.Truncate("No effect: "+strings.Join(ignored, "; ")+".", 4096)))
	}
	return conditions
}
