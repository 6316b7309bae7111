//go:build integration

package chart

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/process"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	legacyStorage = "storage: {" + garageVolumes + "}"
	localPool     = "nodeLocalPools: [{name: a, selector: {matchLabels: {a: b}}, capacity: 1024Mi, " +
		"metadata: {hostPath: /m}, data: {hostPath: /d}}]"
)

// A helmRelease is the Garage chart, installed by Helm. The operator watches only the release's namespace.
type helmRelease struct {
	*installation
	// unwatched is a namespace whose GarageClusters only the test writes.
	unwatched string
	// admin is the path of the cluster administrator's kubeconfig.
	admin string
}

// TestGarageV1beta1 follows a release from installation to removal. "make compat" runs it on the oldest Kubernetes.
func TestGarageV1beta1(t *testing.T) {
	tier.FullOnly(t)
	e := env.Start(t)
	r := &helmRelease{
		installation: newInstallation(t, garageChart(), e.Namespace(t)),
		unwatched:    e.Namespace(t), admin: filepath.Join(t.TempDir(), "kubeconfig"),
	}
	r.Must(os.WriteFile(r.admin, e.Kubeconfig(), 0o600))
	r.upgrade(release, r.namespace)
	t.Cleanup(func() { r.helm("uninstall", release, "-n", r.namespace, "--ignore-not-found") })
	r.objects = env.Decode(t, []byte(r.helm("get", "manifest", release, "-n", r.namespace)))
	r.build()
	r.routeService()

	operator := r.run()
	r.Eventually(func() error { return r.dryRun(r.cluster("v1beta1", r.unwatched, "x", legacyStorage)) }).
		Should(gomega.Succeed())

	// The second release's operator never starts.
	second := e.Namespace(t)
	r.upgrade("second", second, "--set=crds.install=false,policies.install=false")
	r.expectRules()

	r.helm("uninstall", "second", "-n", second)
	r.expectPayloads()
	r.expectServerSideApply()
	r.expectEdgeAndHandle()
	r.expectScale()
	r.expectMigration()

	operator.stop(syscall.SIGTERM)
	r.expectOutage()

	// Both Helm and kubectl can switch v1beta1 off and on, although the operator owns the CA bundle.
	crds := filepath.Join(t.TempDir(), "crds.yaml")
	versions := func() string {
		return r.kubectl("get", "crd", garageClusterCRD, "-o=jsonpath={.spec.versions[*].name}")
	}
	r.kubectl("delete", "service", release+"-garage-webhook", "-n", r.namespace)

	r.upgrade(release, r.namespace, "--set=webhook.enabled=false")
	r.Expect(versions()).To(gomega.Equal("v1beta2"))

	r.Must(r.apply("git", r.cluster("v1beta2", r.namespace, "applied", "zone: d, "+legacyStorage)))
	r.Must(os.WriteFile(crds, []byte(r.helm("template", release, r.folder(), "-n", r.namespace,
		"--set=controller.image.repository=x", "--show-only=templates/crds.yaml")), 0o600))
	r.kubectl("apply", "-f", crds)
	r.Expect(versions()).To(gomega.Equal("v1beta2 v1beta1"))

	r.helm("uninstall", release, "-n", r.namespace)
	r.Must(r.apply("git", r.cluster("v1beta2", r.namespace, "applied", "zone: e, "+legacyStorage)))
	const plainCRD = "../../../config/crd/garage.rajsingh.info_garageclusters.yaml"
	r.kubectl("apply", "-f", plainCRD)
	r.Expect(versions()).To(gomega.Equal("v1beta2"))

	// Deleting the CRD needs no webhook either. It also removes the clusters before the next test starts an operator.
	r.kubectl("apply", "-f", crds)
	clusters := r.kubectl("get", "garageclusters", "-A", "--no-headers",
		"-o=custom-columns=:metadata.namespace,:metadata.name")
	for key := range slices.Chunk(strings.Fields(clusters), 2) {
		r.Must(r.patch(r.cluster("v1beta2", key[0], key[1], ""), `{"metadata":{"finalizers":null}}`))
	}
	r.kubectl("delete", "crd", garageClusterCRD, "--timeout="+wait.String())

	r.kubectl("apply", "-f", plainCRD)
	r.Eventually(func() error { return r.dryRun(r.garageCluster("x", "")) }).Should(gomega.Succeed())
}

