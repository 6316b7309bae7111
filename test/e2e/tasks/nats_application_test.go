//go:build linux && e2e

package tasks_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestConnectAnApplicationToNATS(t *testing.T) {
	f := start(t, "how-to/nats-clients.md")
	f.useNamespace(metav1.NamespaceDefault)
	f.installNATSCLI()
	f.Must(os.Symlink(filepath.Join(f.Box.Root, "config"), filepath.Join(f.Dir, "config")))
	f.Cleanup(func() { f.Must(f.DeleteClusters(f.Context(), framework.NATS(), metav1.NamespaceDefault)) })

	f.follow("Before you begin")
	f.Run("kubectl wait natsstream/orders --for=condition=Ready --timeout=5m")
	neighbour := nats.UserCredentialBytes([]byte(f.secret("orders-admin-creds", "user.creds")))
	must.Return(f.connect(neighbour).Publish(f.Context(), "orders.new", []byte("order 1")))(f)
	before := f.inventoryOfNATS(neighbour)

	f.save("billing.yaml", "Create the login, stream, consumer and bucket")
	f.follow("Create the login, stream, consumer and bucket")
	output := f.follow("Check the result")

	f.Expect(output).To(gomega.ContainSubstring("Stored in Stream: invoices Sequence: 1"))
	f.Expect(output).To(gomega.ContainSubstring("invoice 1\n\nAcknowledged message"))
	f.Expect(output).To(gomega.MatchRegexp(`(\nEUR){2}$`))
	refusal, err := f.Try("kubectl holdfast run -n billing natsuser/app -- nats stream purge invoices --force")
	f.Expect(err).To(gomega.HaveOccurred())
	f.Expect(refusal).To(gomega.ContainSubstring(`Permissions Violation for Publish to "$JS.API.STREAM.PURGE.invoices"`))

	f.expectBillingWorks()
	f.Expect(inventory.Diff(before, f.inventoryOfNATS(neighbour))).To(gomega.BeEmpty())

	f.replace("NAMESPACE", "billing", "kubectl delete", "kubectl delete --timeout=5m")
	f.follow("Clean up")
	f.Expect(inventory.Diff(before, f.inventoryOfNATS(neighbour))).To(gomega.BeEmpty())
}

// expectBillingWorks connects to the Service with the page's options for nats.go, and processes invoices.
func (f *fixture) expectBillingWorks() {
	f.Helper()
	const invoices = 200
	ctx := f.Context()
	credentials := f.Run(`kubectl get secret app-creds -n billing -o jsonpath='{.data.user\.creds}' | base64 -d`)
	js := f.connect(nats.UserCredentialBytes([]byte(credentials)), nats.CustomInboxPrefix("_INBOX_app"))
	mailer := must.Return(js.Consumer(ctx, "invoices", "mailer"))(f)
	settings := must.Return(js.KeyValue(ctx, "settings"))(f)

	for i := range invoices {
		invoice := fmt.Appendf(nil, "batch %d", i)
		must.Return(js.Publish(ctx, "invoices.new", invoice))(f)
		message := must.Return(mailer.Next())(f)
		f.Expect(message.Data()).To(gomega.Equal(invoice))
		must.Return(settings.Put(ctx, "last", invoice))(f)
		f.Must(message.DoubleAck(ctx))
	}

	f.Expect(settings.Keys(ctx)).To(gomega.ConsistOf("currency", "last"))
	f.Expect(js.Conn().LastError()).To(gomega.Succeed())
}
