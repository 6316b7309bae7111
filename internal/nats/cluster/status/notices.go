package status

import (
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

// notices returns the CARotation, SettingsIgnored and AccessRestricted conditions that apply.
func notices(r Report, waits common.Waits) (conditions []metav1.Condition) {
	if rotations := wait.Of(waits, opCARotation); len(rotations) > 0 {
		conditions = append(conditions, fromWaits(v1beta1.ConditionCARotation, metav1.ConditionTrue, rotations))
	}

	servers, _ := r.Servers.Get()
	ignored := append(render.Ignored(r.Cluster), storage.Overridden(r.Cluster, servers)...)
	if len(ignored) > 0 {
		const maxLength = 4096
		message := msgfmt.Truncate("No effect: "+strings.Join(ignored, "; ")+".", maxLength)
		conditions = append(conditions,
			condition(v1beta1.ConditionSettingsIgnored, metav1.ConditionTrue, v1beta1.ReasonNoEffect, message))
	}

	access := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta1.ConditionAccessRestricted)
	if r.Isolation != nil {
		access = r.Isolation.Condition(r.Cluster)
	}
	if access != nil {
		conditions = append(conditions, *access)
	}
	return conditions
}
