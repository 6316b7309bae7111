package garageoperator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A config is garage.toml, with the keys of a table as TABLE.KEY.
type config map[string]any

func parseConfig(content []byte) (config, error) {
	var tree map[string]any
	if err := toml.Unmarshal(content, &tree); err != nil { // the error can quote a secret
		return nil, errors.New("its garage.toml is not valid. Wait for garage-operator")
	}

	flat := config{"consistency_mode": "consistent", "db_engine": "lmdb"}
	for key, value := range tree {
		table, isTable := value.(map[string]any)
		for name, inner := range table {
			flat[key+"."+name] = inner
		}
		if !isTable {
			flat[key] = value
		}
	}
	return flat, nil
}

func (c config) text(key string) string {
	value, _ := c[key].(string)
	return value
}

// dataDirs returns the paths in data_dir.
func (c config) dataDirs() (dirs []string) {
	list, isList := c["data_dir"].([]any)
	if !isList {
		return []string{c.text("data_dir")}
	}
	for _, entry := range list {
		table, _ := entry.(map[string]any)
		dirs = append(dirs, config(table).text("path"))
	}
	return dirs
}

// runningConfig returns the garage.toml that the member's Pod mounts.
func (s *Source) runningConfig(m *member) (config, error) {
	for _, volume := range m.pod.Spec.Volumes {
		if volume.ConfigMap == nil {
			continue
		}
		found := ptr.Deref(s.objects.get(kindConfigMap, m.pod.Namespace, volume.ConfigMap.Name), object{})
		if content := text(&found, "data", render.ConfigKey); content != "" {
			return parseConfig([]byte(content))
		}
	}
	return nil, errors.New("its Pod mounts no garage.toml from a ConfigMap of garage-operator. Move any secrets out of " +
		"the configuration, for example by removing the token from spec.discovery")
}

// checkMember returns the member's admin token, or the first reason why Holdfast's Pod could not take the place of the
// running one.
func (s *Source) checkMember(ctx context.Context, plan *takeover.Plan, c *cluster, m *member) (string, error) {
	if !(observe.Node{Pod: m.pod}).Ready() {
		return "", errors.New("it has no ready Pod. Repair it with garage-operator")
	}

	old, err := s.runningConfig(m)
	if err != nil {
		return "", err
	}

	next, err := parseConfig(m.rendered.Config)
	if err != nil {
		return "", err
	}

	changed, err := compareConfigs(old, next)
	if err != nil {
		return "", err
	}
	if err := m.comparePods(c); err != nil {
		return "", err
	}
	if err := m.compareVolumes(old, next); err != nil {
		return "", err
	}

	if err := s.checkTransition(ctx, m); err != nil {
		return "", err
	}
	if len(changed) > 0 {
		plan.Note("The Pods of %s get other values in garage.toml for %s", describe(c.saved), strings.Join(changed, ", "))
	}
	return s.checkCredentials(ctx, c, m, old)
}

// criticalSettings are the keys of garage.toml on which data or clients depend, apart from ports and directories.
var criticalSettings = []string{
	"replication_factor", "consistency_mode", "db_engine", "s3_api.s3_region", "s3_api.root_domain",
	"s3_web.root_domain",
}

// portOf returns what follows the last colon of an address, or all of it if it has none.
func portOf(address string) string { return address[strings.LastIndex(address, ":")+1:] }

// compareConfigs returns an error if a setting changes on which data or clients depend, and otherwise the names of the
// settings that change.
func compareConfigs(old, next config) ([]string, error) {
	var changed []string
	for _, key := range slices.Sorted(maps.Keys(old)) {
		was := fmt.Sprint(old[key])
		is := fmt.Sprint(cmp.Or(next[key], any("unset")))
		isAddress := strings.HasSuffix(key, "bind_addr")
		if isAddress {
			was = portOf(was)
			is = portOf(is)
		}

		switch {
		case was == is:
			continue
		case strings.HasSuffix(key, "_dir") || strings.HasSuffix(key, "_file"):
			continue // compareVolumes and checkCredentials check what the paths lead to
		case isAddress || slices.Contains(criticalSettings, key):
			return nil, fmt.Errorf("%s would change from %s to %s. Set the running value in the spec", key, was, is)
		default:
			changed = append(changed, key)
		}
	}
	return changed, nil
}

