//go:build integration

package natsjetstream

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const unsupported = "Synced=False/UnsupportedByServer"

// onOlderServers runs a test against each older minor version of nats-server, such as "2.10".
func onOlderServers(t *testing.T, size int, test func(f *fixture, minor string)) {
	t.Helper()
	tier.FullOnly(t)
	t.Parallel()

	servers := os.Getenv("HOLDFAST_OLDER_NATS_SERVERS")
	if servers == "" {
		t.Fatal("HOLDFAST_OLDER_NATS_SERVERS is not set; run the test through make test-full")
	}

	for server := range strings.SplitSeq(servers, ",") {
		version, program, _ := strings.Cut(server, "=")
		t.Run(version, func(t *testing.T) {
			f := newFixture(t, 1)
			f.program = program
			f.serve(size, nil)
			if size > 1 && strings.HasPrefix(version, "2.10.") {
				f.completeMetaGroup()
			}
			f.Expect(f.js.Conn().ConnectedServerVersion()).To(gomega.Equal(version))
			f.connect()
			f.run(f.user, f.intercept)
			test(f, version[:strings.LastIndex(version, ".")])
		})
	}
}

// completeMetaGroup restarts a server that the first meta leader has left out. nats-server 2.10 can omit one that was
// its rival in that election.
func (f *fixture) completeMetaGroup() {
	f.Helper()
	var members []string
	findMembers := func() []string {
		for _, server := range f.servers {
			page, err := monitorapi.Client{}.Jsz(f.Context(), server.URL, 0, 1)
			if err == nil && page.Meta != nil && page.Meta.Leader == server.Name {
				members = append(lists.Map(page.Meta.Replicas, func(p monitorapi.Peer) string { return p.Name }), server.Name)
			}
		}
		return members
	}
	f.Eventually(findMembers).ShouldNot(gomega.BeEmpty())

	for _, server := range f.servers {
		if !slices.Contains(members, server.Name) {
			f.Must(server.Kill())
			f.Must(server.Start())
		}
	}

	f.Eventually(findMembers).Should(gomega.HaveLen(len(f.servers)))
	monitors := lists.Map(f.servers, func(server *realnats.Server) string { return server.URL })
	f.Eventually(func() bool { return realnats.Meshed(f.Context(), monitors...) }).Should(gomega.BeTrue())
	f.js = f.dial()
}

// TestOlderServersStoreOrNameEveryField applies specs that together set every field. Without the fields that the
// condition names, the server must store the spec exactly.
func TestOlderServersStoreOrNameEveryField(t *testing.T) {
	added := map[string][]string{
		"2.11": {
			"allowMsgTTL", "subjectDeleteMarkerTTL", "limitMarkerTTL", "pauseUntil", "priorityGroups", "pinnedTTL",
			"priorityPolicy Overflow", "priorityPolicy PinnedClient",
		},
		"2.12": {"allowMsgCounter", "allowAtomicPublish", "allowMsgSchedules", "persistMode", "priorityPolicy Prioritized"},
		"2.14": {"allowBatchPublish", "sources[].consumer", "ackPolicy FlowControl"},
	}

	mention := regexp.MustCompile(`(?:support|,) ((\w+)\S*(?: \w+)?) \(needs (2\.\d+)\)`)
	onOlderServers(t, 1, func(f *fixture, minor string) {
		f.foreignStream("base")
		named := map[string][]string{}
		for kind, c := range configs {
			for i, spec := range c.specs {
				if kind == "Consumer" {
					spec += ", stream: base"
				}
				writes := f.sent("CREATE")

				o := f.create(kind, fmt.Sprintf("r%d", i), strings.ReplaceAll(spec, "\t", ""))
				f.await(o, "Synced=")

				var removal []string
				for _, match := range mention.FindAllStringSubmatch(f.conditions(o), -1) {
					if !slices.Contains(named[match[3]], match[1]) {
						named[match[3]] = append(named[match[3]], match[1])
					}
					removal = append(removal, match[2]+": null")
					if match[2] == "priorityPolicy" {
						removal = append(removal, "priorityGroups: null")
					}
				}

				if len(removal) > 0 {
					f.await(o, unsupported, "Ready=False/UnsupportedByServer")
					f.Expect(f.sent("CREATE")).To(gomega.Equal(writes))
					f.patch(o, "spec: {"+strings.Join(removal, ", ")+"}")
					f.await(o, "Synced=")
				}

				f.Expect(f.conditions(o)).To(gomega.ContainSubstring(synced+" The server's configuration matches"), spec)
			}
		}

		for since, fields := range added {
			if since <= minor {
				fields = nil
			}
			f.Expect(named[since]).To(gomega.ConsistOf(fields), since)
		}
	})
}

