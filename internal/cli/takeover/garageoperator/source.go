// Package garageoperator takes over from garage-operator, which uses the same API group. Its resources keep their UIDs,
// and with them their layout roles and Secrets.
//
// # Guarantees
//
// The checks assume as little as possible about the other operator. They render each member as Holdfast would, and
// compare the volumes, configuration, credentials and role with those of the running Pod.
//
// A workload's selector is immutable, so each is replaced by one with Holdfast's selector and the old Pod template. It
// adopts the running Pod, which the operator's rollout later replaces like any outdated one.
//
// # Crash safety
//
// There are three records, each written atomically. The first has the operator and the CRDs. The second has all other
// objects, and is taken once the operator has stopped and the checks have passed again. The third shows that the
// objects belong to Holdfast, so that no earlier step is repeated while its operator runs.
package garageoperator

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// annotationReplaced marks the CRDs, workloads and Pods that the takeover has prepared.
const annotationReplaced = "holdfast.dev/taken-over"

// The names of the three records, in the order in which they are written.
const (
	recordOperator = "operator"
	recordObjects  = "objects"
	recordDone     = "done"
)

// Source is garage-operator with everything that it manages, in all namespaces.
type Source struct {
	Client client.Client
	// Transport returns the transport to the Pods and Services of a namespace.
	Transport func(namespace string) http.RoundTripper

	schemas schemas
	// operator contains the Deployments, webhook configurations and CRDs.
	operator objects
	// objects contains the resources and their children, and clusters is derived from it.
	objects  objects
	clusters []*cluster
	// stopped, saved and handedOver report which of the three records exist.
	stopped, saved, handedOver bool
}

// record returns a backup in a namespace that outlives both operators.
func (s *Source) record(name string) takeover.Backup {
	return takeover.Backup{Client: s.Client, Namespace: metav1.NamespaceSystem, Name: "holdfast-takeover-" + name}
}

// Plan implements takeover.Source.
func (s *Source) Plan(ctx context.Context) (takeover.Plan, error) {
	plan := takeover.Plan{Source: "garage-operator"}
	if err := s.load(ctx); err != nil {
		return plan, err
	}

	holdfast, err := s.holdfast(ctx)
	if err != nil {
		return plan, err
	}
	if holdfast != nil && !s.stopped && !s.handedOver {
		plan.Note("Holdfast's Garage operator is installed, and no takeover is in progress")
		return plan, s.checkAlone(ctx, &plan)
	}
	if holdfast != nil && !s.handedOver {
		plan.Block("Holdfast was installed too early. Stop it until this command asks for it: "+
			"kubectl scale deployment %s -n %s --replicas=0", holdfast.Name, holdfast.Namespace)
	}

	if err := s.inspect(ctx, &plan); err != nil {
		return plan, err
	}
	plan.Steps = s.steps()
	if s.stopped {
		plan.Back = s.back()
	}

	plan.NoReturn, err = s.whyNoRollback(ctx, holdfast)
	return plan, err
}

// load reads Holdfast's CRDs, and the records of an earlier run.
func (s *Source) load(ctx context.Context) error {
	var schemasErr, operatorErr, objectsErr error
	s.schemas, schemasErr = loadSchemas()
	s.operator, operatorErr = s.record(recordOperator).Load(ctx)
	s.objects, objectsErr = s.record(recordObjects).Load(ctx)
	done, doneErr := s.record(recordDone).Load(ctx)

	s.stopped = len(s.operator) > 0
	s.saved = len(s.objects) > 0
	s.handedOver = len(done) > 0
	return cmp.Or(schemasErr, operatorErr, objectsErr, doneErr)
}

// inspect completes the plan. Once the objects are saved, finishing is safer than waiting, so it checks only that the
// handover overwrites no edit.
func (s *Source) inspect(ctx context.Context, plan *takeover.Plan) error {
	if s.saved || s.handedOver {
		s.convert(ctx, plan)
		if s.handedOver {
			return nil
		}
		return s.checkEdits(ctx, plan)
	}
	if !s.stopped {
		var err error
		s.operator, err = readOperator(ctx, s.Client)
		if err != nil {
			return err
		}
	}

	if err := s.checkOperator(ctx, plan); err != nil {
		return err
	}
	if len(plan.Blockers) > 0 {
		return nil
	}
	return s.checkObjects(ctx, plan)
}

