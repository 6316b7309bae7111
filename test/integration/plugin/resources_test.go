//go:build integration

package plugin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestPlanChecksStreamsAgainstTheAccountAndEachOther(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	js := w.startJetStream(shopAccount)
	w.deploy(ordersStream, jobsStream, jobsWorker)

	refunds := anyStream.named("refunds").with("subjects: [orders.refund]")
	large := anyStream.named("large").with("maxBytes: 400Mi", "replicas: 3")
	w.expect(w.planLine(refunds), cli.ExitNo, "Subject orders.refund overlaps with stream orders (NatsStream orders)")
	w.expect(w.planLine(large), cli.ExitNo, "The account may use 1Gi of file storage", "this one needs 1200Mi")
	w.expect(w.planLine(large.with("maxBytes: 1Mi", "maxAge: 1m", "duplicates: 2m")), cli.ExitNo, "duplicates window")
	w.expect(w.planLine(jobsWorker.named("second")), cli.ExitNo, "overlaps with consumer worker")
	w.expect(w.planLine(jobsWorker.with("ackWait: 1m", "backOff: [5s]")), 0, "The server overrides ackWait")
	w.expect(w.planLine(shopAccount.with("limits: {jetstream: {maxBytesRequired: true}}")), cli.ExitNo,
		"stream orders has no maxBytes")

	t.Log("The objects of one input count together, in any order.")
	medium := large.with("maxBytes: 200Mi")
	w.expect(w.planLine(medium), 0)
	w.expect(w.planLine(medium, medium.named("twin")), cli.ExitNo, "its other streams reserve 600Mi")
	w.expect(
		w.planLine(ordersStream.with("subjects: [orders.new]")),
		0,
		"Lose",
		"no longer store all messages for orders.>",
	)
	w.expect(w.planLine(medium.with("subjects: [a.b]"), anyStream.named("twin").with(`subjects: ["a.*"]`)), cli.ExitNo,
		"overlaps with stream large (NatsStream large)")
	w.expect(w.planLine(large, shopAccount.with("limits: {jetstream: {diskStorage: 2Gi}}")), 0)
	w.expect(w.planLine(jobsWorker.named("second"), jobsWorker.with("filterSubject: jobs.b")), 0)

	exchange := []declared{
		refunds, declare("NatsConsumer", "audit", "streamRef: {name: refunds}"),
		ordersStream.with(`subjects: ["jobs.>"]`), jobsStream.with("subjects: [orders.new]"),
	}
	w.expect(w.planLine(exchange...), 0, "Create stream refunds", "Create consumer audit")
	w.Expect(js.Stream(t.Context(), "refunds")).Error().To(gomega.MatchError(jetstream.ErrStreamNotFound))
}

func TestPlanReadsTheStreamsOfAnAccountOnce(t *testing.T) {
	f := newFixture(t)
	js := f.connectToExternalNATS()
	const streams = 40
	var adoptions strings.Builder
	for i := range streams {
		name := fmt.Sprint("s", i)
		f.ok(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: name}))
		adoptions.WriteString(manifest("NatsStream", name, "connectionRef: {name: demo}, adoptionPolicy: Adopt"))
	}
	requests := func() uint64 {
		info, err := js.AccountInfo(t.Context())
		f.Must(err)
		return info.API.Total
	}

	before := requests()
	printed := f.expect("plan -f "+f.file(adoptions.String()), 0, "Adopt").stdout

	f.Expect(requests() - before).To(gomega.BeNumerically("<=", 5))
	f.Expect(strings.Count(printed, "10058")).To(gomega.Equal(1))
	f.expect("plan -f "+f.file(manifest("NatsStream", "r3", "connectionRef: {name: demo}, replicas: 3")), cli.ExitNo,
		"non-clustered")
}

func TestPlanChecksBucketsAndKeysAgainstGrants(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	w.startExternalGarage()
	app := ownKey.named("app")
	w.deploy(teamGrant, app)

	large := teamBucket.named("team-a").with("quotas: {maxSize: 5Gi}")
	w.expect(w.planLine(large), cli.ExitNo, "the grant's lower quotas")
	w.expect(w.planLine(large, teamGrant.with("limits: {bucketQuotas: {maxSize: 5Gi}}")), 0)
	w.expect(w.planLine(teamBucket.named("team-a"), teamBucket.named("team-b")), 0)
	w.expect(w.planLine(teamBucket.named("team-a"), teamBucket.named("team-b"), teamBucket.named("team-c")), cli.ExitNo,
		"its limit of 2 GarageBuckets")

	reader := ownKey.named("reader").with("bucketPermissions: [{bucketRef: {name: logs}, read: true}]")
	w.expect(w.planLine(reader), cli.ExitNo, "Waiting for GarageBucket")
	w.expect(w.planLine(reader, ownBucket.named("logs")), 0)
	w.expect(w.planLine(reader.with("bucketPermissions: [{globalAlias: logs, read: true}]"), ownBucket.named("logs")), 0)
	w.expect(w.planLine(ownKey.named("a"), ownKey.named("b").with("secretTemplate: {name: a}")), cli.ExitNo,
		"also declares Secret a")
	w.expect(w.planLine(app.with("secretTemplate: {name: moved}")), 0, "Secret app is deleted")
	w.expect(w.planLine(app.with("secretTemplate: {includeRegion: false}")), 0, "Secret app loses region")

	id := env.Get(w, "app", &garagev1beta1.GarageKey{}).Status.AccessKeyID
	rotation := w.expect(w.planLine(app.with("rotation: {revision: a, overlap: 24h}")), 0,
		"Key "+id+" works for an overlap of 24h", "until about")
	w.Expect(rotation.stdout).NotTo(gomega.ContainSubstring("LOSS"))
	w.expect(w.planLine(app.with("rotation: {revision: a, overlap: 0s}")), cli.ExitLoss, "key "+id)
}

func TestPlanChecksAccountsAndUsersAgainstGrants(t *testing.T) {
	tier.Exhaustive(t)
	w := newWorld(t)
	w.startOperatorMode(1)
	reader := ownUser.named("reader").with("role: reader")
	w.deploy(authGrant, hubAccount, reader)

	w.expect(w.planLine(teamUser.named("team-a")), 0)
	w.expect(w.planLine(teamUser.named("team-a"), teamUser.named("team-b")), cli.ExitNo, "its limit of 1 users")
	w.expect(w.planLine(teamAccount.named("team-a").with("limits: {jetstream: {diskStorage: 1Gi}}")), cli.ExitNo,
		"the grant's lower limits")

	writer := ownUser.named("writer").with("role: writer")
	w.expect(w.planLine(writer), cli.ExitNo, "has no role writer")
	w.expect(w.planLine(writer, hubAccount.with("roles: [{name: reader}, {name: writer}]")), 0)
	w.expect(w.planLine(hubAccount.with("roles: [{name: spare}]")), cli.ExitLoss, "role reader")

	importer := ownAccount.named("importer").with("imports: [{accountRef: {kind: NatsAccount, name: new}, export: news}]")
	w.expect(w.planLine(importer), cli.ExitNo, "Some imports are not applied")
	w.expect(w.planLine(importer, hubAccount.named("new")), 0)
}
