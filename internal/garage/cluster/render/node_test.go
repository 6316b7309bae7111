package render_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// A node's Pod settings override the storage group's.
func TestTemplateMerge(t *testing.T) {
	p := plan(t, with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
		spec.ServiceAccountName = "group"
		spec.Logging.Level = "warn"
		spec.Logging.Syslog = new(true)
		spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "group"}}

		spec.Storage.PodTemplate = v1beta2.PodTemplate{
			Resources:         &corev1.ResourceRequirements{Limits: corev1.ResourceList{"memory": *size("1Gi")}},
			NodeSelector:      map[string]string{"disk": "ssd"},
			Tolerations:       []corev1.Toleration{{Key: "a"}},
			PodLabels:         map[string]string{"team": "x", "stage": "live"},
			PriorityClassName: "low",
			Env:               []corev1.EnvVar{{Name: "A", Value: "1"}, {Name: "B", Value: "1"}},
			EnvFrom:           []corev1.EnvFromSource{{Prefix: "X_"}},
			SecurityContext:   &corev1.PodSecurityContext{RunAsUser: new(int64(7))},
		}
	}))

	node := auto(t, p, 0)
	node.Spec.ServiceAccountName = "own"
	node.Spec.Logging.Level = "debug"
	node.Spec.PodTemplate = v1beta2.PodTemplate{
		NodeSelector: map[string]string{}, Tolerations: []corev1.Toleration{}, PodLabels: map[string]string{"team": "y"},
		Env: []corev1.EnvVar{{Name: "B", Value: "2"}, {Name: "C", Value: "2"}, {Name: "RUST_LOG", Value: "trace"}},
	}
	out := rendered(t, p, node)
	spec := pod(out)
	c := container(out)

	type merged struct {
		Selector, Tolerations                  int // an empty value on the node is an override
		Account, Priority, PullSecret, EnvFrom string
		User                                   int64
		Team, Stage, Limit                     string
	}

	labels := out.StatefulSet.Spec.Template.Labels
	limit := c.Resources.Limits["memory"]
	got := merged{
		Selector:    len(spec.NodeSelector),
		Tolerations: len(spec.Tolerations),
		Account:     spec.ServiceAccountName,
		Priority:    spec.PriorityClassName,
		PullSecret:  spec.ImagePullSecrets[0].Name,
		EnvFrom:     c.EnvFrom[0].Prefix,
		User:        *spec.SecurityContext.RunAsUser,
		Team:        labels["team"],
		Stage:       labels["stage"],
		Limit:       limit.String(),
	}

	if diff := cmp.Diff(merged{
		Selector:    0,
		Tolerations: 0,
		Account:     "own",
		Priority:    "low",
		PullSecret:  "group",
		EnvFrom:     "X_",
		User:        7,
		Team:        "y",
		Stage:       "live",
		Limit:       "1Gi",
	}, got); diff != "" {
		t.Errorf("merged (-want +got):\n%s", diff)
	}

	var env []string
	for _, variable := range c.Env {
		if variable.ValueFrom == nil {
			env = append(env, variable.Name+"="+variable.Value)
		}
	}

	want := []string{
		"GARAGE_CONFIG_FILE=/etc/garage/garage.toml", "RUST_LOG=trace", "GARAGE_LOG_TO_SYSLOG=true", "A=1", "B=2", "C=2",
	}
	if diff := cmp.Diff(want, env); diff != "" {
		t.Errorf("variables (-want +got):\n%s", diff)
	}
}

func TestTCPRetries(t *testing.T) {
	own := corev1.Sysctl{Name: "net/ipv4/tcp_retries2", Value: "7"}
	for name, c := range map[string]struct {
		security *corev1.PodSecurityContext
		want     corev1.Sysctl
	}{
		"default security context": {want: corev1.Sysctl{Name: "net.ipv4.tcp_retries2", Value: "4"}},
		"set by the user":          {security: &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{own}}, want: own},
	} {
		got := pod(first(t, with(func(_ *render.Input, s *v1beta2.GarageClusterSpec) {
			s.Network = &v1beta2.NetworkSpec{TCPRetries: 4}
			s.Storage.SecurityContext = c.security
		}))).SecurityContext
		if len(got.Sysctls) != 1 {
			t.Errorf("%s: len(got.Sysctls) = %v, want 1: %+v", name, len(got.Sysctls), got.Sysctls)
			continue
		}
		if got.Sysctls[0] != c.want {
			t.Errorf("%s: got.Sysctls[0] = %+v, want %+v", name, got.Sysctls[0], c.want)
		}
		if got.RunAsUser == nil {
			t.Errorf("%s: got.RunAsUser = nil, want a value", name)
		}
	}
}

