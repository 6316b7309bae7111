package status

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

// notices returns the CARotation, SettingsIgnored, AccessRestricted and EphemeralStorage conditions that apply.
func notices(r Report, waits common.Waits) (conditions []metav1.Condition) {
	if rotations := wait.Of(waits, opCARotation); len(rotations) > 0 {
		conditions = append(conditions, fromWaits(v1beta1.ConditionCARotation, metav1.ConditionTrue, rotations))
	}

	servers, _ := r.Servers.Get()
	ignored := slices.Concat(render.Ignored(r.Cluster), storage.Overridden(r.Cluster, servers), missingSidecars(r))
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
	return append(conditions, ephemeralStorage(r)...)
}

// missingSidecars returns a clause about the servers whose files cannot be verified, unless a rollout is about to give
// them the sidecar.
func missingSidecars(r Report) []string {
	if r.Rendered == nil || r.Rendered.ScrubImage == "" || isRolling(r) {
		return nil
	}

	lacking := lists.Filter(r.snapshot().Known(), func(server observe.Server) bool {
		return server.Pod != nil && !server.Ephemeral() && !server.HasScrub()
	})
	if len(lacking) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("spec.verification on %s, because the Pod has no sidecar %s. The operator leaves that "+
		"out if it keeps a Pod from starting, and adds it at the next rolling restart",
		msgfmt.Names(lacking.Names()), agent.Command)}
}
