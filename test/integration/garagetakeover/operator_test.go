//go:build integration

package garagetakeover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const maxWrites = 200

// TestOperatorTakeover is one test, because the installation and its CRDs exist once per API server.
func TestOperatorTakeover(t *testing.T) {
	tier.FullOnly(t)
	f := newOperatorFixture(t)
	f.Eventually(func() []string { return f.plan(-1).Blockers }).Should(gomega.BeEmpty())

	if !tier.Full() {
		f.Expect(f.run(reversibleSteps(f.plan(20)))).To(gomega.BeFalse())
		f.Expect(f.run(reversibleSteps(f.plan(-1)))).To(gomega.BeTrue())
		f.expectHandedOver()
		return
	}

	f.expectBlockers()
	original := f.snapshot()

	f.Expect(f.run(reversibleSteps(f.plan(-1)))).To(gomega.BeTrue())
	f.expectHandedOver()
	handedOver := f.snapshot()
	f.Expect(f.run(reversibleSteps(f.plan(1)))).To(gomega.BeTrue(), "a second run must write nothing")
	f.rollBack(original)

	f.interrupt(original, handedOver)
	f.editWhileInterrupted()
	f.Expect(f.run(reversibleSteps(f.plan(-1)))).To(gomega.BeTrue())
	f.Expect(cmp.Diff(handedOver, f.snapshot())).To(gomega.BeEmpty())
	f.finish()
}

func reversibleSteps(plan takeover.Plan) []takeover.Step {
	if len(plan.Blockers) > 0 {
		panic(fmt.Sprint(plan.Blockers))
	}
	return plan.Steps[:slices.IndexFunc(plan.Steps, func(step takeover.Step) bool { return step.Final })]
}

// snapshot returns what a rollback must restore. Workloads and webhook configurations get new UIDs.
func (f *operatorFixture) snapshot() map[string]any {
	f.adoptPods()
	all := map[string]any{}
	for _, o := range f.everything() {
		kind := o.GetKind()
		state := []any{o.GetLabels(), o.GetAnnotations(), o.Object["spec"], o.Object["data"], o.Object["webhooks"]}
		if !strings.HasSuffix(kind, "Set") && !strings.HasSuffix(kind, "Configuration") {
			state = append(state, o.GetUID(), slices.Sorted(slices.Values(o.GetFinalizers())))
		}

		if strings.HasPrefix(kind, "Garage") {
			status, _ := o.Object["status"].(map[string]any)
			delete(status, "layoutVersion")
			delete(o.Object["spec"].(map[string]any), "deletionPolicy") // a default of Holdfast's CRDs
			state = append(state, status)
		}

		all[kind+"/"+o.GetName()] = state
	}
	return all
}

func (f *operatorFixture) rollBack(original map[string]any) {
	f.Helper()
	plan := f.plan(-1)
	f.Expect(plan.NoReturn).To(gomega.BeEmpty())
	f.Expect(f.run(plan.Back)).To(gomega.BeTrue())
	f.Expect(cmp.Diff(original, f.snapshot())).To(gomega.BeEmpty())
	f.expectNoRecords()
}

func (f *operatorFixture) expectNoRecords() {
	var secrets corev1.SecretList
	f.Must(f.Client.List(f.Context(), &secrets, client.InNamespace("kube-system")))
	f.Expect(secrets.Items).To(gomega.BeEmpty())
}

// crashAtEachWrite starts a new process after every write, until one finishes.
func (f *operatorFixture) crashAtEachWrite(what string, steps func(takeover.Plan) []takeover.Step) int {
	for crashes := range maxWrites {
		if f.run(steps(f.plan(1))) {
			f.Logf("%s: resumed after each of %d writes", what, crashes)
			return crashes
		}
	}

	f.Fatalf("%s does not finish within %d writes", what, maxWrites)
	return 0
}