// checkAlone blocks if garage-operator runs beside Holdfast.
func (s *Source) checkAlone(ctx context.Context, plan *takeover.Plan) error {
	found, err := readOperator(ctx, s.Client)
	for _, other := range typed[appsv1.Deployment](found, kindDeployment) {
		if other.Spec.Replicas == nil || *other.Spec.Replicas > 0 {
			plan.Block("Deployment %s/%s runs garage-operator beside Holdfast. Stop one of the two. "+
				"A takeover starts without Holdfast", other.Namespace, other.Name)
		}
	}
	return err
}

// holdfast returns the Deployment of Holdfast's Garage operator, or nil if it has none with replicas.
func (s *Source) holdfast(ctx context.Context) (*appsv1.Deployment, error) {
	var list appsv1.DeploymentList
	err := s.Client.List(ctx, &list, kube.OperatorLabels)
	for i, found := range list.Items {
		if found.Labels[labelName] == controller.Owner && *found.Spec.Replicas > 0 {
			return &list.Items[i], nil
		}
	}
	return nil, err
}

// whyNoRollback returns why a rollback is impossible, or "".
func (s *Source) whyNoRollback(ctx context.Context, holdfast *appsv1.Deployment) (string, error) {
	const why = "Holdfast's operator has been started. Finish the takeover with --apply"
	if holdfast != nil && s.stopped {
		return why, nil
	}

	var services corev1.ServiceList
	err := s.Client.List(ctx, &services, client.HasLabels{v1beta2.LabelCluster})
	for _, service := range services.Items {
		if metav1.HasAnnotation(service.ObjectMeta, owner.Annotation) {
			return why, nil
		}
	}
	return "", err
}

func (s *Source) steps() []takeover.Step {
	steps := []takeover.Step{
		{Name: "Save garage-operator's Deployment, webhooks and CRDs in Secrets in kube-system", Run: s.saveOperator},
		{Name: "Rewrite the resources that are stored in old API versions", Run: s.migrateStorage},
		{Name: "Stop garage-operator and delete its webhook configurations", Run: s.stopOperator},
		{Name: "Check again, and save the resources and their objects", Run: s.saveObjects},
		{Name: "Replace the CRDs in place", Run: s.replaceCRDs},
		{Name: "Replace the StatefulSets and DaemonSets without restarting their Pods", Run: s.replaceWorkloads},
		{Name: "Pin images and users, remove owner references and finalizers, and label PVCs and Nodes", Run: s.handOver},
	}

	// None of these steps may run again after the handover.
	for i, step := range steps {
		steps[i].Run = func(ctx context.Context) error {
			if s.handedOver {
				return nil
			}
			return step.Run(ctx)
		}
	}

	for _, step := range []takeover.Step{
		{Name: "You install Holdfast", Final: true, Run: s.awaitHoldfast},
		{Name: "Revoke garage-operator's admin tokens", Run: s.revokeTokens},
		{Name: "Wait for the operator to replace the Pods, one at a time", Run: s.awaitRollout},
		{Name: "Wait until the buckets and keys that were Ready are Ready again", Run: s.awaitResources},
		{Name: "Remove garage-operator's labels from Nodes, and delete the saved objects", Run: s.cleanUp},
	} {
		step.Run = s.whileStopped(step.Run)
		steps = append(steps, step)
	}
	return steps
}

func (s *Source) back() []takeover.Step {
	return []takeover.Step{
		{Name: "Restore the CRDs", Run: s.restoreCRDs},
		{Name: "Restore the resources, PVCs and Nodes", Run: s.restoreObjects},
		{Name: "Restore the StatefulSets and DaemonSets without restarting their Pods", Run: s.restoreWorkloads},
		{Name: "Start garage-operator and restore its webhook configurations", Run: s.startOperator},
	}
}

func (s *Source) saveOperator(ctx context.Context) error {
	return s.record(recordOperator).Save(ctx, s.operator)
}

func (s *Source) saveObjects(ctx context.Context) error {
	if s.saved {
		return nil
	}
	var plan takeover.Plan
	if err := s.checkObjects(ctx, &plan); err != nil {
		return err
	}
	if len(plan.Blockers) > 0 {
		return fmt.Errorf("%s. To start garage-operator again, use --rollback", strings.Join(plan.Blockers, ". "))
	}
	return s.record(recordObjects).Save(ctx, s.objects)
}
