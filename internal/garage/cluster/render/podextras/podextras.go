// Package podextras validates the containers and volumes that users add to Garage Pods. The webhook and the reconciler
// apply the same rules, so the rules also hold for objects that were admitted while the webhook was down.
package podextras

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// maxBytes limits the JSON size of one template's extras, which the CRD schema cannot do.
const maxBytes = 64 << 10

var (
	reservedContainer = regexp.MustCompile(`^(garage|purge-cluster-layout|garage-operator-.*)$`)
	reservedVolume    = regexp.MustCompile(`^(config|metadata|data|data-[0-9]+|rpc-secret|admin-token|metrics-token)$`)
)

// Error describes an invalid extra.
type Error struct {
	// Node names the GarageNode that has the field. It is empty for a field of the GarageCluster.
	Node string
	// Path is the field path, such as spec.storage.extraContainers[0].image.
	Path string
	// Reason is the reason for the PodExtrasValid condition.
	Reason  string
	Message string
}

// Error implements the error interface.
func (e *Error) Error() string {
	if e.Node != "" {
		return fmt.Sprintf("GarageNode %s: %s: %s", e.Node, e.Path, e.Message)
	}
	return e.Path + ": " + e.Message
}

// Template is the effective extras of one Pod template.
type Template struct {
	v1beta2.PodExtras
	// Node names the GarageNode that the template belongs to, if any. Path is the parent field of the three lists.
	Node, Path string
	// Ports maps the TCP ports on which Garage listens to the listeners' names.
	Ports map[int32]string
	// UnknownVolumes is true if the inherited extraVolumes could not be read. Any unreserved volume may then be mounted.
	UnknownVolumes bool
}

// Override returns base with each list that own sets replaced. An empty list also counts as set.
func Override(base, own v1beta2.PodExtras) v1beta2.PodExtras {
	if own.InitContainers != nil {
		base.InitContainers = own.InitContainers
	}
	if own.ExtraContainers != nil {
		base.ExtraContainers = own.ExtraContainers
	}
	if own.ExtraVolumes != nil {
		base.ExtraVolumes = own.ExtraVolumes
	}
	return base
}

// Validate returns an *Error for the first invalid extra.
func (t Template) Validate() error { return t.AddTo(&corev1.PodSpec{}) }

// AddTo appends the extras to the operator's Pod spec, whose container and volume names are also reserved. It returns
// an *Error for the first invalid extra, and then leaves the Pod spec unchanged.
func (t Template) AddTo(pod *corev1.PodSpec) error {
	if encoded, _ := json.Marshal(t.PodExtras); len(encoded) > maxBytes {
		return t.invalid("", v1beta2.ReasonInvalidContainer, "initContainers, extraContainers and extraVolumes "+
			"have %d bytes, but the limit is %d; move scripts to a ConfigMap", len(encoded), maxBytes)
	}

	b := builder{Template: t, operator: pod, result: pod.DeepCopy()}
	for i, extra := range t.ExtraVolumes {
		if err := b.addVolume(fmt.Sprintf(".extraVolumes[%d]", i), extra); err != nil {
			return err
		}
	}

	for i, extra := range t.InitContainers {
		if err := b.addContainer(fmt.Sprintf(".initContainers[%d]", i), extra, asInitContainer); err != nil {
			return err
		}
	}

	for i, extra := range t.ExtraContainers {
		if err := b.addContainer(fmt.Sprintf(".extraContainers[%d]", i), extra, asRegularContainer); err != nil {
			return err
		}
	}

	*pod = *b.result
	return nil
}

// CheckPVCs returns an *Error if an extra volume refers to a PVC for which belongsToGarage returns true.
func (t Template) CheckPVCs(belongsToGarage func(name string) bool) error {
	for i, extra := range t.ExtraVolumes {
		volume, _ := extra.Resolve() // Validate reports the error
		if pvc := volume.PersistentVolumeClaim; pvc != nil && belongsToGarage(pvc.ClaimName) {
			return t.invalid(fmt.Sprintf(".extraVolumes[%d].persistentVolumeClaim.claimName", i),
				v1beta2.ReasonManagedClaimReuse, "PVC %s belongs to a Garage node; use a different PVC", pvc.ClaimName)
		}
	}
	return nil
}

