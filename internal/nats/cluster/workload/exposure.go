package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// gateLogins waits for logins behind a Service of type LoadBalancer or NodePort, or for spec.exposeWithoutLogins.
var gateLogins = wait.Gate{Name: "ExposureHasLogins", Reason: v1beta1.ReasonInvalidSpec}

// CheckExposure blocks a spec that would open a listener without logins to clients outside Kubernetes. A Service that
// was already open before the operator checked for logins stays.
func CheckExposure(
	ctx context.Context, live client.Reader, cluster *v1beta1.NatsCluster, rendered render.Output,
) outcome.Outcome {
	for _, wanted := range rendered.External {
		if len(wanted.Open) == 0 {
			continue
		}

		existing, err := readService(ctx, live, wanted.Service)
		if err != nil {
			return step.Fail(cluster, err)
		}
		if wasOpen(existing, wanted) {
			continue
		}

		return step.Block(gateLogins.Closedf("Service %s of type %s would admit anyone without a login on its %s port",
			wanted.Name, wanted.Spec.Type, strings.Join(wanted.Open, " and ")).With(
			wait.EditSpec("Require logins with spec.staticAuth and no anonymous user, or use the type ClusterIP"),
			wait.EditSpec("To let everyone who reaches it use the cluster, set spec.exposeWithoutLogins to true")))
	}
	return outcome.Continue()
}

// readService returns the Service with the name of wanted. It is empty if none exists.
func readService(ctx context.Context, live client.Reader, wanted *corev1.Service) (*corev1.Service, error) {
	existing := &corev1.Service{}
	if err := live.Get(ctx, client.ObjectKeyFromObject(wanted), existing); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("reading Service %s: %w", wanted.Name, err)
	}
	return existing, nil
}

// wasOpen reports whether the existing Service already publishes the open ports as widely, and was never checked. A
// LoadBalancer has node ports too.
func wasOpen(existing *corev1.Service, wanted render.ExternalService) bool {
	isAsWide := existing.Spec.Type == wanted.Spec.Type || existing.Spec.Type == corev1.ServiceTypeLoadBalancer
	isPublished := func(name string) bool {
		return slices.ContainsFunc(existing.Spec.Ports, func(port corev1.ServicePort) bool { return port.Name == name })
	}
	return isAsWide && existing.Annotations[v1beta1.AnnotationLoginsChecked] == "" && lists.All(wanted.Open, isPublished)
}

// delayExposure renders a newly external Service as ClusterIP while a server has yet to get the logins of the spec. One
// edit can add both, and the Service would otherwise be open until the rollout ends.
func delayExposure(ctx context.Context, live client.Reader, snap observe.Snapshot, rendered render.Output) error {
	if ptr.Deref(snap.Cluster.Spec.ExposeWithoutLogins, false) {
		return nil
	}

	wantedPod := rendered.Servers[0].StatefulSet.Spec.Template
	for _, wanted := range rendered.External {
		lacksLogins := func(server observe.Server) bool { return runsWithoutLogins(server, wantedPod, wanted.Service) }
		if len(wanted.Open) > 0 || !slices.ContainsFunc(snap.Known().Running(), lacksLogins) {
			continue
		}

		existing, err := readService(ctx, live, wanted.Service)
		if err != nil {
			return err
		}
		if !render.IsExternalType(existing.Spec.Type) {
			wanted.Spec.Type = corev1.ServiceTypeClusterIP
			wanted.Spec.LoadBalancerClass = nil
			wanted.Spec.LoadBalancerSourceRanges = nil
		}
	}
	return nil
}

// runsWithoutLogins reports whether the server may admit anyone on a port of the Service. A server has the logins of
// the spec if it already has the secret settings of wanted, or started with its static accounts and anonymous user.
func runsWithoutLogins(server observe.Server, wanted corev1.PodTemplateSpec, service *corev1.Service) bool {
	var pod corev1.PodTemplateSpec
	if server.Pod != nil {
		pod = corev1.PodTemplateSpec{ObjectMeta: server.Pod.ObjectMeta, Spec: server.Pod.Spec}
	} else {
		pod = server.StatefulSet.Spec.Template
	}

	const started = v1beta1.AnnotationStaticAuth
	hasAccounts := render.MountsAccounts(pod.Spec) && pod.Annotations[started] == wanted.Annotations[started]
	key := render.ExtraConfigKey(wanted.Spec)
	hasSecretSettings := key != "" && key == render.ExtraConfigKey(pod.Spec) && !render.MountsAccounts(wanted.Spec)
	if hasAccounts || hasSecretSettings {
		return false
	}
	return slices.ContainsFunc(service.Spec.Ports, func(port corev1.ServicePort) bool {
		return render.ConfigAdmitsAnonymous(server.ConfigMap, port.Name)
	})
}
