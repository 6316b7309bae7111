//go:build linux

package framework

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// System describes an operator and the server image that it runs.
type System struct {
	// Name is "nats", "garage", "rook" or "backup".
	Name string
	// Release is the Helm release name.
	Release string

	chart       string        // directory under charts/
	program     string        // name of the operator's binary and image
	tag         string        // tag of the operator's image
	valuesKey   string        // the operator's key in the chart values
	lease       string        // suffix of the leader election Lease
	serverImage string        // empty means images.QuickGarage
	sidecars    []string      // other images in the server Pods
	kind        client.Object // an empty cluster resource
	kinds       string        // resource names for kubectl
	label       string        // Pod label that holds the cluster name
	server      string        // Pod label that holds the server name
	forceDelete string        // annotation that allows deleting a cluster with data, if one is needed
	resync      time.Duration // how long ExpectSteadyState watches for writes

	// controllers maps the values keys of the chart's other controllers to whether they are installed.
	controllers map[string]bool
	// values are additional "key=value" chart settings.
	values []string

	// lists returns empty lists of the custom resources that the operator writes.
	lists func() map[string]client.ObjectList
	// version returns a value that changes when the object is written.
	version func(client.Object) string
}

// NATS returns the NATS cluster controller with the newest nats-server.
func NATS() System {
	return System{
		Name: images.NATS, Release: Namespace + "-nats", chart: "holdfast-nats", valuesKey: "cluster",
		program: "nats-cluster-controller", tag: "dev", lease: "cluster.nats.mikluko.io",
		serverImage: images.NATSServer(toolbox.Newest(toolbox.NATSServers)), sidecars: []string{images.Exporter},
		kind: &v1beta1.NatsCluster{}, kinds: "natsclusters", label: v1beta1.LabelCluster, server: v1beta1.LabelServer,
		forceDelete: v1beta1.AnnotationForceDelete, resync: 15 * time.Second,
		lists: func() map[string]client.ObjectList {
			return map[string]client.ObjectList{"NatsCluster": &v1beta1.NatsClusterList{}}
		},
		version:     client.Object.GetResourceVersion,
		controllers: map[string]bool{"jetstream": false, "auth": false},
	}
}

// NATSWithAllControllers returns NATS as "make up" installs it.
func NATSWithAllControllers() System {
	return NATS().With("jetstream").With("auth")
}

// With returns the system with another of its chart's controllers enabled, such as "jetstream". values are additional
// "key=value" chart settings.
func (s System) With(controller string, values ...string) System {
	s.controllers = maps.Clone(s.controllers)
	s.controllers[controller] = true
	s.values = slices.Concat(s.values, values)
	return s
}

// WithValues returns the system with additional "key=value" chart settings.
func (s System) WithValues(values ...string) System {
	s.values = slices.Concat(s.values, values)
	return s
}

// WithStandby returns the system with a second replica of its main controller.
func (s System) WithStandby() System { return s.WithValues(s.valuesKey + ".replicas=2") }

// WithoutExporter returns NATS without the exporter's image. Manifests must set spec.exporter.enabled to false.
func (s System) WithoutExporter() System {
	s.sidecars = nil
	return s
}

// Garage returns the Garage operator with the newest Garage, which is built from source.
func Garage() System {
	return System{
		Name: images.Garage, Release: Namespace + "-garage", chart: "holdfast-garage", valuesKey: "controller",
		program: "garage-operator", tag: "dev", lease: "garage.rajsingh.info",
		serverImage: images.GarageServer(toolbox.Newest(toolbox.GarageServers)),
		kind:        &v1beta2.GarageCluster{}, kinds: "garageclusters,garagenodes",
		label: v1beta2.LabelCluster, server: v1beta2.LabelNode, resync: 75 * time.Second,
		lists: func() map[string]client.ObjectList {
			return map[string]client.ObjectList{
				"GarageCluster": &v1beta2.GarageClusterList{}, "GarageNode": &garagev1beta1.GarageNodeList{},
			}
		},
		version: versionOfGarage,
	}
}

// GarageQuick is like Garage, but loads images.QuickGarage, which needs no Rust if a conda client is installed.
// The caller must select that image in spec.image or in the chart values.
func GarageQuick() System {
	system := Garage()
	system.serverImage = ""
	return system
}