func (r *helmRelease) expectRules() {
	view := r.cluster("v1beta1", r.unwatched, "rules", legacyStorage)
	r.Expect(r.dryRun(r.cluster("v1beta1", r.unwatched, "x", ""))).To(rejectedWith("storage.data are required"))

	r.Must(r.env.Client.Create(r.Context(), view))
	r.Expect(r.patch(view, `{"spec":{"initContainers":[{"name":"garage"}]}}`)).To(rejectedWith("name is reserved"))
	r.Expect(r.dryRun(r.cluster("v1beta1", r.namespace, "x", legacyStorage+", "+typo))).To(rejectedWith("volumeMount"))
	if strings.Contains(r.kubectl("api-resources"), "ValidatingAdmissionPolicy") {
		r.Eventually(func() error { return r.patch(view, `{"spec":{"replicas":2,"zone":"b"}}`, client.DryRunAll) }).
			Should(rejectedWith("spec.zone cannot change together with a scale-down"))
	}

	undecodable := client.RawPatch(types.MergePatchType, []byte(`{"status":{"layoutVersion":"one"}}`))
	r.Expect(r.env.Client.Status().Patch(r.Context(), view, undecodable)).To(rejectedWith("status.layoutVersion"))
	r.Must(r.env.Client.Status().Patch(r.Context(), view,
		client.RawPatch(types.MergePatchType, []byte(`{"status":{"layoutVersion":1}}`))))
	r.Expect(r.patch(view, `{"spec":{"storage":{"data":{"size":"1Mi"}}}}`)).To(rejectedWith("size cannot decrease"))

	r.Must(r.patch(view, `{"spec":{"storage":{"data":{"size":"2Gi"}}}}`))
}

func (r *helmRelease) expectPayloads() {
	const spec = "gateway: {extraContainers: [{name: a, image: i}]}, storage: {" + garageVolumes + ", " + localPool + "}"
	stored := r.cluster("v1beta2", r.unwatched, "pools", spec)
	r.Must(r.env.Client.Create(r.Context(), stored))
	view := r.get("v1beta1", stored)
	r.Must(r.patch(view, `{"spec":{"replicas":4}}`))

	r.Must(unstructured.SetNestedField(stored.Object, int64(4), "spec", "storage", "replicas"))
	r.Expect(r.get("v1beta2", stored).Object["spec"]).To(gomega.Equal(stored.Object["spec"]))
	r.Expect(r.get("v1beta2", stored).GetAnnotations()).To(gomega.BeEmpty())

	size := len("pad")
	r.Expect(view.GetAnnotations()).To(gomega.HaveLen(3))

	for name, value := range view.GetAnnotations() {
		size += len(name + value)
		for _, change := range []string{"null", fmt.Sprintf("%q", value+" ")} {
			r.Expect(r.patch(view, fmt.Sprintf(`{"metadata":{"annotations":{%q:%s}}}`, name, change))).
				To(rejectedWith(name + " cannot be"))
		}
	}

	replacement := r.cluster("v1beta1", r.unwatched, "pools", "replicas: 4, "+legacyStorage)
	replacement.SetResourceVersion(r.get("v1beta1", view).GetResourceVersion())
	r.Expect(r.env.Client.Update(r.Context(), replacement)).To(rejectedWith("cannot be added, changed or removed"))

	for version, message := range map[string]string{"v1beta1": "cannot be added", "v1beta2": "is reserved"} {
		forged := r.cluster(version, r.namespace, "x", legacyStorage)
		forged.SetAnnotations(view.GetAnnotations())
		r.Expect(r.dryRun(forged)).To(rejectedWith(message))
	}

	padded := func(namespace string, total int) *unstructured.Unstructured {
		object := r.cluster("v1beta2", namespace, "large", spec)
		object.SetAnnotations(map[string]string{"pad": strings.Repeat("x", total-size)})
		return object
	}

	r.Expect(r.dryRun(padded(r.namespace, 262145))).To(rejectedWith("262145"))
	largest := padded(r.namespace, 262144)
	unchecked := padded(r.unwatched, 262145)
	r.Must(r.env.Client.Create(r.Context(), largest))
	r.Expect(r.get("v1beta1", largest).GetAnnotations()).To(gomega.HaveKey(conversion.AnnotationPools))

	r.Must(r.env.Client.Create(r.Context(), unchecked))
	r.Expect(r.patch(r.get("v1beta1", unchecked), `{"spec":{"zone":"b"}}`)).To(rejectedWith("too large for v1beta1"))
	r.Expect(r.kubectl("get", "garageclusters.v1beta1.garage.rajsingh.info", "-n", r.unwatched)).
		To(gomega.ContainSubstring("large"))
}

