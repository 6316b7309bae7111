//go:build linux && e2e

package tasks_test

import (
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// Each site is a namespace, and the Pod network connects them.
func TestGuideFederatesThreeSitesAndRetiresOne(t *testing.T) {
	f := start(t, "how-to/garage-federation.md")
	east := f.Namespace
	namespaces := map[string]string{"east": east, "north": east + "-north", "west": east + "-west"}
	local := []string{
		"  publicEndpoint:\n    type: LoadBalancer\n    loadBalancer: {perNode: true}\n", "",
		"  network:\n", "  network:\n    rpcPublicAddrSubnet: 10.244.0.0/16\n",
	}
	for site, namespace := range namespaces {
		local = append(local, "https://garage-admin."+site+".example.com", "http://site-admin."+namespace+".svc:3903")
		if namespace != east {
			f.Must(f.CreateNamespace(f.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}))
		}
	}
	f.Cleanup(func() {
		for _, namespace := range namespaces { // the last sites cannot retire
			_, _ = f.Try("kubectl patch garagecluster site -n " + namespace +
				` --type=merge -p '{"spec":{"deletionPolicy":"Destroy"}}'`)
			f.Must(f.DeleteClusters(f.Context(), framework.GarageQuick(), namespace))
		}
	})

	f.follow("Share the secrets")
	for site, namespace := range namespaces {
		f.useNamespace(namespace)
		f.replace(local...)
		f.replace("spec:\n  zone: east", "spec:\n  zone: "+site)
		f.save("admin.yaml", "Expose the Admin API")
		f.copySamples("garage-federation.yaml")
		f.Run("kubectl apply -f federation-secret.yaml -f admin.yaml -f config/samples/garage-federation.yaml")
	}
	for _, namespace := range namespaces {
		f.useNamespace(namespace)
		f.follow("Create the sites")
		f.Run("kubectl wait garagecluster/site --for=condition=Ready --timeout=10m")
	}

	f.Must(f.Apply(f.Context(), east, os.DirFS(f.Box.Root), "test/ledger/ledger-garage.yaml",
		"name: garage", "name: site"))
	load := must.Return(f.RunLedger(f.Context(), east, "ledger-s3.yaml", []string{"--rate=0.2", "--first=25"},
		"http://demo-headless:3900", "http://site-headless:3900"))(f)

	f.Log("The site west retires")
	f.useNamespace(namespaces["west"])
	retire, remove, _ := strings.Cut(f.page.Section("Retire a site").Commands()[0], "&&")
	inSite := strings.NewReplacer("--context SITE ", "")
	f.Run(inSite.Replace(retire))
	f.awaitStatus("garagecluster/site", "Retired .*can be deleted")
	f.Run(inSite.Replace(remove))

	f.useNamespace(east)
	for _, site := range []string{"east", "north"} {
		f.Run("kubectl patch garagecluster site -n " + namespaces[site] +
			` --type=json -p '[{"op":"remove","path":"/spec/remoteClusters/2"}]'`)
		f.Run("kubectl wait garagecluster/site -n " + namespaces[site] + " --for=condition=Ready --timeout=10m")
	}
	f.ExpectLoadIntact(load)
}