// WithDefaultImage returns Garage with its image as the chart's default, so that manifests need not name it.
func (s System) WithDefaultImage(box *toolbox.Box) System {
	return s.WithValues("controller.garageImage=" + s.GarageImage(box))
}

// GarageImage returns the server image that a Garage system loads.
func (s System) GarageImage(box *toolbox.Box) string {
	return cmp.Or(s.serverImage, images.QuickGarage(box))
}

// GarageShortDelay is like Garage, but loads the short-delay test build, which uses less CPU. Manifests must name
// its image.
func GarageShortDelay() System {
	system := Garage()
	system.serverImage = images.ShortDelayGarage()
	return system
}

// GarageFastClock is like GarageShortDelay, with an operator whose clock is accelerated to match that build's
// 20-second block deletion delay.
func GarageFastClock() System {
	system := GarageShortDelay()
	system.tag = "fast"
	return system
}

// Rook returns the OSD replacement controller. Package rookenv installs it and provides Ceph.
func Rook() System {
	return System{
		Name: images.Rook, Release: Namespace + "-rook", chart: "holdfast-rook", valuesKey: "controller",
		program: "rook-osd-controller", tag: "dev", lease: "osd.rook.io",
	}
}

// Backup returns the backup controller with its agent.
func Backup() System {
	repository, _, _ := strings.Cut(images.BackupAgent, ":")
	return System{
		Name: images.Backup, Release: Namespace + "-backup", chart: "holdfast-backup", valuesKey: "controller",
		program: "backup-controller", tag: "dev", lease: "backup.holdfast.dev", serverImage: images.BackupAgent,
		kind:   &backupv1alpha1.HoldfastBackupSchedule{},
		kinds:  "holdfastbackupschedules,holdfastbackups,holdfastrestores,holdfastcopies",
		label:  backupv1alpha1.LabelOperation,
		values: []string{"agent.image.repository=" + repository},
	}
}

// Images returns the images of the operator and its server Pods.
func (s System) Images(box *toolbox.Box) []string {
	if s.Name == images.Rook {
		return []string{s.repository() + ":" + s.tag}
	}
	server := cmp.Or(s.serverImage, images.QuickGarage(box))
	refs := append([]string{s.repository() + ":" + s.tag, server}, s.sidecars...)
	for key, enabled := range s.controllers {
		if enabled {
			refs = append(refs, s.repositoryOf(key)+":"+s.tag)
		}
	}
	return refs
}

// settings returns the argument of Helm's --set flag.
func (s System) settings(extra ...string) string {
	values := []string{s.valuesKey + ".image.repository=" + s.repository(), s.valuesKey + ".image.tag=" + s.tag}
	if s.Name == images.Backup {
		values = append(values, "agent.image.tag="+s.tag)
	}
	if s.Name == images.Garage { // the toolbox cannot build the chart's default, which is not published as a crate
		values = append(values, "controller.garageImage="+images.GarageServer(toolbox.Newest(toolbox.GarageServers)))
	}
	for _, key := range slices.Sorted(maps.Keys(s.controllers)) {
		values = append(values, fmt.Sprintf("%s.enabled=%t", key, s.controllers[key]),
			key+".image.repository="+s.repositoryOf(key), key+".image.tag="+s.tag)
	}
	return strings.Join(slices.Concat(values, s.values, extra), ",")
}

func (s System) repositoryOf(controller string) string {
	return fmt.Sprintf("holdfast.dev/%s-%s-controller", s.Name, controller)
}

func (s System) repository() string { return "holdfast.dev/" + s.program }

// versionOfGarage ignores disk usage, which changes constantly because all nodes share the host's file system.
// It also ignores the floor of the block references, which rises whenever a load has doubled the data.
func versionOfGarage(object client.Object) string {
	node, is := object.(*garagev1beta1.GarageNode)
	if !is {
		return object.GetResourceVersion()
	}
	seen := node.DeepCopy()
	seen.ResourceVersion = ""
	seen.ManagedFields = nil
	seen.Status.DataPartition = nil
	seen.Status.MetadataPartition = nil
	seen.Status.Replication.MinBlockReferences = 0
	content, err := json.Marshal(seen)
	if err != nil {
		return err.Error()
	}
	return string(content)
}

