//go:build integration

package allkinds

import (
	"maps"
	"slices"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestMain(m *testing.M) { env.Parallel(m, 2) }

// A row has the objects of one kind. Together, the rows are one installation.
type row struct {
	// specs maps names to specs, as YAML in flow style. SERVER stands for the URL of the NatsCluster.
	specs map[string]string
	// with names another kind whose objects are recreated too, because this kind cannot be deleted without them.
	with string
	// neverReady is the reason why the objects do not become Ready even before a recreation.
	neverReady string
}

const (
	volumes    = "metadata: {size: 1Gi}, data: {size: 2Gi}"
	operator   = "operatorRef: {name: demo}, "
	orders     = "accountRef: {kind: NatsAccount, name: orders}"
	systemUser = "accountRef: {kind: NatsSystemAccount, name: sys}, preset: "
	app, sys   = "connectionRef: {name: app}, ", "connectionRef: {name: system}, "
)

func connection(user string) string {
	return "servers: [SERVER], credentials: {secretKeyRef: {name: " + user + "-creds}}"
}

func key(cluster string) string {
	return "clusterRef: {name: " + cluster + "}, bucketPermissions: [{bucketRef: {name: " + cluster +
		"}, read: true, write: true}]"
}

var rows = map[string]row{
	"HoldfastBackupSchedule": {specs: map[string]string{
		"demo": "sources: {nats: [{" + app + "}], garage: [{clusterRef: {name: auto}}]}, " +
			"destination: {s3: {endpoint: 'https://s3.example.com', bucket: a, credentialsSecretRef: {name: manual}}}",
	}},
	// No Job runs here. The backup tests recreate these kinds with data.
	"HoldfastBackup":  {neverReady: "it has no schedule", specs: map[string]string{"demo": "scheduleName: missing"}},
	"HoldfastRestore": {neverReady: "its Job does not run", specs: map[string]string{"demo": "scheduleName: demo"}},
	"HoldfastCopy": {neverReady: "it has no Secret", specs: map[string]string{
		"demo": "bucketName: demo, source: {endpoint: 'http://s3', bucket: a, credentialsSecretRef: {name: missing}}",
	}},

	"GarageCluster": {with: "GarageNode", specs: map[string]string{
		"auto": "replication: {factor: 1}, storage: {replicas: 1, " + volumes + "}",
		"manual": "layoutPolicy: Manual, replication: {factor: 1}, storage: {replicas: 1, " + volumes + "}, " +
			"admin: {adminTokenSecretRef: {name: manual-token}}",
	}},
	"GarageNode": {with: "GarageCluster", specs: map[string]string{
		"first": "clusterRef: {name: manual}, zone: a, capacity: 2Gi, storage: {" + volumes + "}",
	}},
	"GarageAdminToken": {specs: map[string]string{
		"manual": "clusterRef: {name: manual}, secretTemplate: {name: manual-token}",
	}},
	"GarageBucket": {specs: map[string]string{"auto": "clusterRef: {name: auto}", "manual": "clusterRef: {name: manual}"}},
	"GarageKey": {specs: map[string]string{
		"auto": key("auto"), "manual": key("manual") + ", deletionPolicy: Retain",
	}},
	"GarageReferenceGrant": {specs: map[string]string{
		"demo": "from: [{kind: GarageKey, namespace: default}], to: [{kind: GarageCluster}]",
	}},

	"NatsOperator":      {specs: map[string]string{"demo": "systemAccountRef: {name: sys}"}},
	"NatsSystemAccount": {specs: map[string]string{"sys": operator}},
	"NatsAccount":       {specs: map[string]string{"orders": operator + "limits: {jetstream: {diskStorage: 10Mi}}"}},
	"NatsOperatorTrust": {specs: map[string]string{"demo": operator}},
	"NatsAccountTrust":  {specs: map[string]string{"orders": "accountRef: {name: orders}"}},
	"NatsUser": {specs: map[string]string{
		"app": orders, "auth": systemUser + "auth-controller", "cluster": systemUser + "cluster-controller",
		"system": systemUser + "jetstream-controller",
	}},
	"NatsReferenceGrant": {neverReady: "it has no status", specs: map[string]string{
		"demo": "from: [{group: auth.nats.mikluko.io, kind: NatsUser, namespace: default}], " +
			"to: [{group: auth.nats.mikluko.io, kind: NatsAccount}]",
	}},
	"NatsCluster": {specs: map[string]string{
		"demo": "version: 2.15.4, replicas: 3, exporter: {enabled: false}, " +
			"jetstream: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 1Gi}}}}}, " +
			"auth: {trustRef: {name: demo}, systemCredentials: {secretKeyRef: {name: cluster-creds}}}",
		"static": "version: 2.15.4, replicas: 1, exporter: {enabled: false}, " +
			"staticAuth: {users: [{name: guest, anonymous: true}]}",
	}},
	"NatsConnection": {specs: map[string]string{
		"app": connection("app"), "auth": connection("auth"), "system": connection("system"),
	}},
	"NatsStream":         {specs: map[string]string{"orders": app + "subjects: [orders]"}},
	"NatsConsumer":       {specs: map[string]string{"worker": "streamRef: {name: orders}, deletionPolicy: Retain"}},
	"NatsKeyValue":       {specs: map[string]string{"settings": app}},
	"NatsObjectStore":    {specs: map[string]string{"files": app}},
	"NatsBalancer":       {specs: map[string]string{"demo": app}},
	"NatsSystemBalancer": {specs: map[string]string{"demo": sys}},
	"NatsClusterEvacuation": {neverReady: "there is no cluster to move to", specs: map[string]string{
		"demo": sys + "from: {cluster: demo}, to: {serverTags: [elsewhere]}, dryRun: true",
	}},
}

// modes has the ways in which objects are created again. Each takes the kinds to recreate.
var modes = map[string]func(*fixture, []string){
	"delete and apply": func(f *fixture, kinds []string) {
		f.delete(kinds)
		f.awaitCollection()
	},
	"replace --force":             (*fixture).replace,
	"restore":                     func(f *fixture, kinds []string) { f.restore(kinds, withCredentials) },
	"restore without credentials": func(f *fixture, kinds []string) { f.restore(kinds, withoutCredentials) },
}

func TestEveryKindHasARecreationRow(t *testing.T) {
	gomega.NewWithT(t).Expect(slices.Collect(maps.Keys(env.Start(t).APIVersions))).
		To(gomega.ConsistOf(slices.Collect(maps.Keys(rows))))
}

// Each mode recreates all kinds at once. The full tier then recreates each kind on its own.
func TestKindsSurviveRecreation(t *testing.T) {
	kinds := slices.Sorted(maps.Keys(rows))
	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			if name != "restore without credentials" {
				tier.FullOnly(t)
			}
			t.Parallel()

			f := start(t)
			check := func(name string, kinds ...string) bool {
				return t.Run(name, func(t *testing.T) {
					defer f.reportTo(t)()
					before := f.uids(kinds)
					mode(f, kinds)
					f.converge(before)
					f.expectIntact()
				})
			}

			passed := check("all kinds", kinds...)
			for _, kind := range tier.Scale(nil, kinds) {
				passed = passed && check(kind, kind, rows[kind].with) // a broken installation would fail every later row
			}
		})
	}
}
