//go:build integration

package natsjetstream

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// submit sends a spec directly to the server, and returns the server's error or "".
func (f *fixture) submit(kind, verb, name, text string) string {
	f.Helper()
	spec := config.Spec{Name: name, Fields: &v1beta1.StreamConfig{}}
	if kind == "Consumer" {
		spec.Fields = &v1beta1.ConsumerConfig{}
	}
	f.Must(yaml.UnmarshalStrict([]byte("{"+text+"}"), spec.Fields))
	declared, err := spec.Declared()
	f.Must(err)
	subject := "$JS.API.STREAM." + verb + "." + name
	body := any(config.Merge(spec.Defaults(), declared))
	if kind == "Consumer" {
		subject = "$JS.API.CONSUMER.CREATE.base." + name
		body = map[string]any{"stream_name": "base", "config": body}
	}
	request, _ := json.Marshal(body)
	message, err := f.js.Conn().Request(subject, request, time.Minute)
	f.Must(err)
	var reply struct{ Error struct{ Description string } }
	f.Must(json.Unmarshal(message.Data, &reply))
	return reply.Error.Description
}

// Each change is tried in both directions, on the API server and on nats-server. An entry is FIELDS|VALUE|VALUE.
func TestOnlyWhatTheServerRefusesIsImmutable(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	f.serve(1, nil)
	f.foreignStream("base")

	for kind, changes := range map[string][]string{
		"Stream": {
			"storage|File|Memory", "retention|Limits|Interest", "retention|Limits|WorkQueue", "retention|Interest|WorkQueue",
			"mirror|{name: a}|{name: b}", "mirror|{name: a}|null", "denyDelete|false|true", "denyPurge|false|true",
			"mirror|{name: a, filterSubject: a}|{name: a, filterSubject: b}", "sealed|false|true", "allowMsgTTL|false|true",
			"allowMsgCounter|false|true", "allowMsgSchedules|false|true", "persistMode|Default|Async", "maxConsumers|1|2",
			"compression|None|S2", "allowAtomicPublish|false|true", "allowRollup|false|true", "firstSeq|1|2",
		},
		"Consumer": {
			"deliverPolicy|All|New", "ackPolicy|Explicit|All", "replayPolicy|Instant|Original", "maxWaiting|1|2",
			"deliverPolicy: ByStartSequence, optStartSeq|1|2", "deliverSubject: out, heartbeat|1s|2s",
			`deliverPolicy: ByStartTime, optStartTime|"2026-01-01T00:00:00Z"|"2026-01-02T00:00:00Z"`,
			"deliverSubject: out, heartbeat: 1s, flowControl|false|true", "deliverSubject|a|b", "maxDeliver|1|2",
			"priorityGroups: [g], priorityPolicy|Overflow|Prioritized", "headersOnly|false|true",
		},
	} {
		for i := range 2 * len(changes) {
			parts := strings.Split(changes[i/2], "|")
			name := fmt.Sprint("r", i)
			before := parts[0] + ": " + parts[1+i%2]
			after := parts[0] + ": " + parts[2-i%2]
			if before == "sealed: true" { // only an update can seal a stream
				f.Expect(f.submit(kind, "CREATE", name, "") + f.submit(kind, "UPDATE", name, before)).To(gomega.BeEmpty())
			} else {
				f.Expect(f.submit(kind, "CREATE", name, before)).To(gomega.BeEmpty(), before)
			}

			patch, _ := yaml.YAMLToJSON([]byte("spec: {" + after + "}"))
			object := f.create(kind, name, map[string]string{"Consumer": "stream: base, "}[kind]+before)
			ours := f.Client.Patch(t.Context(), object, client.RawPatch(types.MergePatchType, patch))
			if theirs := f.submit(kind, "UPDATE", name, after); (ours == nil) != (theirs == "") {
				t.Errorf("%s to %s: the API server returns %v, and nats-server %q", before, after, ours, theirs)
			}
		}
	}
}

