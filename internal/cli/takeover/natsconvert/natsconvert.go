// Package natsconvert turns a release of the NATS Helm chart into a NatsCluster. It makes no request.
//
// Every key of nats.conf and every Pod setting is kept, is dropped with a reason, or blocks the takeover. The servers
// of the NatsCluster can share one cluster with those of the release.
package natsconvert

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/accounts"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// A Release is the state of a Helm release before the takeover.
type Release struct {
	StatefulSet *appsv1.StatefulSet
	// Pod is one of the StatefulSet's Pods, or nil. It shows the user and the image that the servers run with.
	Pod *corev1.Pod
	// Services are those of the release.
	Services []corev1.Service
	// ConfigMaps and Secrets have the objects that References names, by name. A missing one is left out.
	ConfigMaps map[string]*corev1.ConfigMap
	Secrets    map[string]*corev1.Secret
	// PVCs are those of the StatefulSet.
	PVCs []corev1.PersistentVolumeClaim
	// Others are the remaining objects of the release, such as its Ingress, PodMonitor and ServiceAccount.
	Others []unstructured.Unstructured
	// Version is what the servers report, such as 2.15.4. If it is empty, the image tag is used.
	Version string
	Options Options
}

// Options are the user's choices.
type Options struct {
	// SystemCredentials selects the credentials file of a system account user, for a release with a NATS operator.
	SystemCredentials v1beta1.SecretKeyReference
}

// A Result is the replacement for a release. It is incomplete if the plan has a blocker.
type Result struct {
	// Cluster is never nil. It has the name of the StatefulSet.
	Cluster *v1beta1.NatsCluster
	// Others are further manifests for Git. They must be created before Cluster.
	Others []client.Object
	// Secrets must be created before Cluster, and never be printed.
	Secrets []*corev1.Secret
	// Keep lists the objects that Cluster or its clients need. Those of the release must survive helm uninstall.
	Keep []corev1.TypedLocalObjectReference
	// DataClaim and ResolverClaim name the volume claim templates with the streams and the account JWTs, or are "".
	DataClaim, ResolverClaim string
	// Labels are those that every Pod of Cluster has.
	Labels map[string]string
}

// References returns the names of the ConfigMaps and Secrets that Convert reads.
func References(set *appsv1.StatefulSet, options Options) (configMaps, secrets []string) {
	secrets = []string{options.SystemCredentials.Name}
	pod := set.Spec.Template.Spec
	for _, source := range lists.FlatMap(pod.Volumes, projectionsOf) {
		configMaps = append(configMaps, deref(source.ConfigMap).Name)
		secrets = append(secrets, deref(source.Secret).Name)
	}

	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, variable := range container.Env {
			from := deref(variable.ValueFrom)
			configMaps = append(configMaps, deref(from.ConfigMapKeyRef).Name)
			secrets = append(secrets, deref(from.SecretKeyRef).Name)
		}
		for _, from := range container.EnvFrom {
			configMaps = append(configMaps, deref(from.ConfigMapRef).Name)
			secrets = append(secrets, deref(from.SecretRef).Name)
		}
	}

	isSet := func(name string) bool { return name != "" }
	return lists.Unique(lists.Filter(configMaps, isSet)), lists.Unique(lists.Filter(secrets, isSet))
}

// useBackup is the way out for a release that no helm upgrade can adapt.
const useBackup = "Migrate by backup and restore instead: see docs/how-to/migrate-from-nats-helm.md"

// A conversion consumes the settings of a release. Whatever is left over blocks the takeover.
type conversion struct {
	Release
	Result
	plan *takeover.Plan

	name string
	spec *v1beta1.NatsClusterSpec
	// server is the container of nats-server.
	server corev1.Container

	// sections are the blocks of nats.conf that have been opened.
	sections []*section
	// usedMounts and usedVariables are the mount paths and environment variables that the NatsCluster replaces.
	usedMounts, usedVariables map[string]bool
	// extra becomes spec.extraConfig.inline.
	extra map[string]any
	// literals are the secrets that have no Secret key of their own.
	literals map[string][]byte
}

