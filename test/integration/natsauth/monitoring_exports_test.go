//go:build integration

package natsauth

import (
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestSystemAccountKeepsTheExportsOfNsc(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	admin := l.connect(0, l.addUser("admin", "sys"))
	system := l.operator().SystemAccount
	onServer := func() *jwt.AccountClaims {
		return claims.DecodeAccount(storedJWT(l.servers[0], system.PublicKey), system.PublicKey)
	}

	t.Log("The server has a JWT with the claims of nsc, which the controller has never seen.")
	l.stop()
	info := jwt.Info{Description: "Monitoring", InfoURL: "https://docs.nats.io/nats-server/configuration/sys_accounts"}
	existing := jwt.NewAccountClaims(system.PublicKey)
	existing.Name = "SYS"
	existing.SigningKeys = claims.DecodeAccount(system.JWT, system.PublicKey).SigningKeys
	existing.Exports.Add(
		&jwt.Export{
			Name: "account-monitoring-streams", Subject: "$SYS.ACCOUNT.*.>", Type: jwt.Stream, AccountTokenPosition: 3,
			Info: info,
		},
		&jwt.Export{
			Name: "account-monitoring-services", Subject: "$SYS.REQ.ACCOUNT.*.*", Type: jwt.Service, AccountTokenPosition: 4,
			ResponseType: jwt.ResponseTypeStream, Info: info,
		})
	l.pushExternally(admin, existing)
	l.editStatus(operatorKind, "demo", "null")
	l.editStatus(systemKind, "sys", "null")

	l.start()
	l.Eventually(func() bool { return claims.IsManaged(onServer()) }).Should(gomega.BeTrue())
	l.Expect(onServer().Exports).To(gomega.ConsistOf(existing.Exports))

	t.Log("An account that imports the service can list its own connections.")
	l.edit(systemKind, "sys", "monitoringExports: true")
	l.edit(accountKind, "orders", `imports: [{accountRef: {kind: NatsSystemAccount, name: sys},
		export: account-monitoring-services, localSubject: "monitor.*"}]`)
	l.awaitReady(accountKind, "orders", v1beta1.ReasonDistributed)
	client := l.connect(0, l.addUser("observer", "orders"))
	l.Eventually(func() (string, error) {
		reply, err := client.Request("monitor.CONNZ", nil, time.Second)
		if err != nil {
			return "", err
		}
		return string(reply.Data), nil
	}).Should(gomega.ContainSubstring(`"num_connections":1`))

	l.edit(systemKind, "sys", "monitoringExports: false")
	l.Eventually(onServer).Should(gomega.HaveField("Exports", gomega.BeEmpty()))
}