func (f *operatorFixture) interrupt(original, handedOver map[string]any) {
	writes := f.crashAtEachWrite("takeover", reversibleSteps)
	f.Expect(cmp.Diff(handedOver, f.snapshot())).To(gomega.BeEmpty())

	f.crashAtEachWrite("rollback", func(plan takeover.Plan) []takeover.Step { return plan.Back })
	f.Expect(cmp.Diff(original, f.snapshot())).To(gomega.BeEmpty())

	for write := 1; write < writes; write += 5 {
		f.run(reversibleSteps(f.plan(write)))
		f.rollBack(original)
	}
}

// editWhileInterrupted edits a saved spec, and follows the blocker's advice.
func (f *operatorFixture) editWhileInterrupted() {
	steps := reversibleSteps(f.plan(-1))
	f.run(steps[:len(steps)-1])
	f.patch(f.get("GarageCluster", "garage"), `{"spec":{"network":{"rpcTimeout":"20s"}}}`)
	f.Expect(f.plan(-1).Blockers).To(gomega.ConsistOf(gomega.ContainSubstring("saved it: spec.network.rpcTimeout.")))
	f.patch(f.get("GarageCluster", "garage"), `{"spec":{"network":{"rpcTimeout":"10s"}}}`)
}

// expectBlockers changes one thing at a time. The plan would crash at its first write.
func (f *operatorFixture) expectBlockers() {
	expect := func(want string) {
		f.Helper()
		f.Eventually(func() string { return fmt.Sprint(f.plan(1).Blockers) }).Should(gomega.ContainSubstring(want))
		f.Expect(f.writesLeft).To(gomega.Equal(1))
	}

	change := func(kind, name, op, path, value string) (undo func()) {
		before := f.get(kind, name)
		changed := before.DeepCopy()
		f.Must(f.Client.Patch(f.Context(), changed, client.RawPatch(types.JSONPatchType,
			fmt.Appendf(nil, `[{"op":%q,"path":%q,"value":%s}]`, op, path, value))))
		before.SetResourceVersion(changed.GetResourceVersion())
		return func() { f.Must(f.Client.Update(f.Context(), before)) }
	}

	blocks := func(kind, name, op, path, value, want string) {
		f.Helper()
		defer change(kind, name, op, path, value)()
		expect(want)
	}
	blocks("Deployment", "garage-operator", "replace", "/spec/template/spec/containers/0/image", `"a:v0.6.29"`, "unknown")
	blocks("GarageKey", "ledger", "add", "/spec/later", `"b"`, "spec.later")
	blocks("GarageKey", "ledger", "add", "/spec/name", `"a [holdfast default/GarageKey/a/b 00000000]"`, "ownership marker")
	blocks("GarageCluster", "garage", "add", "/spec/security", `{"tls":{"enabled":true}}`, "spec.security.tls")
	blocks("GarageCluster", "garage", "add", "/spec/s3Api", `{"region":"other"}`, "s3_region would change")
	blocks("GarageCluster", "garage", "replace", "/spec/storage/replicas", `4`, "which Holdfast would add")
	blocks("GarageCluster", "garage", "add", "/spec/network/rpcSecretRef", `{"name":"token","key":"admin-token"}`, "RPC")

	const node = "garage-storage-2"
	undo := change("GarageCluster", "garage", "add", "/spec/layoutPolicy", `"Manual"`)
	owned := f.get("GarageNode", node)
	f.patch(owned.DeepCopy(), `{"metadata":{"ownerReferences":null}}`)
	blocks("GarageNode", node, "replace", "/spec/capacity", `"1Gi"`, "moves partitions")
	blocks("GarageNode", node, "replace", "/spec/storage/data", `{"existingClaim":"other"}`, "would use PVC other")

	blocks("GarageNode", node, "add", "/metadata/annotations", `{"garage.rajsingh.info/drain":"true"}`, "/drain")
	f.Expect(f.plan(1).Manifests).To(gomega.HaveLen(4), "the cluster and each manual GarageNode")

	owned.SetResourceVersion(f.get("GarageNode", node).GetResourceVersion())
	f.Must(f.Client.Update(f.Context(), owned))
	undo()

	service := &corev1.Service{Spec: corev1.ServiceSpec{
		Selector: map[string]string{"fixture": "garage"}, Ports: []corev1.ServicePort{{Port: 3900}},
	}}
	service.Namespace = f.Namespace
	service.Name = "own"

	f.Must(f.Client.Create(f.Context(), service))
	expect("Holdfast's Pods would not match")

	f.Must(f.Client.Delete(f.Context(), service))

	f.expectSurroundings(expect)

	admin := f.servers[0].Admin
	f.servers[0].Admin = "http://127.0.0.1:1"
	expect("garage-storage-0 did not report its status")
	f.servers[0].Admin = admin

	plan := f.plan(1)
	f.Expect(plan.Blockers).To(gomega.BeEmpty())
	f.Expect(fmt.Sprint(plan.Dropped)).To(gomega.And(gomega.ContainSubstring("of-the-operator"),
		gomega.ContainSubstring("adminTokenSecretRef.optional")))
	f.Expect(fmt.Sprint(plan.Notes)).To(gomega.ContainSubstring("stay valid: of-the-user"))
	f.Expect(plan.Manifests).To(gomega.HaveLen(1))
	f.Expect(fmt.Sprint(plan.Notes)).To(gomega.ContainSubstring("gets flushing of metadata and data"))
	f.Expect(fmt.Sprint(plan.Manifests[0].Spec)).NotTo(gomega.MatchRegexp("Fsync|metadataAutoSnapshotInterval"))
}

