// Package jobs builds the Jobs that run the agent in the namespace of a CephCluster.
package jobs

import (
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// Manager names the controller in the labels and the managed fields of what it creates.
const Manager = "rook-osd-controller"

const (
	// LabelComponent is on every object that the controller creates. Rook's own labels would expose the objects to
	// Rook's cleanup.
	LabelComponent = "osd.rook.io/replace-component"
	// LabelOSD holds the OSD ID of a prepare Job.
	LabelOSD = "osd.rook.io/replace-osd"
	// Container is the name of the main container.
	Container = "agent"

	multusNetworks    = "k8s.v1.cni.cncf.io/networks"
	nonRootUser       = int64(65532)
	maxAffinityWeight = 100
)

// Settings are the parts of an OSD's Pod that the Jobs copy, to use the same Ceph version and network.
type Settings struct {
	Image          string                        `json:"image"`
	ServiceAccount string                        `json:"serviceAccount,omitempty"`
	PullSecrets    []corev1.LocalObjectReference `json:"pullSecrets,omitempty"`
	Tolerations    []corev1.Toleration           `json:"tolerations,omitempty"`
	HostNetwork    bool                          `json:"hostNetwork,omitempty"`
	Networks       string                        `json:"networks,omitempty"`
}

// SettingsOf returns the settings of an OSD's Deployment.
func SettingsOf(d *appsv1.Deployment) Settings {
	pod := d.Spec.Template
	return Settings{
		Image:          rookapi.Daemon(d).Image,
		ServiceAccount: pod.Spec.ServiceAccountName,
		PullSecrets:    pod.Spec.ImagePullSecrets,
		Tolerations:    pod.Spec.Tolerations,
		HostNetwork:    pod.Spec.HostNetwork,
		Networks:       pod.Annotations[multusNetworks],
	}
}

// A Builder builds the Jobs for one OSD.
type Builder struct {
	Settings
	Namespace, Node string
	// AgentImage is the controller's own image.
	AgentImage string
	// Defaults are the installation's settings for the Jobs' Pods.
	Defaults podspec.Defaults
	// Metadata is added to the Jobs' Pods.
	Metadata podspec.Metadata
}

// Ceph returns the Job in which the controller runs ceph commands. It is unprivileged and avoids the OSD's
// Kubernetes node, so a replacement can be followed and cancelled while that node is off.
func (b Builder) Ceph() *batchv1.Job {
	job := b.job("ceph", agent.Program, agent.CommandWait)
	b.connect(&job.Spec.Template)

	elsewhere := corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{
		{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{b.Node}},
	}}
	job.Spec.Template.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{
			{Weight: maxAffinityWeight, Preference: elsewhere},
		},
	}}
	return named(job)
}

// Host returns the Job in which the controller scans the node's disks and closes mappings. It has no Ceph credentials.
func (b Builder) Host() *batchv1.Job {
	job := b.job("host", agent.Program, agent.CommandWait)
	b.attach(&job.Spec.Template.Spec)
	return named(job)
}

// Prepare returns a Job that runs the request once.
func (b Builder) Prepare(name string, request agent.PrepareRequest) *batchv1.Job {
	job := b.job("prepare", agent.CommandLine(agent.CommandPrepare, request)...)
	job.Name = name
	job.Labels[LabelOSD] = strconv.Itoa(request.OSD)
	job.Spec.Template.Labels[LabelOSD] = job.Labels[LabelOSD]
	pod := &job.Spec.Template.Spec
	b.connect(&job.Spec.Template)
	b.attach(pod)

	// ceph-osd drops its privileges and then aborts if it cannot create this directory.
	mount(pod, corev1.VolumeMount{Name: "run", MountPath: "/run/ceph"},
		corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	pod.Containers[0].EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{
		LocalObjectReference: corev1.LocalObjectReference{Name: "rook-ceph-osd-env-override"},
		Optional:             new(true),
	}}}
	pod.HostIPC = request.Layout.Encrypted // cryptsetup synchronizes with udev through semaphores
	if request.Layout.LVM {
		// ceph-volume enters the host's namespaces through /rootfs to run LVM.
		mount(pod, corev1.VolumeMount{Name: "rootfs", MountPath: "/rootfs", ReadOnly: true}, hostPath("/"))
	}
	return job
}

// named derives the name from the spec, so that the OSDs of a node share a Job and an upgrade replaces it.
func named(job *batchv1.Job) *batchv1.Job {
	job.Name = "osd-replace-" + job.Labels[LabelComponent] + "-" + digest.Of(job.Spec)[:10]
	return job
}