// expectServerSideApply checks that a v1beta1 client still owns its fields after the operator converted managedFields.
func (r *helmRelease) expectServerSideApply() {
	view := r.cluster("v1beta1", r.namespace, "applied", "podLabels: {a: b}, nodeSelector: {a: b}, "+legacyStorage)
	view.SetLabels(map[string]string{"a": "b"})
	r.Must(r.apply("git", view))
	r.waitForManagedFields(view)
	r.Expect(r.apply("other", r.cluster("v1beta2", r.namespace, "applied", "storage: {podLabels: {a: c}}"))).
		To(rejectedWith(`conflict with "git"`))

	r.Must(r.apply("other", r.cluster("v1beta2", r.namespace, "applied",
		"gateway: {replicas: 0}, storage: {"+localPool+"}")))
	r.Must(r.apply("git", r.cluster("v1beta1", r.namespace, "applied", "podLabels: {a: d}, "+legacyStorage)))
	r.waitForManagedFields(view)
	r.Expect(r.get("v1beta2", view).Object["spec"]).To(gomega.And(
		gomega.HaveKey("gateway"),
		gomega.HaveKeyWithValue("storage", gomega.And(
			gomega.HaveKey("nodeLocalPools"), gomega.Not(gomega.HaveKey("nodeSelector")),
			gomega.HaveKeyWithValue("podLabels", map[string]any{"a": "d"})))))
	r.Eventually(func() ([]string, error) { return r.conditionReasons(view) }).ShouldNot(gomega.BeEmpty())
}

func (r *helmRelease) expectEdgeAndHandle() {
	const connect = "connectTo: {clusterRef: {name: absent}}"
	edge := r.cluster("v1beta1", r.namespace, "edge", connect+", gateway: true, replicas: 1, podLabels: {a: b}")
	r.Must(r.apply("git", edge))
	r.waitForManagedFields(edge)
	r.Must(r.patch(r.get("v1beta2", edge), `{"spec":{"gateway":{"readinessProbe":{"tcpSocket":{"port":"s3"}}}}}`))

	r.Must(r.apply("git", r.cluster("v1beta1", r.namespace, "edge", connect+", gateway: true, replicas: 2")))
	r.Expect(r.get("v1beta2", edge).Object["spec"]).To(gomega.HaveKeyWithValue("gateway",
		gomega.And(gomega.HaveLen(2), gomega.HaveKey("readinessProbe"), gomega.HaveKeyWithValue("replicas", int64(2)))))

	handle := r.cluster("v1beta2", r.unwatched, "handle", connect)
	r.Must(r.env.Client.Create(r.Context(), handle))
	r.Must(r.env.Client.Update(r.Context(), handle)) // the first update stores the default status
	r.Must(r.env.Client.Update(r.Context(), r.get("v1beta1", handle)))
	r.Expect(r.get("v1beta2", handle)).To(gomega.Equal(handle))
}

func (r *helmRelease) expectScale() {
	view := r.cluster("v1beta1", r.namespace, "scaled", legacyStorage)
	r.Must(r.env.Client.Create(r.Context(), view))
	scale := func(name, replicas string) error {
		return r.env.Client.SubResource("scale").Patch(r.Context(), r.cluster("v1beta1", r.namespace, name, ""),
			client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":`+replicas+`}}`)))
	}

	// A request can conflict with the operator's writes.
	r.Eventually(scale).WithArguments("scaled", "0").Should(rejectedWith("cannot decrease to 0"))
	r.Eventually(scale).WithArguments("edge", "1").Should(rejectedWith("only to storage nodes"))
	r.Eventually(scale).WithArguments("scaled", "4").Should(gomega.Succeed())

	r.waitForManagedFields(view)
	r.Expect(r.get("v1beta1", view).Object["spec"]).To(gomega.HaveKeyWithValue("replicas", int64(4)))
}

// expectMigration checks that applying a manifest again, or its v1beta2 form, does not change the spec.
func (r *helmRelease) expectMigration() {
	const moved = "replicas: 4, podLabels: {a: b}, "
	file := filepath.Join(r.TempDir(), "cluster.json")
	view := r.cluster("v1beta1", r.unwatched, "migrated", "gateway: false, "+moved+legacyStorage)
	stored := r.cluster("v1beta2", r.unwatched, "migrated", "storage: {"+moved+garageVolumes+"}")

	for _, object := range []*unstructured.Unstructured{view, view, stored} {
		manifest, err := object.MarshalJSON()
		r.Must(err)
		r.Must(os.WriteFile(file, manifest, 0o600))
		r.Expect(r.kubectl("apply", "-f", file, "-o=jsonpath={.metadata.generation}")).To(gomega.Equal("1"))
	}
}

// expectOutage checks v1beta2, garbage collection and namespace deletion while the webhook is down.
func (r *helmRelease) expectOutage() {
	r.Expect(r.dryRun(r.cluster("v1beta1", r.unwatched, "x", legacyStorage))).To(rejectedWith("webhook"))
	r.Must(r.env.Client.Create(r.Context(), r.cluster("v1beta2", r.unwatched, "new", legacyStorage)))
	r.Must(r.apply("other", r.cluster("v1beta2", r.namespace, "scaled", "zone: c")))
	r.Must(r.apply("git", r.cluster("v1beta2", r.namespace, "applied", "zone: c, "+legacyStorage)))

	// No operator converted the managedFields in this namespace.
	stale := r.cluster("v1beta2", r.unwatched, "pools", "zone: c")
	r.Expect(r.apply("git", stale)).To(rejectedWith("conversion webhook"))
	r.Must(r.patch(stale, `{"spec":{"image":"i"}}`))
	r.Must(r.patch(stale, `{"metadata":{"managedFields":[{}]}}`))
	r.Must(r.apply("git", stale))

	var controllers process.Process
	r.Must(controllers.Start("kube-controller-manager", filepath.Join(r.TempDir(), "log"),
		filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), "kube-controller-manager"), "--kubeconfig="+r.admin,
		"--controllers=garbagecollector,namespace", "--leader-elect=false", "--secure-port=0"))
	defer func() { r.Must(controllers.Kill()) }()
	r.kubectl("delete", "garagecluster", "rules", "-n", r.unwatched, "--cascade=foreground", "--timeout="+wait.String())
	r.kubectl("delete", "namespace", r.unwatched, "--timeout="+wait.String())
}

