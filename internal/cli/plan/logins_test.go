package plan

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

func TestLoginThatCannotLeaveItsNamespaceBlocksASchedule(t *testing.T) {
	const (
		kind        = "HoldfastBackupSchedule"
		credentials = "credentials: {secretKeyRef: {name: a-creds}}"
		account     = "accountRef: {kind: NatsAccount, name: orders}"
	)
	inPlatform := func(kind, spec string) client.Object {
		object := tenantObject(t, kind, "spec: {"+spec+"}")
		object.SetNamespace("platform")
		return object
	}
	grant := inPlatform("NatsReferenceGrant", "to: [{group: nats.mikluko.io, kind: NatsConnection}], "+
		"from: [{group: backup.holdfast.dev, kind: HoldfastBackup, namespace: tenant}]")
	schedule := tenantObject(t, kind, "spec: {sources: {nats: [{connectionRef: {name: a, namespace: platform}}]}}")

	for name, c := range map[string]struct{ connection, user, want string }{
		"password":          {connection: "password: {secretKeyRef: {name: login}}", want: "need the password"},
		"token":             {connection: "token: {secretKeyRef: {name: login}}", want: "need the token"},
		"restricted user":   {connection: credentials, user: account + ", role: reader", want: "need the credentials"},
		"unrestricted user": {connection: credentials, user: account},
		"no login":          {},
	} {
		steps := stepsAfterGrants(t, kind, schedule,
			grant, inPlatform("NatsConnection", c.connection), inPlatform("NatsUser", c.user))

		if isBlocked := len(steps) > 0; isBlocked != (c.want != "") {
			t.Errorf("%s: steps = %v, want blocked to be %t", name, steps, c.want != "")
		}
		if !strings.Contains(fmt.Sprint(steps), c.want) {
			t.Errorf("%s: steps = %v, want them to contain %q", name, steps, c.want)
		}
	}
}
