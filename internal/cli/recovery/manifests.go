package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	jetstreamv1beta1 "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
)

// pollInterval is how often the resources are read while the servers start.
const pollInterval = 3 * time.Second

// A stage is a set of manifests that are applied together.
type stage int

const (
	namespaces stage = iota
	// configuration starts no client, and the servers can need it.
	configuration
	servers
	// streams has the JetStream resources. They follow the data, which they reclaim, instead of creating empty streams.
	streams
	// applications has everything unknown, and the schedules. It follows the data.
	applications
	// finished has the backups, restores and copies, which ran in the previous cluster.
	finished
)

var configurationGroups = []string{
	"", "apiextensions.k8s.io", "networking.k8s.io", "rbac.authorization.k8s.io", "scheduling.k8s.io", "storage.k8s.io",
	"bitnami.com", "cert-manager.io", "external-secrets.io",
}

var applicationKinds = []string{v1alpha1.KindSchedule, "Ingress", "Pod", "PushSecret", "ReplicationController"}

func stageOf(manifest *unstructured.Unstructured) stage {
	switch kind := manifest.GroupVersionKind(); {
	case kind.Kind == "Namespace":
		return namespaces
	case slices.Contains(applicationKinds, kind.Kind):
		return applications
	case kind.Group == v1alpha1.GroupVersion.Group:
		return finished
	case kind.Group == jetstreamv1beta1.GroupVersion.Group:
		return streams
	case kube.OwnsGroup(kind.Group):
		return servers
	case slices.Contains(configurationGroups, kind.Group):
		return configuration
	}
	return applications
}

// joining has the fields with which servers join others. No ownership marker prevents that.
var joining = map[string][]string{
	"NatsCluster": {"gateway", "leafRemotes"},
	v1beta2.KindGarageCluster: {
		"remoteClusters", "network.bootstrapPeers", "connectTo.adminApiEndpoint",
		"connectTo.bootstrapPeers",
	},
}

// checkManifests rejects encrypted manifests and, in a rehearsal, servers that would join others. It also defaults
// the namespaces, which the client ignores for cluster-scoped objects.
func (r *Recovery) checkManifests(context.Context) error {
	for _, manifest := range r.Manifests {
		if manifest.Object["sops"] != nil {
			return fmt.Errorf("%s %s is encrypted with SOPS: decrypt it first", manifest.GetKind(), manifest.GetName())
		}

		for _, field := range joining[manifest.GetKind()] {
			_, isSet, _ := unstructured.NestedFieldNoCopy(manifest.Object, strings.Split("spec."+field, ".")...)
			if isSet && r.Rehearsal {
				return refuse("%s %s would join servers that are in use. For a rehearsal, remove spec.%s or the object",
					manifest.GetKind(), manifest.GetName(), field)
			}
		}
		manifest.SetNamespace(cmp.Or(manifest.GetNamespace(), r.Session.Namespace))
	}
	return nil
}

// controllers has the controller of each API group whose resources the recovery waits for.
var controllers = map[string]string{
	v1beta2.GroupVersion.Group:          garagecontroller.Owner,
	natscluster.GroupVersion.Group:      natscontroller.Owner,
	authv1beta1.GroupVersion.Group:      kube.AuthController,
	jetstreamv1beta1.GroupVersion.Group: kube.JetStreamController,
}

// checkControllers refuses a manifest whose controller is not installed, because it would never get a status. It
// accepts everything if the user can see no controller at all.
func (r *Recovery) checkControllers(ctx context.Context) error {
	operators, _ := r.Session.Operators(ctx)
	if len(operators) == 0 {
		return nil
	}

	for _, manifest := range r.Manifests {
		name, hasController := controllers[manifest.GroupVersionKind().Group]
		if !hasController || !hasStatus(manifest) {
			continue
		}
		if _, found := kube.FindOperator(operators, name, manifest.GetNamespace()); !found {
			return refuse("%s %s needs %s, which is not installed for that namespace. Install the charts with the values "+
				"of the lost cluster, including auth.enabled for NATS accounts",
				manifest.GetKind(), nameOf(manifest), name)
		}
	}
	return nil
}

// createPrerequisites creates a schedule's namespace and what its Jobs need there, if the manifests have them and they
// are missing.
func (r *Recovery) createPrerequisites(ctx context.Context, schedule *v1alpha1.HoldfastBackupSchedule) error {
	to := schedule.Spec.Destination
	in := schedule.Namespace
	needed := []string{
		"Namespace/" + in, "PersistentVolumeClaim/" + to.PersistentVolumeClaim.ClaimName,
		"Secret/" + to.S3.CredentialsSecretRef.Name, "Secret/" + to.S3.CASecretRef.Name,
		"Secret/" + to.Encryption.SecretRef.Name,
		"ServiceAccount/" + schedule.Spec.Job.ServiceAccountName,
	}

	for _, secret := range schedule.Spec.Job.ImagePullSecrets {
		needed = append(needed, "Secret/"+secret.Name)
	}
	for _, m := range r.Manifests { // the chart's podDefaults can name any of them
		if m.GetKind() == "Secret" && m.Object["type"] == string(corev1.SecretTypeDockerConfigJson) {
			needed = append(needed, "Secret/"+m.GetName())
		}
	}
	for _, name := range needed {
		for _, m := range r.Manifests {
			isInScope := m.GetNamespace() == in || stageOf(m) == namespaces
			if m.GetKind()+"/"+m.GetName() != name || !isInScope {
				continue
			}
			if err := r.Session.Create(ctx, m.DeepCopy(), manager); client.IgnoreAlreadyExists(err) != nil {
				return err
			}
		}
	}
	return nil
}

