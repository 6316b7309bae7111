//go:build integration

package natscluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// children returns the objects that a NatsCluster controls, in the order in which Velero restores them.
func (l *lab) children() (objects []client.Object) {
	l.Helper()
	for _, list := range []client.ObjectList{
		&corev1.SecretList{}, &corev1.ConfigMapList{}, &networkingv1.NetworkPolicyList{},
		&policyv1.PodDisruptionBudgetList{}, &corev1.ServiceList{}, &appsv1.StatefulSetList{},
	} {
		l.Expect(l.Client.List(l.Context(), list, client.InNamespace(l.Namespace),
			client.HasLabels{v1beta1.LabelCluster})).To(gomega.Succeed())
		l.Expect(meta.EachListItem(list, func(item runtime.Object) error {
			objects = append(objects, item.(client.Object))
			return nil
		})).To(gomega.Succeed())
	}
	return objects
}

// orphan deletes the NatsCluster demo as kubectl delete --cascade=orphan does.
func (l *lab) orphan() {
	l.Helper()
	l.Expect(l.Client.Delete(l.Context(), l.cluster("demo"), client.PropagationPolicy(metav1.DeletePropagationOrphan))).
		To(gomega.Succeed())
	l.Eventually(l.isGone).Should(gomega.BeTrue())
}

// untilTakenBack waits until demo is steady and controls every child, and checks that the same processes still run.
func (l *lab) untilTakenBack(processes map[string]int) {
	l.Helper()
	cluster := l.untilSteady("demo")
	for _, child := range l.children() {
		_, isSecret := child.(*corev1.Secret) // the API server does not let the controller change its owner
		isHeld := isSecret && owner.IsHeldBy(child, cluster.UID)
		l.Expect(isHeld || metav1.IsControlledBy(child, cluster)).To(gomega.BeTrue(), "%T %s", child, child.GetName())
	}

	l.Expect(cluster.Status.Config.RestartReason).To(gomega.BeEmpty())
	l.Expect(l.processes()).To(gomega.Equal(processes))
}

// apply applies the cluster on the server side, without force.
func (l *lab) apply(cluster *v1beta1.NatsCluster, options ...client.PatchOption) {
	l.Helper()
	cluster.Namespace = l.Namespace
	cluster.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(v1beta1.KindNatsCluster))
	body, err := json.Marshal(cluster)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Expect(l.Client.Patch(l.Context(), cluster, client.RawPatch(types.ApplyPatchType, body),
		append(options, client.FieldOwner("gitops"))...)).To(gomega.Succeed())
}

// A deletion that waits for streams is cancelled by applying the manifest again, or by orphaning the servers. Neither
// restarts a server, so a memory stream survives both.
func TestWaitingDeletionIsCancelled(t *testing.T) {
	t.Parallel()
	l := start(t)
	l.apply(withJetStream("demo", 1))
	first := l.untilSteady("demo")
	js, end := connect(t, l.clientURL("demo-0"))
	defer end()

	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "cache", Storage: jetstream.MemoryStorage})
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Expect(js.Publish(t.Context(), "cache", nil)).NotTo(gomega.BeNil())

	before := l.processes()
	prune := func() {
		l.Expect(l.Client.Delete(t.Context(), l.cluster("demo"))).To(gomega.Succeed())
		l.until("demo", "blocked", reason(v1beta1.ConditionDeleting, v1beta1.ReasonJetStreamDataRemains))
	}

	prune()
	// Flux does this before every apply.
	l.Patch(l.cluster("demo"), `{"metadata":{"annotations":{"`+corev1.LastAppliedConfigAnnotation+`":null}}}`)
	l.Eventually(func(g gomega.Gomega) {
		var next v1beta1.NatsCluster
		g.Expect(l.Client.Get(t.Context(), l.Key("demo"), &next)).To(gomega.Succeed())
		g.Expect(next.UID).NotTo(gomega.Equal(first.UID))
	}).Should(gomega.Succeed())
	l.untilTakenBack(before)

	edited := withJetStream("demo", 1)
	edited.Spec.Version = "2.15.0"
	l.apply(edited, client.DryRunAll) // no field conflicts

	prune()
	l.orphan()
	l.apply(withJetStream("demo", 1))
	l.untilTakenBack(before)
	l.Expect(stream.GetMsg(t.Context(), 1)).NotTo(gomega.BeNil())
}