func TestRemovingAMirrorPromotesIt(t *testing.T) {
	f := start(t)
	origin := f.createSynced("Stream", "origin", "retention: Interest")
	f.createSynced("Consumer", "idle", "stream: origin")
	f.publish("origin", 1)

	stream := f.createSynced("Stream", "copy", "mirror: {name: origin}, mirrorDirect: true")
	f.Eventually(f.stream).WithArguments("copy").Should(gomega.HaveField("State.Msgs", uint64(1)))

	f.edit(stream, "mirror: null, subjects: [copy]", "WouldDiscard", "Interest stream origin")
	f.edit(origin, "retention: Limits", synced)
	f.await(stream, synced, "Ready=True")

	f.publish("copy", 1)
	f.expectMessages("copy", 2)

	f.createSynced("KeyValue", "a", "history: 1")
	f.ok(f.js.Publish(t.Context(), "$KV.a.old", []byte("1")))
	bucket := f.createSynced("KeyValue", "b", "mirror: {name: a}")
	f.Eventually(f.stream).WithArguments("KV_b").Should(gomega.HaveField("State.Msgs", uint64(1)))
	f.edit(bucket, "mirror: null", "keeps mirror") // its keys are stored under the name of the origin

	bucket = f.createSynced("KeyValue", "c",
		`mirror: {name: a, subjectTransforms: [{source: "$KV.a.>", destination: "$KV.c.>"}]}`)
	f.Eventually(f.stream).WithArguments("KV_c").Should(gomega.HaveField("State.Msgs", uint64(1)))

	f.edit(bucket, "mirror: null", synced, "Ready=True")
	promoted, err := f.js.KeyValue(t.Context(), "c")
	f.Must(err)
	f.ok(promoted.Get(t.Context(), "old"))

	f.ok(promoted.Put(t.Context(), "new", nil))
	f.expectMessages("KV_a", 1)
}

func TestPromotionWaitsForTheMirror(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	stream := f.createSynced("Stream", "copy", "mirror: {name: late}")
	f.edit(stream, "mirror: null, subjects: [copy]", "WouldDiscard", "accept-mirror-lag=late")
	f.Expect(f.stream("copy").Config.Mirror).NotTo(gomega.BeNil())

	// The origin gets its messages while the promotion is withdrawn. The mirror connects only at its next attempt.
	f.edit(stream, "mirror: {name: late}, subjects: null", synced)
	f.createSynced("Stream", "late", "retention: Limits")
	f.publish("late", 3)

	f.patch(stream, "spec: {mirror: null, subjects: [copy]}")
	f.await(stream, synced, "Ready=True")

	f.publish("copy", 1)
	f.expectMessages("copy", 4)

	// The origin's name does not cover an origin that is known to be ahead.
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "both", Subjects: []string{"both", "other"}}))
	part := f.createSynced("Stream", "part", "mirror: {name: both, filterSubject: other}")
	f.Eventually(f.stream).WithArguments("part").Should(gomega.HaveField("Mirror.Active", gomega.BeNumerically(">", 0)))

	f.publish("both", 1)
	f.annotate(part, v1beta1.AnnotationAcceptMirrorLag, "both")
	status := f.edit(part, "mirror: null, subjects: [part]", "WouldDiscard", "is behind")
	f.Must(f.js.DeleteStream(t.Context(), "both"))
	f.await(part, "WouldDiscard", "cannot compare")

	f.annotate(part, v1beta1.AnnotationAcceptMirrorLag, "both/"+string(status.Server.Created))
	f.await(part, synced, "Ready=True")

	// The consent outlasts a failed update.
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "rival", Subjects: []string{"standby"}}))
	standby := f.createSynced("Stream", "standby", "mirror: {name: far, external: {apiPrefix: $JS.down.API}}")
	f.patch(standby, "metadata: {annotations: {"+v1beta1.AnnotationAcceptMirrorLag+": far}}\n"+
		"spec: {mirror: null, subjects: [standby]}")

	f.await(standby, "Conflict")
	f.Must(f.js.DeleteStream(t.Context(), "rival"))
	f.await(standby, synced, "Ready=True")

	f.publish("standby", 1)
}