// job returns an unnamed Job that installs the agent and runs the command in the Ceph image.
func (b Builder) job(component string, command ...string) *batchv1.Job {
	base := corev1.Container{
		VolumeMounts: []corev1.VolumeMount{{Name: "agent", MountPath: agent.Dir}},
		Resources:    corev1.ResourceRequirements{Requests: podspec.Resources("10m", "64Mi")},
		SecurityContext: &corev1.SecurityContext{
			RunAsUser:                new(nonRootUser),
			RunAsNonRoot:             new(true),
			AllowPrivilegeEscalation: new(false),
			Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
	}

	install := base
	install.Name = "install"
	install.Image = b.AgentImage
	install.Args = []string{agent.CommandInstall}

	main := *base.DeepCopy()
	main.Name = Container
	main.Image = b.Image
	main.Command = command
	main.TerminationMessagePath = agent.ResultFile // the default would create a file in the host's /dev

	labels := map[string]string{
		LabelComponent: component, "app.kubernetes.io/part-of": "holdfast", podspec.LabelManagedBy: Manager,
	}
	podMeta := metav1.ObjectMeta{Labels: labels}
	b.Metadata.AddTo(&podMeta)
	job := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{Namespace: b.Namespace, Labels: labels},
		Spec: batchv1.JobSpec{
			BackoffLimit: new(int32(0)),
			Template: corev1.PodTemplateSpec{
				ObjectMeta: podMeta,
				Spec: corev1.PodSpec{
					RestartPolicy:                corev1.RestartPolicyNever,
					ServiceAccountName:           b.ServiceAccount,
					AutomountServiceAccountToken: new(false),
					ImagePullSecrets:             slices.Clone(b.PullSecrets),
					Tolerations:                  slices.Clone(b.Tolerations),
					InitContainers:               []corev1.Container{install},
					Containers:                   []corev1.Container{main},
					Volumes: []corev1.Volume{
						{Name: "agent", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
					},
				},
			},
		},
	}

	// Rook's ServiceAccounts may run as any user, so a platform assigns them none, and the Job keeps its own.
	pod := &job.Spec.Template.Spec
	b.Defaults.Complete(pod)
	pod.Containers[0].Image = b.Image // exactly the OSD's, from wherever Rook pulls it
	return job
}

// connect gives the Pod Ceph's network and admin key.
func (b Builder) connect(pod *corev1.PodTemplateSpec) {
	pod.Spec.HostNetwork = b.HostNetwork
	if b.Networks != "" {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, multusNetworks, b.Networks)
	}

	secret := func(name, key string) corev1.VolumeProjection {
		return corev1.VolumeProjection{Secret: &corev1.SecretProjection{
			LocalObjectReference: corev1.LocalObjectReference{Name: name},
			Items:                []corev1.KeyToPath{{Key: key, Path: key}},
		}}
	}

	mount(&pod.Spec, corev1.VolumeMount{Name: "ceph", MountPath: agent.ConfigDir, ReadOnly: true},
		corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
			secret("rook-ceph-admin-keyring", "keyring"),
			secret("rook-ceph-config", "mon_host"),
			{ConfigMap: &corev1.ConfigMapProjection{
				LocalObjectReference: corev1.LocalObjectReference{Name: "rook-config-override"},
				Optional:             new(true),
			}},
		}}})
}

// attach gives the Pod access to the disks of the OSD's node, even if the node is cordoned or tainted.
func (b Builder) attach(pod *corev1.PodSpec) {
	pod.NodeName = b.Node
	pod.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	pod.Containers[0].SecurityContext = &corev1.SecurityContext{Privileged: new(true), RunAsUser: new(int64(0))}
	mount(pod, corev1.VolumeMount{Name: "dev", MountPath: "/dev"}, hostPath("/dev"))
	mount(pod, corev1.VolumeMount{Name: "udev", MountPath: "/run/udev", ReadOnly: true}, hostPath("/run/udev"))
}

func hostPath(path string) corev1.VolumeSource {
	return corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path}}
}

func mount(pod *corev1.PodSpec, at corev1.VolumeMount, source corev1.VolumeSource) {
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: at.Name, VolumeSource: source})
	pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts, at)
}

// IsFinished reports whether the Job has completed or failed.
func IsFinished(job *batchv1.Job) bool {
	return slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed) && c.Status == corev1.ConditionTrue
	})
}