// comparePods returns an error if Holdfast's Pod would change the image, the user or a label, or lose data.
func (m *member) comparePods(c *cluster) error {
	old := &m.template.Spec
	next := new(m.next().Spec)
	switch {
	case render.Image(*old) != render.Image(*next):
		return fmt.Errorf("the image of container %s would change from %q to %q. Wait for garage-operator's rollout, or "+
			"set the image in the spec", render.ContainerGarage, render.Image(*old), render.Image(*next))
	case userOf(old) != userOf(next):
		return fmt.Errorf("user %d could not read the data of user %d. Set securityContext.runAsUser", userOf(next),
			userOf(old))
	case render.EphemeralVolume(*next) != "" && !m.node.IsGateway():
		return errors.New("replacing its Pod would lose the data in its EmptyDir. Delete the GarageCluster, and create it " +
			"again after the takeover")
	}

	for key, value := range m.podLabels(c) {
		if has := m.pod.Labels[key]; has != value && has != "" && key != v1beta2.LabelKubernetesNode {
			return fmt.Errorf("its Pod has the label %s=%s, but Holdfast needs %s. Remove it from podLabels", key, has, value)
		}
	}
	return nil
}

// compareVolumes checks that each of Garage's directories stays on its volume.
func (m *member) compareVolumes(old, next config) error {
	was := []string{old.text("metadata_dir")}
	is := []string{next.text("metadata_dir")}
	if !m.node.IsGateway() {
		if !slices.Equal(old.dataDirs(), next.dataDirs()) { // Garage finds blocks by these paths
			return fmt.Errorf("data_dir would change from %s to %s. Set the running paths in the spec",
				msgfmt.Names(old.dataDirs()), msgfmt.Names(next.dataDirs()))
		}
		was = append(was, old.dataDirs()...)
		is = append(is, next.dataDirs()...)
	}

	pod := m.next().Spec
	pod.Volumes = slices.Clone(pod.Volumes)
	for _, pvc := range m.rendered.PVCs {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: pvc.Volume, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pvc.Name},
		}})
	}

	for i := range was {
		from := location(&m.pod.Spec, was[i])
		to := location(&pod, is[i])
		if from != to {
			return fmt.Errorf("%s is on %s, but Holdfast would use %s. %s", was[i], from, to, useManual)
		}
	}
	return nil
}

// volumeOfFile returns the volume that contains a file of the Garage container, and the file's path in that volume.
func volumeOfFile(pod *corev1.PodSpec, file string) (volume corev1.Volume, relative string) {
	var best corev1.VolumeMount
	for _, mount := range garageContainer(pod).VolumeMounts {
		if strings.HasPrefix(file+"/", path.Clean(mount.MountPath)+"/") && len(mount.MountPath) > len(best.MountPath) {
			best = mount
		}
	}
	if i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == best.Name }); i >= 0 {
		volume = pod.Volumes[i]
	}
	relative = path.Join(best.SubPath, best.SubPathExpr, strings.TrimPrefix(file, best.MountPath))
	return volume, strings.Trim(relative, "/")
}

// location describes where a directory of the Garage container is stored.
func location(pod *corev1.PodSpec, dir string) string {
	volume, relative := volumeOfFile(pod, dir)
	switch {
	case volume.PersistentVolumeClaim != nil:
		return "PVC " + path.Join(volume.PersistentVolumeClaim.ClaimName, relative)
	case volume.HostPath != nil:
		return "host path " + path.Join(volume.HostPath.Path, relative)
	}
	return "an ephemeral volume"
}