func TestOlderClustersKeepTheOwnershipMarker(t *testing.T) {
	onOlderServers(t, 3, func(f *fixture, minor string) {
		f.ok(realnats.CreateStream(f.Context(), f.js, jetstream.StreamConfig{Name: "probe", Replicas: 3}))
		foreign := f.foreignStream("foreign")
		f.await(f.create("Stream", "foreign", ""), "ExistsUnowned")
		f.expectUntouched(foreign, f.createSynced("Stream", "adopter", "name: foreign, adoptionPolicy: Adopt").GetUID())

		stream := f.createSynced("Stream", "s", "replicas: 3")
		consumer := f.createSynced("Consumer", "c", "streamRef: {name: s}, recreateOnImmutableChange: true")
		f.ok(f.js.Publish(f.Context(), "s", nil))
		f.await(f.create("Stream", "copy", "mirror: {name: s}"), "Ready=True")

		buckets := map[string]object{
			"KV_b":  f.createSynced("KeyValue", "b", "deletionPolicy: Delete"),
			"OBJ_b": f.createSynced("ObjectStore", "b", "deletionPolicy: Delete"),
		}
		f.edit(stream, "maxAge: 1h", synced)
		f.edit(consumer, "deliverPolicy: New", synced)

		before := f.consumer("s", "c")
		f.Expect(before.Config.DeliverPolicy).To(gomega.Equal(jetstream.DeliverNewPolicy))
		f.Expect(before.Config.Metadata[v1beta1.MetadataOwner]).To(gomega.BeEquivalentTo(consumer.GetUID()))

		writes := f.sent("UPDATE") + f.sent("CREATE") + f.sent("$JS.API.INFO")
		f.awaitResyncs(3)
		f.Expect(f.sent("UPDATE") + f.sent("CREATE") + f.sent("$JS.API.INFO")).To(gomega.Equal(writes))

		if minor < "2.14" { // a blocked stream does not block its consumer, which is not deleted for a spec that cannot work
			f.edit(stream, "allowBatchPublish: true", unsupported)
			f.edit(consumer, "ackPolicy: FlowControl, deliverSubject: out", unsupported, "ackPolicy FlowControl")
			f.Expect(f.consumer("s", "c").Created).To(gomega.BeTemporally("~", before.Created, time.Millisecond))
			f.edit(stream, "allowBatchPublish: false", synced)
			f.edit(consumer, "ackPolicy: null, deliverSubject: null", synced)
		}

		f.remove(consumer)
		f.Expect(f.consumer("s", "c")).To(gomega.BeNil())

		marked := f.stream("s")
		unmarked := marked.Config
		unmarked.Metadata = nil
		f.ok(f.js.UpdateStream(f.Context(), unmarked))
		f.Eventually(func() string { return f.stream("s").Config.Metadata[v1beta1.MetadataOwner] }).
			Should(gomega.BeEquivalentTo(stream.GetUID()))

		f.remove(stream)
		f.expectUntouched(marked, f.createSynced("Stream", "s", "replicas: 3, maxAge: 1h").GetUID())

		for name, bucket := range buckets {
			f.Expect(f.stream(name).Config.Metadata[v1beta1.MetadataOwner]).To(gomega.BeEquivalentTo(bucket.GetUID()))
			f.remove(bucket)
			f.Expect(f.stream(name)).To(gomega.BeNil())
		}
	})
}
