package garageoperator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/export"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// checkObjects reads the objects, and runs every check on them.
func (s *Source) checkObjects(ctx context.Context, plan *takeover.Plan) error {
	var err error
	s.objects, err = readObjects(ctx, s.Client)
	if err != nil {
		return err
	}

	for _, resource := range s.objects.resources() {
		checkIdle(plan, resource)
	}
	s.checkKeyNames(plan)
	s.checkBucketScopes(plan)
	s.convert(ctx, plan)
	if len(plan.Blockers) > 0 {
		return nil
	}

	s.checkWorkloads(plan)
	for _, c := range s.clusters {
		s.checkServices(plan, c)
		s.checkBudgets(plan, c)
		policiesErr := s.checkPolicies(ctx, plan, c)
		garageErr := s.checkGarage(ctx, plan, c)
		if err := cmp.Or(policiesErr, garageErr); err != nil {
			return err
		}
	}

	if len(s.objects.of(v1beta1.KindGarageBucket)) > 0 {
		plan.Note("Deleting a GarageCluster will delete no GarageBucket. Deleting a GarageBucket will keep the bucket, " +
			"unless its deletionPolicy is Delete")
	}

	for _, grant := range s.tenantGrants() {
		plan.Note("GarageReferenceGrant %s/%s will give namespace %s, for good, what its statuses name: %v",
			grant.Namespace, grant.Name, grant.Spec.From[0].Namespace, grant.Spec.To)
	}

	plan.Notes = slices.Compact(plan.Notes)
	plan.Blockers = slices.Compact(plan.Blockers)

	var pinned []client.Object
	for _, resource := range s.objects.resources() {
		hasManifest := slices.ContainsFunc(plan.Manifests, func(m export.Manifest) bool {
			return m.Kind == resource.GetKind() && m.Metadata["name"] == resource.GetName() &&
				m.Metadata["namespace"] == resource.GetNamespace()
		})
		if hasManifest {
			pinned = append(pinned, resource)
		}
	}
	return plan.CheckGitOps(ctx, s.Client, pinned...)
}

// checkIdle blocks on operations in progress, whose journals Holdfast cannot continue.
func checkIdle(plan *takeover.Plan, resource *object) {
	const wait = "Wait until garage-operator has finished, or cancel the request"
	if resource.GetDeletionTimestamp() != nil {
		plan.Block("%s is being deleted. %s", describe(resource), wait)
	}

	for _, request := range []string{"drain", "cycle", "purge-cluster-layout", "skip-dead-nodes", "purge-blocks"} {
		if value := resource.GetAnnotations()[group+"/"+request]; value != "" && value != "false" {
			plan.Block("%s has the annotation %s/%s. %s", describe(resource), group, request, wait)
		}
	}
	if suspended, _, _ := unstructured.NestedBool(resource.Object, "spec", "maintenance", "suspended"); suspended {
		plan.Block("%s is suspended. Set spec.maintenance.suspended to false", describe(resource))
	}
	if resource.GetKind() == v1beta2.KindGarageCluster {
		checkReady(plan, resource)
	}
}

func checkReady(plan *takeover.Plan, cluster *object) {
	status := kube.StatusOf(*cluster)
	if status.ObservedGeneration > 0 && status.ObservedGeneration < cluster.GetGeneration() { // as after a rollback
		plan.Block("The status of %s is older than its spec. Wait until garage-operator has finished", describe(cluster))
	}

	ready := v1beta2.ConditionReady
	if meta.FindStatusCondition(status.Conditions, v1beta2.ConditionManagementHandleReady) != nil {
		ready = v1beta2.ConditionManagementHandleReady // garage-operator sets no other on a handle
	}
	if !meta.IsStatusConditionTrue(status.Conditions, ready) {
		plan.Block("%s is not Ready. Follow its conditions, or delete it if it is unused", describe(cluster))
	}

	for _, condition := range []string{"StorageRolloutReady", "StorageDrainReady", v1beta2.ConditionNodeLocalPoolsReady} {
		if meta.IsStatusConditionFalse(status.Conditions, condition) {
			plan.Block("%s of %s is False. Wait until garage-operator has finished", condition, describe(cluster))
		}
	}
}

// checkWorkloads blocks on Pods that would belong to no member.
func (s *Source) checkWorkloads(plan *takeover.Plan) {
	var used []string
	for _, c := range s.clusters {
		for _, m := range c.running() {
			used = append(used, string(m.workload.GetUID()), string(m.pod.UID))
		}
	}

	for _, child := range s.objects.of(kindStatefulSet, kindDaemonSet, kindPod) {
		if !slices.Contains(used, string(child.GetUID())) {
			plan.Block("%s belongs to no running GarageNode. If it is an edge gateway, which stores no data, delete its "+
				"GarageCluster and create it again after the takeover. Otherwise wait for garage-operator", describe(child))
		}
	}
}

// nextLabels returns the labels of the Pod that replaces the member's.
func (c *cluster) nextLabels(m *member) map[string]string {
	return podspec.Overlay(m.next().Labels, m.podLabels(c))
}

