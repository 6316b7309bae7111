//go:build integration

package allkinds

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"github.com/onsi/gomega"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/test/integration/env"
)

// A loopRow has the specs of one kind, as YAML in flow style.
type loopRow struct {
	// valid becomes Current. It is empty if the fixture has created such an object, named demo.
	valid string
	// unfinished reports that valid stays InProgress instead, because the fixture cannot complete it.
	unfinished bool
	// invalid is Failed. If the schema detects every invalid spec of the kind, rejected has an example instead.
	invalid, rejected string
	// dangling refers to an object that does not exist, and is InProgress. It is empty if the kind has no references.
	dangling string
}

const (
	garage, noGarage = "clusterRef: {name: demo}, ", "clusterRef: {name: missing}, "
	account, system  = "connectionRef: {name: demo}, ", "connectionRef: {name: system}, "
	noConnection     = "connectionRef: {name: missing}, "
	noOperator       = "operatorRef: {name: missing}, "
	otherS3          = "source: {endpoint: 'http://a.test', bucket: a, credentialsSecretRef: {name: vault}}, "
	badSelector      = "{matchExpressions: [{key: a, operator: In}]}"
	vault            = "destination: {s3: {endpoint: 'http://a.test', bucket: a, credentialsSecretRef: {name: vault}}}, "
)

func signingKey(key string) string {
	return "keys: {signing: [{name: a, secretKeyRef: {name: seeds, key: " + key + "}}]}"
}

var loopRows = map[string]loopRow{
	"HoldfastBackupSchedule": {
		valid: vault + "sources: {garage: [{" + garage + "}]}", dangling: vault + "sources: {garage: [{" + noGarage + "}]}",
		invalid: vault + "sources: {garage: [{" + garage + "}]}, schedule: never",
	},
	// No Job runs here.
	"HoldfastBackup": {
		valid: "scheduleName: valid", unfinished: true, rejected: "scheduleName: A", dangling: "scheduleName: missing",
	},
	"HoldfastCopy": {
		valid: otherS3 + "bucketName: valid", unfinished: true, dangling: otherS3 + "bucketName: missing",
		invalid: otherS3 + "bucketName: valid, job: {podLabels: {a: b c}}",
	},
	"HoldfastRestore": {
		valid: "scheduleName: valid", unfinished: true, dangling: "scheduleName: missing",
		invalid: "scheduleName: valid, job: {podLabels: {a: b c}}",
	},

	"GarageBucket": {
		valid: garage + "quotas: {maxObjects: 9}", invalid: garage + "globalAlias: 10.0.0.1", dangling: noGarage,
	},
	"GarageKey": {
		valid:    garage + "bucketPermissions: [{bucketRef: {name: valid}, read: true}]",
		invalid:  garage + "secretTemplate: {regionKey: host}",
		dangling: garage + "bucketPermissions: [{bucketRef: {name: missing}, read: true}]",
	},
	"GarageAdminToken": {
		valid:   "clusterRef: {name: with-token}, secretTemplate: {name: generated-token}",
		invalid: "clusterRef: {name: demo, namespace: default}", dangling: noGarage,
	},
	"GarageReferenceGrant": {
		valid:   "from: [{kind: GarageKey, namespace: default}], to: [{kind: GarageCluster}]",
		invalid: "from: [{kind: GarageKey, namespaceSelector: " + badSelector + "}], to: [{kind: GarageCluster}]",
	},

	"NatsConnection": {
		invalid:  `servers: ["nats://host:port"]`,
		dangling: "servers: [SERVER], credentials: {secretKeyRef: {name: missing}}",
	},
	"NatsStream": {
		valid: account + "subjects: [a]", invalid: account + "maxAge: 1s, duplicates: 1m", dangling: noConnection,
	},
	"NatsConsumer": {
		valid: "streamRef: {name: valid}", dangling: "streamRef: {name: missing}",
		invalid: `streamRef: {name: valid}, filterSubjects: [a, "*"]`,
	},
	"NatsKeyValue":    {valid: account, invalid: account + "maxValueSize: 1, ttl: 1ms", dangling: noConnection},
	"NatsObjectStore": {valid: account, invalid: account + "ttl: 1ms", dangling: noConnection},
	"NatsBalancer": {
		valid: account, invalid: account + "pools: [{name: a, selector: " + badSelector + "}]", dangling: noConnection,
	},
	"NatsSystemBalancer": {valid: system, rejected: system + "interval: 0s", dangling: noConnection},
	"NatsClusterEvacuation": {
		valid:      system + "from: {cluster: demo}, to: {serverTags: [elsewhere]}, dryRun: true",
		unfinished: true,
		invalid:    system + "from: {cluster: demo}, to: {serverTags: [here]}",
		dangling:   noConnection + "from: {cluster: demo}, to: {serverTags: [elsewhere]}",
	},

	"NatsOperator": {
		invalid:  "systemAccountRef: {name: invalid}, jwt: a.b.c, " + signingKey("operator"),
		dangling: "systemAccountRef: {name: missing}",
	},
	"NatsSystemAccount": {
		invalid:  "operatorRef: {name: second}, publicKey: A" + strings.Repeat("A", 55) + ", " + signingKey("account"),
		dangling: noOperator,
	},
	"NatsAccount": {
		valid: operator, invalid: operator + "exports: [{name: a, type: Stream, subject: a b}]", dangling: noOperator,
	},
	"NatsUser": {
		invalid:  "accountRef: {kind: NatsAccount, name: orders}, permissions: {publish: {allow: [a b]}}",
		dangling: "accountRef: {kind: NatsAccount, name: missing}",
	},
	"NatsOperatorTrust": {rejected: operator + "operatorJWT: a.b.c", dangling: noOperator},
	"NatsAccountTrust": {
		valid: "accountRef: {name: orders}", rejected: "accountRef: {name: orders}, jwt: a.b.c",
		dangling: "accountRef: {name: missing}",
	},
}

