//go:build integration

package natsjetstream

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startCluster is start for several servers.
func startCluster(t *testing.T, size int) *fixture {
	t.Helper()
	f := newFixture(t, 1)
	f.serve(size, nil)
	f.connect()
	f.run(f.user, f.intercept)
	return f
}

// streamInfo is stream for a cluster that may be electing a leader.
func (f *fixture) streamInfo(name string) (*jetstream.StreamInfo, error) {
	stream, err := f.js.Stream(f.Context(), name)
	if err != nil {
		return nil, err
	}
	return stream.CachedInfo(), nil
}

// awaitCurrent waits until a stream with three replicas has a leader and two current followers.
func (f *fixture) awaitCurrent(name string) {
	f.Helper()
	isCurrent := gomega.And(gomega.HaveField("Current", true), gomega.HaveField("Offline", false))
	f.Eventually(f.streamInfo).WithArguments(name).Should(gomega.And(
		gomega.HaveField("Cluster.Leader", gomega.Not(gomega.BeEmpty())),
		gomega.HaveField("Cluster.Replicas", gomega.HaveExactElements(isCurrent, isCurrent))))
}

// checkHealth returns an error until a server has caught up with all its streams.
func checkHealth(ctx context.Context, server *realnats.Server) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/healthz", http.NoBody)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

func TestNewStreamsGetThreeReplicasWhereTheyCan(t *testing.T) {
	f := startCluster(t, 3)
	trimmed := jetstream.StreamConfig{Name: "trimmed", Subjects: []string{"trimmed.*"}, FirstSeq: 10}
	f.ok(realnats.CreateStream(t.Context(), f.js, trimmed))
	f.foreignStream("adopted")

	for _, c := range []struct {
		kind, name, stream, spec string
		want                     int
	}{
		{kind: "Stream", name: "plain", stream: "plain", want: 3},
		{kind: "Stream", name: "zero", stream: "zero", spec: "replicas: 0", want: 3},
		{kind: "KeyValue", name: "values", stream: "KV_values", want: 3},
		{kind: "ObjectStore", name: "files", stream: "OBJ_files", spec: "placement: {tags: [any]}", want: 3},
		{kind: "Stream", name: "copy", stream: "copy", spec: "mirror: {name: trimmed}", want: 3},
		{kind: "Stream", name: "part", stream: "part", spec: "mirror: {name: trimmed, filterSubject: trimmed.a}", want: 1},
		{kind: "Stream", name: "chosen", stream: "chosen", spec: "replicas: 1", want: 1},
		{kind: "Stream", name: "async", stream: "async", spec: "persistMode: Async", want: 1},
		{kind: "Stream", name: "pinned", stream: "pinned", spec: "placement: {tags: [demo-1]}", want: 1},
		{kind: "Stream", name: "adopted", stream: "adopted", spec: "adoptionPolicy: AdoptOrCreate", want: 1},
	} {
		status := f.await(f.create(c.kind, c.name, c.spec), synced)

		f.Expect(f.stream(c.stream).Config.Replicas).To(gomega.Equal(c.want), c.name)
		f.Expect(status.Server.ReplicaCount).To(gomega.BeEquivalentTo(c.want), c.name)
	}
	f.awaitNote("The stream pinned has 1 replica, because fewer than three servers match its placement")

	// A consumer follows its stream.
	consumer := f.createSynced("Consumer", "c", "streamRef: {name: plain}")
	f.Eventually(f.status).WithArguments(consumer).Should(gomega.HaveField("Server.Replicas", gomega.HaveLen(2)))

	// A recreated resource reclaims its stream as it is.
	f.remove(f.createSynced("Stream", "old", "replicas: 1"))
	f.Expect(f.status(f.createSynced("Stream", "old", "maxMsgs: 5")).Server.ReplicaCount).To(gomega.BeEquivalentTo(1))
}