// kubectl's server-side apply takes over every field of the manager that has written its annotation.
func TestRealKubectlCancelsADeletion(t *testing.T) {
	for name, apply := range env.DeployTools {
		t.Run(name, func(t *testing.T) {
			if name != "kubectl server-side" {
				tier.FullOnly(t)
			}
			tier.Exhaustive(t)
			t.Parallel()
			l := start(t)
			manifest := l.Build(v1beta1.KindNatsCluster, "demo", "version: "+withJetStream("demo", 1).Spec.Version,
				"replicas: 1, exporter: {enabled: false}, jetstream: {ephemeral: true}")
			apply(&l.Fixture, manifest)
			first := l.untilSteady("demo")
			fill(t, l.clientURL("demo-0"), 1)
			before := l.processes()
			l.Delete(v1beta1.KindNatsCluster, "demo")
			l.until("demo", "blocked", reason(v1beta1.ConditionDeleting, v1beta1.ReasonJetStreamDataRemains))

			apply(&l.Fixture, manifest)

			l.AwaitSuccessor(v1beta1.KindNatsCluster, first)
			l.untilTakenBack(before)
		})
	}
}

// A wrong manifest does not unprotect the servers that it reclaims, and a refused cancellation leaves a way out.
func TestStreamsSurviveAWrongManifestAndARefusedCancellation(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLab(t)
	l.startKubelet()
	l.startController(controllerOptions{api: func(c client.Client, live client.Reader) (client.Client, client.Reader) {
		return fullQuota{c}, live
	}})

	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 1)
	before := l.processes()
	l.orphan()

	l.Add(plain("demo", 1))
	wrong := l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))
	l.Expect(wrong.Finalizers).To(gomega.ContainElement(v1beta1.FinalizerJetStreamData))
	l.Expect(l.Client.Delete(t.Context(), wrong)).To(gomega.Succeed())
	l.until("demo", "waiting", reason(v1beta1.ConditionDeleting, v1beta1.ReasonJetStreamDataRemains))

	l.Patch(l.cluster("demo"), `{"metadata":{"annotations":{"`+corev1.LastAppliedConfigAnnotation+`":null}}}`)
	l.until("demo", "refused", func(c *v1beta1.NatsCluster) bool {
		return strings.Contains(condition(c, v1beta1.ConditionReady).Message, "exceeded quota")
	})
	l.orphan()
	l.Add(withJetStream("demo", 1))
	l.untilTakenBack(before)
}

// The garbage collector has released the servers by the time of the error, so the deletion could finish.
func TestTransientErrorDoesNotFinishACancelledDeletion(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLab(t)
	l.startKubelet()
	var failures atomic.Int32
	l.startController(controllerOptions{api: func(c client.Client, live client.Reader) (client.Client, client.Reader) {
		return busyServer{Client: c, failures: &failures}, live
	}})
	l.Add(withJetStream("demo", 1))
	first := l.untilSteady("demo")
	fill(t, l.clientURL("demo-0"), 1)
	before := l.processes()

	l.Must(l.Client.Delete(t.Context(), first))
	l.until("demo", "waiting", reason(v1beta1.ConditionDeleting, v1beta1.ReasonJetStreamDataRemains))

	l.Patch(l.cluster("demo"), `{"metadata":{"annotations":{"`+corev1.LastAppliedConfigAnnotation+`":null}}}`)
	l.Eventually(func(g gomega.Gomega) {
		var next v1beta1.NatsCluster
		g.Expect(l.Client.Get(t.Context(), l.Key("demo"), &next)).To(gomega.Succeed())
		g.Expect(next.UID).NotTo(gomega.Equal(first.UID))
	}).Should(gomega.Succeed())
	l.Expect(failures.Load()).To(gomega.BeNumerically(">", busyRequests))
	l.untilTakenBack(before)
}

const busyRequests = 3

// busyServer fails the first requests to create a NatsCluster whose predecessor has released its servers.
type busyServer struct {
	client.Client
	failures *atomic.Int32
}

func (c busyServer) Create(ctx context.Context, object client.Object, options ...client.CreateOption) error {
	var set appsv1.StatefulSet
	_, isCluster := object.(*v1beta1.NatsCluster)
	err := c.Get(ctx, client.ObjectKey{Namespace: object.GetNamespace(), Name: "demo-0"}, &set)
	isReleased := err == nil && len(set.OwnerReferences) == 0
	if isCluster && isReleased && c.failures.Add(1) <= busyRequests {
		return apierrors.NewServiceUnavailable("try again")
	}
	return c.Client.Create(ctx, object, options...)
}

// fullQuota refuses to create NatsClusters.
type fullQuota struct{ client.Client }