func TestImage(t *testing.T) {
	const pinned = "registry.example.com:5000/dxflrs/garage:v2.3.0@sha256:" +
		"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	for name, c := range map[string]struct {
		byDefault, cluster, clusterRepository, node, nodeRepository, want string
	}{
		"the default":        {want: defaultImage},
		"cluster image":      {cluster: "a/b:v2.4.1", clusterRepository: "c/d", want: "a/b:v2.4.1"},
		"cluster repository": {clusterRepository: "c/d", want: "c/d:v2.3.0"},
		"with a digest": {
			byDefault: pinned, clusterRepository: "c/d", want: "c/d" + pinned[len("registry.example.com:5000/dxflrs/garage"):],
		},
		"without a tag":   {byDefault: "registry.example.com:5000/garage", clusterRepository: "c/d", want: "c/d"},
		"node image":      {cluster: "a/b:v2.4.1", node: "e:v2.4.0", nodeRepository: "f", want: "e:v2.4.0"},
		"node repository": {cluster: "a/b:v2.4.1", nodeRepository: "f", want: "f:v2.3.0"},
		"non-version tag": {cluster: "a/b:nightly", want: "a/b:nightly"},
	} {
		t.Run(name, func(t *testing.T) {
			p := plan(t, with(func(in *render.Input, spec *v1beta2.GarageClusterSpec) {
				if c.byDefault != "" {
					in.DefaultImage = c.byDefault
				}
				spec.Image = c.cluster
				spec.ImageRepository = c.clusterRepository
			}))

			node := auto(t, p, 0)
			node.Spec.Image = c.node
			node.Spec.ImageRepository = c.nodeRepository
			if got := container(rendered(t, p, node)).Image; got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
}

// Each volume becomes a claim template, a reference to an existing PVC, or an emptyDir.
func TestVolumes(t *testing.T) {
	p := plan(t, quickstart())
	node := auto(t, p, 0)
	node.Spec.Storage.Data = nil

	shape := func(s v1beta1.NodeVolumeShape) v1beta1.NodeVolumeShape { return s }
	node.Spec.Storage.DataPaths = []v1beta1.NodeDataPath{
		{
			Path: "/data/a", NodeVolumeShape: shape(v1beta1.NodeVolumeShape{
				Size: size("1Ti"), StorageClassName: new("fast"), Labels: map[string]string{"x": "y"},
			}),
		},
		{Path: "/data/b", Capacity: size("2Ti"), NodeVolumeShape: shape(v1beta1.NodeVolumeShape{ExistingClaim: "old"})},
		{
			Path: "/data/c", Capacity: size("1Gi"),
			NodeVolumeShape: shape(v1beta1.NodeVolumeShape{Type: v1beta2.VolumeTypeEmptyDir}),
		},
		{Path: "/data/d", ReadOnly: new(true), NodeVolumeShape: shape(v1beta1.NodeVolumeShape{Size: size("1Gi")})},
	}

	out := rendered(t, p, node)
	want := []render.PVC{
		{
			Name: "metadata-demo-storage-0-0", Volume: "metadata", Mount: "/data/metadata", Size: *size("1Gi"),
		},
		{
			Name: "data-0-demo-storage-0-0", Volume: "data-0", Mount: "/data/a", Size: *size("1Ti"),
			Data: true,
		},
		{Name: "old", Volume: "data-1", Mount: "/data/b", Existing: true},
		{
			Name: "data-3-demo-storage-0-0", Volume: "data-3", Mount: "/data/d", Size: *size("1Gi"),
			ReadOnly: true,
		},
	}

	if diff := cmp.Diff(want, out.PVCs); diff != "" {
		t.Errorf("rendered PVCs (-want +got):\n%s", diff)
	}

	alone, err := render.PVCs(node)
	if diff := cmp.Diff(want, alone); diff != "" {
		t.Errorf("PVCs from the spec alone (-want +got): %v\n%s", err, diff)
	}
	if volume := render.EphemeralVolume(pod(out)); volume != "data-2" {
		t.Errorf("ephemeral volume = %q, want data-2", volume)
	}

	var made, volumes []string
	for _, claim := range out.StatefulSet.Spec.VolumeClaimTemplates {
		made = append(made, claim.Name)
	}

	for _, volume := range pod(out).Volumes {
		volumes = append(volumes, volume.Name)
	}
	if diff := cmp.Diff([][]string{{"metadata", "data-0", "data-3"}, {"config", "data-1", "data-2"}},
		[][]string{made, volumes}); diff != "" {
		t.Errorf("claim templates and Pod volumes (-want +got):\n%s", diff)
	}

	mounts := map[string]string{}
	for _, mount := range container(out).VolumeMounts {
		mounts[mount.Name] = mount.MountPath
	}
	if diff := cmp.Diff(map[string]string{
		"config": "/etc/garage", "metadata": "/data/metadata", "data-0": "/data/a", "data-1": "/data/b",
		"data-2": "/data/c", "data-3": "/data/d",
	}, mounts); diff != "" {
		t.Errorf("mounts (-want +got):\n%s", diff)
	}
	if template := out.StatefulSet.Spec.VolumeClaimTemplates[1]; *template.Spec.StorageClassName != "fast" ||
		template.Labels["x"] != "y" {
		t.Errorf("claim: %+v", template)
	}
}

func TestExternalNodeHasNoPVCs(t *testing.T) {
	none, err := render.PVCs(&v1beta1.GarageNode{})
	if err != nil {
		t.Fatalf("render.PVCs() error = %v, want nil", err)
	}
	if none != nil {
		t.Errorf("none = %+v, want nil", none)
	}
}

func TestEphemeral(t *testing.T) {
	for name, want := range map[string]string{
		"metadata": "metadata", "data": "data", "data-0": "data-0", "datas": "", "mine": "",
	} {
		spec := corev1.PodSpec{
			Volumes: []corev1.Volume{{Name: name, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}},
		}
		if got := render.EphemeralVolume(spec); got != want {
			t.Errorf("%s: render.EphemeralVolume() = %q, want %q", name, got, want)
		}

		spec.Volumes[0].VolumeSource = corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{}}
		if got := render.EphemeralVolume(spec); got != "" {
			t.Errorf("%s as a ConfigMap volume: %q", name, got)
		}
	}
}

// An existing StatefulSet keeps its claim templates and gets all other changes.
func TestPVCTemplatesArePreserved(t *testing.T) {
	before := first(t, quickstart()).StatefulSet
	after := first(t, with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
		spec.Storage.Data.Size = size("200Gi")
		spec.Storage.PriorityClassName = "high"
	})).StatefulSet
	live := before.DeepCopy()
	live.Spec.VolumeClaimTemplates[0].Status.Phase = corev1.ClaimPending

	got := render.WithPVCTemplates(after, live.Spec.VolumeClaimTemplates)
	if diff := cmp.Diff(before.Spec.VolumeClaimTemplates, got.Spec.VolumeClaimTemplates); diff != "" {
		t.Errorf("claim templates (-live +got):\n%s", diff)
	}
	if diff := cmp.Diff(after.Spec.Template, got.Spec.Template); diff != "" {
		t.Errorf("Pod template (-rendered +got):\n%s", diff)
	}
}

