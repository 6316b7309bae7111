package garageoperator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	manifests "github.com/holdfast-dev/holdfast/config"
	"github.com/holdfast-dev/holdfast/internal/cli/export"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/webhook"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A kindSchema is one of Holdfast's CRDs.
type kindSchema struct {
	crd     *apiextensionsv1.CustomResourceDefinition
	version string
	rules   *webhook.SchemaRules
	// source is garage-operator's schema of the same version, or nil.
	source *apiextensionsv1.JSONSchemaProps
}

// schemas is keyed by kind.
type schemas map[string]kindSchema

var loadSchemas = sync.OnceValues(func() (schemas, error) {
	files, _ := fs.Glob(manifests.GarageCRDs, "crd/*") // the pattern is valid
	found := schemas{}
	for _, file := range files {
		one := kindSchema{crd: &apiextensionsv1.CustomResourceDefinition{}}
		content, err := manifests.GarageCRDs.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if err := yaml.Unmarshal(content, one.crd); err != nil {
			return nil, err
		}
		one.version = one.crd.Spec.Versions[0].Name
		one.rules, err = webhook.CompileSchema(one.crd, one.version)
		if err != nil {
			return nil, err
		}
		found[one.crd.Spec.Names.Kind] = one
	}
	return found, nil
})

// convert returns a resource as Holdfast's CRD would store it, without a status, or nil if it is not acceptable.
func (s schemas) convert(ctx context.Context, plan *takeover.Plan, resource *object) *object {
	out := resource.DeepCopy()
	delete(out.Object, "status")
	s[out.GetKind()].dropSourceDefaults(out)
	for _, path := range withoutEffect(resource) {
		if _, found, _ := unstructured.NestedFieldNoCopy(out.Object, strings.Split(path, ".")...); found {
			unstructured.RemoveNestedField(out.Object, strings.Split(path, ".")...)
			plan.Dropped = append(plan.Dropped, fmt.Sprintf("%s of %s, which has no effect", path, describe(resource)))
		}
	}

	if err := s[out.GetKind()].rules.Validate(ctx, nil, out.Object); err != nil {
		plan.Block("%s: %s. Correct or remove these fields; see docs/reference/garage-compatibility.md",
			describe(resource), withoutValues(err))
		return nil
	}
	return out
}

// withoutEffect returns the paths of fields that Holdfast lacks, and whose removal changes nothing.
func withoutEffect(resource *object) []string {
	if resource.GetKind() == v1beta1.KindGarageAdminToken {
		return []string{"spec.name"}
	}

	paths := []string{
		"spec.role", // garage-operator's webhook adds it, and it would make a manifest without it unable to add gateways
		"spec.admin.adminTokenSecretRef.optional", "spec.admin.metricsTokenSecretRef.optional",
		"spec.network.rpcSecretRef.optional", "spec.connectTo.adminTokenSecretRef.optional",
		"spec.connectTo.rpcSecretRef.optional",
	}
	if text(resource, "spec", "connectTo", "clusterRef", "namespace") == resource.GetNamespace() {
		paths = append(paths, "spec.connectTo.clusterRef.namespace")
	}
	return paths
}

// withoutValues formats validation errors without the invalid values, which can be secret keys.
func withoutValues(err error) string {
	all, ok := errors.AsType[utilerrors.Aggregate](err)
	if !ok {
		return err.Error()
	}
	var texts []string
	for _, one := range all.Errors() {
		if invalid, ok := errors.AsType[*field.Error](one); ok {
			texts = append(texts, invalid.Field+": "+cmp.Or(invalid.Detail, invalid.Type.String()))
		}
	}
	return strings.Join(texts, "; ")
}

// A cluster is a GarageCluster as Holdfast will see it.
type cluster struct {
	*v1beta2.GarageCluster
	saved *object
	// pinned is the resource with the settings that keep its Pods as they are.
	pinned  *object
	plan    *render.Plan
	members []*member
}

// A member is a GarageNode as Holdfast will see it. Only node, saved and pinned are set for an external node.
type member struct {
	node          *v1beta1.GarageNode
	saved, pinned *object
	// generated is true if the operator writes the GarageNode.
	generated bool
	// workload is its StatefulSet or DaemonSet, with the given template.
	workload *object
	template corev1.PodTemplateSpec
	pod      *corev1.Pod
	rendered render.Node
}

func (m *member) id() string {
	return cmp.Or(text(m.saved, "status", "nodeId"), strings.ToLower(m.node.Spec.NodeID))
}

// next returns Holdfast's Pod template.
func (m *member) next() corev1.PodTemplateSpec {
	if m.node.InPool() {
		return m.rendered.DaemonSet.Spec.Template
	}
	return m.rendered.StatefulSet.Spec.Template
}

// running returns the members with a Pod.
func (c *cluster) running() []*member {
	return lists.Filter(c.members, func(m *member) bool { return m.pod != nil })
}

