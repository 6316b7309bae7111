package pods

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// maxQuoteBytes limits text that is copied from an event, a Pod status or a container log.
const maxQuoteBytes = 320

// NotReadyReason returns the problem that the Pod's status reports, or "" if there is none. The text has no timestamps
// or restart counts. It quotes a failed container's last log line if terminationMessagePolicy is FallbackToLogsOnError.
func NotReadyReason(pod *corev1.Pod) string {
	if pod.Status.Reason != "" { // evicted, rejected by the kubelet, or on a lost Kubernetes node
		return msgfmt.Because(pod.Status.Reason, quote(pod.Status.Message))
	}

	for _, condition := range pod.Status.Conditions {
		if condition.Type != corev1.PodScheduled || condition.Status != corev1.ConditionFalse {
			continue
		}
		if strings.Contains(condition.Message, "unbound") { // the scheduler's wording for a PVC without a volume
			return fmt.Sprintf("its PVCs are unbound; check the StorageClass with kubectl describe pvc -n %s", pod.Namespace)
		}
		cause, _, _ := strings.Cut(condition.Message, ". ") // the rest describes preemption
		return msgfmt.Because(fmt.Sprintf("not scheduled (%s)", condition.Reason), quote(cause))
	}

	for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if problem := ContainerProblem(status); problem != "" {
			return fmt.Sprintf("container %s, %s%s", status.Name, problem, pullSecretHint(pod, status))
		}
	}
	return ""
}

// pullSecretHint names the pull Secrets of a Pod that cannot pull the container's image. The chart's podDefaults name
// them for all namespaces, and the kubelet's error does not say that one is missing.
func pullSecretHint(pod *corev1.Pod, container corev1.ContainerStatus) string {
	if !AwaitsImage(container) || len(pod.Spec.ImagePullSecrets) == 0 {
		return ""
	}

	names := lists.Map(pod.Spec.ImagePullSecrets, func(secret corev1.LocalObjectReference) string { return secret.Name })
	return fmt.Sprintf("; check that namespace %s has the pull Secret %s", pod.Namespace, msgfmt.Names(names))
}

// ContainerProblem is NotReadyReason for one container.
func ContainerProblem(status corev1.ContainerStatus) string {
	if status.Ready {
		return ""
	}

	exit := describeExit(cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated))
	if status.State.Running != nil && exit != "" { // it may be unready for another reason
		return "restarted after " + exit
	}
	if status.State.Waiting == nil {
		return exit
	}

	if strings.Contains(status.State.Waiting.Message, "has runAsNonRoot and image will run as root") {
		return "it has no UID; set runAsUser, or use a namespace in which the platform assigns one"
	}

	switch reason := status.State.Waiting.Reason; reason {
	case "", "ContainerCreating", "PodInitializing":
		return ""
	case "ErrImagePull", "ImagePullBackOff": // the kubelet alternates between the two
		return msgfmt.Because("ImagePullBackOff", status.Image)
	case "CrashLoopBackOff":
		return msgfmt.Because(reason, exit)
	default:
		return msgfmt.Because(reason, quote(status.State.Waiting.Message))
	}
}

// logNoise matches colour codes, a leading process ID and timestamps, which differ between identical failures.
var logNoise = regexp.MustCompile(`\x1b\[[0-9;]*m|^\[\d+\] |\d{4}[-/]\d\d[-/]\d\d[T ][0-9:.]+Z?`)

func describeExit(exit *corev1.ContainerStateTerminated) string {
	switch {
	case exit == nil || exit.ExitCode == 0:
		return ""
	case exit.Reason == "OOMKilled":
		return "OOMKilled; raise its memory limit"
	}
	output := strings.TrimSpace(exit.Message)
	lastLine := output[strings.LastIndex(output, "\n")+1:]
	return msgfmt.Because(fmt.Sprintf("exit code %d", exit.ExitCode), quote(logNoise.ReplaceAllString(lastLine, "")))
}

// quote turns external text into a bounded clause.
func quote(text string) string {
	oneLine := strings.Join(strings.Fields(text), " ")
	return strings.TrimSuffix(msgfmt.Truncate(oneLine, maxQuoteBytes), ".")
}

// CreateFailure returns why a StatefulSet, DaemonSet or Job cannot create its Pod, or "". Typical causes are a
// ResourceQuota, a LimitRange and Pod Security admission. Call it only while the Pod is absent. live must bypass the
// cache and needs permission to list core events.
func CreateFailure(ctx context.Context, live client.Reader, workload client.Object) string {
	message := currentWarning(ctx, live, workload, "FailedCreate", "SuccessfulCreate")
	if _, cause, found := strings.Cut(message, " failed error: "); found { // the StatefulSet controller's prefix
		message = cause
	}
	return quote(message)
}