// TestHashes checks which spec changes restart a node.
func TestHashes(t *testing.T) {
	was := first(t, quickstart())
	for name, c := range map[string]struct {
		change      func(*render.Input, *v1beta2.GarageClusterSpec)
		config, pod bool
	}{
		"nothing": {change: func(*render.Input, *v1beta2.GarageClusterSpec) {}, config: false, pod: false},
		"garage.toml": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) { s.Blocks.MaxConcurrentReads = 2 },
			config: true,
			pod:    false,
		},
		"the image": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) { s.Image = "x:v2.4.1" },
			config: false,
			pod:    true,
		},
		"a Pod's label": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) {
				s.Storage.PodLabels = map[string]string{"a": "b"}
			},
			config: false,
			pod:    true,
		},
		"a secret": {
			change: func(in *render.Input, _ *v1beta2.GarageClusterSpec) { in.Admin.Name = "other" },
			config: false,
			pod:    true,
		},
		"a secret's bytes": {
			change: func(in *render.Input, _ *v1beta2.GarageClusterSpec) { in.Admin.Digest = "other" },
			config: false,
			pod:    true,
		},
		"a port": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) { s.S3API = &v1beta2.S3APISpec{BindPort: 80} },
			config: true,
			pod:    true,
		},
		"PVC size": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) { s.Storage.Data.Size = size("200Gi") },
			config: false,
			pod:    false,
		},
		"the retention": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) {
				s.Storage.PVCRetentionPolicy = &v1beta2.PVCRetentionPolicy{WhenDeleted: "Delete"}
			},
			config: false,
			pod:    false,
		},
		"the layout's zones": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) {
				s.Zone = "b"
				s.DefaultNodeTags = []string{"t"}
			},
			config: false,
			pod:    false,
		},
		"the workers": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) { s.Workers.ResyncWorkerCount = 2 },
			config: false,
			pod:    false,
		},
		"more nodes": {
			change: func(_ *render.Input, s *v1beta2.GarageClusterSpec) { s.Storage.Replicas = new(int32(5)) },
			config: false,
			pod:    false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			is := first(t, with(c.change))
			if changed := is.ConfigHash != was.ConfigHash; changed != c.config {
				t.Errorf("config hash changed = %v", changed)
			}
			if changed := is.PodSpecHash != was.PodSpecHash; changed != c.pod {
				t.Errorf("Pod spec hash changed = %v", changed)
			}

			want := map[string]string{v1beta2.AnnotationConfigHash: is.ConfigHash, v1beta2.AnnotationPodSpecHash: is.PodSpecHash}
			for _, got := range []map[string]string{is.StatefulSet.Annotations, is.StatefulSet.Spec.Template.Annotations} {
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("annotations (-want +got):\n%s", diff)
				}
			}
		})
	}
}