// convert derives s.clusters from s.objects. It needs neither the API server nor Garage.
func (s *Source) convert(ctx context.Context, plan *takeover.Plan) {
	s.clusters = nil
	s.schemas = s.schemas.withSource(typed[apiextensionsv1.CustomResourceDefinition](s.operator, kindCRD))
	converted := map[*object]*object{}
	for _, resource := range s.objects.resources() {
		converted[resource] = s.schemas.convert(ctx, plan, resource)
	}
	if len(plan.Blockers) > 0 {
		return
	}

	for _, saved := range s.objects.of(v1beta2.KindGarageCluster) {
		pinned := converted[saved]
		c := &cluster{GarageCluster: kube.Typed[v1beta2.GarageCluster](pinned), saved: saved, pinned: pinned}
		for _, node := range s.objects.of(v1beta1.KindGarageNode) {
			if node.GetNamespace() == c.Namespace && text(node, "spec", "clusterRef", "name") == c.Name {
				c.members = append(c.members, s.locate(c, node, converted[node]))
			}
		}
		if err := c.render(plan); err != nil {
			plan.Block("%s: %v", describe(saved), err)
			continue
		}
		s.clusters = append(s.clusters, c)
	}
}

// locate finds a node's workload and Pod.
func (s *Source) locate(c *cluster, saved, converted *object) *member {
	m := &member{node: kube.Typed[v1beta1.GarageNode](converted), saved: saved, pinned: converted}
	m.workload = s.objects.get(kindStatefulSet, c.Namespace, m.node.Name)
	if m.node.InPool() {
		m.workload = s.objects.get(kindDaemonSet, c.Namespace, render.PoolName(c.Name, m.node.Spec.NodeLocalPoolName))
	}
	if m.workload == nil {
		return m
	}

	m.template = kube.Typed[appsv1.StatefulSet](m.workload).Spec.Template // a DaemonSet has the same field
	for _, pod := range s.objects.of(kindPod) {
		if controllerOf(pod) == m.workload.GetUID() && m.runsIn(kube.Typed[corev1.Pod](pod)) {
			m.pod = kube.Typed[corev1.Pod](pod)
		}
	}
	return m
}

// runsIn reports whether a Pod of the member's workload is the member's.
func (m *member) runsIn(pod *corev1.Pod) bool {
	if m.node.InPool() {
		return pod.Spec.NodeName == m.node.Spec.KubernetesNodeName
	}
	return pod.Name == render.PodName(m.node.Name)
}

// render pins the settings, and renders every member.
func (c *cluster) render(plan *takeover.Plan) error {
	var err error
	if c.IsHandle() {
		c.plan, err = render.HandlePlan(c.GarageCluster)
		return err
	}

	generated := render.GatewayNames(c.GarageCluster)
	for ordinal := range int(render.Replicas(c.GarageCluster)) {
		generated = append(generated, render.NodeName(c.Name, ordinal))
	}

	for _, m := range c.members {
		m.generated = m.node.InPool() || slices.Contains(generated, m.node.Name)
	}
	c.pinAll(plan)

	secret := render.SecretKey{Name: "any", Key: "any"}
	c.plan, err = render.NewPlan(render.Input{
		Cluster:      c.GarageCluster,
		Pools:        c.Spec.Storage.NodeLocalPools,
		RPC:          secret,
		Admin:        secret,
		Metrics:      secret,
		HasMetadata:  true,
		DefaultImage: "unpinned:latest",
	})
	if err != nil {
		return err
	}

	if err := c.generate(); err != nil {
		return err
	}
	for _, m := range c.running() {
		render.KeepNumberedVolumes(m.node, m.pod, nil)
		m.rendered, err = c.plan.Node(m.node)
		if err != nil {
			return err
		}
	}
	return nil
}

const useManual = "Set spec.layoutPolicy to Manual, which keeps each node as it is"

// generate replaces the specs of the generated GarageNodes with Holdfast's.
func (c *cluster) generate() error {
	wanted, err := c.plan.AutoNodes()
	if err != nil {
		return err
	}

	wanted = append(wanted, c.plan.Gateways()...)
	for _, m := range c.members {
		for _, pool := range c.Spec.Storage.NodeLocalPools {
			if pool.Name == m.node.Spec.NodeLocalPoolName {
				wanted = append(wanted, c.plan.Member(pool, m.node.Spec.KubernetesNodeName))
			}
		}
	}

	for _, want := range wanted {
		i := slices.IndexFunc(c.members, func(m *member) bool {
			return m.node.Name == want.Name && controllerOf(m.node) == c.UID
		})
		switch {
		case i < 0 && want.InPool():
			return fmt.Errorf("the member on Node %s must be called %s. Drain it, and select the Node again after the "+
				"takeover", want.Spec.KubernetesNodeName, want.Name)
		case i < 0:
			return fmt.Errorf("it does not control GarageNode %s, which Holdfast would add. %s", want.Name, useManual)
		}
		c.members[i].node.Spec = want.Spec
		c.members[i].node.Labels = want.Labels
		c.members[i].pinned.Object["spec"] = fieldsOf(&want.Spec)
	}
	return nil
}

