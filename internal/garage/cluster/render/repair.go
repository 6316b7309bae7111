package render

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/metadatadir"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// RepairTask returns the Pod name and the subcommand for the current step of a metadata repair, if it has a task.
func RepairTask(node *v1beta1.GarageNode) (name, task string) {
	if node.Status.Repair.Step == v1beta1.RepairPreparing {
		task = metadatadir.TaskCheckSnapshots
	}
	if node.Status.Repair.Step == v1beta1.RepairReplacing {
		task = metadatadir.TaskReplaceDatabase
	}
	return MetadataTaskName(node.Name, task, node.Status.Repair.ID), task
}

// RepairPod returns the Pod that runs RepairTask on the volumes of a stopped node.
func RepairPod(node *v1beta1.GarageNode, rendered Node, image string) *corev1.Pod {
	garage := &corev1.Pod{}
	if node.InPool() {
		garage.Spec = rendered.DaemonSet.Spec.Template.Spec
		garage.Spec.NodeName = node.Spec.KubernetesNodeName
		garage.Spec.NodeSelector = nil
		garage.Spec.Affinity = nil
	} else {
		garage.Spec = *rendered.StatefulSet.Spec.Template.Spec.DeepCopy()
		for _, template := range rendered.StatefulSet.Spec.VolumeClaimTemplates {
			garage.Spec.Volumes = append(garage.Spec.Volumes, pvcVolume(template.Name, PVCName(template.Name, node.Name)))
		}
	}

	name, task := RepairTask(node)
	out := taskPod(node.Spec.ClusterRef.Name, garage, rendered.PodMetadata, image, task)
	out.Namespace = node.Namespace
	out.Name = name
	out.Spec.NodeSelector = garage.Spec.NodeSelector
	out.Spec.ActiveDeadlineSeconds = nil
	out.Spec.Affinity = &corev1.Affinity{NodeAffinity: deref(garage.Spec.Affinity).NodeAffinity}

	var settings config
	_ = toml.Unmarshal(rendered.Config, &settings) // it was encoded from this type
	container := &out.Spec.Containers[0]
	journal := node.Status.Repair
	container.Args = append(container.Args, settings.MetadataSnapshotsDir, journal.ID, journal.Snapshot,
		settings.DBEngine)
	container.Resources.Limits[corev1.ResourceCPU] = resource.MustParse("500m")
	for i, mount := range container.VolumeMounts {
		used := mount.MountPath == dirMetadata || within(settings.MetadataSnapshotsDir, mount.MountPath)
		container.VolumeMounts[i].ReadOnly = !used || task != metadatadir.TaskReplaceDatabase
	}
	return out
}

// NodeKeyPod returns the Pod that flushes or discards the key of the new node that runs in pod.
func NodeKeyPod(node *v1beta1.GarageNode, pod *corev1.Pod, user podspec.Metadata, image, task string) *corev1.Pod {
	out := taskPod(node.Spec.ClusterRef.Name, pod, user, image, task)
	readOnly := task != metadatadir.TaskDiscardKey
	out.Namespace = node.Namespace
	out.Name = MetadataTaskName(node.Name, task, fmt.Sprintf("%.8s", pod.UID))
	passDisks(&out.Spec.Containers[0], readOnly)
	for _, volume := range out.Spec.Volumes {
		if pvc := volume.PersistentVolumeClaim; pvc != nil {
			pvc.ReadOnly = readOnly // see DiskScanPod
		}
	}
	return out
}

// LastOutage returns the diskscan.Request.Outage before the Garage process in pod, and whether one is running.
func LastOutage(pod *corev1.Pod) (outage string, running bool) {
	garage := pods.Container(pod, ContainerGarage)
	if garage == nil || garage.State.Running == nil {
		return "", false
	}

	// from and to bound the outage, in Unix milliseconds. The task skips the files written just before from, which
	// may belong to interrupted uploads. The largest value skips none. StartedAt is rounded down to a second.
	from := int64(math.MaxInt64)
	to := garage.State.Running.StartedAt.Add(time.Second).UnixMilli()
	if last := garage.LastTerminationState.Terminated; last != nil && !strings.HasSuffix(last.Reason, "Unknown") {
		from = last.FinishedAt.UnixMilli()
	} else if garage.RestartCount > 0 { // only the newest file shows when the power failed
		from = 0
	}
	return fmt.Sprintf("%d-%d", from, to), true
}

// BlockSample returns the scan that samples the block files from before an outage of the node that runs in pod.
func BlockSample(node *v1beta1.GarageNode, pod *corev1.Pod, user podspec.Metadata, image, outage string) Scan {
	out := NodeKeyPod(node, pod, user, image, diskscan.Sample)
	restarts := deref(pods.Container(pod, ContainerGarage)).RestartCount
	out.Name = fmt.Sprintf("%s-%d-%.8s", out.Name, restarts, hashOf([]byte(outage)))
	replaceDeadlineWithProbe(out)

	const afterMetadataDir = 2 // a task's arguments start with its name and the metadata directory
	request := diskscan.Request{Kind: diskscan.Sample, ID: out.Name, Outage: outage}
	container := &out.Spec.Containers[0]
	directories := container.Args[afterMetadataDir:]
	container.Args = request.Args(directories)
	maps.Copy(container.Resources.Limits, sampleLimits(len(directories)))
	container.VolumeMounts = slices.DeleteFunc(container.VolumeMounts, func(mount corev1.VolumeMount) bool {
		return mount.MountPath == dirMetadata
	})
	out.Spec.Volumes = slices.DeleteFunc(out.Spec.Volumes, func(v corev1.Volume) bool {
		return !slices.ContainsFunc(container.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })
	})
	return Scan{Request: request, Pod: out}
}

// sampleLimits returns the limits of a container that samples block files. It sorts up to 65,536 directories per disk.
func sampleLimits(disks int) corev1.ResourceList {
	const (
		baseMemory    = 112 << 20
		memoryPerDisk = 16 << 20
	)
	return corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("500m"),
		corev1.ResourceMemory: *resource.NewQuantity(baseMemory+memoryPerDisk*int64(disks), resource.BinarySI),
	}
}