// PVCs are deleted only if the retention policy requests it.
func TestDeletesPVCs(t *testing.T) {
	cluster := quickstart().Cluster
	if render.DeletesPVCs(cluster, false) || render.DeletesPVCs(cluster, true) {
		t.Error("PVCs are deleted without a retention policy")
	}

	for policy, want := range map[v1beta2.PVCRetentionPolicy][2]bool{
		{}:                      {},
		{WhenDeleted: "Delete"}: {true, false},
		{WhenScaled: "Delete"}:  {false, true},
		{WhenDeleted: "Retain"}: {},
	} {
		cluster.Spec.Storage.PVCRetentionPolicy = &policy
		for i, scaledAway := range []bool{false, true} {
			if got := render.DeletesPVCs(cluster, scaledAway); got != want[i] {
				t.Errorf("%+v, scaled away %v: %v", policy, scaledAway, got)
			}
		}
	}
}

func TestBudget(t *testing.T) {
	percent := intstr.FromString("50%")
	two := intstr.FromInt32(2)
	for name, c := range map[string]struct {
		budget      *common.PodDisruptionBudget
		replicas    int32
		manual      bool
		nodes       int32
		least, most *intstr.IntOrString
		none        bool
		serve       bool
	}{
		"all but one":             {replicas: 3, nodes: 3, least: &two},
		"all but one serving Pod": {replicas: 3, nodes: 3, least: &two, serve: true},
		"desired nodes count":     {replicas: 3, nodes: 0, least: &two},
		"leaving nodes count":     {replicas: 2, nodes: 3, least: &two},
		"manual nodes":            {replicas: 9, manual: true, nodes: 3, least: &two},
		"single node":             {replicas: 1, nodes: 1, most: new(intstr.FromInt32(1)), serve: true},
		"explicit minAvailable": {
			budget: &common.PodDisruptionBudget{MinAvailable: &percent}, replicas: 3, least: &percent,
		},
		"explicit maxUnavailable": {
			budget: &common.PodDisruptionBudget{MaxUnavailable: &percent}, replicas: 3, most: &percent,
		},
		"turned off": {budget: &common.PodDisruptionBudget{Enabled: new(false)}, replicas: 3, none: true},
	} {
		t.Run(name, func(t *testing.T) {
			p := plan(t, with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
				spec.Storage.PodDisruptionBudget = c.budget
				spec.Storage.Replicas = &c.replicas
				if c.manual {
					spec.LayoutPolicy = v1beta2.LayoutPolicyManual
				}
			}))

			at := slices.IndexFunc(p.Shared(c.nodes, c.serve), func(o client.Object) bool {
				_, is := o.(*policyv1.PodDisruptionBudget)
				return is
			})

			if c.none {
				if at >= 0 {
					t.Error("got a PodDisruptionBudget although it is disabled")
				}
				return
			}

			spec := p.Shared(c.nodes, c.serve)[at].(*policyv1.PodDisruptionBudget).Spec
			if diff := cmp.Diff([]*intstr.IntOrString{c.least, c.most},
				[]*intstr.IntOrString{spec.MinAvailable, spec.MaxUnavailable}); diff != "" {
				t.Errorf("minAvailable and maxUnavailable (-want +got):\n%s", diff)
			}
			if serving := spec.Selector.MatchLabels[v1beta2.LabelS3Member] == "true"; serving != (c.serve && c.most == nil) {
				t.Errorf("selects only serving Pods = %t", serving)
			}
		})
	}
}

