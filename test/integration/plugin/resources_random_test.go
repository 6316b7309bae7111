//go:build integration

package plugin

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/test/support/verdict"
)

// A family is a set of resources of one kind that the edits choose from.
type family struct {
	// first exists from the start and is never deleted. It can be zero.
	first declared
	// template is the start of the other resources, which have the names.
	template declared
	names    []string
	// edits are settings for declared.with. Some are mistakes, depending on the state.
	edits []string
}

// A walk makes random edits, and compares the verdict of plan with what happens.
type walk struct {
	*world
	families []family
	// watch records the data or credentials that exist. Its result describes those that have gone since, or returns "".
	watch func() (lost func() string)

	existing map[string]declared
}

// expectRightVerdicts makes the edits that the seed and the stream of random numbers determine.
func (k *walk) expectRightVerdicts(stream uint64) {
	random := rand.New(rand.NewPCG(tier.Seed(), stream))
	k.existing = map[string]declared{}
	for _, f := range k.families {
		if f.first.name != "" {
			k.deploy(f.first)
			k.existing[f.first.name] = f.first
		}
	}

	tally := verdict.Tally{}
	for range tier.Scale(8, 70) {
		f := k.families[random.IntN(len(k.families))]
		names := slices.DeleteFunc(append(slices.Clone(f.names), f.first.name), func(n string) bool { return n == "" })
		name := names[random.IntN(len(names))]
		if _, exists := k.existing[name]; exists && name != f.first.name && random.IntN(4) == 0 {
			k.remove(k.existing[name])
		}

		base, exists := k.existing[name]
		if !exists {
			base = f.template.named(name)
		}
		k.try(tally, base.with(f.edits[random.IntN(len(f.edits))]))
	}
	tally.Require(k.TB, tier.Scale([]int{verdict.Works}, []int{verdict.Works, verdict.Refused, verdict.Loses})...)
	k.Expect(tally[verdict.Unknown]).To(gomega.BeZero(), "plan can read everything")
}

// try plans and applies an edit. It undoes one that is refused.
func (k *walk) try(tally verdict.Tally, edited declared) {
	lost := k.watch()
	planned := k.run(k.planLine(edited))
	var outcome verdict.Outcome
	rejected := k.submit(edited)
	if rejected != nil {
		outcome.Refusal = rejected.Error()
	} else {
		outcome.Refusal = k.awaitRefusal(edited, planned.code == verdict.Refused)
	}

	// A revocation reaches the servers after the resource is Ready.
	outcome.Loss = lost()
	if planned.code == verdict.Loses {
		gomega.NewGomega(func(string, ...int) {}).Eventually(func() string {
			outcome.Loss = lost()
			return outcome.Loss
		}, 20*time.Second, time.Second).ShouldNot(gomega.BeEmpty())
	}

	k.Logf("exit %d, %+v: %s", planned.code, outcome, k.text(edited))
	tally.Check(k.TB, k.text(edited), planned.code, planned.stdout+planned.stderr, outcome)
	if planned.code == verdict.Unknown {
		k.Log(planned.stdout)
	}

	previous, existed := k.existing[edited.name]
	switch {
	case outcome.Refusal == "":
		k.existing[edited.name] = edited
	case existed:
		k.deploy(previous)
	case rejected == nil:
		k.remove(edited)
	}
}

// passing are the reasons of a resource whose controller is still at work.
var passing = []string{"", "Pending", "Reconfiguring", "ReplicaBehind", "NoLeader", "ServersBehind"}

// doubtful are the reasons that can end by themselves, and count as a refusal only after settleTime.
var doubtful = []string{"WouldDiscard", "StreamNotReady"}

// awaitRefusal returns "" as soon as the spec is in effect, or else the controller's message. Unless a refusal is
// expected, it gives the controller time to overcome one. It fails the test if the controller never decides.
func (k *walk) awaitRefusal(d declared, isExpected bool) string {
	var last metav1.Condition
	started := time.Now()
	k.Eventually(func() bool {
		last = k.obstacle(d)
		switch {
		case last.Type == "":
			return true
		case last.Status != metav1.ConditionFalse, slices.Contains(passing, last.Reason):
			return false
		case slices.Contains(doubtful, last.Reason):
			return time.Since(started) > settleTime
		}
		return isExpected || time.Since(started) > 15*time.Second
	}, 2*settleTime, 100*time.Millisecond).Should(gomega.BeTrue(), func() string { return last.String() })

	// A key starts its next rotation by itself, when the overlap of the previous one ends.
	if last.Type == "" || last.Reason == "RotationPending" {
		return ""
	}
	return last.Type + " " + last.Reason + ": " + last.Message
}

func (k *walk) remove(d declared) {
	k.home(d).Delete(d.kind, d.name)
	k.home(d).AwaitGone(d.kind, d.name)
	delete(k.existing, d.name)
}

// shrunk describes the entries that are lower or missing in after.
func shrunk(before, after map[string]uint64) string {
	var lost []string
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if after[name] < before[name] {
			lost = append(lost, fmt.Sprintf("%s: %d of %d", name, before[name]-after[name], before[name]))
		}
	}
	return strings.Join(lost, ", ")
}

