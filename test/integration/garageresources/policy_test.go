//go:build integration

package garageresources

import (
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestTenantCannotLeaveKeyBehind(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const retain, release = `{"spec":{"deletionPolicy":"Retain"}}`, `{"metadata":{"finalizers":null}}`
	f := startHandle(t, 1)
	eve := f.tenant(1)
	user := eve.WildcardUser()
	patch := func(name, body string) error {
		return user.Patch(t.Context(), eve.Object(keyKind, name), client.RawPatch(types.MergePatchType, []byte(body)),
			client.DryRunAll)
	}
	rejected := failWith("Only an administrator")
	f.apply(grantKind, "tenants", clusterGrant)

	eve.ready(keyKind, "app", "")
	f.Eventually(patch).WithArguments("app", release).Should(rejected)
	f.Expect(patch("app", retain)).To(rejected)

	eve.ready(bucketKind, "app", "")
	for _, kind := range []string{keyKind, bucketKind} {
		f.Eventually(func() error {
			return user.Status().Patch(t.Context(), eve.Object(kind, "app"), mergePatch(`{"status":null}`), client.DryRunAll)
		}).Should(failWith("attest"))
	}

	created := eve.Object(keyKind, "new")
	created.Object["spec"] = map[string]any{
		"deletionPolicy": "Retain", "clusterRef": map[string]any{"name": "garage", "namespace": f.Namespace},
	}
	f.Expect(user.Create(t.Context(), created)).To(rejected)

	eve.apply(keyKind, "local", "clusterRef: {name: own}")
	f.Expect(patch("local", retain)).To(gomega.Succeed())
	eve.apply(keyKind, "approved", "deletionPolicy: Retain")
	f.Expect(patch("approved", `{"spec":{"name":"renamed"}}`)).To(gomega.Succeed())
	eve.deleteAndWait(keyKind, "app")
}