// Clients reach only S3 members, peers reach unready Pods, and neither the Admin API nor RPC is exposed externally.
func TestServices(t *testing.T) {
	for kind, want := range map[v1beta2.ServiceType]string{
		"": "s3 admin web", v1beta2.ServiceTypeClusterIP: "s3 admin web", v1beta2.ServiceTypeNodePort: "s3 web",
		v1beta2.ServiceTypeLoadBalancer: "s3 web",
	} {
		p := plan(t, with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
			spec.Network = &v1beta2.NetworkSpec{Service: &v1beta2.ServiceSpec{Type: kind}}
		}))
		service := p.Shared(3, true)[0].(*corev1.Service)
		headless := p.Shared(3, true)[1].(*corev1.Service)
		var ports []string
		for _, port := range service.Spec.Ports {
			ports = append(ports, port.Name)
		}

		if got := strings.Join(ports, " "); got != want {
			t.Errorf("type %q has %s, want %s", kind, got, want)
		}
		if service.Spec.PublishNotReadyAddresses || service.Spec.Selector[v1beta2.LabelS3Member] != "true" {
			t.Errorf("the S3 Service includes non-members: %+v", service.Spec)
		}
		// Expect a headless Service that includes every Pod.
		if !headless.Spec.PublishNotReadyAddresses {
			t.Error("headless.Spec.PublishNotReadyAddresses = false, want true")
		}
		if headless.Spec.Selector[v1beta2.LabelS3Member] != "" {
			t.Errorf("headless.Spec.Selector[v1beta2.LabelS3Member] = %q, want it empty",
				headless.Spec.Selector[v1beta2.LabelS3Member])
		}
		if headless.Spec.ClusterIP != corev1.ClusterIPNone {
			t.Errorf("headless.Spec.ClusterIP = %q, want %q", headless.Spec.ClusterIP, corev1.ClusterIPNone)
		}

		labels := first(t, quickstart()).StatefulSet.Spec.Template.Labels
		if _, member := labels[v1beta2.LabelS3Member]; member {
			t.Error("the Pod template has the S3 membership label")
		}
		for key, value := range headless.Spec.Selector {
			if labels[key] != value {
				t.Errorf("Pod label %s = %q, but the selector wants %q", key, labels[key], value)
			}
		}
	}
}

func TestOrdinalRejectsMismatchedLabel(t *testing.T) {
	node, err := plan(t, quickstart()).AutoNode(0)
	if err != nil {
		t.Fatal(err)
	}

	node.Labels[v1beta2.LabelAutoNodeSlot] = "9"
	if number, mine := render.Ordinal(node); mine {
		t.Errorf("%s has ordinal %d", node.Name, number)
	}
}

