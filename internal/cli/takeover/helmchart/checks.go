package helmchart

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

const labelChart = "helm.sh/chart"

// knownChart accepts later minor versions, because every field of the release is checked.
var knownChart = regexp.MustCompile(`^garage-0\.\d+\.\d+`)

// checkRelease checks the chart's version and that Helm is idle.
func (c *conversion) checkRelease() {
	if chart := c.set.Labels[labelChart]; !knownChart.MatchString(chart) {
		c.plan.Block("The chart %q is unknown. Only versions 0.x of Garage's own chart can be taken over. %s",
			chart, volumecheck.WayIn)
	}
	image := c.container().Image
	if tagged, err := version.ParseGeneric(imageref.Parse(image).Tag); err == nil && tagged.Major() < 2 {
		c.plan.Block("%s is older than Garage 2.0. Upgrade Garage with the chart first", image)
	}

	helmrelease.Release{Namespace: c.namespace, Name: c.release}.CheckRecords(c.plan, c.set, c.all)
}

// checkSurroundings checks what could undo the takeover, or leave the Pods without a controller.
func (r *run) checkSurroundings(ctx context.Context, plan *takeover.Plan) error {
	err := plan.CheckGitOps(ctx, r.Session, r.set)
	operators, operatorsErr := r.Session.Operators(ctx)
	if operator, _ := kube.FindOperator(operators, controller.Owner, r.namespace); !operator.Available {
		plan.Block("No Holdfast Garage operator is running for namespace %s. Install the chart holdfast-garage", r.namespace)
	}
	return cmp.Or(err, operatorsErr)
}

// checkUnchanged blocks a resumed takeover whose saved originals are out of date.
func (r *run) checkUnchanged(ctx context.Context, plan *takeover.Plan) error {
	var live appsv1.StatefulSet
	err := r.Session.Get(ctx, client.ObjectKeyFromObject(r.set), &live)
	records, recordsErr := r.helm().FindRecords(ctx)
	same := live.UID == r.set.UID && (live.Generation == r.set.Generation || live.DeletionTimestamp != nil)
	setChanged := err == nil && !same && !helmrelease.IsPlaceholder(&live)
	if setChanged || slices.ContainsFunc(records, r.isNewRecord) {
		r.blockAsChanged(plan)
	}
	return cmp.Or(client.IgnoreNotFound(err), recordsErr)
}

func (r *run) blockAsChanged(plan *takeover.Plan) {
	plan.Block("The release has changed since the takeover began. Begin again after: %s", r.rollbackCommand())
}

func (r *run) rollbackCommand() string {
	return fmt.Sprintf("kubectl holdfast takeover garage-helm %s -n %s --rollback", r.release, r.namespace)
}

// readPods returns the Pods if all are ready and run the StatefulSet's template.
func (r *run) readPods(ctx context.Context, plan *takeover.Plan) ([]*corev1.Pod, error) {
	remedy := "Repair it, or wait"
	if r.begun {
		remedy += ". If nothing recreates it, run: " + r.rollbackCommand()
	}

	var ready []*corev1.Pod
	for ordinal := range r.replicas() {
		pod := &corev1.Pod{}
		name := r.podName(ordinal)
		err := r.Session.Get(ctx, client.ObjectKey{Namespace: r.namespace, Name: name}, pod)
		switch {
		case client.IgnoreNotFound(err) != nil:
			return nil, err
		case !pods.Ready(pod) || pod.DeletionTimestamp != nil:
			plan.Block("Pod %s is not ready. %s", name, remedy)
		case pod.Labels[appsv1.ControllerRevisionHashLabelKey] != r.set.Status.UpdateRevision ||
			r.set.Status.ObservedGeneration != r.set.Generation:
			plan.Block("Pod %s does not run the current template. Finish the rollout: "+
				"kubectl rollout status statefulset/%s -n %s", name, r.set.Name, r.namespace)
		default:
			ready = append(ready, pod)
		}
	}

	isScalingDown := int(r.set.Status.Replicas) > r.replicas()
	if isScalingDown || r.replicas() == 0 {
		plan.Block("StatefulSet %s is scaling down, or has no replicas. Wait until it runs every node", r.set.Name)
	}
	return ready, nil
}

// checkGarage requires a healthy cluster that runs what the release's objects describe. Those can have been edited
// since the Pods started.
func (r *run) checkGarage(ctx context.Context, c *conversion, ready []*corev1.Pod) takeover.Garage {
	members := map[string]*adminapi.Client{}
	for _, pod := range ready {
		members[pod.Name] = r.CLI.admin(pod)
	}

	garage := takeover.CheckGarage(ctx, members)
	for _, problem := range garage.Problems {
		c.plan.Block("%s", problem)
	}
	if len(garage.Problems) > 0 {
		return garage
	}

	want := string(render.Engine(c.cluster()))
	info, err := members[ready[0].Name].GetNodeInfo(ctx)
	if err != nil {
		c.plan.Block("%v. Run the command again", err)
	} else if !strings.Contains(strings.ToLower(info.Value.DBEngine), want) {
		c.plan.Block("%s has db_engine %s, but Garage runs %s. Correct the ConfigMap", render.ConfigKey, want,
			info.Value.DBEngine)
	}

	r.checkRPCSecret(ctx, c, ready[0])
	return garage
}