// stopsMatching reports whether a selector of a running Pod would miss its replacement.
func (c *cluster) stopsMatching(selector *metav1.LabelSelector) bool {
	return slices.ContainsFunc(c.running(), func(m *member) bool {
		return takeover.Matches(selector, m.pod.Labels) && !takeover.Matches(selector, c.nextLabels(m))
	})
}

func (c *cluster) blockSelector(plan *takeover.Plan, what string) {
	plan.Block("%s selects labels that Holdfast's Pods would not match. Select %s=%s instead, or add the labels to "+
		"podLabels", what, v1beta2.LabelCluster, c.Name)
}

// checkServices blocks on Services that would stop selecting the Pods.
func (s *Source) checkServices(plan *takeover.Plan, c *cluster) {
	rendered := c.services()
	for _, child := range s.objects.of(kindService) {
		service := kube.Typed[corev1.Service](child)
		switch {
		case service.Namespace != c.Namespace:
			continue
		case rendered[service.Name] != nil:
			s.checkPorts(plan, service, rendered[service.Name])
		case c.isReadyService(child):
			plan.Note("%s will select the same Pods as Service %s, and is no longer updated", describe(child), c.Name)
		case c.stopsMatching(&metav1.LabelSelector{MatchLabels: service.Spec.Selector}):
			c.blockSelector(plan, describe(child))
		}
	}
}

// isReadyService reports whether the object is garage-operator's second client Service, which omits unready Pods.
// Holdfast's only client Service does that too.
func (c *cluster) isReadyService(o *object) bool {
	return o.GetKind() == kindService && o.GetName() == c.Name+"-ready" && controllerOf(o) == c.UID && !c.IsHandle()
}

func (s *Source) checkPolicies(ctx context.Context, plan *takeover.Plan, c *cluster) error {
	lost, err := takeover.LostPolicies(ctx, s.Client, plan, c.Namespace, c.stopsMatching)
	for _, name := range lost {
		c.blockSelector(plan, "NetworkPolicy "+name)
	}
	return err
}

// checkBudgets blocks if a Pod would have both a user's PodDisruptionBudget and Holdfast's, which exists by default.
func (s *Source) checkBudgets(plan *takeover.Plan, c *cluster) {
	for _, child := range s.objects.of(kindBudget) {
		if child.GetNamespace() != c.Namespace || controllerOf(child) == c.UID {
			continue
		}

		for _, m := range c.running() {
			next := c.nextLabels(m)
			if takeover.Matches(kube.Typed[policyv1.PodDisruptionBudget](child).Spec.Selector, next) && c.hasBudget(next) {
				plan.Block("The Pods would have %s and Holdfast's own, and Kubernetes evicts no Pod that has two. Delete it, "+
					"or set podDisruptionBudget.enabled to false in spec.storage and any spec.gateway of %s", describe(child),
					describe(c.saved))
			}
		}
	}
}

// hasBudget reports whether Holdfast renders a PodDisruptionBudget for a Pod with the labels.
func (c *cluster) hasBudget(labels map[string]string) bool {
	return slices.ContainsFunc(c.sharedObjects(), func(o client.Object) bool {
		budget, ok := o.(*policyv1.PodDisruptionBudget)
		return ok && takeover.Matches(budget.Spec.Selector, labels)
	})
}

// sharedObjects returns what Holdfast renders for the cluster as a whole.
func (c *cluster) sharedObjects() []client.Object {
	// The checks read only selectors and ports, so these need not be the real numbers.
	const (
		nodes      = 1
		gateways   = 0
		allServeS3 = true
	)
	return append(c.plan.Shared(nodes, allServeS3), c.plan.GatewayObjects(gateways)...)
}

// services returns the Services that Holdfast renders, by name.
func (c *cluster) services() map[string]*corev1.Service {
	found := map[string]*corev1.Service{}
	if c.IsHandle() {
		return found
	}

	all := c.sharedObjects()
	for _, m := range c.running() {
		all = append(all, c.plan.PublicEndpoint(m.node).Service)
	}

	for _, one := range all {
		if service, _ := one.(*corev1.Service); service != nil {
			found[service.Name] = service
		}
	}
	return found
}

// checkPorts lists the ports that a Service loses, and blocks if a GarageCluster connects to one.
func (s *Source) checkPorts(plan *takeover.Plan, old, next *corev1.Service) {
	for _, port := range old.Spec.Ports {
		isKept := slices.ContainsFunc(next.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == port.Port })
		if old.Spec.ClusterIP == corev1.ClusterIPNone || isKept {
			continue
		}

		what := fmt.Sprintf("%d (%s) of Service %s/%s", port.Port, port.Name, old.Namespace, old.Name)
		plan.Dropped = append(plan.Dropped, "Port "+what+". If clients use it, create a Service of your own first")
		for _, c := range s.clusters {
			if c.connectsTo(old, port.Port) {
				plan.Block("%s connects to port %s, which would be removed. Create a Service of your own with that port, "+
					"and set adminApiEndpoint to it", describe(c.saved), what)
			}
		}
	}
}

