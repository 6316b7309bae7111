package jobs

import (
	"cmp"
	"strconv"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const (
	// Container is the name of the agent's container.
	Container = "agent"
	// TaskKey is the key of the task in the Job's Secret.
	TaskKey = "task.json.gz"

	labelOwner  = "backup.holdfast.dev/owner-uid"
	labelSerial = "backup.holdfast.dev/serial"

	taskDir    = "/task"
	scratchDir = "/scratch"
	volumeDir  = "/destination"

	// user is the unprivileged UID and GID of the agent.
	user           = 65532
	defaultTimeout = 6 * time.Hour
	defaultWorkers = 4
)

// keepNode asks Karpenter and Cluster Autoscaler not to evict a Pod in order to remove its Node. An eviction counts as
// a failed attempt. The Job's deadline bounds how long the Node is kept.
var keepNode = map[string]string{
	"karpenter.sh/do-not-disrupt":                    "true",
	"cluster-autoscaler.kubernetes.io/safe-to-evict": "false",
}

// Timeout returns how long a Job may take.
func Timeout(template v1alpha1.JobTemplate) time.Duration {
	return template.Timeout.Or(defaultTimeout)
}

// Validate returns a problem that the API server would find only in a Job.
func Validate(template v1alpha1.JobTemplate) error {
	at, why := podspec.CheckMetadata(
		"spec.job.podLabels", "spec.job.podAnnotations", template.PodLabels, template.PodAnnotations)
	if why == "" && template.Resources != nil {
		at, why = podspec.CheckResources("spec.job.resources", *template.Resources)
	}
	if why == "" {
		return nil
	}
	return sources.Invalid("Correct the schedule, or create another restore", "%s is invalid: %s", at, why)
}

// Metadata returns the metadata of an object that the owner controls.
func (r Runner) Metadata(name string, operation task.Operation) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: r.Owner.GetNamespace(), Name: name,
		Labels: map[string]string{
			"app.kubernetes.io/name": "backup-agent", v1alpha1.LabelOperation: string(operation),
			labelOwner: string(r.Owner.GetUID()), labelSerial: strconv.Itoa(int(r.Status.Job.Serial)),
			sources.LabelNoVelero: "true", podspec.LabelManagedBy: sources.Manager,
		},
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: v1alpha1.GroupVersion.String(), Kind: r.Kind, Name: r.Owner.GetName(), UID: r.Owner.GetUID(),
			Controller: new(true),
		}},
	}
}

// render returns a Job that runs its Pod once. The controller retries with a new Job, which gets new credentials.
func (r Runner) render(spec Spec) *batchv1.Job {
	template := spec.Template
	metadata := r.Metadata(r.Status.Job.Name, spec.Operation)
	defaultResources := &corev1.ResourceRequirements{Requests: corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("100m"),
		corev1.ResourceMemory: resource.MustParse("256Mi"),
	}}
	agent := corev1.Container{
		Name: Container, Image: r.Image, ImagePullPolicy: r.PullPolicy, Args: []string{taskDir + "/" + TaskKey},
		Env:             []corev1.EnvVar{{Name: "TMPDIR", Value: scratchDir}, {Name: "HOME", Value: scratchDir}},
		Resources:       *cmp.Or(template.Resources, defaultResources),
		SecurityContext: podspec.Restricted(), TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		VolumeMounts: []corev1.VolumeMount{
			{Name: "task", MountPath: taskDir, ReadOnly: true}, {Name: "scratch", MountPath: scratchDir},
		},
	}

	defaults := r.Defaults
	defaults.AssignedUIDs = defaults.AssignedUIDs || template.AssignedUID
	pod := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
		SecurityContext: defaults.SecurityContext(user), NodeSelector: template.NodeSelector,
		Tolerations: template.Tolerations, ImagePullSecrets: template.ImagePullSecrets,
		Volumes: []corev1.Volume{
			{Name: "task", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: metadata.Name}}},
			{Name: "scratch", VolumeSource: scratchSource(template.ScratchVolume, metadata.Labels)},
		},
	}

	if template.RunAsUser != 0 {
		pod.SecurityContext.RunAsUser = &template.RunAsUser
	}
	if template.RunAsGroup != 0 {
		pod.SecurityContext.RunAsGroup = &template.RunAsGroup
		pod.SecurityContext.FSGroup = &template.RunAsGroup
	}
	if template.ServiceAccountName != "" {
		pod.ServiceAccountName = template.ServiceAccountName
		// Without a role of its own, the agent would fall back to that of its Node.
		agent.Env = append(agent.Env, corev1.EnvVar{Name: "AWS_EC2_METADATA_DISABLED", Value: "true"})
	}
	if claim := spec.Destination.PersistentVolumeClaim.ClaimName; claim != "" {
		agent.VolumeMounts = append(agent.VolumeMounts, corev1.VolumeMount{Name: "destination", MountPath: volumeDir})
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "destination", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim},
		}})
	}

	pod.Containers = []corev1.Container{agent}
	defaults.Complete(&pod)
	return &batchv1.Job{ObjectMeta: metadata, Spec: batchv1.JobSpec{
		BackoffLimit: new(int32(0)), ActiveDeadlineSeconds: new(int64(Timeout(template).Seconds())),
		Template: corev1.PodTemplateSpec{Spec: pod, ObjectMeta: metav1.ObjectMeta{
			Labels:      podspec.Overlay(template.PodLabels, metadata.Labels),
			Annotations: podspec.Overlay(keepNode, template.PodAnnotations),
		}},
	}}
}

// scratchSource returns a volume that ends with its Pod, so that no Job can read the temporary files of another.
func scratchSource(volume v1alpha1.ScratchVolume, labels map[string]string) corev1.VolumeSource {
	if volume.Size == nil {
		return corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
	}

	claim := &corev1.PersistentVolumeClaimTemplate{ObjectMeta: metav1.ObjectMeta{Labels: labels}}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: *volume.Size}
	if volume.StorageClassName != "" {
		claim.Spec.StorageClassName = &volume.StorageClassName
	}
	return corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{VolumeClaimTemplate: claim}}
}