// routeService makes the webhook's Service lead to a local port, because the test has no Service network.
func (r *helmRelease) routeService() {
	const name = release + "-garage-webhook"
	r.webhook = ports.Address(r.TB)
	host, port, err := net.SplitHostPort(r.webhook)
	r.Must(err)
	r.kubectl("patch", "service", name, "-n", r.namespace, "-p", "spec: {type: ExternalName, externalName: "+host+"}")
	config := "clientConfig: {service: {port: " + port + "}}"
	r.kubectl("patch", "crd", garageClusterCRD, "--type=merge", "-p", "spec: {conversion: {webhook: {"+config+"}}}")
	for _, hook := range []string{"garagecluster", "garagenode", "v1beta1.garagecluster"} {
		r.kubectl("patch", "validatingwebhookconfiguration", name, "-p",
			"webhooks: [{name: "+hook+".garage.rajsingh.info, timeoutSeconds: 30, "+config+"}]")
	}
}

func (r *helmRelease) cluster(version, namespace, name, spec string) *unstructured.Unstructured {
	return env.Decode(r.TB, []byte("apiVersion: garage.rajsingh.info/"+version+"\nkind: GarageCluster\n"+
		"metadata: {name: "+name+", namespace: "+namespace+"}\nspec: {"+spec+"}"))[0]
}

func (r *helmRelease) get(version string, object client.Object) *unstructured.Unstructured {
	r.Helper()
	live := r.cluster(version, object.GetNamespace(), object.GetName(), "")
	r.Must(r.env.Client.Get(r.Context(), client.ObjectKeyFromObject(live), live))
	return live
}

func (r *helmRelease) patch(object *unstructured.Unstructured, text string, options ...client.PatchOption) error {
	return r.env.Client.Patch(r.Context(), object.DeepCopy(), client.RawPatch(types.MergePatchType, []byte(text)),
		options...)
}

func (r *helmRelease) apply(manager string, object *unstructured.Unstructured) error {
	return r.env.Client.Apply(r.Context(), client.ApplyConfigurationFromUnstructured(object.DeepCopy()),
		client.FieldOwner(manager))
}

func (r *helmRelease) waitForManagedFields(object client.Object) {
	r.Helper()
	r.Eventually(func() any { return r.get("v1beta2", object).GetManagedFields() }).
		Should(gomega.HaveEach(gomega.HaveField("APIVersion", "garage.rajsingh.info/v1beta2")))
}

// upgrade installs or upgrades a release, which adopts the objects that other tests have applied.
func (r *helmRelease) upgrade(name, namespace string, flags ...string) {
	r.Helper()
	r.helm(append([]string{
		"upgrade", "--install", name, r.folder(), "-n", namespace, "--take-ownership", "--force-conflicts",
		"--set=controller.image.repository=registry.example.com/c,watchNamespaces={" + namespace + "}",
	}, flags...)...)
}

func (r *helmRelease) helm(args ...string) string {
	r.Helper()
	return r.command(os.Getenv("HOLDFAST_HELM"), args)
}

func (r *helmRelease) kubectl(args ...string) string {
	r.Helper()
	return r.command(filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), "kubectl"), args)
}

func (r *helmRelease) command(program string, args []string) string {
	r.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Env = []string{"KUBECONFIG=" + r.admin, "HOME=" + filepath.Dir(r.admin)}
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	r.Expect(err).NotTo(gomega.HaveOccurred(), "%v: %s", cmd.Args, &stderr)
	return string(out)
}