func (t Template) invalid(field, reason, format string, args ...any) error {
	return &Error{Node: t.Node, Path: t.Path + field, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// A builder adds extras to result, which starts as a copy of the operator's Pod spec.
type builder struct {
	Template
	operator, result *corev1.PodSpec
}

func (b builder) addVolume(at string, extra v1beta2.PodExtraVolume) error {
	volume, err := extra.Resolve()
	switch {
	case err != nil:
		return b.invalid(at, v1beta2.ReasonDecodeError, "%v", err)
	case b.isOperatorVolume(volume.Name):
		return b.invalid(at+".name", v1beta2.ReasonReservedName, "%s is reserved for the operator", volume.Name)
	case len(validation.IsDNS1123Label(volume.Name)) > 0 || hasVolume(b.result, volume.Name):
		return b.invalid(at+".name", v1beta2.ReasonInvalidContainer, "%q must be a unique DNS label", volume.Name)
	case countSources(volume.VolumeSource) != 1:
		return b.invalid(at, v1beta2.ReasonInvalidContainer, "must have exactly one source, such as emptyDir")
	}

	b.result.Volumes = append(b.result.Volumes, volume)
	return nil
}

// The values of isInit.
const (
	asInitContainer    = true
	asRegularContainer = false
)

func (b builder) addContainer(at string, extra v1beta2.PodExtraContainer, isInit bool) error {
	container, err := extra.Resolve()
	if err != nil {
		return b.invalid(at, v1beta2.ReasonDecodeError, "%v", err)
	}

	for i := range container.Ports { // the protocol is part of the key for server-side apply
		container.Ports[i].Protocol = cmp.Or(container.Ports[i].Protocol, corev1.ProtocolTCP)
	}
	if err := b.checkFields(at, container, isInit); err != nil {
		return err
	}
	if err := b.checkPorts(at, container); err != nil {
		return err
	}

	if err := b.checkMounts(at, container); err != nil {
		return err
	}

	if isInit {
		b.result.InitContainers = append(b.result.InitContainers, container)
	} else {
		b.result.Containers = append(b.result.Containers, container)
	}
	return nil
}

func (b builder) checkFields(at string, container corev1.Container, isInit bool) error {
	const reason = v1beta2.ReasonInvalidContainer
	name := container.Name
	policy := container.RestartPolicy
	switch {
	case reservedContainer.MatchString(name) || hasContainer(b.operator, name):
		return b.invalid(at+".name", v1beta2.ReasonReservedName, "%s is reserved for the operator", name)
	case len(validation.IsDNS1123Label(name)) > 0 || hasContainer(b.result, name):
		return b.invalid(at+".name", reason, "%q must be a DNS label that no other container uses", name)
	case container.Image == "":
		return b.invalid(at+".image", reason, "is required")
	case policy != nil && (!isInit || *policy != corev1.ContainerRestartPolicyAlways):
		return b.invalid(at+".restartPolicy", reason, "can be set only in initContainers, and only to Always")
	case len(container.VolumeDevices) > 0:
		return b.invalid(at+".volumeDevices", reason, "block devices are not supported")
	}
	return nil
}

func (b builder) checkPorts(at string, container corev1.Container) error {
	for i, port := range container.Ports {
		field := fmt.Sprintf("%s.ports[%d]", at, i)
		if port.HostPort != 0 {
			return b.invalid(field+".hostPort", v1beta2.ReasonInvalidContainer, "host ports are not supported")
		}
		if listener := b.Ports[port.ContainerPort]; listener != "" && port.Protocol == corev1.ProtocolTCP {
			return b.invalid(field+".containerPort", v1beta2.ReasonInvalidContainer,
				"port %d is used by Garage's %s listener", port.ContainerPort, listener)
		}
	}
	return nil
}

func (b builder) checkMounts(at string, container corev1.Container) error {
	for i, mount := range container.VolumeMounts {
		field := fmt.Sprintf("%s.volumeMounts[%d].name", at, i)
		if b.isOperatorVolume(mount.Name) {
			return b.invalid(field, v1beta2.ReasonOperatorVolumeMount, "cannot mount %s: Garage's volumes contain the "+
				"node's private key and its data; mount a volume from extraVolumes instead", mount.Name)
		}
		if !hasVolume(b.result, mount.Name) && !b.UnknownVolumes {
			return b.invalid(field, v1beta2.ReasonUnknownVolume, "container %s mounts %q, which is not in extraVolumes",
				container.Name, mount.Name)
		}
	}
	return nil
}

func (b builder) isOperatorVolume(name string) bool {
	return reservedVolume.MatchString(name) || hasVolume(b.operator, name)
}

func hasVolume(pod *corev1.PodSpec, name string) bool {
	return slices.ContainsFunc(pod.Volumes, func(volume corev1.Volume) bool { return volume.Name == name })
}

func hasContainer(pod *corev1.PodSpec, name string) bool {
	named := func(container corev1.Container) bool { return container.Name == name }
	return slices.ContainsFunc(pod.InitContainers, named) || slices.ContainsFunc(pod.Containers, named)
}

func countSources(source corev1.VolumeSource) int {
	count := 0
	for _, value := range reflect.ValueOf(source).Fields() {
		if !value.IsZero() {
			count++
		}
	}
	return count
}
