// Package storage compares JetStream limits with what the servers use and what their Pods provide, and updates PVCs.
// Every result but the size of a missing volume is derived from the current objects, and an expansion is idempotent.
package storage

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// store is the memory or file store of one responding server.
type store struct {
	settled.Store
	// field is the name of its limit in spec.jetstream.limits, and medium describes what backs it.
	field, medium string
	// sizeName is what the user calls the size of the medium.
	sizeName string
	// capacity is the size of the medium in bytes, or 0 if it is unknown.
	capacity int64
}

func storesOf(server observe.Server, verdict settled.Verdict) (memory, file store) {
	process := verdict.Servers[server.Name]
	memory = store{Store: process.Memory, field: "maxMemoryStore", medium: "memory limit", sizeName: "memory limit"}
	file = store{Store: process.File, field: "maxFileStore", medium: "volume", sizeName: "volume size"}
	if server.Pod != nil {
		memory.capacity = limitsOf(server.Pod.Spec).Memory().Value()
		file.capacity = volumeSize(server)
	}
	return memory, file
}

// limitsOf returns the resource limits of the nats container.
func limitsOf(pod corev1.PodSpec) *corev1.ResourceList {
	return new(podspec.Container(pod.Containers, observe.Container).Resources.Limits)
}

// volumeSize returns the bytes that the Pod can store, or 0 if that is unknown.
func volumeSize(server observe.Server) int64 {
	limits := limitsOf(server.Pod.Spec)
	for _, volume := range server.Pod.Spec.Volumes {
		if volume.Name != "data" || volume.EmptyDir == nil {
			continue
		}
		size := limits.StorageEphemeral().Value()
		if volume.EmptyDir.Medium == corev1.StorageMediumMemory {
			size = limits.Memory().Value()
		}
		if volume.EmptyDir.SizeLimit != nil {
			size = tighter(size, volume.EmptyDir.SizeLimit.Value())
		}
		return size
	}

	if server.PVC == nil {
		return 0
	}
	return server.PVC.Status.Capacity.Storage().Value()
}

