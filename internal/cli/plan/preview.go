package plan

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/cli/backups"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	garageoperator "github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/key"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
)

// toTyped converts a manifest to its Go type, and a v1beta1 GarageCluster to the stored version.
func toTyped(object *unstructured.Unstructured) (client.Object, error) {
	if object.GroupVersionKind() == garagev1beta1.GroupVersion.WithKind(v1beta2.KindGarageCluster) {
		stored, err := conversion.ToV1beta2(object)
		if err != nil {
			return nil, err
		}
		object = stored
	}

	typed, err := kube.Scheme.New(object.GroupVersionKind())
	if err != nil {
		return nil, fmt.Errorf("this version of the plugin does not know %s %s", object.GetAPIVersion(), object.GetKind())
	}

	convertErr := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, typed)
	return typed.(client.Object), convertErr
}

// Preview runs the decisions of the object's controller. It returns no steps for kinds that have no preview.
func (p Planner) Preview(ctx context.Context, object client.Object) (steps preview.Steps, err error) {
	if p.nats == nil {
		p.connect()
		defer p.disconnect()
	}

	c := &kube.DryRun{Client: overlay{Client: p.Session, commit: p.commit, self: object}}
	switch object := object.(type) {
	case *natscluster.NatsCluster:
		steps, err = p.previewNATS(ctx, c, object)
	case *v1beta2.GarageCluster:
		steps, err = p.previewGarage(ctx, c, object, nil)
	case *garagev1beta1.GarageNode:
		name := client.ObjectKey{Namespace: object.Namespace, Name: object.Spec.ClusterRef.Name}
		if p.creates(ctx, name) {
			steps = garagecontroller.PreviewFirstNode(ctx, c, object)
			break
		}

		cluster := &v1beta2.GarageCluster{}
		if p.commit.find(name, cluster) != nil {
			break // the prediction for the cluster includes its edited nodes
		}
		err = c.Get(ctx, name, cluster)
		if apierrors.IsNotFound(err) {
			return preview.Failure(err), nil
		}
		if err == nil {
			steps, err = p.previewGarage(ctx, c, cluster, object)
		}
	case *garagev1beta1.GarageBucket:
		steps, err = p.previewBucket(ctx, object)
	case *appsv1.Deployment:
		steps, err = p.previewOSD(ctx, c, object)
	case *backupv1alpha1.HoldfastBackupSchedule:
		steps, err = previewSchedule(ctx, c, object)
	case *garagev1beta1.GarageKey:
		steps = p.previewKey(ctx, object)
	case *natsauth.NatsOperator, *natsauth.NatsSystemAccount, *natsauth.NatsAccount, *natsauth.NatsUser:
		steps, err = p.authChecker(ctx, object).Preview(ctx, object)
	case *natsjetstream.NatsStream, *natsjetstream.NatsConsumer, *natsjetstream.NatsKeyValue,
		*natsjetstream.NatsObjectStore:
		steps = p.previewJetStream(ctx, object)
	}

	if skipped := c.Skipped(); skipped != nil {
		p.Warn("the operator makes a check that this prediction leaves out: " + skipped.Error())
	}
	return withDistinctTargets(steps), cmp.Or(p.Session.Refused(), c.Denied(), err)
}

// PreviewLive returns the steps for the stored version of the object, or none if they cannot be predicted.
func (p Planner) PreviewLive(ctx context.Context, object client.Object) preview.Steps {
	live := reflect.New(reflect.TypeOf(object).Elem()).Interface().(client.Object) // decoding into a copy would merge
	live.GetObjectKind().SetGroupVersionKind(object.GetObjectKind().GroupVersionKind())
	if err := p.Session.Get(ctx, client.ObjectKeyFromObject(object), live); err != nil {
		return nil
	}
	steps, err := p.Preview(ctx, live)
	if err != nil {
		return nil
	}
	return steps
}

// site identifies this Kubernetes cluster for ownership checks. If the user may not read its ID, the result accepts
// the markers of every Kubernetes cluster.
func (p Planner) site(ctx context.Context) owner.Site {
	cluster, err := owner.ReadCluster(ctx, p.Session)
	admitsAll := err != nil // a site that runs the servers accepts every marker
	return owner.Site{Cluster: cluster, RunsServers: admitsAll}
}