// checkRPCSecret connects with the stored secret. Argo CD renders the chart with a new random one at every sync.
func (r *run) checkRPCSecret(ctx context.Context, c *conversion, pod *corev1.Pod) {
	ref := *c.spec.Network.RPCSecretRef
	_, err := r.CLI(ctx, pod, c.valueOf(ref), "--rpc-secret-file", "/dev/stdin", "json-api", "GetClusterHealth", "null")
	switch {
	case err == nil:
		// The stored secret works.
	case strings.Contains(strings.ToLower(err.Error()), "handshake"):
		c.plan.Block("Key %s of Secret %s is not the RPC secret that the Pods run with. Restore its value, or delete all "+
			"Garage Pods together, which is an outage", ref.Key, ref.Name)
	default: // for example, Garage refuses the flag beside GARAGE_RPC_SECRET
		c.plan.Note("Make sure that Secret %s has not changed since the Pods started. That could not be checked", ref.Name)
	}
}

// stopsMatching reports whether a selector of the Garage Pods would miss them after the takeover.
func (in installation) stopsMatching(selector *metav1.LabelSelector) bool {
	return takeover.Matches(selector, in.set.Spec.Template.Labels) && !takeover.Matches(selector, in.newLabels())
}

// losesName reports whether a port is one of the chart's container port names, which the operator's Pods do not have.
func (in installation) losesName(port intstr.IntOrString) bool {
	return port.Type == intstr.String && in.portNumber(port) != 0 &&
		!slices.Contains([]string{render.PortS3, render.PortWeb, render.PortAdmin, render.PortRPC}, port.StrVal)
}

// checkSelectors finds the objects that depend on the labels or port names of the chart's Pods.
func (r *run) checkSelectors(ctx context.Context, c *conversion) error {
	var (
		services corev1.ServiceList
		policies networkingv1.NetworkPolicyList
		budgets  policyv1.PodDisruptionBudgetList
	)
	for _, list := range []client.ObjectList{&services, &policies, &budgets} {
		if err := r.Session.List(ctx, list, client.InNamespace(r.namespace)); err != nil {
			return err
		}
	}

	for _, service := range services.Items {
		c.checkService(service)
	}
	for _, policy := range policies.Items {
		c.checkPolicy(policy)
	}

	for _, budget := range budgets.Items {
		if takeover.Matches(budget.Spec.Selector, c.newLabels()) { // Kubernetes evicts no Pod that has two budgets
			c.spec.Storage.PodDisruptionBudget = &common.PodDisruptionBudget{Enabled: new(false)}
			c.plan.Note("PodDisruptionBudget %s stays, so the operator's own is disabled", budget.Name)
		}
	}

	lost, err := takeover.LostPolicies(ctx, r.Session, c.plan, r.namespace, c.stopsMatching)
	for _, name := range lost {
		c.blockSelector("NetworkPolicy " + name)
	}
	return err
}

func (c *conversion) checkService(service corev1.Service) {
	selector := &metav1.LabelSelector{MatchLabels: service.Spec.Selector}
	own := c.all.Get(kindService, service.Name) != nil
	losesPortName := slices.ContainsFunc(service.Spec.Ports, func(port corev1.ServicePort) bool {
		return c.losesName(port.TargetPort)
	})

	switch {
	case !own && service.Name == render.HeadlessName(c.set.Name):
		c.plan.Block("The operator needs the name of Service %s. Rename that Service", service.Name)
	case len(service.Spec.Selector) == 0 || !takeover.Matches(selector, c.set.Spec.Template.Labels):
		// The Service does not select the Garage Pods.
	case !own && c.stopsMatching(selector):
		c.blockSelector("Service " + service.Name)
	case service.Name != c.set.Name && losesPortName:
		c.plan.Block("Service %s has a targetPort name that the Pods will not have. Use the number", service.Name)
	}
}

func (c *conversion) checkPolicy(policy networkingv1.NetworkPolicy) {
	ports := takeover.PortsOf(policy.Spec)
	if slices.ContainsFunc(ports, func(p networkingv1.NetworkPolicyPort) bool { return c.losesName(deref(p.Port)) }) {
		c.plan.Block("NetworkPolicy %s has a port name that the Pods will not have. Use the number", policy.Name)
	}
	if takeover.Matches(&policy.Spec.PodSelector, c.newLabels()) {
		c.plan.Note("NetworkPolicy %s applies to the Pods. No Pod moves until the operator can reach their admin port",
			policy.Name)
	}
}

func (c *conversion) blockSelector(what string) {
	const name = "app.kubernetes.io/name"
	c.plan.Block("%s selects the Pods by labels that change to %s=%s and %s=%s. Make it select both, or use another "+
		"Pod label", what, name, c.newLabels()[name], render.LabelInstance, c.set.Name)
}

// checkManifests has the API server validate the manifests, and checks that the operator's names are free.
func (r *run) checkManifests(ctx context.Context, c *conversion) error {
	if err := c.validate(); err != nil {
		c.plan.Block("The operator would reject the converted settings: %v. Change that with helm upgrade", err)
	}

	for _, object := range r.manifests {
		err := r.Session.Create(ctx, object.DeepCopy(), client.DryRunAll, client.FieldValidation("Strict"))
		switch {
		case meta.IsNoMatchError(err): // the missing operator is reported
		case apierrors.IsAlreadyExists(err):
			c.plan.Block("%s %s exists already. Delete it, and commit the manifests only after the takeover",
				object.GetKind(), object.GetName())
		case apierrors.IsInvalid(err) || apierrors.IsBadRequest(err):
			c.plan.Block("%v. Change that with helm upgrade, or upgrade Holdfast if a field is unknown", err)
		case err != nil:
			return err
		}
	}

	if c.spec.Admin.AdminTokenSecretRef != nil {
		return nil
	}
	name := credentials.AdminName(r.set.Name)
	err := r.Session.Get(ctx, client.ObjectKey{Namespace: r.namespace, Name: name}, &corev1.Secret{})
	if err == nil {
		c.plan.Block("The operator needs the name of Secret %s for its admin token. Rename that Secret", name)
	}
	return client.IgnoreNotFound(err)
}
