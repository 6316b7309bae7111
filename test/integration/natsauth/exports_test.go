//go:build integration

package natsauth

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// refusedEdit makes the spec of an account invalid, because it maps reserved subjects.
const refusedEdit = `mappings: [{source: ">", destinations: [{subject: c}]}]`

// sharingLab has an account named exporter, which exports the subject, and one named importer.
func sharingLab(t *testing.T, kind, subject string) *lab {
	t.Helper()
	l := runningLab(t, 1, 1)
	l.addAccount("exporter", exportOf(kind, subject))
	l.addAccount("importer", "imports: [{export: orders, "+l.accountRef("exporter")+"}]")
	return l
}

func exportOf(kind, subject string) string {
	return fmt.Sprintf("exports: [{name: orders, type: %s, subject: %q, access: Private, "+
		"importers: [{kind: NatsAccount, name: importer}]}]", kind, subject)
}

func (l *lab) importsSubject(subject string) bool {
	imports := l.account("importer").Imports
	return len(imports) == 1 && imports[0].Subject == subject
}

func TestWiderExportLosesNoMessage(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := sharingLab(t, "Stream", "orders.eu.>")
	exporter := l.connect(0, l.addUser("exporter", "exporter"))
	importer := l.connect(0, l.addUser("importer", "importer"))
	orders, err := importer.SubscribeSync("orders.>")
	l.Must(errors.Join(err, importer.Flush()))

	l.edit(accountKind, "exporter", exportOf("Stream", "orders.>"))
	sent := 0
	l.Eventually(func() bool {
		l.Must(errors.Join(exporter.Publish("orders.eu.new", []byte(strconv.Itoa(sent))), exporter.Flush()))
		sent++
		return l.importsSubject("orders.>")
	}).WithPolling(20 * time.Millisecond).Should(gomega.BeTrue())

	l.awaitDistributed("importer")
	l.Must(exporter.Publish("orders.us.new", []byte(strconv.Itoa(sent))))

	// The server subscribes to the new import before it drops the old one, so a message can arrive twice.
	for next := 0; next <= sent; {
		message, err := orders.NextMsg(timeout)
		l.Must(err)
		if string(message.Data) != strconv.Itoa(next-1) {
			l.Expect(string(message.Data)).To(gomega.Equal(strconv.Itoa(next)))
			next++
		}
	}
}

func TestRefusedEditsKeepWhatBothSpecsShare(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := sharingLab(t, "Service", "orders.eu.>")
	l.serve(l.connect(0, l.addUser("exporter", "exporter")), "orders.>")
	importer := l.connect(0, l.addUser("importer", "importer"))
	l.awaitReply(importer, "orders.eu.new", "served")

	// An edit of the importer shows when it has seen that of the exporter.
	connections := 100
	awaitImporter := func() {
		connections++
		before := l.account("importer").JWT
		l.edit(accountKind, "importer", fmt.Sprintf("limits: {connections: %d}", connections))
		l.Eventually(l.account).WithArguments("importer").ShouldNot(gomega.HaveField("JWT", before))
		l.Eventually(func() bool {
			account := l.account("importer")
			return storedJWT(l.servers[0], account.PublicKey) == account.JWT
		}).Should(gomega.BeTrue())
	}

	for _, edit := range []string{
		exportOf("Service", "orders. eu.>"),
		`exports: [{name: orders, type: Service, subject: "orders.eu.>"}], ` + refusedEdit, // becomes public
		exportOf("Service", "orders.>"),
	} {
		t.Log("The exporter's edit is refused: ", edit)
		l.edit(accountKind, "exporter", edit)
		l.Eventually(func() bool {
			account := env.Get(l, "exporter", &v1beta1.NatsAccount{})
			return account.Status.ObservedGeneration == account.Generation
		}).Should(gomega.BeTrue())
		l.awaitReady(accountKind, "exporter", v1beta1.ReasonInvalidJWT)
		awaitImporter()
		l.awaitReply(importer, "orders.eu.new", "served")
		l.awaitReply(importer, "orders.us.new", "no responders")
	}

	l.edit(accountKind, "exporter", "mappings: null")
	l.awaitReply(importer, "orders.us.new", "served")

	t.Log("The importer's edit is refused while the export becomes narrower.")
	l.edit(accountKind, "importer", refusedEdit)
	l.awaitReady(accountKind, "importer", v1beta1.ReasonInvalidJWT)
	l.edit(accountKind, "exporter", exportOf("Service", "orders.us.>"))
	l.awaitReply(importer, "orders.eu.new", "no responders")
	l.awaitReply(importer, "orders.us.new", "served")
}