// pinAll pins the settings of the cluster and its running members, and adds a manifest to the plan for each resource
// that changes.
func (c *cluster) pinAll(plan *takeover.Plan) {
	before := c.pinned.DeepCopy()
	for _, m := range c.running() {
		own := m.pinned.DeepCopy()
		c.pin(m)
		m.node = kube.Typed[v1beta1.GarageNode](m.pinned)
		c.GarageCluster = kube.Typed[v1beta2.GarageCluster](c.pinned)
		addManifest(plan, own, m.pinned)
	}

	if c.Spec.ConnectTo == nil {
		c.pinDurability(plan)
	}
	addManifest(plan, before, c.pinned)
}

// pinDurability adds the settings that takeover.Plan.AdoptDurability makes to the manifest.
func (c *cluster) pinDurability(plan *takeover.Plan) {
	nodes := lists.Map(c.members, func(m *member) *v1beta1.GarageNode { return m.node })
	before := fieldsOf(&c.Spec.Storage)
	plan.AdoptDurability(c.Namespace+"/"+c.Name, c.GarageCluster, nodes...)
	for name, value := range fieldsOf(&c.Spec.Storage) {
		if before[name] == nil {
			_ = unstructured.SetNestedField(c.pinned.Object, value, "spec", "storage", name) // the parents are objects
		}
	}
}

// pin sets the image and the security contexts where Holdfast's defaults would replace those of the running Pod.
func (c *cluster) pin(m *member) {
	holder, effective := c.holderOf(m)
	garage := garageContainer(&m.template.Spec)
	switch {
	case m.node.Spec.Image != "" && !m.generated:
		// The GarageNode already names its image.
	case m.node.Spec.ImageRepository != "" && !m.generated:
		holder["image"] = garage.Image
	case c.Spec.Image == "":
		c.pinned.Object["spec"].(map[string]any)["image"] = garage.Image
	}

	isRoot := userOf(&m.template.Spec) == rootUser
	if effective.SecurityContext == nil || render.HasImageUser(m.template.Spec) {
		pod := ptr.Deref(m.template.Spec.SecurityContext, corev1.PodSecurityContext{})
		pod.RunAsUser = new(userOf(&m.template.Spec))
		holder["securityContext"] = fieldsOf(&pod)
	}
	if isRoot && effective.ContainerSecurityContext == nil {
		// Root needs its capabilities in the directories of other users.
		unprivileged := &corev1.SecurityContext{AllowPrivilegeEscalation: new(false)}
		holder["containerSecurityContext"] = fieldsOf(cmp.Or(garage.SecurityContext, unprivileged))
	}
}

// holderOf returns the fields of the resource that configures the member's Pod, and the settings in effect.
func (c *cluster) holderOf(m *member) (map[string]any, v1beta2.PodTemplate) {
	child := func(parent map[string]any, name string) map[string]any {
		if parent[name] == nil {
			parent[name] = map[string]any{}
		}
		return parent[name].(map[string]any)
	}

	spec := child(c.pinned.Object, "spec")
	effective := render.InheritedTemplate(c.GarageCluster, m.node)
	for i, pool := range c.Spec.Storage.NodeLocalPools {
		if pool.Name == m.node.Spec.NodeLocalPoolName {
			fields := child(spec, "storage")["nodeLocalPools"].([]any)[i].(map[string]any)
			return child(fields, "podTemplate"), ptr.Deref(pool.PodTemplate, v1beta2.PodTemplate{})
		}
	}

	own := m.node.Spec
	switch {
	case !m.generated:
		effective.SecurityContext = cmp.Or(own.SecurityContext, effective.SecurityContext)
		effective.ContainerSecurityContext = cmp.Or(own.ContainerSecurityContext, effective.ContainerSecurityContext)
		return child(m.pinned.Object, "spec"), effective
	case m.node.IsGateway():
		return child(spec, "gateway"), effective
	}
	return child(spec, "storage"), effective
}

func garageContainer(pod *corev1.PodSpec) *corev1.Container {
	named := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == render.ContainerGarage })
	if named < 0 {
		return &pod.Containers[0]
	}
	return &pod.Containers[named]
}

const rootUser = 0

// userOf returns the user ID of the Garage process. Garage's image has no user of its own.
func userOf(pod *corev1.PodSpec) int64 {
	if container := garageContainer(pod).SecurityContext; container != nil && container.RunAsUser != nil {
		return *container.RunAsUser
	}
	if pod.SecurityContext != nil && pod.SecurityContext.RunAsUser != nil {
		return *pod.SecurityContext.RunAsUser
	}
	return rootUser
}

func addManifest(plan *takeover.Plan, before, after *object) {
	if !equality.Semantic.DeepEqual(before, after) {
		plan.Manifests = append(plan.Manifests, export.Manifest{
			TypeMeta: metav1.TypeMeta{APIVersion: after.GetAPIVersion(), Kind: after.GetKind()},
			Metadata: map[string]any{"name": after.GetName(), "namespace": after.GetNamespace()},
			Spec:     after.Object["spec"],
		})
	}
}
