package observe

import (
	"cmp"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// HasScrub reports whether the Pod has the sidecar that scans its files.
func (s Server) HasScrub() bool { return s.Pod != nil && render.ScrubImage(s.Pod.Spec) != "" }

// ScrubURL returns the address of that sidecar, or "" if the Pod has none yet.
func (s Server) ScrubURL() string { return address(s, "http", agent.Port) }

// ScanRate returns the bytes per second for the named server, if all the servers are scanned at the same time. Those on
// one Kubernetes node share the cluster's rate.
func (s Servers) ScanRate(cluster *v1beta1.NatsCluster, name string) int64 {
	const mebibyte = 1 << 20
	rate := int64(cmp.Or(cluster.Spec.Verification.MebibytesPerSecond, v1beta1.DefaultVerificationRate)) * mebibyte

	node := pods.NodeName(s.Get(name).Pod)
	sharing := lists.Count(s, func(other Server) bool { return pods.NodeName(other.Pod) == node })
	return rate / int64(max(sharing, 1))
}

// ScrubOutOfMemory returns when the sidecar was last killed for its memory, or the zero time.
func (s Server) ScrubOutOfMemory() time.Time {
	if status := pods.Container(s.Pod, agent.Command); status != nil {
		if exit := status.LastTerminationState.Terminated; exit != nil && exit.Reason == "OOMKilled" {
			return exit.FinishedAt.Time
		}
	}
	return time.Time{}
}

// NextScrubImage keeps the sidecar's image, or the lack of one, so that an upgrade of the controller restarts nothing.
// A new server gets the current image. One that has run before loses a sidecar that keeps it out of service.
func (s Server) NextScrubImage(current string) string {
	template := s.RequestedTemplate()
	if template == nil {
		return current
	}

	own := render.ScrubImage(template.Spec)
	switch {
	case own == "" || !s.ScrubFails():
		return own
	case s.History().Version != "":
		return ""
	}
	return current
}

// ScrubFails reports whether the sidecar cannot start, or is why the Pod is refused.
func (s Server) ScrubFails() bool {
	if template := s.RequestedTemplate(); template != nil && s.PodRefused() {
		return pods.IsRefusedFor(s.Cause, podspec.Container(template.Spec.Containers, agent.Command))
	}
	status := pods.Container(s.Pod, agent.Command)
	return status != nil && pods.CannotStart(*status)
}