func TestPlanPredictsRandomEditsOfStreams(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	js := w.startJetStream(shopAccount)
	w.deploy(jobsStream)

	limits := func(more string) string { return "limits: {jetstream: {memoryStorage: 64Mi, " + more + "}}" }
	consumer := declare("NatsConsumer", "", "streamRef: {name: orders}", "deletionPolicy: Delete")
	streams := family{first: ordersStream, template: anyStream, names: []string{"s1", "s2", "s3"}, edits: []string{
		"subjects: [orders.refund]", `subjects: ["orders.>", extra]`, "subjects: [extra]", `subjects: [a.b, "a.*"]`,
		`subjects: ["jobs.*"]`, "maxBytes: 400Mi", "maxBytes: 200Mi", "maxBytes: 10Mi", "maxBytes:", "maxMsgs: 2",
		"maxMsgs: 5", "maxMsgs: 1000", "maxAge: 1h", "duplicates: 2h", "discardNewPerSubject: true", "storage: Memory",
		"maxConsumers: 1", "description: edited", "compression: S2", "consumerLimits: {maxAckPending: 10}",
		"sources: [{name: orders}]", `republish: {source: ">", destination: "orders.>"}`, "replicas: 3", "replicas: 1",
	}}
	(&walk{world: w, watch: w.watchStreams(js), families: []family{
		streams, streams, streams,
		{first: ordersStream, edits: []string{"maxMsgs: 2", "maxMsgs: 1000", "replicas: 1", "replicas: 3", "maxBytes: 100"}},
		{template: anyStream.as("NatsKeyValue"), names: []string{"kv1", "kv2"}, edits: []string{
			"maxBytes: 300Mi", "maxBytes: 1Mi", "history: 5", "ttl: 1h", "storage: Memory", "ttl: 50ms",
		}},
		{template: anyStream.as("NatsObjectStore"), names: []string{"os1"}, edits: []string{
			"maxBytes: 2Gi", "maxBytes: 5Mi", "compression: true", "ttl: 24h",
		}},
		{template: consumer, names: []string{"c1", "c2"}, edits: []string{
			"maxAckPending: 5", "maxAckPending: 5000", "replicas: 5", "replicas: 1", "ackWait: 1m", "heartbeat: 5s",
			`filterSubjects: [orders.a, "orders.*"]`, "deliverSubject: orders.push", "deliverPolicy: ByStartSequence",
			"rateLimit: 100", "description: edited",
		}},
		{first: jobsWorker, template: jobsWorker.with("filterSubject: jobs.b"), names: []string{"w1", "w2"}, edits: []string{
			"filterSubject: jobs.a", "filterSubject: jobs.c", `filterSubject: "jobs.*"`, "ackPolicy: None", "replicas: 1",
			"maxDeliver: 5", "deliverPolicy: New",
		}},
		{first: shopAccount, edits: []string{
			limits("diskStorage: 1Gi, streams: 3"), limits("diskStorage: 2Gi, streams: 8"), "limits:",
			limits("diskStorage: 1Gi, maxBytesRequired: true"), limits("diskStorage: 1Gi, diskMaxStreamBytes: 100Mi"),
			limits("diskStorage: 1Gi, maxAckPending: 2000"), limits("diskStorage: 1Gi, maxAckPending: 20"),
		}},
	}}).expectRightVerdicts(1)
}

// watchStreams gives the streams some messages, and then watches their number and that of their replicas.
func (w *world) watchStreams(js jetstream.JetStream) func() func() string {
	count := func(fill bool) map[string]uint64 {
		counts := map[string]uint64{}
		list := js.ListStreams(w.Context())
		for info := range list.Info() {
			counts["messages of "+info.Config.Name] = info.State.Msgs
			counts["replicas of "+info.Config.Name] = min(info.State.Msgs, 1) * uint64(info.Config.Replicas)
			for i := info.State.Msgs; fill && i < 8 && len(info.Config.Subjects) > 0; i++ {
				subject := strings.NewReplacer(">", "a", "*", "a").Replace(info.Config.Subjects[0])
				if _, err := js.Publish(w.Context(), subject, nil); err != nil { // the stream or the account is full
					break
				}
			}
		}
		w.Must(list.Err())
		return counts
	}

	return func() func() string {
		count(true /* fill */)
		before := count(false /* fill */)
		return func() string { return shrunk(before, count(false /* fill */)) }
	}
}