// connectsTo reports whether an Admin API endpoint in the spec is a port of the Service.
func (c *cluster) connectsTo(service *corev1.Service, port int32) bool {
	endpoints := []string{ptr.Deref(c.Spec.ConnectTo, v1beta2.ConnectToSpec{}).AdminAPIEndpoint}
	for _, remote := range c.Spec.RemoteClusters {
		endpoints = append(endpoints, remote.Connection.AdminAPIEndpoint)
	}

	name := service.Name + "." + service.Namespace
	hosts := []string{name, service.Spec.ClusterIP}
	if c.Namespace == service.Namespace {
		hosts = append(hosts, service.Name)
	}

	for _, ingress := range service.Status.LoadBalancer.Ingress {
		hosts = append(hosts, ingress.IP, ingress.Hostname)
	}
	return slices.ContainsFunc(endpoints, func(endpoint string) bool {
		to, err := url.Parse(endpoint)
		if err != nil || to.Port() != strconv.Itoa(int(port)) {
			return false
		}
		return slices.Contains(hosts, to.Hostname()) || strings.HasPrefix(to.Hostname(), name+".svc")
	})
}

// checkGarage compares each member with its running Pod and its role.
func (s *Source) checkGarage(ctx context.Context, plan *takeover.Plan, c *cluster) error {
	if c.IsHandle() { // Holdfast runs no Pods for it, and garage-operator has reported it Ready
		return nil
	}

	clients := map[string]*adminapi.Client{}
	earlierBlockers := len(plan.Blockers)
	for _, m := range c.members {
		if m.node.Spec.External != nil {
			continue
		}

		token, err := s.checkMember(ctx, plan, c, m)
		if err == nil {
			port, _ := c.plan.Ports()
			address := observe.Node{Pod: m.pod}.AdminURL(port)
			clients[m.node.Name], err = adminapi.New(address, token, s.Transport(c.Namespace))
		}
		if err != nil {
			plan.Block("%s: %v", describe(m.saved), err)
		}
	}

	if len(plan.Blockers) > earlierBlockers {
		return nil
	}
	garage := takeover.CheckGarage(ctx, clients)
	for _, problem := range garage.Problems {
		plan.Block("%s is not healthy and idle: %s", describe(c.saved), problem)
	}
	if len(garage.Problems) > 0 {
		return nil
	}

	s.checkLayout(plan, c, garage)
	_ = unstructured.SetNestedField(c.saved.Object, int64(garage.Layout.Version), "status", "layoutVersion")
	firstMember := slices.Min(slices.Collect(maps.Keys(clients)))
	return s.noteTokens(ctx, plan, c, clients[firstMember])
}

// checkLayout blocks if Holdfast would change the layout, or if a Pod has another node ID than its GarageNode.
func (s *Source) checkLayout(plan *takeover.Plan, c *cluster, garage takeover.Garage) {
	zones, maximum := render.ZoneRedundancy(c.GarageCluster)
	isSpecified := zones > 0 || maximum
	if isSpecified && uint64(max(zones, 0)) != garage.Layout.Redundancy.AtLeast {
		plan.Block("The zone redundancy of %s differs from its layout, so partitions would move. Correct "+
			"spec.replication", describe(c.saved))
	}

	for _, m := range c.members {
		if m.pod != nil && string(garage.IDs[m.node.Name]) != m.id() {
			plan.Block("The Pod of %s has node ID %.16s, but its status has %.16q. Follow its conditions",
				describe(m.saved), garage.IDs[m.node.Name], m.id())
		} else if err := s.checkRole(c, m, garage.Layout); err != nil {
			plan.Block("%s: %v", describe(m.saved), err)
		}
	}
}

func (s *Source) checkRole(c *cluster, m *member, layout adminapi.Layout) error {
	want, err := c.plan.Role(m.node)
	if err != nil {
		return err
	}
	if label := m.node.Spec.ZoneFrom.NodeLabel; label != "" && m.pod != nil {
		host := ptr.Deref(s.objects.get(kindNode, "", m.pod.Spec.NodeName), object{})
		want.Zone = cmp.Or(host.GetLabels()[label], want.Zone)
	}

	i := slices.IndexFunc(layout.Roles, func(role adminapi.NodeRole) bool {
		return strings.EqualFold(string(role.ID), m.id())
	})
	if i < 0 {
		return fmt.Errorf("node %.16s has no layout role. Wait until it has one, or delete the GarageNode", m.id())
	}

	has := layout.Roles[i]
	bytes, _ := has.Capacity.Storage()
	if has.Zone != want.Zone || bytes != uint64(max(want.Capacity, 0)) {
		return fmt.Errorf("its role has zone %s and %d bytes, but Holdfast would assign zone %s and %d bytes, which "+
			"moves partitions. Make the spec match the layout", has.Zone, bytes, want.Zone, want.Capacity)
	}
	return nil
}
