//go:build integration

package crd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The stream is stored while the CRD lacks the rules against its combination of fields.
func TestStoredStreamWithAForbiddenCombinationStaysEditable(t *testing.T) {
	tier.Exhaustive(t)
	g := env.NewGomega(t, time.Minute)
	another := env.StartAnother(t)
	must.Succeed(t, apiextensionsv1.AddToScheme(another.Scheme))
	api := another.Client
	ctx := t.Context()
	crd := &apiextensionsv1.CustomResourceDefinition{}
	setRules := func(rules apiextensionsv1.ValidationRules) {
		before := crd.DeepCopy()
		crd.Spec.Versions[0].Schema.OpenAPIV3Schema.XValidations = rules
		must.Succeed(t, api.Patch(ctx, crd, client.MergeFrom(before)))
	}
	newStream := func() *unstructured.Unstructured {
		return env.Decode(t, []byte("{apiVersion: jetstream.nats.mikluko.io/v1beta1, kind: NatsStream, "+
			"metadata: {name: s, namespace: default, finalizers: [example.com/kept]}, "+
			"spec: {connectionRef: {name: demo}, sealed: true, allowMsgSchedules: true}}"))[0]
	}

	must.Succeed(t, api.Get(ctx, client.ObjectKey{Name: "natsstreams.jetstream.nats.mikluko.io"}, crd))
	rules := crd.Spec.Versions[0].Schema.OpenAPIV3Schema.XValidations
	setRules(slices.DeleteFunc(slices.Clone(rules), func(r apiextensionsv1.ValidationRule) bool {
		return strings.Contains(r.Message, "cannot be combined")
	}))
	stored := newStream()
	g.Eventually(func() error { return api.Create(ctx, stored) }).Should(gomega.Succeed())
	setRules(rules)
	g.Eventually(func() error { return api.Create(ctx, newStream(), client.DryRunAll) }).
		Should(gomega.MatchError(gomega.ContainSubstring("cannot be combined")))

	merge := func(text string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(text)) }
	g.Expect(api.Patch(ctx, stored, merge(`{"spec": {"deletionPolicy": "Delete"}}`))).To(gomega.Succeed())
	g.Expect(api.Status().Patch(ctx, stored, merge(`{"status": {"name": "s"}}`))).To(gomega.Succeed())
	g.Expect(api.Delete(ctx, stored)).To(gomega.Succeed())
	g.Expect(api.Patch(ctx, stored, merge(`{"metadata": {"finalizers": null}}`))).To(gomega.Succeed())
}