// exempt has the reason for each kind without a row.
var exempt = map[string]string{
	"GarageCluster":      "a cluster is a sequence of transactions, and has its own reconciler",
	"GarageNode":         "the reconciler of its GarageCluster reports it",
	"NatsCluster":        "a cluster is a sequence of transactions, and has its own reconciler",
	"NatsReferenceGrant": "it has no reconciler and no status",
}

func TestEveryKindHasALoopRow(t *testing.T) {
	gomega.NewWithT(t).Expect(slices.Collect(maps.Keys(env.Start(t).APIVersions))).
		To(gomega.ConsistOf(slices.AppendSeq(slices.Collect(maps.Keys(loopRows)), maps.Keys(exempt))))
}

func TestKindsReportAlike(t *testing.T) {
	f := startLoops(t)
	kinds := slices.Sorted(maps.Keys(loopRows))
	for _, kind := range kinds {
		for name, spec := range map[string]string{
			"valid": loopRows[kind].valid, "invalid": loopRows[kind].invalid, "dangling": loopRows[kind].dangling,
		} {
			if spec != "" {
				f.Must(f.create(kind, name, spec))
			}
		}
	}

	deadline := time.Now().Add(loopWait) // all kinds converge at once, so their failures do not add up
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			g := env.NewGomega(t, max(time.Until(deadline), loopResync))
			row := loopRows[kind]
			switch {
			case row.unfinished:
				f.await(g, kind, "valid", kstatus.InProgressStatus)
			case row.valid != "":
				f.await(g, kind, "valid", kstatus.CurrentStatus)
			default:
				f.await(g, kind, "demo", kstatus.CurrentStatus)
			}

			if row.dangling != "" {
				f.await(g, kind, "dangling", kstatus.InProgressStatus)
			}
			if row.invalid != "" {
				f.await(g, kind, "invalid", kstatus.FailedStatus)
			} else {
				g.Expect(f.create(kind, "invalid", row.rejected)).To(gomega.MatchError(apierrors.IsInvalid, "IsInvalid"))
			}
		})
	}

	f.AwaitGate("NatsClusterEvacuation", "valid", "DryRunEnded", "unlimited")

	// A write that still follows from the last change spoils one period. A controller that keeps writing spoils all.
	t.Run("steady state", func(t *testing.T) {
		g := env.NewGomega(t, loopWait)
		g.Eventually(func() []string {
			f.takeWrites()
			before := f.countReconciles()
			for _, kind := range kinds {
				g.Eventually(f.countReconciles).Should(gomega.HaveKeyWithValue(strings.ToLower(kind),
					gomega.BeNumerically(">=", before[strings.ToLower(kind)]+f.count(kind)*3)))
			}
			return f.takeWrites()
		}).Should(gomega.BeEmpty())
	})
}
