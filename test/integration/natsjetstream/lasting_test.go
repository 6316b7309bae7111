//go:build integration

package natsjetstream

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
)

func TestStreamThatACrashWouldEmptyNeedsAChoice(t *testing.T) {
	f := start(t)
	const risky, refused = "maxAge: 100ms, allowMsgTTL: true", "Synced=False/WouldDiscard"
	stream := f.create("Stream", "s", risky)
	f.await(stream, refused, "Nats-TTL: never")
	f.Expect(f.stream("s")).To(gomega.BeNil())

	f.edit(stream, "subjectDeleteMarkerTTL: 1s", synced)
	f.ok(f.js.PublishMsg(t.Context(), &nats.Msg{Subject: "s", Header: nats.Header{"Nats-TTL": {"never"}}}))
	f.edit(stream, "subjectDeleteMarkerTTL: null", refused)
	f.edit(f.createSynced("Stream", "aged", "maxAge: 1h"), "allowMsgTTL: true", refused)
	f.edit(f.createSynced("KeyValue", "kv", "ttl: 1h, limitMarkerTTL: 1s"), "limitMarkerTTL: null", refused,
		"ttl without limitMarkerTTL")
	f.Expect(f.stream("aged").Config.AllowMsgTTL).To(gomega.BeFalse())

	f.restartServer()
	f.expectMessages("s", 1)
}

func TestAcceptedOrExistingRiskOfACrashIsNotRefused(t *testing.T) {
	f := start(t)
	const risky = "maxAge: 1h, allowMsgTTL: true"
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "found", MaxAge: time.Hour, AllowMsgTTL: true}))

	f.edit(f.createSynced("Stream", "found", "adoptionPolicy: Adopt, "+risky), "maxMsgs: 5", synced)
	f.createSynced("Stream", "memory", "storage: Memory, "+risky)
	f.remove(f.createSynced("Stream", "accepted", "subjectDeleteMarkerTTL: 0s, "+risky))
	f.createSynced("Stream", "accepted", risky)

	f.Expect(f.stream("accepted").Config.MaxAge).To(gomega.Equal(time.Hour))
}