func TestDefaultMemoryStreamSurvivesARestartOfEachServer(t *testing.T) {
	tier.Exhaustive(t)
	f := startCluster(t, 3)
	f.createSynced("Stream", "s", "storage: Memory")
	f.publish("s", 100)

	for _, server := range f.servers {
		f.Must(server.Stop())
		f.Must(server.Start())
		f.js = f.dial()
		f.Eventually(func() error { return checkHealth(t.Context(), server) }).Should(gomega.Succeed())
		f.awaitCurrent("s")
	}

	f.Eventually(f.streamInfo).WithArguments("s").Should(gomega.HaveField("State.Msgs", uint64(100)))
}

func TestNewStreamWaitsForServersInsteadOfTakingOneReplica(t *testing.T) {
	tier.Exhaustive(t)
	f := startCluster(t, 3)
	f.createSynced("Stream", "first", "")
	f.Must(f.servers[1].Stop())
	f.Must(f.servers[2].Stop())

	stream := f.create("Stream", "s", "")
	f.await(stream, "Ready=False")
	f.Must(f.servers[1].Start())
	f.Must(f.servers[2].Start())

	f.Expect(f.await(stream, synced).Server.ReplicaCount).To(gomega.BeEquivalentTo(3))
}

func TestNewStreamGetsOneReplicaOnTwoServers(t *testing.T) {
	tier.Exhaustive(t)
	f := startCluster(t, 2)

	f.createSynced("Stream", "s", "")

	f.Expect(f.stream("s").Config.Replicas).To(gomega.Equal(1))
	f.awaitNote("The stream s has 1 replica, because the NATS cluster has fewer than three servers")
}

func TestNewStreamFollowsTheTiersOfItsAccount(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	operator := testjwt.NewOperator("main")
	limits := jwt.NewAccountClaims("any").Limits
	limits.JetStreamLimits = jwt.JetStreamLimits{}
	limits.JetStreamTieredLimits = jwt.JetStreamTieredLimits{
		"R1": {MemoryStorage: 1 << 20, DiskStorage: 1 << 20, Streams: jwt.NoLimit, Consumer: jwt.NoLimit},
		"R3": {DiskStorage: 1 << 20, Streams: jwt.NoLimit, Consumer: jwt.NoLimit},
	}
	account := operator.Account("a", &limits)
	f.serve(3, trusting(operator, account), nats.UserCredentialBytes(account.User("app")))
	f.setSecret("creds", map[string][]byte{"user.creds": account.User("controller", f.documentedPermissions())})
	f.create("Connection", "demo",
		fmt.Sprintf("servers: [%q], credentials: {secretKeyRef: {name: creds}}", f.servers[0].Client))
	f.run(f.user, f.intercept)

	f.createSynced("Stream", "files", "")
	f.createSynced("Stream", "cache", "storage: Memory")

	f.Expect(f.stream("files").Config.Replicas).To(gomega.Equal(3))
	f.Expect(f.stream("cache").Config.Replicas).To(gomega.Equal(1))
}

func TestDefaultReplicasRiseWhenTheyCan(t *testing.T) {
	tier.Exhaustive(t)
	f := startCluster(t, 3)
	f.foreignStream("adopted")
	f.createSynced("Stream", "adopted", "adoptionPolicy: Adopt")
	f.createSynced("Stream", "chosen", "replicas: 1")
	removed := f.createSynced("Stream", "removed", "replicas: 1")
	tagged := f.createSynced("Stream", "tagged", "adoptionPolicy: AdoptOrCreate, placement: {tags: [demo-1]}")
	f.publish("removed", 10)
	f.publish("tagged", 10)

	f.edit(removed, "replicas: null", synced)
	f.await(tagged, "fewer replicas than the default, because the servers refuse more")
	f.edit(tagged, "placement: null", synced)

	for _, name := range []string{"removed", "tagged"} {
		f.awaitCurrent(name)
		f.expectMessages(name, 10)
		f.awaitNote("The stream " + name + " goes from 1 to the default of 3 replicas")
	}
	f.awaitResyncs(2)
	f.Expect(f.stream("adopted").Config.Replicas).To(gomega.Equal(1))
	f.Expect(f.stream("chosen").Config.Replicas).To(gomega.Equal(1))
}
