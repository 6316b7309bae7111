package natsconvert

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// A content is the value of a file or an environment variable.
type content struct {
	text string
	// from is the Secret key that has the text, if one does.
	from v1beta1.SecretKeyReference
}

// value returns the content as a value of a section.
func (c content) value() any {
	if c.from.Name == "" {
		return c.text
	}
	return secretText{text: c.text, ref: c.from}
}

func (c *conversion) configMapContents(name string) map[string]content {
	contents := map[string]content{}
	for key, text := range deref(c.ConfigMaps[name]).Data {
		contents[key] = content{text: text}
	}
	return contents
}

func (c *conversion) secretContents(name string) map[string]content {
	contents := map[string]content{}
	for key, data := range deref(c.Release.Secrets[name]).Data {
		contents[key] = content{text: string(data), from: v1beta1.SecretKeyReference{Name: name, Key: key}}
	}
	return contents
}

// projectionsOf returns the ConfigMaps and Secrets of a volume in one form.
func projectionsOf(volume corev1.Volume) []corev1.VolumeProjection {
	switch {
	case volume.ConfigMap != nil:
		source := corev1.ConfigMapProjection{Items: volume.ConfigMap.Items}
		source.Name = volume.ConfigMap.Name
		return []corev1.VolumeProjection{{ConfigMap: &source}}
	case volume.Secret != nil:
		source := corev1.SecretProjection{Items: volume.Secret.Items}
		source.Name = volume.Secret.SecretName
		return []corev1.VolumeProjection{{Secret: &source}}
	}
	return deref(volume.Projected).Sources
}

// mountOf returns the server's innermost mount that contains the file, and the file's path in that volume.
func (c *conversion) mountOf(file string) (mount corev1.VolumeMount, inVolume string) {
	for _, next := range c.server.VolumeMounts {
		rest, isInside := strings.CutPrefix(path.Clean(file)+"/", path.Clean(next.MountPath)+"/")
		if isInside && len(next.MountPath) > len(mount.MountPath) {
			mount = next
			inVolume = path.Join(next.SubPath, next.SubPathExpr, rest)
		}
	}
	return mount, inVolume
}

// readFile returns a file that the server gets from a ConfigMap or Secret, and marks its mount as used.
func (c *conversion) readFile(file string) (content, bool) {
	mount, inVolume := c.mountOf(file)
	volume := podspec.Volume(c.StatefulSet.Spec.Template.Spec, mount.Name)
	for _, source := range projectionsOf(volume) {
		contents := c.configMapContents(deref(source.ConfigMap).Name)
		items := deref(source.ConfigMap).Items
		if source.Secret != nil {
			contents = c.secretContents(source.Secret.Name)
			items = source.Secret.Items
		}

		key := inVolume
		if len(items) > 0 {
			key = lists.FirstOrZero(items, func(item corev1.KeyToPath) bool { return path.Clean(item.Path) == inVolume }).Key
		}
		if found, exists := contents[key]; exists {
			c.usedMounts[mount.MountPath] = true
			return found, true
		}
	}
	return content{}, false
}

// perPod starts the stand-in for a value that differs between the Pods.
const (
	perPod  = "holdfast-per-pod-"
	podName = perPod + "name"
)

var kubernetesVariable = regexp.MustCompile(`\$\$|\$\([^)]+\)`)

// environment returns the server's environment variables as the kubelet resolves them.
func (c *conversion) environment() map[string]content {
	env := map[string]content{"HOSTNAME": {text: podName}}
	for _, from := range c.server.EnvFrom {
		contents := c.configMapContents(deref(from.ConfigMapRef).Name)
		maps.Copy(contents, c.secretContents(deref(from.SecretRef).Name))
		for key, value := range contents {
			env[from.Prefix+key] = value
		}
	}

	expand := func(reference string) string {
		if reference == "$$" {
			return "$"
		}
		if value, defined := env[strings.Trim(reference, "$()")]; defined {
			return value.text
		}
		return reference
	}

	for _, variable := range c.server.Env {
		if variable.ValueFrom == nil {
			env[variable.Name] = content{text: kubernetesVariable.ReplaceAllStringFunc(variable.Value, expand)}
		} else if value, found := c.readVariable(*variable.ValueFrom); found {
			env[variable.Name] = value
		}
	}
	return env
}

func (c *conversion) readVariable(from corev1.EnvVarSource) (value content, found bool) {
	switch field := deref(from.FieldRef).FieldPath; {
	case from.SecretKeyRef != nil:
		value, found = c.secretContents(from.SecretKeyRef.Name)[from.SecretKeyRef.Key]
		return value, found
	case from.ConfigMapKeyRef != nil:
		value, found = c.configMapContents(from.ConfigMapKeyRef.Name)[from.ConfigMapKeyRef.Key]
		return value, found
	case field == "metadata.namespace":
		return content{text: c.Cluster.Namespace}, true
	case field == "metadata.name":
		return content{text: podName}, true
	}
	return content{text: perPod + "field"}, true
}

// claimAt returns the volume claim template that stores dir, or "", and the path of dir in that volume. It marks the
// mount as used.
func (c *conversion) claimAt(dir string) (claim, inVolume string) {
	mount, inVolume := c.mountOf(dir)
	isMounted := func(claim corev1.PersistentVolumeClaim) bool { return claim.Name == mount.Name }
	if !slices.ContainsFunc(c.StatefulSet.Spec.VolumeClaimTemplates, isMounted) {
		return "", ""
	}
	c.usedMounts[mount.MountPath] = true
	return mount.Name, inVolume
}