// Use loads the system's images and installs its chart, unless it is already installed with the same settings.
func (e *Env) Use(ctx context.Context, system System) error {
	if err := e.LoadImages(ctx, system.Images(e.Box)...); err != nil {
		return err
	}
	e.installMu.Lock()
	defer e.installMu.Unlock()
	if e.installed[system.Name] == system.settings() {
		return nil
	}
	if err := e.Install(ctx, system); err != nil {
		return err
	}
	e.installed[system.Name] = system.settings()
	return nil
}

// Install installs or upgrades the system's chart and waits until the operator is ready. values are extra
// "key=value" chart settings.
func (e *Env) Install(ctx context.Context, system System, values ...string) error {
	return e.installChart(ctx, system, e.chartDir(system), values...)
}

// InstallOverCRDs installs the system's chart, and takes ownership of existing CRDs.
func (e *Env) InstallOverCRDs(ctx context.Context, system System) error {
	_, err := e.Helm(ctx, "install", system.Release, e.chartDir(system), "--namespace", Namespace, "--create-namespace",
		"--take-ownership", "--force-conflicts", "--set", system.settings())
	return err
}

func (e *Env) chartDir(system System) string {
	return filepath.Join(e.Box.Root, "charts", system.chart)
}

func (e *Env) installChart(ctx context.Context, system System, chart string, values ...string) error {
	if err := e.ensureChartNamespace(ctx); err != nil {
		return err
	}

	_, err := e.Helm(ctx, "upgrade", "--install", system.Release, chart,
		"--namespace", Namespace, "--wait", "--timeout", "3m", "--set", e.adapt(system.settings(values...)))
	if err != nil {
		return err
	}

	// A replaced Pod leads with its old settings until it has stopped.
	return Until(ctx, time.Minute, "the replaced controllers to stop", func(ctx context.Context) (bool, string) {
		pods, err := e.PodsWith(ctx, Namespace, "app.kubernetes.io/instance", system.Release)
		for name, pod := range pods {
			if pod.DeletionTimestamp != nil {
				return false, name + " is terminating"
			}
		}
		return err == nil, fmt.Sprint(err)
	})
}

// Uninstall removes the chart and waits until the controllers are gone.
func (e *Env) Uninstall(ctx context.Context, system System) error {
	_, err := e.Helm(ctx, "uninstall", system.Release, "--namespace", Namespace, "--wait", "--timeout", "3m")
	return err
}

// DeleteClusters deletes the system's clusters in a namespace, even if they hold data, and waits for their Pods to
// terminate.
func (e *Env) DeleteClusters(ctx context.Context, system System, namespace string) error {
	gvk, err := apiutil.GVKForObject(system.kind, e.Client.Scheme())
	if err != nil {
		return err
	}
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(gvk.GroupVersion().WithKind(gvk.Kind + "List"))
	if err := e.Client.List(ctx, list, client.InNamespace(namespace)); err != nil {
		return err
	}

	for _, object := range list.Items {
		if system.forceDelete == "" {
			break
		}
		before := object.DeepCopy()
		object.SetAnnotations(with(object.GetAnnotations(), system.forceDelete))
		if err := e.Client.Patch(ctx, &object, client.MergeFrom(before)); err != nil {
			return err
		}
	}

	if err := e.Client.DeleteAllOf(ctx, system.kind, client.InNamespace(namespace)); err != nil {
		return err
	}
	return Until(ctx, 3*time.Minute, "the servers to be gone", func(ctx context.Context) (bool, string) {
		var pods corev1.PodList
		err := e.Client.List(ctx, &pods, client.InNamespace(namespace), client.HasLabels{system.label})
		return err == nil && len(pods.Items) == 0, fmt.Sprintf("%d Pods, %v", len(pods.Items), err)
	})
}

func with(annotations map[string]string, name string) map[string]string {
	meta := metav1.ObjectMeta{Annotations: annotations}
	metav1.SetMetaDataAnnotation(&meta, name, "")
	return meta.Annotations
}