// checkTransition checks that Holdfast's CRD accepts the change to a generated GarageNode.
func (s *Source) checkTransition(ctx context.Context, m *member) error {
	old := s.schemas.convert(ctx, &takeover.Plan{}, m.saved)
	old.Object["status"] = map[string]any{"nodeId": m.id()}
	if err := s.schemas[v1beta1.KindGarageNode].rules.Validate(ctx, old.Object, m.pinned.DeepCopy().Object); err != nil {
		return fmt.Errorf("%s. %s", withoutValues(err), useManual)
	}
	return nil
}

// secretOf returns the Secret key from which the Pod reads a credential, by a variable or from a file.
func secretOf(pod *corev1.PodSpec, variable, file string) v1beta2.SecretKeyRef {
	for _, env := range garageContainer(pod).Env {
		if env.Name == variable && env.ValueFrom != nil && env.ValueFrom.SecretKeyRef != nil {
			return v1beta2.SecretKeyRef{Name: env.ValueFrom.SecretKeyRef.Name, Key: env.ValueFrom.SecretKeyRef.Key}
		}
		if env.Name == variable+"_FILE" {
			file = env.Value
		}
	}

	volume, key := volumeOfFile(pod, file)
	secret := ptr.Deref(volume.Secret, corev1.SecretVolumeSource{})
	if i := slices.IndexFunc(secret.Items, func(item corev1.KeyToPath) bool { return item.Path == key }); i >= 0 {
		key = secret.Items[i].Key
	}
	return v1beta2.SecretKeyRef{Name: secret.SecretName, Key: key}
}

// checkCredentials returns the admin token of the running Pod, if Holdfast's Pod could connect to that Pod.
func (s *Source) checkCredentials(ctx context.Context, c *cluster, m *member, old config) (string, error) {
	admin := secretOf(&m.pod.Spec, "GARAGE_ADMIN_TOKEN", old.text("admin.admin_token_file"))
	rpc := secretOf(&m.pod.Spec, "GARAGE_RPC_SECRET", old.text("rpc_secret_file"))
	isFromEnvironment := secretOf(&m.pod.Spec, "GARAGE_ADMIN_TOKEN", "") == admin
	canFindToken := admin.Name != "" && (admin.Key == render.KeyAdminToken || isFromEnvironment)
	if !canFindToken || rpc.Name == "" {
		return "", errors.New("its Pod does not read the admin token and the RPC secret from Secrets. Set " +
			"spec.network.rpcSecretRef, and spec.admin.adminTokenSecretRef with the key admin-token")
	}

	running, err := connect.Token(ctx, s.Client, c.Namespace, rpc)
	if err != nil {
		return "", err
	}

	next, err := s.nextRPCSecret(ctx, c)
	if err != nil {
		return "", err
	}
	if !strings.EqualFold(next, running) {
		return "", fmt.Errorf("the RPC secret would differ from the one in Secret %s. Set "+
			"spec.network.rpcSecretRef to a Secret with that value", rpc.Name)
	}
	return connect.Token(ctx, s.Client, c.Namespace, admin)
}

// nextRPCSecret returns the RPC secret that Holdfast would use, or "" if it would generate one.
func (s *Source) nextRPCSecret(ctx context.Context, c *cluster) (string, error) {
	ref := ptr.Deref(c.Spec.Network, v1beta2.NetworkSpec{}).RPCSecretRef
	var own corev1.Secret
	err := s.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: credentials.RPCName(c.Name, ref != nil)}, &own)
	switch {
	case err == nil && controllerOf(&own) != c.UID:
		return "", fmt.Errorf("the name of Secret %s is needed, but the GarageCluster does not control it. Copy it to "+
			"another name, and set spec.network.rpcSecretRef to the copy", own.Name)
	case err == nil:
		return string(own.Data[render.KeyRPCSecret]), nil
	case client.IgnoreNotFound(err) != nil:
		return "", err
	case ref == nil:
		return "", nil
	}

	return connect.Token(ctx, s.Client, c.Namespace,
		v1beta2.SecretKeyRef{Name: ref.Name, Key: cmp.Or(ref.Key, render.KeyRPCSecret)})
}