// tighter returns the smaller of two limits, where 0 means no limit.
func tighter(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// format rounds bytes up to a whole number of Mi.
func format(bytes int64) string {
	const mebi = 1 << 20
	return resource.NewQuantity((bytes+mebi-1)/mebi*mebi, resource.BinarySI).String()
}

// CheckLimits blocks a change to limits that a server could not run with. Servers that do not respond are skipped,
// because they block the rollout anyway.
func CheckLimits(
	spec v1beta1.NatsClusterSpec, rendered render.Output, servers observe.Servers, verdict settled.Verdict,
) wait.Wait {
	for _, server := range servers.Existing() {
		planned, isPlanned := rendered.Server(server.Name)
		if !isPlanned { // a surplus server keeps its configuration
			continue
		}

		wanted := planned.Limits
		memory, file := storesOf(server, verdict)
		if blocker := memory.checkUsage(server.Name, wanted.MaxMemoryStore); blocker.Blocks() {
			return blocker
		}
		if blocker := file.checkUsage(server.Name, wanted.MaxFileStore); blocker.Blocks() {
			return blocker
		}

		// The Pod has a memory limit that the controller did not request.
		injected := spec.Resources.Limits.Memory().IsZero() && memory.capacity > 0 &&
			limitsOf(apply.RequestedPodSpec(server.StatefulSet)).Memory().IsZero()
		limit := wanted.MaxMemoryStore
		raisedTooFar := limit != nil && memory.Limit > 0 && limit.Value() > max(memory.capacity, memory.Limit)
		if injected && raisedTooFar {
			return step.GateSupported.Closedf("maxMemoryStore would be %s, but a LimitRange or admission webhook limits "+
				"the memory of %s to %s", limit, server.Name, format(memory.capacity)).With(
				wait.EditSpec("Lower it, or set spec.resources.limits.memory"))
		}
	}
	return wait.Wait{}
}

// checkUsage blocks lowering the limit so far that the server could not recover its streams after a restart.
func (s store) checkUsage(server string, limit *resource.Quantity) wait.Wait {
	needed := max(s.Used, s.Reserved, s.Accounts)
	if limit == nil || limit.Value() >= s.Limit || limit.Value() >= needed {
		return wait.Wait{}
	}

	usage := "stores " + format(s.Used)
	remedy := "delete messages"
	if s.Reserved > s.Used {
		usage = "has reserved " + format(s.Reserved) + " for streams"
		remedy = "lower the streams' max_bytes"
	}
	if s.Accounts > max(s.Used, s.Reserved) {
		usage = "needs " + format(s.Accounts) + " for the limits of its accounts to start"
		remedy = "lower those limits"
	}

	return step.GateUsage.Closedf("%s would be %s, but %s %s", s.field, limit, server, usage).With(wait.EditSpec(
		fmt.Sprintf("Raise spec.jetstream.limits.%s or the %s that it defaults from, or %s", s.field, s.medium, remedy)))
}

// AlmostFull is raised and cleared at different shares of the available space, so that it does not flap.
const (
	raiseAt = 0.85
	clearAt = 0.80
)

// Pressure returns the StoragePressure condition, or nil if it does not apply. previous may be nil.
func Pressure(servers observe.Servers, verdict settled.Verdict, previous *metav1.Condition) *metav1.Condition {
	condition := func(status metav1.ConditionStatus, reason, message string) *metav1.Condition {
		return &metav1.Condition{Type: v1beta1.ConditionStoragePressure, Status: status, Reason: reason, Message: message}
	}

	threshold := raiseAt
	if previous != nil && (previous.Reason == v1beta1.ReasonAlmostFull || previous.Reason == v1beta1.ReasonFull) {
		threshold = clearAt
	}

	refusal := CheckRoom(servers, verdict)
	full, overcommitted := findPressure(servers, verdict, threshold)
	accounts := findFullAccounts(verdict, previous != nil && previous.Reason == v1beta1.ReasonAccountAlmostFull)
	switch {
	case len(verdict.WriteFailed) > 0:
		return condition(metav1.ConditionTrue, v1beta1.ReasonWriteFailed, verdict.Message+
			". If the volume is full, free space or expand it. Without a PVC, a restart loses the server's data.")
	case refusal.Blocks():
		return condition(metav1.ConditionTrue, v1beta1.ReasonFull, wait.Describe(refusal))
	case len(full) > 0:
		return condition(metav1.ConditionTrue, v1beta1.ReasonAlmostFull,
			msgfmt.Reasons(full)+". Delete messages or add capacity before writes fail.")
	case len(overcommitted) > 0:
		return condition(metav1.ConditionTrue, v1beta1.ReasonLimitExceedsCapacity,
			msgfmt.Reasons(overcommitted)+". Set a lower limit in spec.jetstream.limits, or add capacity.")
	case slices.ContainsFunc(servers, func(s observe.Server) bool { return verdict.Servers[s.Name].Health.Unknown }):
		return condition(metav1.ConditionUnknown, v1beta1.ReasonObservationFailed,
			"A server did not answer its health check, so write errors cannot be detected. "+
				"With auth.systemCredentials, allow the user to publish to $SYS.REQ.SERVER.PING.HEALTHZ.")
	case len(accounts) > 0:
		return condition(metav1.ConditionTrue, v1beta1.ReasonAccountAlmostFull, msgfmt.Reasons(accounts)+
			". Delete data in its streams, or raise its maxFileStore or maxMemoryStore in spec.staticAuth.")
	}
	return nil
}

// findPressure describes the stores that are fuller than threshold, and those whose limit exceeds their capacity.
func findPressure(servers observe.Servers, verdict settled.Verdict, threshold float64) (full, overcommitted []string) {
	for _, server := range servers {
		memory, file := storesOf(server, verdict)
		for _, s := range []store{file, memory} {
			available := tighter(s.Limit, s.capacity)
			bound := s.field
			if available < s.Limit {
				bound = s.medium
				overcommitted = append(overcommitted, fmt.Sprintf("%s has a %s of %s but a %s of %s",
					server.Name, s.field, format(s.Limit), s.medium, format(s.capacity)))
			}
			if available > 0 && float64(s.Used) > threshold*float64(available) {
				full = append(full, fmt.Sprintf("%s uses over %.0f%% of its %s of %s",
					server.Name, 100*clearAt, bound, format(available)))
			}
		}
	}
	return full, overcommitted
}

// findFullAccounts describes the static accounts that are at or near a limit. A NatsAccount reports its own.
func findFullAccounts(verdict settled.Verdict, isWarning bool) (full []string) {
	accounts := map[string]settled.LimitedAccount{}
	for _, server := range slices.Sorted(maps.Keys(verdict.Servers)) {
		for id, account := range verdict.Servers[server].Limited {
			account.Streams = slices.Concat(accounts[id].Streams, account.Streams)
			accounts[id] = account
		}
	}

	for _, id := range slices.Sorted(maps.Keys(accounts)) {
		if nkeys.IsValidPublicAccountKey(id) {
			continue
		}
		for _, usage := range accounts[id].Limits.Usages(quota.Distinct(accounts[id].Streams)) {
			if usage.IsNear(isWarning) {
				full = append(full, usage.InStaticAccount().Describe("Account "+id))
			}
		}
	}
	return full
}