// Convert adds every blocker, note and dropped setting to plan.
func Convert(release Release, plan *takeover.Plan) Result {
	set := release.StatefulSet
	cluster := &v1beta1.NatsCluster{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1beta1.GroupVersion.String(), Kind: v1beta1.KindNatsCluster},
		ObjectMeta: metav1.ObjectMeta{Namespace: set.Namespace, Name: set.Name},
		Spec:       v1beta1.NatsClusterSpec{Replicas: ptr.Deref(set.Spec.Replicas, 1)},
	}
	c := &conversion{
		Release:       release,
		Result:        Result{Cluster: cluster},
		plan:          plan,
		name:          set.Name,
		spec:          &cluster.Spec,
		server:        podspec.Container(set.Spec.Template.Spec.Containers, containerNATS),
		usedMounts:    map[string]bool{},
		usedVariables: map[string]bool{},
		extra:         map[string]any{},
		literals:      map[string][]byte{},
	}

	c.spec.Exporter.Enabled = new(false) // the release's own stays, if it has one
	c.convertImage()
	c.convertLabels()
	if config := c.readConfig(); config != nil {
		c.convertConfig(config)
		c.convertPod()
	}

	c.convertServices()
	c.convertExtraConfig()
	c.convertOthers()
	c.storeLiterals()
	c.checkCluster()
	return c.Result
}

func (c *conversion) drop(format string, args ...any) {
	c.plan.Dropped = append(c.plan.Dropped, fmt.Sprintf(format, args...))
}

func (c *conversion) literalsName() string { return c.name + "-helm-secrets" }

// refOf returns a Secret key with the value. That is the key which the value came from, or else a copy under key.
func (c *conversion) refOf(value any, key string) v1beta1.SecretKeyReference {
	if secret, isSecret := value.(secretText); isSecret {
		return secret.ref
	}
	c.literals[key] = []byte(textOf(value))
	return v1beta1.SecretKeyReference{Name: c.literalsName(), Key: key}
}

func (c *conversion) storeLiterals() {
	if len(c.literals) == 0 {
		return
	}

	c.Result.Secrets = []*corev1.Secret{{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: kindSecret},
		ObjectMeta: metav1.ObjectMeta{Namespace: c.Cluster.Namespace, Name: c.literalsName()},
		Data:       c.literals,
	}}
	c.plan.Note("Credentials are copied to Secret %s, which is not among the manifests. Back it up, and make later "+
		"changes there", c.literalsName())
}

// checkCluster blocks on what the controller would refuse, and notes what it could not do.
func (c *conversion) checkCluster() {
	secrets := map[string]map[string][]byte{c.literalsName(): c.literals}
	for name, secret := range c.Release.Secrets {
		secrets[name] = secret.Data
	}

	const refused = "The NatsCluster would be refused: %v. Change that with helm upgrade"
	if c.spec.StaticAuth != nil {
		if err := accounts.Check(*c.spec, secrets); err != nil {
			c.plan.Block(refused, err)
		}
	}
	if c.spec.Version == "" {
		return // convertImage has blocked
	}

	extra := c.spec.ExtraConfig.SecretKeyRef
	rendered, err := render.Render(render.Input{Cluster: c.Cluster, SecretConfig: secrets[extra.Name][extra.Key]})
	if err != nil {
		c.plan.Block(refused, err)
	}
	if rendered.NoSystemUser != "" {
		c.plan.Note("Without a system user, the operator cannot reload, remove or replace servers. To change that "+
			"later: %s", rendered.NoSystemUser)
	}

	if slices.ContainsFunc(rendered.External, func(service render.ExternalService) bool { return len(service.Open) > 0 }) {
		c.spec.ExposeWithoutLogins = new(true)
		c.plan.Note("Service %s admits clients from outside Kubernetes without a login. It stays open, with "+
			"exposeWithoutLogins in the manifest. To close it, see docs/how-to/nats-auth.md", c.name)
	}

	if jetStream := c.spec.JetStream; jetStream != nil && jetStream.SyncInterval == "" {
		c.plan.Note("Flushing is turned on, so that a power cut loses no acknowledged message. In our benchmarks, that " +
			"left 36%% to 48%% of the write throughput. To keep it off, first set " +
			"config.jetstream.merge.sync_interval to 2m with helm upgrade. See docs/how-to/power-cuts.md")
	}
	for _, risk := range render.Risks(c.Cluster) {
		c.plan.Note("NatsCluster %s keeps a risky setting. %s. See docs/how-to/power-cuts.md", c.name, risk)
	}
}

// deref returns the value that pointer points to, or the zero value.
func deref[T any](pointer *T) T {
	var zero T
	return ptr.Deref(pointer, zero)
}