func TestAutoNodes(t *testing.T) {
	p := plan(t, quickstart())
	nodes, err := p.AutoNodes()
	if err != nil {
		t.Fatal(err)
	}

	for i, node := range nodes {
		number, mine := render.Ordinal(node)
		if number != i {
			t.Errorf("%s: number = %v, want %v", node.Name, number, i)
		}
		if !mine {
			t.Errorf("%s: mine = false, want true", node.Name)
			continue
		}
		if node.Name != render.NodeName("demo", i) {
			t.Errorf(`%s: node.Name = %q, want render.NodeName("demo", i)`, node.Name, node.Name)
		}
	}

	manual := with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
		spec.Storage.LayoutPolicy = v1beta2.LayoutPolicyManual
	})
	none, err := plan(t, manual).AutoNodes()
	if len(nodes) != 3 {
		t.Errorf("len(nodes) = %v, want 3: %+v", len(nodes), nodes)
	}
	if len(none) != 0 {
		t.Errorf("len(none) = %v, want 0: %+v", len(none), none)
	}
	if err != nil {
		t.Errorf("err = %v, want nil", err)
	}

	want := []string{
		"garage.rajsingh.info/cluster=demo,garage.rajsingh.info/scale-target=storage",
		"garage.rajsingh.info/cluster=demo,garage.rajsingh.info/scale-target=disabled",
	}
	if diff := cmp.Diff(want, []string{
		render.ScaleSelector(quickstart().Cluster), render.ScaleSelector(manual.Cluster),
	}); diff != "" {
		t.Errorf("selectors (-want +got):\n%s", diff)
	}

	unset := quickstart().Cluster
	unset.Spec.Storage.Replicas = nil
	if got := render.Replicas(unset); got != 3 {
		t.Errorf("default replicas = %d, want 3", got)
	}
	if diff := cmp.Diff(v1beta2.Endpoints{
		S3: "http://demo.objects.svc:3900", Admin: "http://demo-headless.objects.svc:3903",
		RPC: "demo-headless.objects.svc:3901", WebPort: 3902, WebDomain: "demo.objects.svc",
	}, p.Endpoints()); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}
}

// Reserved environment variables are rejected even without schema validation.
func TestReservedNames(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(render.Reserved())) {
		p := plan(t, with(func(_ *render.Input, spec *v1beta2.GarageClusterSpec) {
			spec.Storage.Env = []corev1.EnvVar{{Name: name}}
		}))
		_, err := p.Node(auto(t, p, 0))
		if got := unsupported(t, err); !strings.HasSuffix(got, "spec.env["+name+"]") {
			t.Errorf("%s: refused as %s", name, got)
		}
	}
	err := error(&render.UnsupportedError{Path: "a", Message: "b"})
	if err.Error() != "a: b" {
		t.Errorf(`err = %q, want "a: b"`, err)
	}
	if errors.Unwrap(err) != nil {
		t.Errorf("errors.Unwrap(err) = %v, want nil", errors.Unwrap(err))
	}
}

// A size that the user raised on one node is preserved.
func TestKeepLargerSizes(t *testing.T) {
	storage := func(metadata, data string, paths ...string) *v1beta1.GarageNode {
		size := func(text string) v1beta1.NodeVolumeShape {
			return v1beta1.NodeVolumeShape{Size: new(resource.MustParse(text))}
		}
		node := &v1beta1.GarageNode{
			Spec: v1beta1.GarageNodeSpec{
				Storage: &v1beta1.NodeStorage{Metadata: v1beta1.NodeVolume{NodeVolumeShape: size(metadata)}},
			},
		}
		if data != "" {
			node.Spec.Storage.Data = &v1beta1.NodeVolume{NodeVolumeShape: size(data)}
		}
		for _, path := range paths {
			node.Spec.Storage.DataPaths = append(node.Spec.Storage.DataPaths, v1beta1.NodeDataPath{NodeVolumeShape: size(path)})
		}
		return node
	}
	for name, c := range map[string]struct{ wanted, there, want *v1beta1.GarageNode }{
		"unchanged":          {wanted: storage("1Gi", "1Gi"), there: storage("1Gi", "1Gi"), want: storage("1Gi", "1Gi")},
		"desired is larger":  {wanted: storage("2Gi", "3Gi"), there: storage("1Gi", "1Gi"), want: storage("2Gi", "3Gi")},
		"existing is larger": {wanted: storage("1Gi", "1Gi"), there: storage("2Gi", "3Gi"), want: storage("2Gi", "3Gi")},
		"mixed data paths": {
			wanted: storage("1Gi", "", "1Gi", "4Gi"),
			there:  storage("1Gi", "", "2Gi", "3Gi"),
			want:   storage("1Gi", "", "2Gi", "4Gi"),
		},
		"no existing storage": {wanted: storage("1Gi", "1Gi"), there: &v1beta1.GarageNode{}, want: storage("1Gi", "1Gi")},
		"fractional size": {
			wanted: storage("1Gi", "1Gi"),
			there:  storage("1Gi", "1.8Gi"),
			want:   storage("1Gi", "1932735284"),
		},
	} {
		before := c.wanted.DeepCopy()
		if diff := cmp.Diff(c.want, render.KeepLargerSizes(c.wanted, c.there)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if diff := cmp.Diff(before, c.wanted); diff != "" {
			t.Errorf("%s: the input was modified:\n%s", name, diff)
		}
	}
}