func (c fullQuota) Create(ctx context.Context, object client.Object, options ...client.CreateOption) error {
	if _, is := object.(*v1beta1.NatsCluster); is {
		return apierrors.NewForbidden(schema.GroupResource{}, object.GetName(), errors.New("exceeded quota"))
	}
	return c.Client.Create(ctx, object, options...)
}

// A prune deletes the trust and the system credentials together with the cluster.
func TestDeletionWithoutCredentials(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	operator := testjwt.NewOperator("main")
	references := []client.Object{trust(operator), credentials(operator)}
	l.Add(append(references, trusting(withJetStream("demo", 1)))...)

	l.untilSteady("demo")
	for _, reference := range references {
		l.delete(reference)
	}
	l.delete(l.cluster("demo"))
}

// A restore gives every object a new UID and another field manager, and drops the status and the owner references.
func TestRestoreRestartsNothing(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	manifest := func() *v1beta1.NatsCluster {
		cluster := withJetStream("demo", 3)
		encrypting("old", "")(&cluster.Spec) // its Secret key is derived from the UID
		return cluster
	}
	l.Add(keySecret(), manifest())

	l.untilSteady("demo")
	l.untilMeshed(trio...)

	fill(t, l.clientURL("demo-0"), 3)
	before := l.processes()
	l.orphan()

	backup := l.children()
	for _, child := range backup {
		l.Expect(l.Client.Delete(t.Context(), child, client.PropagationPolicy(policyFor(child)))).To(gomega.Succeed())
		l.Eventually(func() error {
			return l.Client.Get(t.Context(), client.ObjectKeyFromObject(child), child.DeepCopyObject().(client.Object))
		}).ShouldNot(gomega.Succeed())

		child.SetUID("")
		child.SetResourceVersion("")
		child.SetManagedFields(nil)
		l.Eventually(func() error { return l.Client.Create(t.Context(), child, client.FieldOwner("velero")) }).
			Should(gomega.Succeed())
	}

	// The CRD cannot compare a new resource with the servers.
	wrong := manifest()
	wrong.Spec.Replicas = 1
	l.Add(wrong)
	blocked := l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))
	l.Expect(condition(blocked, v1beta1.ConditionProgressing).Message).To(gomega.ContainSubstring("--cascade=orphan"))
	l.orphan()

	l.Expect(l.preview(manifest())).To(gomega.BeEmpty())
	l.Add(manifest())
	l.untilTakenBack(before)
	expectStoredMessages(t, l.clientURL("demo-0"))
}

// preview returns what the plugin's plan command predicts for the cluster.
func (l *lab) preview(cluster *v1beta1.NatsCluster) preview.Steps {
	cluster.Namespace = l.Namespace
	dryRun := client.NewDryRunClient(l.Client)
	l.Expect(dryRun.Create(l.Context(), cluster)).To(gomega.Succeed())
	return (&clustercontroller.Reconciler{
		Client: dryRun, Live: dryRun, Monitor: monitorapi.Client{}, Clock: clock.RealClock{},
		Namespace: controllerNamespace, Exporter: exporter,
	}).Preview(l.Context(), cluster)
}

func policyFor(object client.Object) metav1.DeletionPropagation {
	if _, hasPod := object.(*appsv1.StatefulSet); hasPod {
		return metav1.DeletePropagationOrphan
	}
	return metav1.DeletePropagationBackground
}

// Objects that lack the marker gain it in place, and an installation with another owner ID then takes none of them.
func TestMarkers(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")

	before := l.processes()
	all := func() []client.Object {
		return append(l.children(), env.Get(l, "data-demo-0-0", &corev1.PersistentVolumeClaim{}))
	}
	l.stopControllers()
	for _, object := range all() {
		l.Patch(object, `{"metadata":{"annotations":{"`+owner.Annotation+`":null,"`+v1beta1.AnnotationHistory+`":null}}}`)
	}

	stop := l.startController(controllerOptions{})
	l.Eventually(all).Should(gomega.HaveEach(gomega.WithTransform(client.Object.GetAnnotations,
		gomega.HaveKeyWithValue(owner.Annotation, "default/NatsCluster/"+l.Namespace+"/demo"))))
	l.untilTakenBack(before)

	l.orphan()
	stop()

	objects := map[string]client.Object{}
	for _, object := range all() {
		objects[fmt.Sprintf("%T %s", object, object.GetName())] = object
	}
	untouched := versionsOf(l, objects)
	l.startController(controllerOptions{ownerID: "other"})
	l.Add(withJetStream("demo", 1))

	refused := l.until("demo", "refused", reason(v1beta1.ConditionReady, v1beta1.ReasonReconcileFailed))
	l.Expect(versionsOf(l, objects)).To(gomega.Equal(untouched))

	l.runAnnotate(condition(refused, v1beta1.ConditionReady).Message, all())
	l.untilTakenBack(before)
}