// manager is the field manager of kubectl apply, from which Flux and later applies take over.
const manager = client.FieldOwner("kubectl")

// apply applies the manifests of the stages, in order.
func (r *Recovery) apply(ctx context.Context, stages ...stage) error {
	for _, stage := range stages {
		for _, manifest := range r.Manifests {
			if stageOf(manifest) != stage {
				continue
			}
			if err := r.applyManifest(ctx, manifest); err != nil {
				return fmt.Errorf("applying %s %s of %s: %w", manifest.GetKind(), manifest.GetName(), r.places[manifest], err)
			}
		}
	}
	return nil
}

// applyManifest applies one manifest. If the object reaches data outside this Kubernetes cluster, it also gets the
// consent to take that data over from the previous cluster.
func (r *Recovery) applyManifest(ctx context.Context, manifest *unstructured.Unstructured) error {
	live := manifest.DeepCopy()
	if stageOf(manifest) == finished { // GitOps would otherwise create it, and it would run again
		live.SetAnnotations(map[string]string{v1alpha1.AnnotationRanAs: r.Previous})
		return client.IgnoreAlreadyExists(r.Session.Create(ctx, live, kube.Lasting))
	}

	err := r.Session.Apply(ctx, client.ApplyConfigurationFromUnstructured(live), manager, client.ForceOwnership)
	if err != nil {
		return err
	}

	consenting := []string{v1alpha1.KindSchedule, natsv1beta1.KindNatsConnection, v1beta2.KindGarageCluster}
	if r.Rehearsal || !slices.Contains(consenting, live.GetKind()) {
		return nil
	}

	previous := union(r.Previous, consent.Value(live, owner.AnnotationPreviousCluster))
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, owner.AnnotationPreviousCluster, previous)
	return r.Session.Patch(ctx, live, client.RawPatch(types.MergePatchType, patch), kube.Lasting)
}

// startServers applies the resources, and waits until none makes progress. The restore reports those that it lacks.
func (r *Recovery) startServers(ctx context.Context) error {
	r.Printer.Heading("Applying the servers and their resources")
	if err := r.apply(ctx, namespaces, configuration, servers); err != nil {
		return err
	}

	printed := map[string]bool{}
	return utilwait.PollUntilContextCancel(ctx, pollInterval, false, func(ctx context.Context) (bool, error) {
		var warnings []string
		for _, manifest := range r.Manifests {
			message, isPending, err := r.observe(ctx, manifest)
			if err != nil {
				return false, err
			}
			line := manifest.GetKind() + " " + nameOf(manifest) + ": " + message
			if isPending && !printed[line] {
				printed[line] = true
				r.Printer.Field(view.Cyan, time.Now().Format(time.TimeOnly), line)
			}

			if isPending {
				return false, nil
			}
			if message != "" {
				warnings = append(warnings, line)
			}
		}
		for _, line := range warnings {
			r.Printer.Field(view.Yellow, "Warning", line)
		}
		return true, nil
	})
}

// observe returns what a resource has to report, and whether the data must wait for it.
func (r *Recovery) observe(
	ctx context.Context, manifest *unstructured.Unstructured,
) (message string, isPending bool, err error) {
	if !hasStatus(manifest) || stageOf(manifest) != servers {
		return "", false, nil
	}
	status, err := r.readStatus(ctx, manifest)
	if err != nil {
		return "", false, err
	}

	orphans := meta.FindStatusCondition(status.Conditions, authv1beta1.ConditionOrphanedKeys)
	switch {
	case orphans != nil:
		return "No data is restored while undeclared keys are valid. " + orphans.Message, true, nil
	case meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady):
		lost := meta.FindStatusCondition(status.Conditions, authv1beta1.ConditionHistoryLost)
		if lost != nil {
			return lost.Message, false, nil
		}
		return "", false, nil
	}
	return cmp.Or(wait.Message(status.Waits), "It is not Ready yet."), !wait.NeedsUser(status.Waits), nil
}

// hasStatus reports whether a manifest is that of a server or its resources, with a Ready condition.
func hasStatus(manifest *unstructured.Unstructured) bool {
	isOurs := stageOf(manifest) == servers || stageOf(manifest) == streams
	return isOurs && !strings.HasSuffix(manifest.GetKind(), "ReferenceGrant")
}

func (r *Recovery) readStatus(ctx context.Context, manifest *unstructured.Unstructured) (kube.Status, error) {
	live := manifest.DeepCopy()
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(live), live); err != nil {
		return kube.Status{}, err
	}
	return kube.StatusOf(*live), nil
}
