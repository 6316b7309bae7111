//go:build integration

package chart

import (
	"context"
	"slices"
	"syscall"
	"testing"

	"github.com/onsi/gomega"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	typo          = "extraContainers: [{name: a, image: i, volumeMount: []}]"
	mountsScratch = "extraContainers: [{name: a, image: i, volumeMounts: [{name: scratch, mountPath: /s}]}]"
	garageVolumes = "metadata: {size: 1Gi}, data: {size: 1Gi}"
)

func (in *installation) garageCluster(name, extras string) client.Object {
	return env.Decode(in.TB, []byte("apiVersion: garage.rajsingh.info/v1beta2\nkind: GarageCluster\n"+
		"metadata: {name: "+name+", namespace: "+in.namespace+"}\nspec: {storage: {"+garageVolumes+", "+extras+"}}"))[0]
}

func (in *installation) garageNode(cluster, extras string) client.Object {
	return env.Decode(in.TB, []byte("apiVersion: garage.rajsingh.info/v1beta1\nkind: GarageNode\n"+
		"metadata: {name: node, namespace: "+in.namespace+"}\nspec: {clusterRef: {name: "+cluster+"}, zone: a, "+
		"capacity: 1Gi, storage: {"+garageVolumes+"}, "+extras+"}"))[0]
}

// routeWebhook points the API server at a local address, because the test has no Service network.
func (in *installation) routeWebhook(bundle []byte) {
	in.Helper()
	in.webhook = ports.Address(in.TB)
	configuration := &admissionv1.ValidatingWebhookConfiguration{}
	in.Must(in.env.Client.Get(in.Context(), client.ObjectKey{Name: release + "-garage-webhook"}, configuration))

	for i, hook := range configuration.Webhooks {
		configuration.Webhooks[i].TimeoutSeconds = new(int32(30))
		configuration.Webhooks[i].ClientConfig = admissionv1.WebhookClientConfig{
			URL: new("https://" + in.webhook + *hook.ClientConfig.Service.Path), CABundle: bundle,
		}
	}

	in.Must(in.env.Client.Update(in.Context(), configuration))
	in.Cleanup(func() { in.Must(in.env.Client.Delete(context.Background(), configuration)) })
}

func (in *installation) dryRun(object client.Object) error {
	return in.env.Client.Create(in.Context(), object, client.DryRunAll)
}

func rejectedWith(text string) gomega.OmegaMatcher {
	return gomega.MatchError(gomega.ContainSubstring(text))
}

func TestGarageWebhookRejectsInvalidExtras(t *testing.T) {
	tier.FullOnly(t)
	namespace := env.Start(t).Namespace(t)
	in := install(t, garageChart(), namespace, map[string]any{"watchNamespaces": []any{namespace}})
	in.routeWebhook(nil)
	api := in.env.Client
	admitted := in.garageCluster("admitted", typo)
	in.Must(api.Create(t.Context(), admitted)) // the webhook is not running yet

	replica := in.run()
	in.Eventually(func() error { return in.dryRun(in.garageCluster("x", typo)) }).
		Should(rejectedWith(`spec.storage.extraContainers[0]: unknown field "volumeMount"`))
	in.Eventually(func() ([]string, error) { return in.conditionReasons(admitted) }).
		Should(gomega.ContainElement("DecodeError"))

	patch := func(text string) error {
		return api.Patch(t.Context(), admitted, client.RawPatch(types.MergePatchType, []byte(text)))
	}
	in.Expect(patch(`{"spec":{"zone":"b"}}`)).To(gomega.Succeed())
	in.Expect(patch(`{"spec":{"storage":{"extraContainers":[{"name":"a"}]}}}`)).To(rejectedWith("image: is required"))

	in.Must(api.Create(t.Context(), in.garageCluster("plain", "")))
	in.Must(api.Create(t.Context(), in.garageCluster("scratch", "extraVolumes: [{name: scratch, emptyDir: {}}]")))
	in.Expect(in.dryRun(in.garageNode("plain", mountsScratch))).To(rejectedWith("not in extraVolumes"))
	in.Expect(in.dryRun(in.garageNode("absent", typo))).To(rejectedWith("unknown field"))
	in.Expect(in.dryRun(in.garageNode("scratch", mountsScratch))).To(gomega.Succeed(), "the cluster has the volume")
	in.Expect(in.dryRun(in.garageNode("absent", mountsScratch))).To(gomega.Succeed(), "the cluster does not exist")
	in.Expect(in.dryRun(in.garageNode("admitted", mountsScratch))).To(gomega.Succeed(), "the cluster does not decode")

	secret := only[*corev1.Secret](t, in.objects)
	in.Must(api.Get(t.Context(), client.ObjectKeyFromObject(secret), secret))
	issued := secret.ResourceVersion
	replica.stop(syscall.SIGTERM)

	in.run()
	in.Eventually(func() error { return in.dryRun(in.garageCluster("x", typo)) }).Should(rejectedWith("unknown field"))

	in.Must(api.Get(t.Context(), client.ObjectKeyFromObject(secret), secret))
	in.Expect(secret.ResourceVersion).To(gomega.Equal(issued), "a restart must reuse the certificate")
}