func TestRefusedEditAdmitsNoImporter(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	export := func(name, subject, importers string) string {
		return fmt.Sprintf("{name: %s, type: Service, subject: %q, access: Private, importers: [%s]}",
			name, subject, importers)
	}
	const member, guest = "{kind: NatsAccount, name: member}", "{kind: NatsAccount, name: guest}"
	orders, news := export("orders", "orders.>", member), export("news", "news.>", guest)
	running := "exports: [" + orders + ", " + news + "], mappings: null"

	l := runningLab(t, 1, 1)
	l.addAccount("exporter", "exports: ["+orders+", "+news+"]")
	service := l.connect(0, l.addUser("exporter", "exporter"))
	l.serve(service, "orders.>")
	l.serve(service, "news.>")
	l.addAccount("guest", "imports: [{export: news, "+l.accountRef("exporter")+"}]")
	outsider := l.connect(0, l.addUser("guest", "guest"))
	l.awaitReply(outsider, "news.today", "served")

	expectNoOrders := func() {
		l.awaitReady(accountKind, "exporter", v1beta1.ReasonInvalidJWT)
		l.awaitReady(accountKind, "guest", v1beta1.ReasonImportsUnresolved)
		l.Expect(l.account("guest").Imports).NotTo(gomega.ContainElement(
			gomega.HaveField("Subject", gomega.HavePrefix("orders."))))
		l.awaitReply(outsider, "orders.eu.new", "no responders")
	}

	t.Log("The guest's export moves into one that is not open to it.")
	l.edit(accountKind, "exporter", "exports: ["+orders+", "+export("news", "orders.eu.>", guest)+"], "+refusedEdit)
	expectNoOrders()
	l.edit(accountKind, "exporter", running)
	l.awaitReply(outsider, "news.today", "served")

	t.Log("The guest's stream export becomes a service with the subject of the closed one.")
	asService := export("news", "orders.>", guest)
	l.edit(accountKind, "exporter", "exports: ["+orders+", "+strings.Replace(asService, "Service", "Stream", 1)+"]")
	l.Eventually(l.account).WithArguments("guest").Should(gomega.HaveField("Imports",
		gomega.ConsistOf(gomega.HaveField("Type", v1beta1.ExportStream))))
	l.edit(accountKind, "exporter", "exports: ["+orders+", "+asService+"]")
	expectNoOrders()
	l.edit(accountKind, "exporter", running)
	l.awaitReply(outsider, "news.today", "served")

	t.Log("The guest is added to the importers.")
	shared := export("orders", "orders.>", member+", "+guest)
	l.edit(accountKind, "exporter", "exports: ["+shared+", "+news+"], "+refusedEdit)
	l.edit(accountKind, "guest", "imports: [{export: orders, "+l.accountRef("exporter")+"}]")
	expectNoOrders()

	t.Log("An account that both specs list can start to import.")
	l.addAccount("member", "imports: [{export: orders, "+l.accountRef("exporter")+"}]")
	l.awaitReply(l.connect(0, l.addUser("member", "member")), "orders.eu.new", "served")

	l.edit(accountKind, "exporter", "mappings: null")
	l.awaitReply(outsider, "orders.eu.new", "served")
}

func TestAdoptionOfAccountsThatImportFromEachOther(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	admin := l.connect(0, l.addUser("admin", "sys"))
	peers := map[string]string{"east": "west", "west": "east"}
	identities := map[string]keys.Key{}
	for name := range peers {
		identities[name] = l.addSeed(name, nkeys.PrefixByteAccount)
	}

	clients := map[string]*nats.Conn{}
	for name, peer := range peers {
		own, other := identities[name], identities[peer]
		signer := l.addSeed(name+"-signer", nkeys.PrefixByteAccount)
		activation := jwt.NewActivationClaims(own.Public)
		activation.ImportSubject, activation.ImportType = jwt.Subject(peer), jwt.Service

		existing := jwt.NewAccountClaims(own.Public)
		existing.SigningKeys.Add(signer.Public)
		existing.Exports.Add(&jwt.Export{Subject: jwt.Subject(name), Type: jwt.Service, TokenReq: true})
		existing.Imports.Add(&jwt.Import{
			Subject: jwt.Subject(peer), Type: jwt.Service, Account: other.Public, Token: l.encode(activation, other),
		})
		l.pushExternally(admin, existing)
	}
	for name, identity := range identities {
		user := l.newKey(nkeys.PrefixByteUser)
		clients[name] = l.connect(0, l.credentialsFile(l.encode(jwt.NewUserClaims(user.Public), identity), user))
		l.serve(clients[name], name)
	}

	exports := func(name string) string {
		return fmt.Sprintf("exports: [{name: api, type: Service, subject: %s, access: Private, importers: "+
			"[{kind: NatsAccount, name: %s}, {kind: NatsAccount, name: guest}]}]", name, peers[name])
	}
	imports := func(from string) string { return "imports: [{export: api, " + l.accountRef(from) + "}]" }
	for name := range peers {
		l.Create(accountKind, name, l.operatorRef(), exports(name), fmt.Sprintf("keys: {identity: {secretKeyRef: "+
			"{name: %s, key: seed}}, signing: [{name: first, secretKeyRef: {name: %[1]s-signer, key: seed}}]}", name))
		l.awaitReady(accountKind, name, v1beta1.ReasonTakeoverDropsClaims)
	}

	t.Log("A listed importer does not wait for the exporter's adoption.")
	l.addAccount("guest", imports("east"))
	guest := l.connect(0, l.addUser("guest", "guest"))
	l.awaitReply(guest, "east", "served")

	for name, peer := range peers {
		l.edit(accountKind, name, imports(peer))
	}
	for name, peer := range peers {
		l.awaitDistributed(name)
		l.awaitReply(clients[name], peer, "served")
	}
	l.awaitReply(guest, "east", "served")
}
