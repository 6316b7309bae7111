package plan

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func TestEditThatCanDeleteDataIsUnknownWithoutTheServers(t *testing.T) {
	const (
		ready   = "conditions: [{type: Ready, status: 'True'}], server: {messages: 100, replicaCount: 3}"
		pending = "applied: {generation: 1, limits: {max_age: '7200000000000'}}" // two hours
		kept    = "conditions: [{type: Ready, status: 'True'}, {type: Synced, reason: ValuesKept}]"
		own     = ", ownership: {origin: Created}"
		created = "bucketId: b"
		some    = "an unknown number of messages of stream a"
		lost    = "lost: " // the status proves it
	)
	rule := func(days string) string { return "lifecycle: {rules: [{id: r, expirationDays: " + days + "}]}" }
	const stream, consumer, bucket = "NatsStream", "NatsConsumer", "GarageBucket"
	const ofLimits, ofOther = "streamRef: {name: limits}, ", "stream: other, "

	for _, tc := range []struct{ kind, status, before, after, want string }{
		{stream, ready, "maxAge: 2h", "maxAge: 1h", some},
		{stream, ready, "maxAge: 1h", "maxAge: 2h", ""},
		{stream, ready, "maxAge: 1h", "description: a", ""},
		{stream, ready, "", "maxMsgs: 10", lost + "90 messages of stream a"},
		{stream, ready, "", "maxMsgs: 1000", some},
		{stream, ready, "replicas: 3", "replicas: 1", lost + "2 replicas of stream a"},
		{stream, ready, "sources: [{name: limits}]", "sources: [{name: b}]", ""},
		{stream, pending, "maxAge: 2h", "maxAge: 1h", some},
		{stream, pending, "maxAge: 3h", "maxAge: 2h", ""},
		{stream, "", "maxAge: 2h", "maxAge: 1h", ""},
		{"NatsKeyValue", ready, "history: 5", "history: 1", "an unknown number of messages of stream KV_a"},
		{"NatsKeyValue", ready + own, "", "maxBytes: 1Mi", ""}, // it rejects new values
		{"NatsKeyValue", ready + own, "", "history: 5", ""},
		{"NatsKeyValue", kept + own, "", "history: 5", "an unknown number of messages of stream KV_a"},
		{consumer, ready, ofLimits, ofLimits + "filterSubject: a", ""},
		{consumer, ready, ofLimits + "replicas: 3", ofLimits + "replicas: 1", lost + "2 replicas of consumer a"},
		{consumer, ready, ofOther, ofOther + "ackWait: 1m", ""},
		{consumer, ready, ofOther, ofOther + "filterSubject: a", "an unknown number of messages of stream other"},
		{consumer, ready, ofLimits, ofLimits + "inactiveThreshold: 1h", "the position of consumer a"},
		{
			consumer, ready, ofLimits, ofLimits + "deliverPolicy: New, recreateOnImmutableChange: true",
			"the position of consumer a",
		},
		{
			consumer, kept + own, ofLimits, ofLimits + "deliverPolicy: All, recreateOnImmutableChange: true",
			"the position of consumer a",
		},
		{bucket, created, rule("7"), rule("1"), "an unknown number of objects of bucket a"},
		{bucket, created, rule("1"), rule("7"), ""},
		{bucket, "", "", rule("1"), ""},
	} {
		build := func(kind, spec, status string) client.Object {
			return tenantObject(t, kind, "spec: {"+spec+"}, status: {"+status+"}")
		}
		limits := build(stream, "", ready)
		limits.SetName("limits")
		api := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(limits).Build()
		object := &Object{stored: build(tc.kind, tc.before, tc.status), Steps: preview.Only(preview.Unknown, "no answer")}
		edited := build(tc.kind, tc.after, tc.status)
		edited.SetGeneration(1)

		steps := Planner{Session: &kube.Session{Client: api}}.estimateLoss(t.Context(), object, edited)

		got := steps.AtRisk().String()
		if steps.Has(preview.Discard) {
			got += lost + steps.Loss().String()
		}
		if got != tc.want || steps.Has(preview.Blocked) || steps.Has(preview.Unknown) != (len(steps.AtRisk()) > 0) {
			t.Errorf("%s, %q to %q: got %v, want %q", tc.kind, tc.before, tc.after, steps, tc.want)
		}
	}
}