func (f *operatorFixture) expectSurroundings(expect func(blocker string)) {
	create := func(manifest string) *unstructured.Unstructured {
		object := &unstructured.Unstructured{}
		f.Must(yaml.Unmarshal([]byte(manifest), object))
		object.SetNamespace(f.Namespace)
		f.Eventually(func() error { return f.Client.Create(f.Context(), object) }).Should(gomega.Succeed())
		return object
	}
	for want, manifest := range map[string]string{
		"/client selects labels": `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: client},
  spec: {egress: [{to: [{podSelector: {matchLabels: {fixture: garage}}}]}]}}`,
		"evicts no Pod that has two": `{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: own},
  spec: {maxUnavailable: 1, selector: {matchLabels: {garage.rajsingh.info/cluster: garage}}}}`,
	} {
		object := create(manifest)
		expect(want)
		f.Must(f.Client.Delete(f.Context(), object))
	}

	replication := create(`{apiVersion: garage.rajsingh.info/v1beta1, kind: GarageReplication, metadata: {name: copy}}`)
	expect("Holdfast does not support GarageReplication " + f.Namespace + "/copy")
	f.Must(f.Client.Delete(f.Context(), replication))

	create(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
  metadata: {name: kustomizations.kustomize.toolkit.fluxcd.io},
  spec: {group: kustomize.toolkit.fluxcd.io, scope: Namespaced, names: {kind: Kustomization, plural: kustomizations},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`)
	create(`{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: git}}`)

	for kind, name := range map[string]string{
		"CustomResourceDefinition": "garagekeys.garage.rajsingh.info", "GarageCluster": "garage",
	} {
		f.patch(f.get(kind, name), `{"metadata":{"labels":{"kustomize.toolkit.fluxcd.io/name":"git"}}}`)
		expect("Flux would restore " + name + ".")
		f.patch(f.get(kind, name), `{"metadata":{"labels":{"kustomize.toolkit.fluxcd.io/name":null}}}`)
	}
}

func (f *operatorFixture) expectHandedOver() {
	var cluster v1beta2.GarageCluster
	f.Must(f.Client.Get(f.Context(), f.key("garage"), &cluster))
	f.Expect(cluster.Spec.Image).To(gomega.Equal(f.Image))
	f.Expect(cluster.Spec.Storage.SecurityContext.RunAsUser).To(gomega.HaveValue(gomega.BeZero()))
	f.Expect(cluster.Spec.Storage.NodeLocalPools[0].PodTemplate.SecurityContext.RunAsUser).
		To(gomega.HaveValue(gomega.BeZero()))

	for name, id := range f.IDs {
		var node v1beta1.GarageNode
		f.Must(f.Client.Get(f.Context(), f.key(name), &node))
		f.Expect(node.Status.NodeID).To(gomega.Equal(id))
	}
	var ready corev1.Service
	f.Must(f.Client.Get(f.Context(), f.key("garage-ready"), &ready))
	f.Expect(ready.Spec.Selector).To(gomega.HaveKey(v1beta2.LabelS3Member))
	for key, value := range ready.Spec.Selector {
		f.Expect(f.get("Pod", "garage-storage-0-0").GetLabels()).To(gomega.HaveKeyWithValue(key, value))
	}

	var bucket v1beta1.GarageBucket
	f.Must(f.Client.Get(f.Context(), f.key("ledger"), &bucket))

	f.Expect(bucket.Status.BucketID).To(gomega.Equal(f.BucketID))
	f.Expect(bucket.OwnerReferences).To(gomega.BeEmpty())
	f.Expect(bucket.Finalizers).To(gomega.BeEmpty())
	f.Expect(f.get("PersistentVolumeClaim", "metadata-garage-storage-2-0").GetFinalizers()).
		NotTo(gomega.ContainElement(gomega.ContainSubstring("storage-rollout")))
	f.Expect(f.list("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")).
		To(gomega.BeEmpty())
}

// finish stands in for Holdfast's operator, which the e2e test runs.
func (f *operatorFixture) finish() {
	var holdfast appsv1.Deployment
	f.Must(f.Client.Get(f.Context(), f.key("garage-operator"), &holdfast))
	f.Expect(holdfast.Spec.Replicas).To(gomega.HaveValue(gomega.BeZero()))

	holdfast.Name = "holdfast"
	holdfast.ResourceVersion = ""
	holdfast.Spec.Replicas = nil
	holdfast.Labels = map[string]string{
		"app.kubernetes.io/part-of": "holdfast", "app.kubernetes.io/name": "garage-operator",
	}
	holdfast.Spec.Template.Labels = map[string]string{"app": "holdfast"}
	holdfast.Spec.Selector.MatchLabels = holdfast.Spec.Template.Labels

	f.Must(f.Client.Create(f.Context(), &holdfast))
	f.Expect(f.plan(-1).NoReturn).NotTo(gomega.BeEmpty())

	for _, pod := range f.list("v1", "Pod") {
		f.patch(&pod, `{"metadata":{"annotations":{"holdfast.dev/taken-over":null}}}`)
	}
	resources := slices.Concat(f.list("garage.rajsingh.info/v1beta2", "GarageCluster"),
		f.list("garage.rajsingh.info/v1beta1", "GarageBucket", "GarageKey"))
	for _, resource := range resources {
		f.Must(f.Client.Status().Patch(f.Context(), &resource, client.RawPatch(types.MergePatchType, []byte(
			`{"status":{"conditions":[{"type":"Ready","status":"True","reason":"Ready","message":"",`+
				`"lastTransitionTime":"2026-01-01T00:00:00Z"}]}}`))))
	}
	f.crashAtEachWrite("finish", func(plan takeover.Plan) []takeover.Step { return plan.Steps })

	tokens, err := f.call(f.Nodes()[0], "ListAdminTokens", "null")
	f.Must(err)
	f.Expect(string(tokens)).To(gomega.ContainSubstring("of-the-user"))
	f.Expect(string(tokens)).NotTo(gomega.ContainSubstring("of-the-operator"))
	f.Expect(f.get("Node", f.Host).GetLabels()).To(gomega.And(gomega.HaveLen(1),
		gomega.Not(gomega.HaveKey("garage.rajsingh.info/gc-fixture"))))
	f.expectNoRecords()
}