// The test issues the certificate and injects the CA bundle in place of cert-manager.
func TestGarageWebhookServesAnIssuedCertificate(t *testing.T) {
	tier.FullOnly(t)
	namespace := env.Start(t).Namespace(t)
	values := within("webhook", "certManager", map[string]any{"enabled": true})
	values["watchNamespaces"] = []any{namespace}

	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}}
	rendered := garageChart().withCRDs().rendered(t, namespace, values)
	found := slices.DeleteFunc(rendered, func(object *unstructured.Unstructured) bool {
		if object.GetKind() == "Certificate" {
			secret.Name, _, _ = unstructured.NestedString(object.Object, "spec", "secretName")
		}
		return object.GetAPIVersion() == "cert-manager.io/v1"
	})

	in := installObjects(t, garageChart(), namespace, found)
	chain, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	in.Must(err)
	in.routeWebhook(chain)
	in.run() // the operator becomes ready without the Secret
	secret.Data = map[string][]byte{corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key}

	in.Must(in.env.Client.Create(t.Context(), secret))
	in.Eventually(func() error { return in.dryRun(in.garageCluster("x", typo)) }).Should(rejectedWith("unknown field"))
}

// AKS adds its own terms to the namespaceSelector of every webhook, and so becomes the manager of that field.
func TestUpgradeAfterThePlatformEditedTheNamespaceSelector(t *testing.T) {
	watched := env.Start(t).Namespace(t)
	in := newInstallation(t, garageChart(), watched)
	api := in.env.Client
	rendered := in.rendered(t, watched, map[string]any{"watchNamespaces": []any{watched}})
	i := slices.IndexFunc(rendered, func(object *unstructured.Unstructured) bool {
		return object.GetKind() == "ValidatingWebhookConfiguration"
	})
	desired := rendered[i]
	desired.SetName(watched)
	upgrade := func() error {
		manifest := client.ApplyConfigurationFromUnstructured(desired.DeepCopy())
		return api.Apply(t.Context(), manifest, client.FieldOwner("helm"))
	}
	in.Must(upgrade())
	live := &admissionv1.ValidatingWebhookConfiguration{}
	in.Must(api.Get(t.Context(), client.ObjectKeyFromObject(desired), live))
	in.Cleanup(func() { in.Must(api.Delete(context.Background(), live)) })

	for _, hook := range live.Webhooks {
		hook.NamespaceSelector.MatchExpressions = append(hook.NamespaceSelector.MatchExpressions,
			metav1.LabelSelectorRequirement{Key: "control-plane", Operator: metav1.LabelSelectorOpDoesNotExist})
	}
	in.Must(api.Update(t.Context(), live, client.FieldOwner("admissionsenforcer")))

	in.Expect(upgrade()).To(gomega.Succeed())
	in.Expect(live.Webhooks[0].MatchConditions).To(gomega.ContainElement(
		gomega.HaveField("Expression", `request.namespace in ["`+watched+`"]`)))
}