// withDistinctTargets names a member once per step, even if several requests select it.
func withDistinctTargets(steps preview.Steps) preview.Steps {
	for i, step := range steps {
		seen := map[string]bool{}
		steps[i].Targets = slices.DeleteFunc(step.Targets, func(target string) bool {
			repeated := seen[target]
			seen[target] = true
			return repeated
		})
	}
	return steps
}

// previewSchedule reports the runs that tighter retention rules or an adoption give up.
func previewSchedule(
	ctx context.Context, c client.Reader, object *backupv1alpha1.HoldfastBackupSchedule,
) (steps preview.Steps, err error) {
	var live backupv1alpha1.HoldfastBackupSchedule
	if err := c.Get(ctx, client.ObjectKeyFromObject(object), &live); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	if moved := backups.OutOfReach(&live, object); moved != "" { // the rules no longer apply to these runs
		return preview.Only(preview.Caution, moved), nil
	}
	expiring := backups.Expiring(live.Name, live.Status.Runs, jobs.Retention(&live), jobs.Retention(object), time.Now())
	steps.Discard("the change lets the next backup prune more runs", expiring)
	released := backups.Released(live.Status.Held, jobs.Retention(object))
	steps.Discard("the next backup prunes the released copies", released)
	discarded := backups.Discarded(jobs.Retention(&live), jobs.Retention(object))
	steps.Discard("the next backup prunes all copies of what no longer exists", discarded)
	return steps, nil
}

// operator returns the installed controller, whose flags affect what it renders.
func (p Planner) operator(ctx context.Context, name, namespace string) (kube.Operator, error) {
	operators, err := p.Session.Operators(ctx)
	if err != nil {
		return kube.Operator{}, err
	}

	operator, found := kube.FindOperator(operators, name, namespace)
	if !found {
		return operator, fmt.Errorf("no Deployment of %s watches namespace %s", name, namespace)
	}
	if own := manager.Version(); own != operator.Version && own != manager.DevelopmentVersion {
		p.Warn(fmt.Sprintf("%s is version %s and the plugin is %s, so the prediction can be wrong",
			name, operator.Version, own))
	}
	return operator, nil
}

// unknownSettings returns the step for an operator whose command line this version of the plugin cannot parse.
func unknownSettings(operator kube.Operator, err error) preview.Steps {
	return preview.Failure(fmt.Errorf("cannot read the settings of %s: %w. Use version %s of the plugin",
		operator.Name, err, operator.Version))
}

func (p Planner) previewNATS(
	ctx context.Context, c *kube.DryRun, cluster *natscluster.NatsCluster,
) (preview.Steps, error) {
	operator, err := p.operator(ctx, natscontroller.Owner, cluster.Namespace)
	if err != nil {
		return nil, err
	}

	program, err := natscontroller.NewProgram(operator.Args)
	if err != nil {
		return unknownSettings(operator, err), nil
	}

	r := program.Clusters
	r.Namespace = operator.Namespace
	if err := p.Session.WireNATS(ctx, r, c, cluster); err != nil { // no member can be reached
		return preview.Failure(err), nil
	}
	return r.Preview(ctx, cluster), nil
}

func (p Planner) previewGarage(
	ctx context.Context, c *kube.DryRun, cluster *v1beta2.GarageCluster, edited *garagev1beta1.GarageNode,
) (preview.Steps, error) {
	operator, err := p.operator(ctx, garagecontroller.Owner, cluster.Namespace)
	if err != nil {
		return nil, err
	}

	program, err := garageoperator.NewProgram(operator.Args)
	if err != nil {
		return unknownSettings(operator, err), nil
	}

	r := program.Clusters
	if program.HasPools {
		r.Pools = p.Session.Clientset.Discovery()
	}
	c.Client = client.NewDryRunClient(
		c.Client,
	) // this operator has no DryRun flag, and previews by making its writes
	if err := p.Session.WireGarage(ctx, r, c, cluster); err != nil { // no member can be reached
		return preview.Failure(err), nil
	}

	guard := p.guardEndpoints(ctx, cluster, r.Transport)
	r.Transport = guard
	clients, err := key.PreviewClients(ctx, p.Session, cluster)
	steps := r.Preview(ctx, cluster, edited)
	return slices.Concat(steps, guard.steps(), clients), err
}