// runAnnotate runs the kubectl annotate command at the end of message, which must name exactly the given objects.
func (l *lab) runAnnotate(message string, objects []client.Object) {
	l.Helper()
	_, command, _ := strings.Cut(message, "kubectl annotate -n "+l.Namespace+" --overwrite ")
	var named, want, annotations []string
	for word := range strings.FieldsSeq(command) {
		if name, value, is := strings.Cut(word, "="); is {
			annotations = append(annotations, fmt.Sprintf("%q:%q", name, value))
		} else {
			named = append(named, word)
		}
	}

	for _, object := range objects {
		_, kind, _ := strings.Cut(fmt.Sprintf("%T", object), ".")
		want = append(want, strings.Replace(strings.ToLower(kind), "persistentvolumeclaim", "pvc", 1)+"/"+object.GetName())
	}
	l.Expect(named).To(gomega.ConsistOf(want), message)

	for _, object := range objects {
		l.Patch(object, `{"metadata":{"annotations":{`+strings.Join(annotations, ",")+`}}}`)
	}
}

// PVCs that a restore tool filled are adopted with one command, and no server starts before that.
func TestRestoredPVCsAreAdopted(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 3)
	p.forceDelete("demo")
	p.Eventually(p.processes).Should(gomega.BeEmpty())

	var pvcs []client.Object
	for _, server := range trio {
		pvc := env.Get(p.lab, "data-"+server+"-0", &corev1.PersistentVolumeClaim{})
		p.Patch(pvc, `{"metadata":{"labels":null,"annotations":null}}`)
		pvcs = append(pvcs, pvc)
	}
	p.Add(trusting(withJetStream("demo", 2)))

	refused := p.until("demo", "refused", reason(v1beta1.ConditionReady, v1beta1.ReasonReconcileFailed))
	p.Expect(p.labelled(&appsv1.StatefulSetList{})).To(gomega.BeEmpty())

	p.runAnnotate(condition(refused, v1beta1.ConditionReady).Message, pvcs)
	p.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonScaleDownBlocked))

	p.change("demo", toThreeServers)
	p.untilSteady("demo")
	p.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())
}

// A scale-down leaves and reports a PVC without labels, and goes on to the next server.
func TestUnlabelledPVCDoesNotBlockScaleDown(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 5)
	pvc := env.Get(p.lab, "data-demo-4-0", &corev1.PersistentVolumeClaim{})
	p.Patch(pvc, `{"metadata":{"labels":null}}`)
	p.change("demo", toThreeServers)

	done := p.until("demo", "scaled down", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.Servers) == 3 && len(c.Status.Removals) == 0
	})
	p.Expect(condition(done, v1beta1.ConditionReady)).To(gomega.And(
		gomega.HaveField("Reason", v1beta1.ReasonReconcileFailed),
		gomega.HaveField("Message", gomega.ContainSubstring(pvc.Name))))

	p.delete(pvc)
	p.untilThreeServers(wait)
}

// The records on the PVCs outlive the NatsCluster: a removal resumes, and a minor version cannot be skipped.
func TestRecordsOutliveTheCluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	p := startPopulated(t, 4)
	p.annotate(v1beta1.AnnotationReplaceServer, "demo-3")
	p.Eventually(func() string {
		return env.Get(p.lab, "data-demo-3-0", &corev1.PersistentVolumeClaim{}).Annotations[v1beta1.AnnotationHistory]
	}).Should(gomega.ContainSubstring("Evacuating"))

	old := env.Get(p.lab, "data-demo-3-0", &corev1.PersistentVolumeClaim{})
	p.forceDelete("demo")
	p.Eventually(p.processes).Should(gomega.BeEmpty())

	skipping := trusting(withJetStream("demo", 4))
	skipping.Spec.Version = "2.17.0"
	p.Add(skipping)
	p.untilProgress("demo-0 last ran " + version)

	p.change("demo", ofVersion(version))
	p.Eventually(func() bool {
		var pvc corev1.PersistentVolumeClaim
		return p.Client.Get(t.Context(), p.Key(old.Name), &pvc) == nil && pvc.UID != old.UID
	}).Should(gomega.BeTrue(), "the replacement continues")
	p.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())
}