func TestPlanPredictsRandomEditsOfBucketsAndKeys(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	w.startExternalGarage()
	w.deploy(teamGrant, ownBucket.named("data"))
	w.ok(w.garage.CreateBucket(t.Context(), "foreign"))
	w.CreateSecret("taken", map[string]string{"a": "b"})

	bucketEdits := []string{
		"quotas: {maxSize: 5Gi}", "quotas: {maxSize: 100Mi}", "quotas: {maxObjects: 10}", "quotas:", "globalAlias: foreign",
		"globalAlias: data", "globalAlias: renamed", "globalAlias: 10.0.0.1", "website: {enabled: true}",
		"lifecycle: {rules: [{id: a, abortIncompleteMultipartUploadDays: 1}]}", "bucketId: " + strings.Repeat("a", 64),
		"keyPermissions: [{keyRef: {name: absent}, read: true}]",
	}
	keyEdits := []string{
		"bucketPermissions: [{bucketRef: {name: data, namespace: HOME}, read: true}]", "bucketPermissions:",
		"bucketPermissions: [{bucketRef: {name: typo}, read: true}]", "bucketPermissions: [{globalAlias: typo, read: true}]",
		"bucketPermissions: [{globalAlias: foreign, read: true}]", "permissions: {createBucket: true}", "name: label",
		"rotation: {revision: a, overlap: 1h}", "rotation: {revision: b, overlap: 0s}",
		"rotation: {revision: c, overlap: 0s}",
		"secretTemplate: {name: taken}", "secretTemplate: {name: moved}", "secretTemplate: {additionalData: {region: x}}",
		"secretTemplate: {includeBucketName: true}", "importKey: {secretRef: {name: absent}}", "allBuckets: {read: true}",
	}
	(&walk{world: w, watch: w.watchKeys, families: []family{
		{template: ownBucket, names: []string{"first", "second", "db"}, edits: bucketEdits},
		{template: teamBucket, names: []string{"team-b1", "team-b2", "team-b3"}, edits: bucketEdits},
		{first: ownKey.named("app"), template: ownKey, names: []string{"k1"}, edits: keyEdits},
		{template: teamKey, names: []string{"team-k1", "team-k2", "team-k3"}, edits: keyEdits},
	}}).expectRightVerdicts(2)
}

// watchKeys watches which Garage keys work.
func (w *world) watchKeys() func() string {
	working := func() map[string]uint64 {
		keys, err := w.garage.ListKeys(w.Context())
		w.Must(err)
		found := map[string]uint64{}
		for _, key := range keys {
			if key.Expiration.IsZero() || key.Expiration.After(time.Now()) {
				found[key.ID] = 1
			}
		}
		return found
	}

	before := working()
	return func() string { return shrunk(before, working()) }
}

func TestPlanPredictsRandomEditsOfAccountsAndUsers(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	w.startOperatorMode(1)
	w.deploy(authGrant)
	w.CreateSecret("taken", map[string]string{"a": "b"})

	from := func(export string) string {
		return "imports: [{accountRef: {kind: NatsAccount, name: hub, namespace: HOME}, export: " + export + "}]"
	}
	accountEdits := []string{
		from("news"), from("typo"), "limits: {jetstream: {diskStorage: 1Gi}}", "limits: {jetstream: {diskStorage: 10Mi}}",
		"limits: {connections: 10, jetstream: {diskStorage: 10Mi}}", "jwtTTL: 48h",
		`mappings: [{source: "a.*", destinations: [{subject: "b.{{wildcard(2)}}"}]}]`,
		`mappings: [{source: "a.>", destinations: [{subject: "b.>"}]}]`,
		`exports: [{name: a, type: Stream, subject: "a.>"}, {name: b, type: Stream, subject: a.b}]`,
		"keys: {signing: [{name: a, secretKeyRef: {name: absent, key: seed}}]}",
	}
	userEdits := []string{
		`permissions: {publish: {allow: ["a.>"]}}`, "permissions: {publish: {allow: [a.b]}}", "permissions:", "role: reader",
		"role: typo", "role:", "jwtTTL: 24h", "credentials: {secretKeyRef: {name: moved}}", "connectionTypes: [STANDARD]",
	}
	k := &walk{world: w, families: []family{
		{first: hubAccount, edits: []string{"roles: [{name: reader}]", "roles: [{name: reader}, {name: spare}]"}},
		{template: ownAccount, names: []string{"a1", "a2"}, edits: accountEdits},
		{template: teamAccount, names: []string{"team-a1", "team-a2"}, edits: accountEdits},
		{first: ownUser.named("u1"), edits: userEdits},
		{template: ownUser, names: []string{"u2"}, edits: append(userEdits, "credentials: {secretKeyRef: {name: taken}}")},
		{template: teamUser, names: []string{"team-u1", "team-u2"}, edits: userEdits},
	}}
	k.watch = k.watchUsers
	k.expectRightVerdicts(3)
}

// watchUsers watches whether the present credentials of the users work.
func (k *walk) watchUsers() func() string {
	works := func(credentials []byte) error {
		conn, err := k.dial(credentials)
		conn.Close()
		return err
	}

	issued := map[string][]byte{}
	for name, d := range k.existing {
		if d.kind == "NatsUser" {
			k.Eventually(func() error {
				issued[name] = k.credentialsOf(d)
				return works(issued[name])
			}).WithTimeout(settleTime).Should(gomega.Succeed(), name)
		}
	}

	return func() string {
		for name, credentials := range issued {
			if err := works(credentials); err != nil {
				return name + ": " + err.Error()
			}
		}
		return ""
	}
}