// Explain is like NotReadyReason, but also finds the causes that Kubernetes reports only as events: a PVC that cannot
// be provisioned, a volume that cannot be attached or mounted, and a failed Pod sandbox. It sends requests only for a
// Pending Pod. live must bypass the cache and needs permission to get PVCs and list core events.
func Explain(ctx context.Context, live client.Reader, pod *corev1.Pod) string {
	reason := NotReadyReason(pod)
	switch {
	case pod.Status.Phase != corev1.PodPending:
		return reason
	case pod.Spec.NodeName == "":
		return cmp.Or(provisioningFailure(ctx, live, pod), reason)
	case reason != "":
		return reason
	}

	return quote(currentWarning(ctx, live, pod,
		"FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox", "SuccessfulAttachVolume", "Pulling", "Pulled"))
}

// mountPatience is how long the kubelet may retry a mount before its failure counts as lasting.
const mountPatience = time.Minute

// MountFailure reports whether the kubelet fails to mount a volume of the Pod, and whether the Pod has been waiting for
// more than a minute. It sends a request only for a Pod that has not started. live must bypass the cache.
func MountFailure(ctx context.Context, live client.Reader, pod *corev1.Pod) (fails, lasts bool) {
	hasSandbox := pod.Status.PodIP != "" // the kubelet mounts the volumes first
	if pod.Status.Phase != corev1.PodPending || hasSandbox {
		return false, false
	}

	event := latestEvent(ctx, live, pod, "FailedMount", "FailedCreatePodSandBox", "Pulling", "Pulled")
	fails = event != nil && event.Reason == "FailedMount"
	return fails, fails && time.Since(pod.CreationTimestamp.Time) > mountPatience
}

func provisioningFailure(ctx context.Context, live client.Reader, pod *corev1.Pod) string {
	for _, volume := range pod.Spec.Volumes {
		if volume.PersistentVolumeClaim == nil {
			continue
		}
		pvc := &corev1.PersistentVolumeClaim{}
		key := client.ObjectKey{Namespace: pod.Namespace, Name: volume.PersistentVolumeClaim.ClaimName}
		if err := live.Get(ctx, key, pvc); err != nil || pvc.Status.Phase == corev1.ClaimBound {
			continue
		}
		// FailedBinding has type Normal, although it reports a missing default StorageClass.
		if event := latestEvent(ctx, live, pvc, "ProvisioningFailed", "FailedBinding"); event != nil {
			return fmt.Sprintf("PVC %s is unbound: %s", pvc.Name, quote(event.Message))
		}
	}
	return ""
}

// currentWarning returns the message of the latest event with one of the reasons, if that event is a warning.
func currentWarning(ctx context.Context, live client.Reader, object client.Object, reasons ...string) string {
	if event := latestEvent(ctx, live, object, reasons...); event != nil && event.Type == corev1.EventTypeWarning {
		return event.Message
	}
	return ""
}

// latestEvent returns the object's latest event with one of the reasons, or nil. Events only add detail to a message,
// so a failed read is logged and otherwise ignored.
func latestEvent(ctx context.Context, live client.Reader, object client.Object, reasons ...string) *corev1.Event {
	var list corev1.EventList
	aboutObject := client.MatchingFields{"involvedObject.uid": string(object.GetUID())}
	if err := live.List(ctx, &list, client.InNamespace(object.GetNamespace()), aboutObject); err != nil {
		log.FromContext(ctx).V(1).Info("Cannot list events", "object", object.GetName(), "error", err.Error())
		return nil
	}

	events := slices.DeleteFunc(list.Items, func(e corev1.Event) bool { return !slices.Contains(reasons, e.Reason) })
	if len(events) == 0 {
		return nil
	}

	latest := slices.MaxFunc(events, func(a, b corev1.Event) int {
		// Timestamps are rounded to seconds. Names end with the creation time in nanoseconds.
		return cmp.Or(lastSeen(a).Compare(lastSeen(b)), strings.Compare(a.Name, b.Name))
	})
	return &latest
}

func lastSeen(event corev1.Event) time.Time {
	if event.Series != nil {
		return event.Series.LastObservedTime.Time
	}
	if event.LastTimestamp.IsZero() {
		return event.EventTime.Time
	}
	return event.LastTimestamp.Time
}
