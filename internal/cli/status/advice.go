package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// Advice tells the user whether and how to act.
type Advice struct {
	Text string `json:"text"`
	// Command, if set, follows the text.
	Command string `json:"command,omitempty"`
}

// Activities of NATS servers and Garage nodes.
const (
	joining        = "Joining"
	restarting     = "Restarting"
	restartPending = "RestartPending"
)

// startPeriod is how long a member may take to start before that counts as a problem.
const startPeriod = 10 * time.Minute

// hasLasted reports whether the time is known, and at least startPeriod ago.
func hasLasted(since *metav1.Time) bool {
	return !since.IsZero() && time.Since(since.Time) >= startPeriod
}

// isStuck reports whether the Pod cannot start. It allows a minute for the volumes of a new Pod to be provisioned.
func isStuck(pod *corev1.Pod) bool {
	switch {
	case pod == nil || pod.DeletionTimestamp != nil:
		return false
	case pods.Unschedulable(pod):
		return !isFresh(pod)
	}
	return pods.Stuck(pod) || pod.Status.Phase == corev1.PodFailed ||
		slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses), hasCrashed)
}

func isFresh(pod *corev1.Pod) bool { return time.Since(pod.CreationTimestamp.Time) < time.Minute }

// hasCrashed covers the parts of a crash loop in which the container is not in CrashLoopBackOff.
func hasCrashed(container corev1.ContainerStatus) bool {
	exit := cmp.Or(container.State.Terminated, container.LastTerminationState.Terminated)
	return !container.Ready && exit != nil && exit.ExitCode != 0 && time.Since(exit.FinishedAt.Time) < startPeriod
}

func isOverdue(pod *corev1.Pod) bool {
	return pod != nil && pod.DeletionTimestamp == nil && time.Since(pod.CreationTimestamp.Time) >= startPeriod
}

// isStarting reports whether the Pod is new, and has neither restarted nor lost its readiness.
func isStarting(pod *corev1.Pod) bool {
	if pod == nil || pod.DeletionTimestamp != nil || isStuck(pod) || isOverdue(pod) {
		return false
	}
	var unreadySince time.Time
	for _, found := range pod.Status.Conditions {
		if found.Type == corev1.PodReady && found.Status != corev1.ConditionTrue {
			unreadySince = found.LastTransitionTime.Time
		}
	}
	return !slices.ContainsFunc(pod.Status.ContainerStatuses, func(container corev1.ContainerStatus) bool {
		running := container.State.Running
		return container.RestartCount > 0 || running != nil && running.StartedAt.Time.Before(unreadySince)
	})
}

// hasFailed reports whether the member is not ready, and no operation accounts for that.
func (m *Member) hasFailed() bool {
	switch _, isOSD := m.Object.(*appsv1.Deployment); {
	case m.Ready, isOSD && m.Activity != "": // a failed disk is the reason for a replacement
		return false
	case isStuck(m.Pod):
		return true
	case m.Activity == restarting:
		return isOverdue(m.Pod) && !pods.Ready(m.Pod)
	}
	return m.Activity == "" || m.Activity == restartPending
}

// advise completes Next. The diagnosis of a failed member precedes the operator's advice, which may be to give it up.
func (c *Cluster) advise() {
	var given []Advice
	for i := range c.Operations {
		given = append(given, c.explain(&c.Operations[i])...)
	}
	own := slices.DeleteFunc(c.Next, func(own Advice) bool { // the operator's text has the command's conditions
		return slices.ContainsFunc(given, func(a Advice) bool { return a.Command == own.Command })
	})
	c.Next = nil
	needsDiagnosis := func(m Member) bool { return m.hasFailed() && m.Pod != nil && !m.diagnosed }
	if i := slices.IndexFunc(c.Members, needsDiagnosis); i >= 0 {
		m := c.Members[i]
		c.suggest("To find out why "+m.Name+" is not ready, run:", "kubectl describe pod %s -n %s", m.Pod.Name, c.Namespace)
	}
	c.Next = slices.Compact(slices.Concat(c.Next, given, own))
	if !slices.ContainsFunc(c.Next, func(a Advice) bool { return a.Command != "" }) {
		c.suggestDefault()
	}
}

func (c *Cluster) suggestDefault() {
	switch {
	case c.Blocked():
		c.suggest("This waits for you: see the message above. For all conditions and events, run:",
			"kubectl describe %s -n %s", c.Ref(), c.Namespace)
	case slices.ContainsFunc(c.Operations, func(o Operation) bool { return o.overdue }):
		c.suggest("This has taken more than ten minutes, which is normal with many members or a lot of data. If it makes "+
			"no progress, fix what it waits for. For all conditions and events, run:",
			"kubectl describe %s -n %s", c.Ref(), c.Namespace)
	case c.progresses() && len(c.Warnings) > 0:
		c.suggestWatch("The operation continues by itself.")
	case c.progresses():
		c.suggestWatch("No action is needed.")
	case c.Idle():
	case c.Kind == rookapi.ClusterKind.Kind && c.Health == Degraded:
		c.suggest("For the details from the Rook toolbox, run:",
			"kubectl exec deployment/rook-ceph-tools -n %s -- ceph health detail", c.Namespace)
	default:
		c.suggest("If this lasts, check the conditions and events:", "kubectl describe %s -n %s", c.Ref(), c.Namespace)
	}
}

// progresses reports whether a change is under way, and nothing suggests that it has run into a problem.
func (c *Cluster) progresses() bool {
	unobserved := func(m Member) bool { return m.hasFailed() || m.Ready && c.Health == Unknown }
	return (len(c.Operations) > 0 || c.Health == Changing) && !slices.ContainsFunc(c.Members, unobserved)
}

func (c *Cluster) suggest(text, format string, args ...any) {
	c.Next = append(c.Next, Advice{Text: text, Command: fmt.Sprintf(format, args...)})
}

func (c *Cluster) suggestWatch(text string) {
	c.suggest(text+" To follow the progress, run:", "kubectl holdfast status %s -n %s --watch", c.Ref(), c.Namespace)
}

func (c *Cluster) suggestEdit() {
	c.suggest("This waits for you. To correct or revert the spec, run:", "kubectl edit %s -n %s", c.Ref(), c.Namespace)
}
